import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync, readFileSync, readSync, writeFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { EVERY_KIND_OF_FILE, rsyncDifferences } from '../support/mount/sample-tree.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { fails, succeeds } from '../support/processes/run-ringfs.ts';
import { environment, RINGFS_MAIN, shAsync, TestCluster, until } from '../support/processes/test-cluster.ts';

useCommandThread();

/**
 * The cases follow each other: a mirror begins, the sites switch, one is lost, and it comes back.
 */
describe('a mirror of two clusters with keys of their own', () => {
  let [a, b]: TestCluster[] = [];
  const both = (from = a!, to = b!): string[] => ['--data', from.data, '--to', to.data];
  const round = async (from = a!, to = b!) =>
    JSON.parse(await succeeds('mirror', ...both(from, to), '--once', '--json'));
  const roles = () => Promise.all([a!, b!].map(async (site) => (await site.leader()).mirror?.role));
  const dryRun = async (...args: string[]): Promise<string> => {
    const earlier = await roles();
    const plan = await succeeds('mirror', ...args, '--dry-run');
    assert.deepEqual(await roles(), earlier);
    return plan;
  };
  const inA = (script: string) => shAsync(`cd ${a!.mount} && set -e; ${script}`);
  const inB = (script: string) => shAsync(`cd ${b!.mount} && set -e; ${script}`);

  before(async () => {
    [a, b] = await Promise.all([TestCluster.startSingle(), TestCluster.startSingle()]);
    await Promise.all([inA(EVERY_KIND_OF_FILE), inB('mkdir -p x/y && touch x/y/z && rm -r x')]);
  });
  after(() => Promise.all([a?.remove(), b?.remove()]));

  it('begins only with an empty cluster, which then takes no writes', async () => {
    await fails(/is not empty, so it cannot become a standby/, 'mirror', ...both(b, a));
    await fails(/is not empty/, 'mirror', ...both(b, a), '--dry-run');
    assert.match(await dryRun(...both()), /would become a standby/);
    await inA(`sqlite3 db 'create table t(x); insert into t values (1)'`);
    assert.ok((await round()).sentBytes > 9e6);
    assert.equal(await rsyncDifferences(a!.mount, b!.mount), '');
    assert.equal(await inB(`sqlite3 db 'select x from t'`), '1\n');
    for (const write of ['touch new', 'echo 1 >> project/src/1.c', 'rm db']) {
      assert.match(await inB(`(${write}) 2>&1 || true`), /Read-only file system/);
    }
  });

  it('sends no content for a renamed tree', async () => {
    await inA('mv project renamed && mv shared renamed/empty');
    const plan = await dryRun(...both(), '--full');
    for (const line of [/remove \/project\n/, /add \/renamed\n/, /remove 2 of them/]) {
      assert.match(plan, line);
    }
    assert.ok(existsSync(b!.path('project')));
    assert.equal((await round()).sentBytes, 0);
    assert.equal(await rsyncDifferences(a!.mount, b!.mount), '');
    assert.match(await succeeds('mirror', 'verify', ...both()), /^7\d equal, 0 different/);
    assert.match(await succeeds('status', '--data', a!.data), /mirror: the standby .* is \d+ s behind/);
    await fails(/was alive \d+ s ago/, 'mirror', 'promote', '--data', b!.data);
  });

  it('has a standby that a client saves only on request, because its key cannot see the lag', async () => {
    const key = `${b!.data}/saver.key`;
    writeFileSync(key, await succeeds('client', 'add', 'saver', '--root', '--data', b!.data), {
      mode: 0o600,
    });
    const create = ['backup', 'create', `${b!.data}/place`, '--dry-run', '--data', b!.data, '--key', key];
    await fails(/cannot see how far behind it is/, ...create);
    assert.match(await succeeds(...create, '--allow-stale'), /would make a backup/);
  });

  it('gives a file that stays open its new content, although size and time are the same', async (t) => {
    const file = openSync(b!.path('renamed/src/2.c'), 'r');
    t.after(() => closeSync(file));
    const first = (): string => {
      const byte = Buffer.alloc(1);
      readSync(file, byte, 0, 1, 0);
      return String(byte);
    };
    await inA(
      `cd renamed/src; printf X | dd of=2.c conv=notrunc; touch -r ${b!.path('renamed/src/2.c')} 2.c; seq 400 > slow`,
    );
    const sending = succeeds('mirror', ...both(), '--once', '--bandwidth', '1K');
    await until('the delta has ended', () => {
      const seen = first();
      const hasEnded = existsSync(b!.path('renamed/src/slow'));
      assert.ok(hasEnded || seen === '1');
      return hasEnded;
    });
    // No change waits until the kernel has dropped the pages behind an open descriptor.
    await until('the descriptor reads the new content', () => first() === 'X');
    await sending;
  });

  it('switches without a loss', async () => {
    await inA('for i in $(seq 20); do echo $i > renamed/src/new$i; done');
    assert.match(await dryRun('promote', '--data', b!.data, '--force'), /would take writes, with the tree/);
    assert.match(await dryRun('switch', ...both()), /would take the writes/);
    assert.ok(!existsSync(b!.path('renamed/src/new1')));
    await succeeds('mirror', 'switch', ...both());
    assert.equal(await rsyncDifferences(a!.mount, b!.mount), '');
    await until('the mount takes writes', () =>
      inB('echo b >> renamed/src/new1').then(
        () => true,
        () => false,
      ),
    );
    assert.match(await inA('touch new 2>&1 || true'), /Read-only file system/);
    assert.ok((await round(b, a)).sentBytes < 100);
  });

  it('shows no part of a delta, and undoes it for a promotion', async (t) => {
    await inB('echo later > renamed/src/1.c && rm db && head -c 3000000 /dev/urandom > slow');
    const args = [RINGFS_MAIN, 'mirror', ...both(b, a), '--bandwidth', '1K'];
    const mirror = spawn(process.execPath, args, { env: environment() });
    t.after(() => mirror.kill('SIGKILL'));
    await until('a delta is under way', async () => (await a!.leader()).mirror?.inDelta);
    await fails(/another process writes to the standby/, 'mirror', ...both(b, a), '--once');
    assert.deepEqual([existsSync(a!.path('slow')), existsSync(a!.path('db'))], [false, true]);
    mirror.kill('SIGINT');
    assert.deepEqual(await once(mirror, 'close'), [0, null]);
    await dryRun('promote', '--data', a!.data, '--force');
    assert.ok((await a!.leader()).mirror?.inDelta);
    await succeeds('mirror', 'promote', '--data', a!.data, '--force');
    assert.equal(
      await inA(`ls; sqlite3 db 'select x from t'; head -1 renamed/src/1.c`),
      'db\nrenamed\n1\n1\n',
    );
  });

  it('warns that both sites take writes, and keeps what the old source had not sent', async () => {
    await fails(/was promoted, and takes writes of its own/, 'mirror', ...both(b, a));
    await fails(/both clusters take writes/, 'mirror', 'status', '--data', b!.data);
    await fails(/was the source, and may have changes/, 'mirror', ...both());
    assert.match(await dryRun('rejoin', ...both()), /a snapshot would keep the tree/);
    assert.doesNotMatch(await succeeds('snapshot', 'list', '--data', b!.data), /unsent/);
    const { snapshot } = JSON.parse(await succeeds('mirror', 'rejoin', ...both(), '--json'));
    assert.match(await dryRun(...both()), /remove \/slow\n/);
    await round();
    assert.equal(await rsyncDifferences(a!.mount, b!.mount), '');
    assert.equal(readFileSync(b!.path('.snapshots', snapshot, 'renamed/src/1.c'), 'utf8'), 'later\n');
    await succeeds('fsck', '--data', b!.data);
  });
});
