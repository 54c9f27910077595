import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { LEVEL, LEVEL_MAX, LEVEL_MIN } from '../../src/core/namespace/level.ts';
import { ownClusters, ownKeyFile } from '../../src/io/os/own-clusters.ts';
import { ringfsProcesses } from '../../src/io/os/ringfs-processes.ts';
import { connect } from '../../src/library/index.ts';
import { whileLocked } from '../../src/migrate/old-directory.ts';
import { cliError } from '../support/cli/cli-errors.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { evictAll } from '../support/processes/evict.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { withWorkers } from '../support/processes/mount-processes.ts';
import { ServerHandle } from '../support/processes/server-group.ts';
import {
  environment,
  isAlive,
  RINGFS_MAIN,
  ringfs,
  until,
  useDefaultRing,
} from '../support/processes/test-cluster.ts';
import {
  FIXTURES,
  RELEASES,
  type Release,
  ReleaseData,
  recordedInterface,
  type Tree,
  WITHDRAWN,
} from '../support/releases/fixtures.ts';
import {
  fieldsOf,
  portsFrom,
  RUNNING_KINDS,
  runningInterface,
} from '../support/releases/running-interface.ts';

useDefaultRing();
useCommandThread();

function dataOf(release: Release, t: TestContext): ReleaseData {
  const old = new ReleaseData(release);
  t.after(() => {
    ringfs('down', '--data', old.data);
    old.remove();
  });
  return old;
}

function json(...args: string[]): unknown {
  const { status, stdout, stderr } = ringfs(...args, '--json');
  assert.equal(status, 0, stderr);
  return JSON.parse(stdout.replace(/^ready /, ''));
}

const serverWith = (flags: object): ServerHandle =>
  new ServerHandle(
    Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
    {},
  );

function treeIn(directory: string): Tree {
  const args = [path.join(FIXTURES, 'sample-tree.py'), 'list', directory];
  return JSON.parse(execFileSync('python3', args, { encoding: 'utf8' })) as Tree;
}

function assertMountShowsAll(old: ReleaseData): void {
  assert.deepEqual(treeIn(path.join(old.data, 'mnt')), old.tree('data'));
}

/** Some fields and metrics appear only with these. */
async function addLaterFeatures(old: ReleaseData): Promise<void> {
  const [listen, key] = [`127.0.0.1:${await freePorts(1)}`, ownKeyFile(old.data)];
  const standby = serverWith({
    id: 's1',
    listen,
    peers: `s1=${listen}`,
    replicas: 1,
    key,
    data: old.path('standby'),
  });
  try {
    json('retention', 'set', '/', '1d', '--data', old.data);
    json('client', 'home', 'alice', '--owner', '1:1', '--data', old.data);
    json('backup', 'create', old.path('backup'), '--path', '/home', '--data', old.data);
    await standby.ready();
    json('mirror', '--once', '--data', old.data, '--to', listen, `--to-key=${key}`);
  } finally {
    standby.child.kill('SIGKILL');
    await standby.ended;
  }
}

describe('a cluster that a release has left behind in a crash', () => {
  it('of bfeb8cb6 has all files after a migration, and scripts of all releases work with it', async (t) => {
    const old = dataOf('bfeb8cb6', t);
    const { flags, ...addresses } = portsFrom(await freePorts(11));
    json('migrate', '--data', old.data);
    const today = fieldsOf('json up ', json('up', '--detach', '--data', old.data, ...flags));
    assertMountShowsAll(old);
    await addLaterFeatures(old);

    // The gateway answers with its last report, which can be some seconds old.
    await until('the gateway has seen the standby and a comparison of the replicas', async () => {
      const activity = await (await fetch(`http://${addresses.gateway}/v1/activity`)).text();
      return activity.includes('"standbys":[{') && activity.includes('"agreed":["');
    });
    // Nothing names the key.
    const folder = old.path('folder');
    mkdirSync(folder);
    const env = environment();
    today.push(
      ...(await runningInterface({ ringfs: [process.execPath, RINGFS_MAIN], env, folder, ...addresses })),
    );
    today.push(...fieldsOf('json down ', json('down', '--data', old.data)));
    const recorded = RELEASES.flatMap((release) => recordedInterface(release, RUNNING_KINDS));
    assert.ok(recorded.includes('metric ringfs_excess_replicas gauge'));
    assert.deepEqual(
      [...new Set(recorded)].filter((line) => !today.includes(line) && !WITHDRAWN.test(line)),
      [],
    );
  });

  it('of d28b2845 has all files, gives its key only to its owner, and stops without run.json', async (t) => {
    const old = dataOf('d28b2845', t);
    const base = await freePorts(4);
    json('up', '--detach', '--data', old.data, '--base-port', String(base));
    assertMountShowsAll(old);

    const cwd = path.join(old.data, 'mnt/first');
    const inside = spawnSync(process.execPath, [RINGFS_MAIN, 'cat', '/first/grüße'], {
      cwd,
      encoding: 'utf8',
    });
    assert.equal(inside.stdout, 'a name in UTF-8', inside.stderr);
    const files = await connect({ servers: `localhost:${base}` });
    await files.close();
    const ofAnotherUser = ringfsProcesses().map((each) => ({ ...each, uid: each.uid + 1 }));
    assert.deepEqual(ownClusters(ofAnotherUser), []);

    await assert.rejects(
      whileLocked(old.servers, async () => {}),
      cliError(/in use.*\n.*ringfs down/),
    );
    const file = path.join(old.data, 'run.json');
    const run = JSON.parse(readFileSync(file, 'utf8')) as { startTicks: object };
    const pids = [...new Set(Object.keys(run.startTicks).map(Number).flatMap(withWorkers))];
    rmSync(file);
    const { stopped } = json('down', '--data', old.data) as { stopped: number[] };
    assert.deepEqual(stopped.sort(), pids.sort());
    assert.deepEqual(pids.filter(isAlive), []);
  });
});

/** The content of alice's file. */
const SHARED = 'by a link\n';

interface Expiring {
  readonly expiresAt: string;
}

function serversAfterACrash(release: Release, itsLevel: number): void {
  let old: ReleaseData;
  let source: string;
  let standby: string;
  const servers: ServerHandle[] = [];
  const text = (name: string): string => readFileSync(old.path(name), 'utf8').trim();
  const ask = (...args: string[]) => json(...args, '--servers', source) as Record<string, unknown>;
  /** The past has inode numbers of its own. */
  const ofThePast = (tree: Tree) => Object.entries(tree).map(([name, entry]) => ({ ...entry, name, ino: 0 }));

  /** RingFS 0.2.0 rounded times down, so that they named the state before the snapshot. */
  const roundedUp = (field: string, value: string): unknown =>
    field === 'taken' && release === 'a24003d2' ? new Date(Date.parse(value) + 1).toISOString() : value;

  /** Unlike `ringfs up`, it leaves the level at that of the last release. Returns the addresses. */
  async function start(data: string, count: number): Promise<string> {
    const { clusterId, replicas } = JSON.parse(text(`${data}/cluster.json`));
    const base = await freePorts(count);
    const addresses = Array.from({ length: count }, (_, at) => `127.0.0.1:${base + at}`);
    const peers = addresses.map((address, at) => `s${at + 1}=${address}`).join();
    for (const [at, listen] of addresses.entries()) {
      const id = `s${at + 1}`;
      const flags = { id, listen, peers, replicas, 'cluster-id': clusterId, data: old.path(data, id) };
      servers.push(serverWith(flags));
    }
    return addresses.join();
  }

  function assertWhole(): void {
    const present = Object.entries(treeIn(old.path('mnt'))).filter(([name]) => !name.startsWith('/kept'));
    assert.deepEqual(Object.fromEntries(present), old.tree('data'));
    assert.deepEqual(readFileSync(old.path('mnt/kept/last')), readFileSync(old.path('mnt/first/random')));
    for (const name of ['first', text('moment')]) {
      assert.deepEqual(
        ofThePast(treeIn(old.path('mnt/.snapshots', name))),
        ofThePast(old.tree('dump')),
        name,
      );
    }
    for (const kind of ['quota', 'retention', 'snapshot']) {
      const recorded = JSON.parse(text(`${kind}.json`), roundedUp)[`${kind}s`];
      assert.ok(recorded.length > 0);
      assert.deepEqual(ask(kind, 'list')[`${kind}s`], recorded);
    }
    ask('mirror', '--once', '--to', standby);
    ask('mirror', 'verify', '--to', standby);
  }

  before(async () => {
    old = new ReleaseData(release);
    if (existsSync(old.path('key'))) for (const key of ['key', 'alice.key']) chmodSync(old.path(key), 0o600);
    else writeFileSync(old.path('key'), ringfs('key', 'new').stdout, { mode: 0o600 });
    Object.assign(process.env, { RINGFS_KEY_FILE: old.path('key'), RINGFS_UNSENT_DIR: old.path('unsent') });
    [source, standby] = [await start('data', 4), await start('standby', 1)];
    for (const server of servers) await server.ready();
    await evictAll(source);
    mkdirSync(old.path('mnt'));
    assert.equal(readdirSync(old.path('unsent')).length, 1);
    ask('mount', old.path('mnt'), '-o', `nosuid,nodev,log=${old.path('log')}`);
  });
  after(async () => {
    ringfs('umount', old.path('mnt'));
    for (const { child } of servers) child.kill('SIGKILL');
    for (const { ended } of servers) await ended;
    // A process of the mount that is still ending would make its log anew.
    await until('the mount has ended', () =>
      ringfsProcesses().every(({ args }) => !args.includes(old.path('mnt'))),
    );
    old.remove();
  });

  it('have their files, past, quotas and standby, and take the unsent changes of a mount', () => {
    assert.deepEqual(readdirSync(old.path('unsent')), [], text('log'));
    assertWhole();
  });

  function hasLastLevel(): void {
    writeFileSync(
      old.path('alice.key'),
      ringfs('client', 'add', 'alice', '--root', '--servers', source).stdout,
      {
        mode: 0o600,
      },
    );
    assert.match(ringfs('client', 'token', 'alice', '--servers', source).stdout, /^rft1\.alice\./);
    for (const args of [
      ['add', 'laptop'],
      ['add', 'bob', '--squash', '1:1', '--groups', '2'],
      ['set', 'alice', '--machine'],
    ]) {
      assert.match(
        ringfs('client', ...args, '--servers', source).stderr,
        /cluster level 7.*cluster upgrade/s,
      );
    }
    ask('ls', '/', '--key', old.path('alice.key'));
  }

  async function hasItsPeople(): Promise<void> {
    const alice = JSON.parse(text('alice.json'));
    for (const credential of alice.clients[0].credentials) credential.state = 'current';
    assert.deepEqual(ask('client', 'list', 'alice'), alice);
    const isOpen = ({ expiresAt }: Expiring): boolean => Date.parse(expiresAt) > Date.now();
    for (const [command, field] of [
      ['invite', 'invitations'],
      ['link', 'links'],
    ] as const) {
      const recorded: Expiring[] = JSON.parse(text(`${command}.json`))[field];
      const expected = recorded
        .filter(isOpen)
        .map((each) => (command === 'link' ? { ...each, dead: false, old: false } : each));
      assert.deepEqual((ask(command, 'list')[field] as Expiring[]).filter(isOpen), expected);
    }
    assert.match(ringfs('status', '--servers', source).stdout, /backup.*\/home/);
    assert.equal(
      ringfs('cat', '/shared', '--servers', source, '--key', old.path('alice.key')).stdout,
      SHARED,
    );

    const listen = `127.0.0.1:${await freePorts(1)}`;
    const gateway = serverWith({
      id: 'g1',
      roles: 'gateway',
      servers: source,
      'http-listen': listen,
      'http-login': 'yes',
    });
    servers.push(gateway);
    await gateway.ready();
    const headers = { authorization: `Bearer ${text('alice.token')}` };
    assert.equal(await (await fetch(`http://${listen}/v1/files/shared`, { headers })).text(), SHARED);
    const link: Expiring & { url: string } = JSON.parse(text('link'));
    assert.equal((await fetch(`http://${listen}${link.url}`)).status, isOpen(link) ? 200 : 404);
  }

  if (itsLevel < LEVEL.people) {
    it('rise to level 6 by themselves, and say what needs level 7', hasLastLevel);
  } else {
    it('have their keys, tokens, links, invitations and last backup', hasItsPeople);
  }

  it('have all that at the level of this release too', () => {
    for (const each of [standby, source]) {
      const raised = json('cluster', 'upgrade', '--servers', each) as { before: number; level: number };
      assert.deepEqual([raised.before, raised.level], [LEVEL_MIN, LEVEL_MAX]);
    }
    writeFileSync(old.path('mnt/kept/new'), 'for the next delta');
    assertWhole();
    assert.match(ringfs('client', 'token', 'alice', '--servers', source).stdout, /^rft1\.alice\./);
    ask('ls', '/', '--key', old.path('alice.key'));
  });
}

describe('the servers of a24003d2 after a crash', () => serversAfterACrash('a24003d2', 4));
describe('the servers of 1140d1bb after a crash', () => serversAfterACrash('1140d1bb', 5));
describe('the servers of 9e3f7e73 after a crash', () => serversAfterACrash('9e3f7e73', 6));
