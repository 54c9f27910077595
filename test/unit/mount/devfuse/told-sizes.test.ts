import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ToldSizes } from '../../../../mount/devfuse/attributes/told-sizes.ts';
import { ReplyUpdates } from '../../../../mount/devfuse/attributes/updates.ts';
import { S_IFREG } from '../../../../src/base/posix.ts';
import { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const FILE = 2;
const sized = (size: number): Attr => ({ ...Attr.decode(new Uint8Array()), ino: FILE, mode: S_IFREG, size });

/** `thread` has got the size 100, and stays in `state`. */
function toldTo(thread: number, state: 'runnable' | 'blocked' | 'asleep') {
  const timers = new VirtualTimers();
  timers.skipTurns();
  const progress = (_: number, also?: 'blocked') => (state === 'runnable' || state === also ? 0 : undefined);
  const [sizes, updates] = [new ToldSizes({ timers, progress }), new ReplyUpdates({ timers, progress })];
  const update = updates.begin(thread, true);
  sizes.told(sized(100), update);
  update.sent();
  const waitMs = async (): Promise<number> => {
    const startMs = timers.nowMs();
    await timers.resolve(Promise.resolve(sizes.before(sized(137))));
    return timers.nowMs() - startMs;
  };
  return { timers, sizes, updates, waitMs };
}

describe('a larger size for the kernel', () => {
  it('waits a limited time for the thread with the smaller one', async () => {
    assert.equal(await toldTo(7, 'asleep').waitMs(), 0);
    assert.equal(await toldTo(7, 'blocked').waitMs(), 10);
    assert.equal(await toldTo(0, 'asleep').waitMs(), 10);
    assert.equal(await toldTo(7, 'runnable').waitMs(), 1000);
  });

  it('waits for a slow READ of the last page, however long it takes', async () => {
    for (const thread of [7, 0]) {
      const { timers, sizes, waitMs } = toldTo(thread, 'blocked');
      const read = sizes.reading(FILE, 4096, false);
      timers.after(1500, () => sizes.answered(FILE, read));
      assert.equal(await waitMs(), 1510);
    }
  });

  it('does not wait for a thread that has asked again', () => {
    const { sizes, updates } = toldTo(7, 'runnable');
    assert.equal(sizes.admits(sized(137)), false);
    updates.begin(7, true);
    assert.equal(sizes.admits(sized(137)), true);
  });

  it('does not wait if a program of this machine has lengthened the file', () => {
    const { sizes } = toldTo(0, 'runnable');
    sizes.lengthened(FILE, 137);
    assert.deepEqual([sizes.admits(sized(137)), sizes.admits(sized(138))], [true, false]);
  });
});
