import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { makeOwnKey } from '../../src/admin/new-keys.ts';
import type { SessionReport } from '../../src/admin/sessions.ts';
import { VERSION } from '../../src/base/version.ts';
import type { ProfileReport } from '../../src/cli/commands/profile/report.ts';
import { program } from '../../src/cli/program.ts';
import { CliError } from '../../src/text/cli-error.ts';
import { KEY_VARIABLE } from '../../src/text/settings.ts';
import { allCommands, hasFlag, requiredWords } from '../support/cli/all-commands.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { removeFolder } from '../support/processes/remove-folder.ts';
import { RINGFS_MAIN, ringfs, TestCluster, until } from '../support/processes/test-cluster.ts';

describe('commands for a running cluster', () => {
  let cluster: TestCluster;
  const local = mkdtempSync(path.join(tmpdir(), 'ringfs-commands-'));
  const mountPoint = path.join(local, 'mnt');
  const aliceKey = path.join(local, 'alice.key');
  /** Standard output of a command that succeeds, in the mount of alice. */
  const inMount = (...args: string[]): string => {
    const env = { ...process.env, [KEY_VARIABLE]: undefined };
    const run = spawnSync(process.execPath, [RINGFS_MAIN, ...args], {
      cwd: mountPoint,
      env,
      encoding: 'utf8',
    });
    assert.equal(run.status, 0, run.stderr);
    return run.stdout;
  };

  before(async () => {
    cluster = await TestCluster.start('--nodes', '1');
    mkdirSync(cluster.path('home'));
    mkdirSync(mountPoint);
    const added = ringfs('--data', cluster.data, 'client', 'add', 'alice', '--root', '--path', '/home');
    writeFileSync(aliceKey, added.stdout, { mode: 0o600 });
    const log = `nosharecache,log=${path.join(local, 'mount.log')}`;
    const mounted = ringfs('--data', cluster.data, '--key', aliceKey, 'mount', mountPoint, '-o', log);
    assert.equal(mounted.status, 0, mounted.stderr);
  });
  after(async () => {
    ringfs('umount', '--force', mountPoint);
    await cluster.remove();
    removeFolder(local);
  });

  it('have the cluster and the key of the mount that they run in, and show who waits there', async (t) => {
    const file = path.join(mountPoint, 'db');
    const holder = spawn('flock', ['--no-fork', file, 'cat']);
    holder.stdin.write('\n');
    await once(holder.stdout, 'data');
    const waiter = spawn('flock', [file, 'true']);
    t.after(async () => {
      holder.stdin.end();
      await once(waiter, 'exit');
    });
    const sessions = await until('the cluster knows the wait and both open files', () => {
      const found = (JSON.parse(inMount('sessions', '-l', '--json')) as { sessions: SessionReport[] })
        .sessions;
      return found[0]?.awaitedLocks === 1 && found[0].openFiles === 2 ? found : undefined;
    });
    assert.deepEqual(
      sessions.map((each) => [each.mountPoint, each.key, each.version, each.locks]),
      [[mountPoint, 'alice', VERSION, 1]],
    );
    assert.deepEqual(
      sessions[0]?.items?.filter(({ type }) => type === 'flock').map((item) => [item.path, item.pid]),
      [
        ['/db', holder.pid],
        ['/db', waiter.pid],
      ],
    );
    const { waiting } = JSON.parse(inMount('profile', '-d', '1', '--json')) as ProfileReport;
    assert.deepEqual(
      waiting.map(({ operation, program, pid, uid }) => [operation, program, pid, uid]),
      [['setlkw', 'flock', waiter.pid, process.getuid?.()]],
    );
  });

  it('speak of one server in the singular', () => {
    const text = `${cluster.readyLine}\n${inMount('status')}`;
    assert.match(text, /of 1 server .* 1 replica,.*1 of 1 server healthy/s);
    assert.doesNotMatch(text, /\b1 [a-z]+s\b/);
  });

  it('are all in a bug report, without the key of the mount', () => {
    const out = path.join(local, 'bundle.zip');
    const { files, problems } = JSON.parse(inMount('debug', '--out', out, '--json')) as Record<
      string,
      string[]
    >;
    assert.deepEqual(problems, []);
    for (const name of ['sessions.json', 'status.json', 'mounts.json', 'logs/s1.log']) {
      assert.ok(files?.includes(name), name);
    }
    const privateKey = /PRIVATE KEY-----\n(.+)/.exec(readFileSync(aliceKey, 'utf8'))![1]!;
    assert.ok(!readFileSync(out, 'latin1').includes(privateKey));
  });

  it('all name a missing, wrong or revoked key, although another server is down', async () => {
    assert.equal(ringfs('--data', cluster.data, 'client', 'revoke', 'alice').status, 0);
    // By this name, the key of the user's own cluster is not found.
    const servers = `[::ffff:127.0.0.1]:${cluster.basePort},127.0.0.1:${await freePorts(1)}`;
    const cases: readonly [key: readonly string[], cause: RegExp][] = [
      [[], /expects a key|need a cluster with a key/],
      [
        ['--key', makeOwnKey(path.join(local, 'other'), false)],
        /key of another cluster.*other.keys.cluster\.key/s,
      ],
      [['--key', aliceKey], /alice was revoked.*alice\.key/s],
    ];
    const empty = mkdtempSync(path.join(local, 'empty-'));
    const extra: Readonly<Record<string, readonly string[]>> = {
      mount: ['-f'],
      'alert set': ['--delay', '1m'],
      'client resume': ['--all'],
      'login rebind': ['--all'],
      'client home': ['--owner', '1:1'],
      'quota set': ['/', '--files', '1'],
      'tier add': ['--code', '2+1', '--after', '0'],
      'tier set': ['--after', '0'],
      'quota get': ['/'],
      'quota remove': ['/'],
    };
    // A server is refused by its peers, and the other two report the cause among their findings.
    const names = allCommands(program())
      .filter(([name, command]) => hasFlag(command, '--key') && !['server', 'doctor', 'debug'].includes(name))
      // These stay, and give the cause to Kubernetes: see volumes/csi-failures.ts.
      .filter(([name]) => !['csi controller', 'csi keeper'].includes(name))
      // These ask no server.
      .filter(([name]) => !/^backup (list|ls|verify|repair|prune)$/.test(name))
      .map(([name, command]) => [
        ...name.split(' '),
        ...requiredWords(command, empty),
        ...(extra[name] ?? []),
      ]);
    for (const [key, cause] of cases) {
      for (const words of names) {
        delete process.env[KEY_VARIABLE];
        // A command that waited for its time limit would outlast the test.
        const patient = words[0] === 'mount' ? ['-o', 'timeout=3600'] : [];
        const line = [...words, ...patient, '--servers', servers, ...key];
        await assert.rejects(program().parseAsync(line, { from: 'user' }), (error) => {
          assert.ok(error instanceof CliError, `${line.join(' ')}: ${String(error)}`);
          assert.match(`${error.message} ${error.hint}`, cause, line.join(' '));
          assert.doesNotMatch(error.message, /gave up waiting/);
          return true;
        });
      }
    }
    assert.match(ringfs('doctor', '--servers', servers, '--key', aliceKey).stdout, /alice was revoked/);
    assert.match(readFileSync(path.join(local, 'mount.log'), 'utf8'), /alice was revoked/);
  });
});
