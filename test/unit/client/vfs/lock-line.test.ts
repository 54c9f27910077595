import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import { LOCK_LINE_MS } from '../../../../src/client/vfs/limits.ts';
import { BUSY_LOCKS_MIN } from '../../../../src/client/vfs/locks/lock-line.ts';
import type { LockRequest } from '../../../../src/ports/file-system.ts';
import { MountScene, type SceneMount } from '../../../support/meta/mount-scene.ts';
import { ROOT } from '../../../support/mount/vfs-fixture.ts';

/** A process that locks single bytes of a file, and waits for them. */
async function processOn({ vfs }: SceneMount, ino: Ino, owner: number) {
  const { handle } = await vfs.open(ROOT, ino, O_RDWR);
  const set = (type: LockRequest['type'], at: bigint, signal?: AbortSignal): Promise<void> => {
    const request = { owner: BigInt(owner), flock: false, type, first: at, last: at, pid: owner };
    return vfs.setlk({ ...ROOT, signal }, ino, handle, request, true);
  };
  return {
    lock: (at = 0n, signal?: AbortSignal) => set('write', at, signal),
    unlock: (at = 0n) => set('unlock', at),
  };
}

type Process = Awaited<ReturnType<typeof processOn>>;

async function makeBusy(process: Process): Promise<void> {
  for (let i = 0; i < BUSY_LOCKS_MIN; i++) {
    await process.lock();
    await process.unlock();
  }
}

/** Runs `work` with one process for each element of `mounts`, which is the number of its mount. */
function withProcesses(
  mounts: readonly number[],
  work: (scene: MountScene, processes: Process[]) => Promise<void>,
): Promise<void> {
  return MountScene.run(async (scene) => {
    const both = [await scene.mount('a'), await scene.mount('b')];
    const ino = await both[0]!.put(ROOT_INO, 'f', 1);
    await work(scene, await Promise.all(mounts.map((mount, i) => processOn(both[mount]!, ino, i + 1))));
  });
}

describe('processes that compete for a lock', () => {
  for (const mounts of [
    [0, 0, 0],
    [0, 0, 1, 1],
    [0, 0, 0, 0, 1],
  ]) {
    it(`exclude each other, need few commits, and none starves: mounts ${mounts}`, () =>
      withProcesses(mounts, async ({ cluster }, processes) => {
        const { timers } = cluster;
        const [rounds, commits] = [200, cluster.count('commit')];
        let [inside, longestMs] = [0, 0];
        const run = async (process: Process): Promise<void> => {
          for (let i = 0; i < rounds; i++) {
            const askedMs = timers.nowMs();
            await process.lock();
            longestMs = Math.max(longestMs, timers.nowMs() - askedMs);
            assert.equal(++inside, 1);
            await timers.sleep(1);
            inside--;
            await process.unlock();
          }
        };
        await Promise.all(processes.map(run));
        const locks = rounds * mounts.length;
        assert.ok(commits() < locks / 2, `${commits()} commits for ${locks} locks`);
        assert.ok(longestMs < 2 * LOCK_LINE_MS, `a wait of ${longestMs} ms`);
      }));
  }

  it('get it in the order of their arrival over all mounts, unless it is busy', () =>
    withProcesses([0, 0, 1, 0], async ({ cluster }, [holder, ...waiters]) => {
      await holder!.lock();
      const order: number[] = [];
      const waits: Promise<void>[] = [];
      for (const [i, waiter] of waiters.entries()) {
        waits.push(
          waiter
            .lock()
            .then(() => void order.push(i))
            .then(() => waiter.unlock()),
        );
        await cluster.timers.sleep(LOCK_LINE_MS / 4);
      }
      await holder!.unlock();
      await Promise.all(waits);
      assert.deepEqual(order, [0, 1, 2]);
    }));

  it('leave the line of a busy file at a signal, without the lock', () =>
    withProcesses([0, 0, 0], async ({ cluster }, [holder, first, second]) => {
      await makeBusy(holder!);
      await holder!.lock();
      const [abort, commits] = [new AbortController(), cluster.count('commit')];
      const [interrupted, waiting] = [first!.lock(0n, abort.signal), second!.lock()];
      await cluster.timers.sleep(10);
      abort.abort();
      await assert.rejects(interrupted, { code: 'EINTR' });
      assert.equal(commits(), 0);
      await holder!.unlock();
      await waiting;
    }));

  it('are told of a deadlock through the lines of two busy files', () =>
    MountScene.run(async (scene) => {
      const mount = await scene.mount('a');
      const files = [await mount.put(ROOT_INO, 'f', 1), await mount.put(ROOT_INO, 'g', 1)];
      const own = await Promise.all(files.map((ino, i) => processOn(mount, ino, i + 1)));
      const crossed = await Promise.all(files.map((ino, i) => processOn(mount, ino, 2 - i)));
      await Promise.all(own.map(makeBusy));
      await Promise.all(own.map((process) => process.lock()));
      await assert.rejects(Promise.race(crossed.map((process) => process.lock())), { code: 'EDEADLK' });
    }));
});
