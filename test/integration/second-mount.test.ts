import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  fsyncSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { python } from '../posix/posix-case.ts';
import { keptAt, killMount } from '../support/processes/mount-processes.ts';
import { RINGFS_SCRIPT, ringfs, TestCluster, until } from '../support/processes/test-cluster.ts';

/**
 * The close of the reader stores the index of the write-ahead log. The second row is then synced,
 * but only the memory of the mount has it in the index.
 */
const KILLED_UNDER_SQLITE = `
import os, sqlite3, subprocess, sys, time
folder, keeper, pid, *mount_again = sys.argv[1:]
def rows(): return subprocess.check_output(["sqlite3", folder + "/wal.db", "select count(*) from t"])
writer = sqlite3.connect(folder + "/wal.db", isolation_level=None)
writer.executescript("pragma journal_mode=wal; pragma synchronous=full; create table t(a); insert into t values(1)")
lock = os.open(folder + "/held", os.O_RDWR | os.O_CREAT)
os.lockf(lock, os.F_LOCK, 0)
assert rows() == b"1\\n"
# A mount reports its locks to the cluster within a second.
time.sleep(2.5)
writer.execute("insert into t values(2)")
for each in keeper, pid: os.kill(int(each), 9)
while os.path.exists("/proc/" + pid + "/fd/0"): time.sleep(0.01)
subprocess.check_call(mount_again)
assert rows() == b"2\\n", rows()
os.lockf(os.open(folder + "/held", os.O_RDWR), os.F_TLOCK, 0)
os._exit(0)
`;

describe('a second mount with its own process, as on another machine', () => {
  let cluster: TestCluster;
  let other = '';
  before(async () => {
    cluster = await TestCluster.startSingle();
    other = mkdtempSync(path.join(tmpdir(), 'ringfs-second-'));
    const mounted = ringfs('mount', cluster.addresses.join(','), other, '-o', 'nosharecache');
    assert.equal(mounted.status, 0, mounted.stderr);
    assert.match(mounted.stdout, /^ready/);
  });
  after(async () => {
    const done = ringfs('umount', other);
    rmSync(other, { recursive: true });
    await cluster.remove();
    assert.equal(done.status, 0, done.stderr);
  });

  it('mounts at a path that is longer than a file name and the name of a client', (t) => {
    const top = mkdtempSync(path.join(tmpdir(), 'ringfs-long-'));
    const long = path.join(top, ...Array(10).fill('ä'.repeat(120)));
    mkdirSync(long, { recursive: true });
    const mounted = ringfs('mount', cluster.addresses.join(','), long, '-o', 'nosharecache');
    t.after(() => {
      if (mounted.status === 0) assert.equal(ringfs('umount', long).status, 0);
      rmSync(top, { recursive: true });
    });
    assert.equal(mounted.status, 0, mounted.stderr);
    rmSync(/log (\S+)$/m.exec(mounted.stdout)![1]!);
    writeFileSync(path.join(long, 'from-far'), 'content');
    assert.equal(readFileSync(path.join(other, 'from-far'), 'utf8'), 'content');
    unlinkSync(path.join(other, 'from-far'));
  });

  it('sees each file that the first mount closed, and the reverse', () => {
    const mounts = [cluster.mount, other];
    for (let round = 0; round < 50; round++) {
      const text = `round ${round} `.repeat(1 + round * 37);
      writeFileSync(path.join(mounts[round % 2] ?? '', 'shared'), text);
      const reader = path.join(mounts[(round + 1) % 2] ?? '', 'shared');
      assert.equal(statSync(reader).size, text.length);
      assert.equal(readFileSync(reader, 'utf8'), text);
    }
  });

  it('sees created, renamed and deleted names at once', () => {
    const names = (dir: string): string[] => readdirSync(dir).filter((name) => name.startsWith('n-'));
    for (let round = 0; round < 20; round++) {
      // The failed lookup must not stay in the cache.
      assert.throws(() => statSync(path.join(other, `n-${round}`)), { code: 'ENOENT' });
      writeFileSync(cluster.path(`n-${round}`), 'x');
      assert.equal(statSync(path.join(other, `n-${round}`)).size, 1);
      renameSync(path.join(other, `n-${round}`), path.join(other, `n-moved-${round}`));
      assert.deepEqual(names(cluster.mount), [`n-moved-${round}`]);
      unlinkSync(cluster.path(`n-moved-${round}`));
      assert.deepEqual(names(other), []);
    }
  });

  it('sees a truncation', () => {
    writeFileSync(cluster.path('t'), Buffer.alloc(100_000, 1));
    assert.equal(readFileSync(path.join(other, 't')).length, 100_000);
    truncateSync(cluster.path('t'), 10);
    assert.equal(readFileSync(path.join(other, 't')).length, 10);
  });

  it('can be mounted over a killed mount, even if that is in use', async () => {
    // A mount that is killed may lose what was not flushed with fsync(2).
    writeFileSync(path.join(other, 'kept'), 'kept', { flush: true });
    const file = openSync(path.join(other, 'kept'), 'r');
    await killMount(other);
    await until('the mount is dead', () => {
      try {
        statSync(other);
        return false;
      } catch (error) {
        return (error as NodeJS.ErrnoException).code === 'ENOTCONN';
      }
    });
    const refused = ringfs('mount', cluster.addresses.join(','), cluster.mount);
    assert.equal(refused.status, 1, refused.stdout);
    assert.match(refused.stderr, /already a mount point/);
    const mounted = ringfs('mount', cluster.addresses.join(','), other, '-o', 'nosharecache');
    assert.equal(mounted.status, 0, mounted.stderr);
    assert.match(mounted.stderr, /mounting again/);
    assert.equal(readFileSync(path.join(other, 'kept'), 'utf8'), 'kept');
    // Not fstat(2), which the kernel may answer from its cache.
    assert.throws(() => fsyncSync(file), { code: 'ENOTCONN' });
    closeSync(file);
  });

  it('that replaces a killed one has ended its locks, so SQLite keeps what it has synced', async () => {
    const living = spawn('flock', ['-F', cluster.path('living'), 'sh', '-c', 'echo held; exec cat']);
    await once(living.stdout, 'data');
    try {
      const again = [RINGFS_SCRIPT, 'mount', cluster.addresses.join(','), other, '-o', 'nosharecache'];
      const { keeper, worker } = (await keptAt(other)).state;
      await python(KILLED_UNDER_SQLITE, '/', [other, String(keeper.pid), String(worker.pid), ...again]);
      const { status } = spawnSync('flock', ['-n', '-E', '9', path.join(other, 'living'), 'true']);
      assert.equal(status, 9, 'a living mount of this machine keeps its locks');
    } finally {
      living.stdin.end();
      await once(living, 'exit');
    }
  });
});
