import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import type { Look } from '../../../../src/gen/ringfs/v1/meta.ts';
import { FileLoans } from '../../../../src/server/meta/leader/file-loans.ts';
import {
  Lender,
  LOANS_MAX,
  LOOK_DIRECTORIES_MAX,
  LOOK_PATIENCE_MS,
} from '../../../../src/server/meta/leader/lender.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const own = (directory: number) => ({ root: directory, directory });

/** A lender whose holder the test plays. */
class Holder {
  readonly timers = new VirtualTimers();
  readonly looks: Look[] = [];
  /** The lent directories of each answer to a reclaim. */
  readonly answers: number[][] = [];
  readonly recalled: number[] = [];
  readonly endedRoots = new Set<number>();
  tick = 0;
  recall: Promise<void> | undefined;
  readonly lender = new Lender({
    timers: this.timers,
    link: { look: (look) => this.looks.push(look), reclaimed: ({ inos }) => this.answers.push(inos) },
    tick: () => ++this.tick,
    priceOf: () => 0,
    onIdle: () => {},
    holds: (root) => !this.endedRoots.has(root),
    session: 1,
    fileLoans: new FileLoans({
      clock: this.timers,
      directoryOf: () => undefined,
      hasPath: () => false,
      lendsFiles: () => false,
      recalls: {
        isShared: () => false,
        sharedFiles: () => [],
        recall: (directories) => {
          this.recalled.push(...directories);
          return this.recall;
        },
      },
    }),
  });

  /** Resolves when the look has arrived. Its result answers it. */
  async look(inos: number[]): Promise<(busy?: number[]) => Promise<boolean>> {
    const count = this.looks.length;
    const releases: (() => void)[] = [];
    const looking = this.lender.look(inos.map(own), releases);
    await this.timers.until(() => this.looks.length > count, 1000, 'a look');
    return (busy = []) => {
      this.lender.looked({ id: this.looks[count]!.id, inos: busy, unused: { next: 1e6, end: 2e6 } });
      for (const release of releases) release();
      return looking;
    };
  }

  lends(...directories: number[]): boolean[] {
    return directories.map((directory) => this.lender.lend(own(directory), this.tick));
  }
}

test('a look lends all but busy and future directories, and not to rows that were read before', async () => {
  const holder = new Holder();
  const answer = await holder.look([1]);
  const before = holder.tick;
  assert.deepEqual(holder.lends(1, 2), [false, false]);
  assert.equal(await answer([3]), true);
  assert.deepEqual([holder.lender.lend(own(1), before), holder.lender.lend(own(2), before)], [false, false]);
  assert.deepEqual(holder.lends(1, 2, 3, 1e6), [true, true, false, false]);
});

test('a reclaim between a look and its answer leaves only the named directories lent', async () => {
  const holder = new Holder();
  const answer = await holder.look([1]);
  await holder.timers.resolve(holder.lender.reclaim([2]));
  await answer();
  assert.deepEqual(holder.answers, [[1]]);
  assert.deepEqual(holder.lends(1, 2, 3), [true, false, false]);
});

test('the answer to an earlier look does not lend a directory that was reclaimed since', async () => {
  const holder = new Holder();
  const first = await holder.look([1]);
  await holder.timers.resolve(holder.lender.reclaim([1]));
  const second = await holder.look([1]);
  await first();
  assert.deepEqual(holder.lends(1), [false]);
  await second();
  assert.deepEqual(holder.lends(1), [true]);
});

test('a reclaim is answered after the recall of leases, and not after the end of the stream', async () => {
  for (const isClosed of [false, true]) {
    const holder = new Holder();
    await (await holder.look([1]))();
    const recall = deferred();
    holder.recall = recall.promise;
    const reclaiming = holder.lender.reclaim([1]);
    await holder.timers.advance(100);
    assert.deepEqual([holder.answers, holder.lends(1, 2)], [[], [false, false]]);
    if (isClosed) holder.lender.close();
    recall.resolve();
    await reclaiming;
    assert.deepEqual(holder.answers, isClosed ? [] : [[]]);
  }
});

test('a reclaim recalls only leases in directories that this holder has lent', async () => {
  const holder = new Holder();
  await holder.timers.resolve(holder.lender.reclaim([1]));
  await (await holder.look([2]))();
  holder.lends(3);
  await holder.timers.resolve(holder.lender.reclaim([1, 2, 3, 4]));
  assert.deepEqual(holder.recalled, [2, 3]);
});

test('a grant takes its directories back, unless they are not lent or a read has begun', async () => {
  const holder = new Holder();
  await (await holder.look([1, 2]))([3]);
  await holder.lender.look([own(2)], []);
  for (const ino of [3, 2, 1]) holder.lender.granted([ino]);
  await holder.timers.advance(1);
  assert.deepEqual([holder.recalled, holder.answers], [[1], [[2]]]);
  assert.deepEqual(holder.lends(1, 2, 4), [false, true, false]);
});

test('a loan ends with the last delegation under which it was read', async () => {
  const holder = new Holder();
  const { lender, timers } = holder;
  await (await holder.look([1, 3]))();
  for (const directory of [2, 3]) lender.lend({ root: 1, directory }, holder.tick);
  for (const root of [1, 3]) {
    lender.ended(root);
    await timers.resolve(lender.reclaim([9]));
  }
  assert.deepEqual([holder.answers, holder.recalled], [[[3], []], []]);
});

test('a new grant tells the holder that the loan under the old one has ended', async () => {
  const holder = new Holder();
  await (await holder.look([1]))();
  await holder.timers.resolve(holder.lender.reclaim([9]));
  holder.lender.ended(1);
  holder.lender.granted([1]);
  await holder.timers.advance(1);
  assert.deepEqual(holder.answers, [[1], []]);
});

test('a look without an answer fails', async () => {
  const { lender, timers } = new Holder();
  const startMs = timers.nowMs();
  assert.equal(await timers.resolve(lender.look([own(1)], [])), false);
  assert.equal(timers.nowMs() - startMs, LOOK_PATIENCE_MS);
});

test('with too many loans, the next look takes the oldest back first', async () => {
  const holder = new Holder();
  await (await holder.look([1]))();
  for (let directory = 2; directory <= LOANS_MAX; directory++) holder.lends(directory);
  assert.deepEqual(holder.lends(LOANS_MAX, LOANS_MAX + 1), [true, false]);
  await (await holder.look([LOANS_MAX + 1]))();
  assert.deepEqual([holder.recalled.length, holder.recalled[0]], [LOOK_DIRECTORIES_MAX, 1]);
  assert.deepEqual(
    holder.answers.map(({ length }) => length),
    [LOANS_MAX - LOOK_DIRECTORIES_MAX],
  );
  assert.deepEqual(holder.lends(LOANS_MAX + 1), [true]);
});

test('a look that has waited past the end of a delegation begins no loan of it', async () => {
  const holder = new Holder();
  const alone = holder.lender.look([own(1)], []);
  const withAnother = holder.look([1, 2]);
  holder.endedRoots.add(1);
  holder.lender.ended(1);
  const answer = await withAnother;
  assert.deepEqual(
    holder.looks.map(({ inos }) => inos),
    [[2]],
  );
  assert.deepEqual([await alone, await answer()], [true, true]);
  await holder.timers.resolve(holder.lender.reclaim([9]));
  assert.deepEqual(holder.answers, [[2]]);
});
