import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import {
  readCluster,
  readRun,
  removeRun,
  runningProcesses,
  writeRun,
} from '../../../src/admin/discovery/run-state.ts';
import { makeOwnKey } from '../../../src/admin/new-keys.ts';
import { saveCluster, upOptions } from '../../../src/daemon/local-cluster/up-options.ts';
import { claimDataDirectory, storedIdentity } from '../../../src/daemon/server/identity.ts';
import { CliError } from '../../../src/text/cli-error.ts';
import { cliError } from '../../support/cli/cli-errors.ts';
import { refusedLine, upFlags } from '../../support/cli/command-line.ts';

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(path.join(tmpdir(), 'ringfs-data-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

describe('the data directory of a server', () => {
  it('can be read only by its owner, even if an older version has created it', () => {
    const identity = { clusterId: 'c', serverId: 's1' };
    for (const name of ['new', 'old']) {
      const data = path.join(dir, name);
      if (name === 'old') {
        claimDataDirectory(data, identity);
        chmodSync(data, 0o755);
      }
      claimDataDirectory(data, identity);
      assert.equal(statSync(data).mode & 0o777, 0o700, name);
    }
  });
});

describe('a damaged state file', () => {
  for (const [name, read] of [
    ['cluster.json', readCluster],
    ['ringfs.json', storedIdentity],
  ] as const) {
    it(`is explained in one line: ${name}`, () => {
      writeFileSync(path.join(dir, name), '{"format":1,"checksum":""}');
      assert.throws(() => read(dir), { message: /^.* is damaged: clusterId: Invalid input.*$/ });
      writeFileSync(path.join(dir, name), '{\n"a":\nx}');
      assert.throws(() => read(dir), { message: /^.* is damaged: .*JSON.*$/ });
    });
  }
});

describe('options of ringfs up', () => {
  const options = (...args: string[]) => upOptions(upFlags('--data', dir, ...args), () => 'new-id');

  it('make a cluster of three, on the loopback interface only', () => {
    const { cluster, mount, mountIsDefault, data } = options();
    assert.deepEqual(cluster, {
      format: 1,
      clusterId: 'new-id',
      replicas: 3,
      servers: [7400, 7401, 7402].map((port, i) => ({ id: `s${i + 1}`, address: `127.0.0.1:${port}` })),
    });
    assert.equal(data, dir);
    assert.equal(mount, path.join(dir, 'mnt'));
    assert.ok(mountIsDefault);
    assert.equal(options('--mount', '/mnt/x').mountIsDefault, false);
  });

  it('limit replicas to the number of servers', () => {
    assert.equal(options('--nodes', '2').cluster.replicas, 2);
    assert.equal(options('--nodes', '7').cluster.replicas, 3);
    assert.equal(options('--nodes', '20', '--replicas', '16').cluster.replicas, 16);
  });

  it('can use the highest port', () => {
    const { servers } = options('--base-port', '65533').cluster;
    assert.equal(servers.at(-1)?.address, '127.0.0.1:65535');
  });

  for (const [line, pattern] of [
    ['--nodes 0', /--nodes <n>' argument '0' is invalid. Write a whole number from 1 to 99/],
    ['--nodes 100', /--nodes.*'100'/],
    ['--nodes 0x3', /--nodes/],
    ['--replicas 17', /--replicas.*'17'/],
    ['--base-port 0', /--base-port/],
    ['--driver floppy', /--driver.*Write one of auto, devfuse, fuse-native/],
  ] as const) {
    it(`refuse ${line}`, () => assert.throws(() => options(...line.split(' ')), refusedLine(pattern)));
  }

  for (const [line, pattern] of [
    ['--nodes 2 --replicas 3', /--replicas 3 needs at least as many nodes; there are 2/],
    ['--base-port 65534', /--base-port 65534 leaves no room for 3 ports\nchoose 65533 or a lower port/],
    ['--metrics-base-port 65533', /--metrics-base-port 65533 leaves no room for 4 ports/],
  ] as const) {
    it(`refuse ${line}`, () => assert.throws(() => options(...line.split(' ')), cliError(pattern, 2)));
  }

  it('are stored, and later ones must not contradict them', () => {
    saveCluster(options('--nodes', '4', '--replicas', '2', '--base-port', '9000'));
    const again = upOptions(upFlags('--data', dir), () => 'another-id').cluster;
    assert.equal(again.clusterId, 'new-id');
    assert.equal(again.replicas, 2);
    assert.equal(again.servers.length, 4);
    assert.equal(again.servers[0]?.address, '127.0.0.1:9000');
    assert.deepEqual(options('--nodes', '4', '--replicas', '2').cluster, again);
    assert.throws(() => options('--nodes', '3'), cliError(/4 servers, not 3[\s\S]*--data/));
    assert.throws(() => options('--replicas', '3'), cliError(/2 replicas, not 3/));
    const moved = options('--base-port', '9100').cluster;
    assert.equal(moved.clusterId, 'new-id');
    assert.equal(moved.servers[3]?.address, '127.0.0.1:9103');
  });

  it('refuse --encrypt for a new cluster whose key is there already, without a content key', () => {
    const key = makeOwnKey(dir, false);
    assert.throws(() => options('--encrypt'), cliError(/cluster\.key has no content key/));
    rmSync(key);
    makeOwnKey(dir, true);
    assert.ok(options('--encrypt').encrypt);
  });

  it('refuse a file of the cluster that is damaged or of another version', () => {
    const file = path.join(dir, 'cluster.json');
    for (const [text, pattern] of [
      ['{', /cluster\.json is damaged[\s\S]*another --data/],
      ['{"format":1}', /cluster\.json is damaged/],
      ['{"format":1,"clusterId":"c","replicas":3,"servers":[]}', /cluster\.json is damaged/],
      ['{"format":2,"clusterId":"c"}', /version 2.*version 1[\s\S]*newer RingFS/],
      ['null', /cluster\.json is damaged/],
    ] as const) {
      writeFileSync(file, text);
      assert.throws(() => readCluster(dir), cliError(pattern), text);
    }
  });
});

describe('the record of running processes', () => {
  const run = (pid: number) => ({
    pid,
    mount: '/mnt',
    mountPid: 0,
    driver: 'auto',
    servers: [{ id: 's1', address: 'h:1', pid }],
  });

  it('is written whole, read back, and removed', () => {
    assert.equal(readRun(dir), undefined);
    writeRun(dir, run(process.pid));
    const found = readRun(dir);
    assert.equal(found?.servers[0]?.pid, process.pid);
    assert.deepEqual(readdirSync(dir), ['run.json']);
    removeRun(dir);
    removeRun(dir);
    assert.equal(readRun(dir), undefined);
  });

  it('ignores a process of another program, and one that started later with the same id', async () => {
    writeRun(dir, run(process.pid)); // this process is node, but not ringfs
    assert.deepEqual(runningProcesses(readRun(dir) ?? assert.fail()), []);

    const main = path.join(dir, 'dist', 'cli', 'main.js');
    mkdirSync(path.dirname(main), { recursive: true });
    writeFileSync(main, 'console.log("up"); setInterval(() => {}, 1000);');
    const child = spawn(process.execPath, [main], { stdio: ['ignore', 'pipe', 'inherit'] });
    try {
      await new Promise((resolve) => child.stdout.once('data', resolve));
      const pid = child.pid ?? assert.fail();
      writeRun(dir, run(pid));
      const recorded = readRun(dir) ?? assert.fail();
      assert.deepEqual(runningProcesses(recorded), [pid, pid]);
      if (process.platform !== 'linux') return;
      const ticks = recorded.startTicks[pid] ?? assert.fail();
      assert.deepEqual(runningProcesses({ ...recorded, startTicks: { [pid]: ticks - 1 } }), []);
    } finally {
      child.kill('SIGKILL');
    }
  });

  it('gives advice when it is damaged', () => {
    writeFileSync(path.join(dir, 'run.json'), '{"pid":0}');
    assert.throws(() => readRun(dir), cliError(/run\.json is damaged[\s\S]*delete it/));
  });
});

describe('the identity of a data directory', () => {
  it('with one flipped bit is refused, or means the same', () => {
    const identity = { clusterId: 'cluster', serverId: 's1' };
    claimDataDirectory(dir, identity);
    const file = path.join(dir, 'ringfs.json');
    const good = readFileSync(file);
    let refused = 0;
    for (let bit = 0; bit < 8 * good.length; bit++) {
      const bad = Buffer.from(good);
      bad[bit >> 3]! ^= 1 << (bit & 7);
      writeFileSync(file, bad);
      try {
        claimDataDirectory(dir, identity);
        assert.deepEqual(JSON.parse(bad.toString()), JSON.parse(good.toString()), `bit ${bit}`);
      } catch (error) {
        assert.ok(error instanceof CliError && error.hint !== undefined, `bit ${bit}: ${String(error)}`);
        refused++;
      }
    }
    assert.ok(refused > 6 * good.length);
  });

  const identity = { clusterId: 'c1', serverId: 's1' };

  it('is claimed once, even beside other files, and checked after that', () => {
    const data = path.join(dir, 'new', 's1');
    claimDataDirectory(data, identity);
    claimDataDirectory(data, identity);
    const stored = JSON.parse(readFileSync(path.join(data, 'ringfs.json'), 'utf8')) as Record<
      string,
      unknown
    >;
    const { instanceId, checksum, ...rest } = stored;
    assert.deepEqual(rest, { format: 1, ...identity });
    assert.match(String(instanceId), /^[0-9a-f]{32}$/);
    assert.match(String(checksum), /^[0-9a-f]{8}$/);
    mkdirSync(path.join(dir, 'lost+found'));
    claimDataDirectory(dir, identity);
  });

  it('refuses other clusters and servers', () => {
    const { instanceId } = claimDataDirectory(dir, identity);
    mkdirSync(path.join(dir, 'block'));
    assert.equal(claimDataDirectory(dir, identity).instanceId, instanceId);
    assert.throws(
      () => claimDataDirectory(dir, { ...identity, clusterId: 'c2' }),
      cliError(/belongs to the cluster 'c1', not to 'c2'/),
    );
    assert.throws(
      () => claimDataDirectory(dir, { ...identity, serverId: 's2' }),
      cliError(/belongs to the server 's1', not to 's2'/),
    );
  });

  it('is not created for data without one', () => {
    mkdirSync(path.join(dir, 'meta'));
    assert.throws(
      () => claimDataDirectory(dir, identity),
      cliError(/ringfs\.json.*is missing[\s\S]*restore the file/),
    );
  });

  it('is refused when it is damaged or of another version', () => {
    const file = path.join(dir, 'ringfs.json');
    for (const [text, pattern] of [
      ['', /ringfs\.json is damaged/],
      ['{}', /ringfs\.json is damaged/],
      ['{"format":1,"clusterId":"c1","serverId":"s1","instanceId":"00"}', /ringfs\.json is damaged/],
      ['{"format":1,"clusterId":"c1","serverId":"s1"}', /bfeb8cb[\s\S]*ringfs migrate --data/],
      ['{"format":2,"clusterId":"c1","serverId":"s1"}', /bfeb8cb[\s\S]*ringfs migrate --data/],
      ['{"format":3,"clusterId":"c1","serverId":"s1"}', /version 3[\s\S]*newer/],
    ] as const) {
      writeFileSync(file, text);
      assert.throws(() => claimDataDirectory(dir, identity), cliError(pattern), text);
    }
  });

  it('of a directory without data can be replaced by another server, as a new instance', () => {
    const first = claimDataDirectory(dir, identity);
    const second = claimDataDirectory(dir, { ...identity, serverId: 's2' });
    assert.notEqual(second.instanceId, first.instanceId);
    assert.deepEqual(storedIdentity(dir), second);
  });
});
