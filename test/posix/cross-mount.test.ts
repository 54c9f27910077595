/**
 * Consistency between several mounts of one cluster. The kernel's caches are in use on all. The
 * oracle is one local directory.
 */

import assert from 'node:assert/strict';
import { mkdtemp, open, readFile, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { defined } from '../../src/base/assert.ts';
import { orLong } from '../support/long.ts';
import { ringfs, until } from '../support/processes/test-cluster.ts';
import { appendFromAll, contend, crossMountCases } from './cross-mount-cases.ts';
import { MountedThrice } from './cross-mounts.ts';
import { MOVED_BELOW_OVERLAY } from './moved-directories.ts';
import { execute, pattern, python, shell } from './posix-case.ts';
import { withPrelude } from './python-case.ts';

const CACHED_ATTRIBUTES = join(import.meta.dirname, '../../../test/posix/programs/cached-attributes.py');
const SCALE = orLong(0.5, 1);

describe('several mounts: one local directory three times', () => {
  for (const { name, run } of crossMountCases(SCALE, { wholeReads: false })) {
    it(name, async () => {
      const dir = await mkdtemp(join(tmpdir(), 'ringfs-cross-'));
      await run([dir, dir, dir]);
      await rm(dir, { recursive: true });
    });
  }
});

describe('three mounts of a cluster', () => {
  let mounted: MountedThrice;
  before(async () => {
    mounted = await MountedThrice.start();
  });
  after(() => mounted.remove());

  crossMountCases(SCALE, { wholeReads: true }).forEach(({ name, run }, index) => {
    it(name, () => mounted.inDirectory(`case-${index}`, run));
  });

  it('no call acts on an old size or mode', () =>
    mounted.inDirectory('attributes', async (dirs) => {
      const { code, stdout, stderr } = await execute('python3', [
        CACHED_ATTRIBUTES,
        ...dirs,
        String(orLong(6, 60)),
      ]);
      assert.equal(code, 0, stdout + stderr);
    }));

  it(
    'an overlay renames a directory that another mount has moved',
    { skip: process.getuid?.() !== 0 && 'needs root' },
    () =>
      mounted.inDirectory('overlay', async (dirs) => {
        await python(withPrelude(MOVED_BELOW_OVERLAY), '/', dirs);
      }),
  );

  /**
   * Kills the leader as soon as `begun` returns true. The work must succeed, and the cluster must
   * recover.
   */
  async function whileLeaderDies(begun: () => Promise<boolean>, work: () => Promise<void>): Promise<void> {
    const { pid } = await mounted.cluster.leader();
    const kill = async (): Promise<void> => {
      await until('the work has begun', async () => ((await begun()) ? true : undefined));
      process.kill(defined(pid, 'the pid of the leader'), 'SIGKILL');
    };
    await Promise.all([work(), kill()]);
    const { servers } = await mounted.cluster.healthy();
    assert.ok(servers.every((server) => server.pid !== pid));
  }

  it('appends of all mounts survive a kill -9 of the leader', () =>
    mounted.inDirectory('append-failover', async (dirs) => {
      const log = join(defined(dirs[0], 'a mount'), 'log');
      await whileLeaderDies(
        async () => (await sizeOf(log)) > 200_000,
        () => appendFromAll(dirs, { writers: 2, records: 300 }),
      );
    }));

  it('each contest for a name has one winner despite a kill -9 of the leader', () =>
    mounted.inDirectory('contest-failover', async (dirs) => {
      // The contest of this round creates a file.
      const begun = join(defined(dirs[0], 'a mount'), 'round-28');
      await whileLeaderDies(
        async () => (await sizeOf(begun)) >= 0,
        () => contend(dirs, 70),
      );
    }));

  it('statfs counts the data of all mounts', async () => {
    const used = async (dir: string): Promise<number> => {
      const { bsize, blocks, bfree } = await statfs(dir);
      return (blocks - bfree) * bsize;
    };
    await mounted.inDirectory('statfs', async (dirs) => {
      const before = await Promise.all(dirs.map(used));
      const data = pattern(24 << 20, 77);
      await writeFile(join(defined(dirs[0], 'a mount'), 'f'), data, { flush: true });
      for (const [i, dir] of dirs.entries()) {
        // Both numbers are rounded down to whole blocks. Servers that were killed earlier may also
        // lack copies of recent blocks.
        const enough = defined(before[i], 'what was used') + data.length - (1 << 20);
        // Block nodes report their usage at intervals.
        await until(`${dir} counts ${enough} bytes`, async () =>
          (await used(dir)) >= enough ? true : undefined,
        );
      }
    });
  });

  it('umount refuses a busy mount, and a lazy umount lets the open file be finished', async () => {
    const [first, , third] = mounted.mounts as [string, string, string];
    const file = await open(join(third, 'kept-open'), 'w');
    await file.write('before, ');
    const refused = ringfs('umount', third);
    assert.notEqual(refused.status, 0);
    assert.match(refused.stderr, /busy|in use/i);
    await file.write('between, ');
    const lazy = ringfs('umount', '-l', third);
    assert.equal(lazy.status, 0, lazy.stderr);
    await assert.rejects(stat(join(third, 'kept-open')), { code: 'ENOENT' });
    await file.write('after');
    await file.close();
    assert.equal(await readFile(join(first, 'kept-open'), 'utf8'), 'before, between, after');
    mounted.mountAgain(third);
    assert.equal(await readFile(join(third, 'kept-open'), 'utf8'), 'before, between, after');
  });

  it('inode numbers stay the same after a new mount and a restart of the cluster', async () => {
    const [first, second, third] = mounted.mounts as [string, string, string];
    await shell(
      'mkdir -p ino/d/e; echo x > ino/f; ln ino/f ino/d/g; ln -s f ino/s; mkfifo ino/p; mv ino/d/e ino/moved',
      first,
    );
    const numbers = async (mount: string): Promise<string> => shell('ls -1iR', join(mount, 'ino'));
    const before = await numbers(first);
    assert.equal(await numbers(second), before);
    assert.equal(ringfs('umount', third).status, 0);
    mounted.mountAgain(third);
    assert.equal(await numbers(third), before);
    await mounted.cluster.stop();
    await mounted.cluster.up();
    assert.equal(await numbers(first), before);
    assert.equal(await numbers(second), before, 'through a mount that existed during the restart');
  });
});

/** The size of a file; -1 if it does not exist. */
async function sizeOf(path: string): Promise<number> {
  const { size } = (await stat(path).catch(() => undefined)) ?? { size: -1 };
  return size;
}
