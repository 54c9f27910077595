import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import type { Look } from '../../../../src/gen/ringfs/v1/meta.ts';
import {
  CALLBACK_DIRECTORIES_MAX,
  CALLBACK_PATIENCE_MS,
  DOWNGRADES_MAX,
  HolderAccess,
} from '../../../../src/server/meta/leader/coherence/holder-access.ts';
import { defaultPolicy } from '../../../../src/server/meta/leader/coherence/policy/default-policy.ts';
import { SharedFiles } from '../../../../src/server/meta/leader/coherence/shared-files.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { idleLeader } from '../../../support/meta/policies.ts';

const own = (directory: number) => ({ root: directory, directory });

/** The leader's side of a holder that the test plays. */
class Holder {
  readonly timers = new VirtualTimers();
  readonly looks: Look[] = [];
  /** The shared directories of each answer to an upgrade. */
  readonly answers: number[][] = [];
  readonly recalled: number[] = [];
  readonly endedRoots = new Set<number>();
  readonly flushes = { count: 0 };
  recall: Promise<void> | undefined;
  lendsFiles = false;
  readonly files = new SharedFiles({
    policy: { keepsFilesShared: () => true },
    onTransition: () => {},
    leases: { directoryOf: () => undefined },
    sessions: { get: () => ({ lendsFiles: this.lendsFiles }) },
    recalls: {
      isShared: () => false,
      recall: (directories) => {
        this.recalled.push(...directories);
        return this.recall;
      },
    },
  });
  readonly access = new HolderAccess({
    timers: this.timers,
    link: {
      look: (look) => this.looks.push(look),
      reclaimed: ({ inos }) => this.answers.push(inos),
      recallDelegations: () => {},
    },
    flushes: this.flushes,
    policy: defaultPolicy(idleLeader({ timers: this.timers })).downgradesOf(1),
    onTransition: () => {},
    delegations: { holderOf: (root) => (this.endedRoots.has(root) ? undefined : 1) },
    session: 1,
    files: this.files,
  });

  /** Resolves when the callback has arrived. Its result answers it. */
  async look(inos: number[]): Promise<(busy?: number[]) => Promise<boolean>> {
    const count = this.looks.length;
    const releases: (() => void)[] = [];
    const looking = this.access.downgrade(inos.map(own), releases);
    await this.timers.until(() => this.looks.length > count, 1000, 'a callback');
    return (busy = []) => {
      this.access.flushed({ id: this.looks[count]!.id, inos: busy, unused: { next: 1e6, end: 2e6 } });
      for (const release of releases) release();
      return looking;
    };
  }

  shares(...directories: number[]): boolean[] {
    return directories.map((directory) => this.access.share(own(directory), this.flushes.count));
  }
}

test('a callback shares all but busy and future directories, and not to rows that were read before', async () => {
  const holder = new Holder();
  const answer = await holder.look([1]);
  const before = holder.flushes.count;
  assert.deepEqual(holder.shares(1, 2), [false, false]);
  assert.equal(await answer([3]), true);
  assert.deepEqual(
    [holder.access.share(own(1), before), holder.access.share(own(2), before)],
    [false, false],
  );
  assert.deepEqual(holder.shares(1, 2, 3, 1e6), [true, true, false, false]);
});

test('an upgrade between a callback and its answer leaves only the named directories shared', async () => {
  const holder = new Holder();
  const answer = await holder.look([1]);
  await holder.timers.resolve(holder.access.requestUpgrade([2]));
  await answer();
  assert.deepEqual(holder.answers, [[1]]);
  assert.deepEqual(holder.shares(1, 2, 3), [true, false, false]);
});

test('the answer to an earlier callback does not share a directory that was upgraded since', async () => {
  const holder = new Holder();
  const first = await holder.look([1]);
  await holder.timers.resolve(holder.access.requestUpgrade([1]));
  const second = await holder.look([1]);
  await first();
  assert.deepEqual(holder.shares(1), [false]);
  await second();
  assert.deepEqual(holder.shares(1), [true]);
});

test('an upgrade is answered after the recall of leases, and not after the end of the stream', async () => {
  for (const isClosed of [false, true]) {
    const holder = new Holder();
    await (await holder.look([1]))();
    const recall = deferred();
    holder.recall = recall.promise;
    const reclaiming = holder.access.requestUpgrade([1]);
    await holder.timers.advance(100);
    assert.deepEqual([holder.answers, holder.shares(1, 2)], [[], [false, false]]);
    if (isClosed) holder.access.close();
    recall.resolve();
    await reclaiming;
    assert.deepEqual(holder.answers, isClosed ? [] : [[]]);
  }
});

test('an upgrade recalls only leases in directories that this holder has shared', async () => {
  const holder = new Holder();
  await holder.timers.resolve(holder.access.requestUpgrade([1]));
  await (await holder.look([2]))();
  holder.shares(3);
  await holder.timers.resolve(holder.access.requestUpgrade([1, 2, 3, 4]));
  assert.deepEqual(holder.recalled, [2, 3]);
});

test('a grant takes its directories back, unless they are not shared or a read has begun', async () => {
  const holder = new Holder();
  await (await holder.look([1, 2]))([3]);
  await holder.access.downgrade([own(2)], []);
  for (const ino of [3, 2, 1]) holder.access.granted([ino]);
  await holder.timers.advance(1);
  assert.deepEqual([holder.recalled, holder.answers], [[1], [[2]]]);
  assert.deepEqual(holder.shares(1, 2, 4), [false, true, false]);
});

test('a downgrade ends with the last delegation under which it was read', async () => {
  const holder = new Holder();
  const { access, timers } = holder;
  await (await holder.look([1, 3]))();
  for (const directory of [2, 3]) access.share({ root: 1, directory }, holder.flushes.count);
  for (const root of [1, 3]) {
    access.ended(root);
    await timers.resolve(access.requestUpgrade([9]));
  }
  assert.deepEqual([holder.answers, holder.recalled], [[[3], []], []]);
});

test('a new grant tells the holder that the downgrade under the old one has ended', async () => {
  const holder = new Holder();
  await (await holder.look([1]))();
  await holder.timers.resolve(holder.access.requestUpgrade([9]));
  holder.access.ended(1);
  holder.access.granted([1]);
  await holder.timers.advance(1);
  assert.deepEqual(holder.answers, [[1], []]);
});

test('a callback without an answer fails', async () => {
  const { access, timers } = new Holder();
  const startMs = timers.nowMs();
  assert.equal(await timers.resolve(access.downgrade([own(1)], [])), false);
  assert.equal(timers.nowMs() - startMs, CALLBACK_PATIENCE_MS);
});

test('with too many downgrades, the next callback takes the oldest back first', async () => {
  const holder = new Holder();
  await (await holder.look([1]))();
  for (let directory = 2; directory <= DOWNGRADES_MAX; directory++) holder.shares(directory);
  assert.deepEqual(holder.shares(DOWNGRADES_MAX, DOWNGRADES_MAX + 1), [true, false]);
  await (await holder.look([DOWNGRADES_MAX + 1]))();
  assert.deepEqual([holder.recalled.length, holder.recalled[0]], [CALLBACK_DIRECTORIES_MAX, 1]);
  assert.deepEqual(
    holder.answers.map(({ length }) => length),
    [DOWNGRADES_MAX - CALLBACK_DIRECTORIES_MAX],
  );
  assert.deepEqual(holder.shares(DOWNGRADES_MAX + 1), [true]);
});

test('a callback that has waited past the end of a delegation begins no downgrade of it', async () => {
  const holder = new Holder();
  const alone = holder.access.downgrade([own(1)], []);
  const withAnother = holder.look([1, 2]);
  holder.endedRoots.add(1);
  holder.access.ended(1);
  const answer = await withAnother;
  assert.deepEqual(
    holder.looks.map(({ inos }) => inos),
    [[2]],
  );
  assert.deepEqual([await alone, await answer()], [true, true]);
  await holder.timers.resolve(holder.access.requestUpgrade([9]));
  assert.deepEqual(holder.answers, [[2]]);
});

test('an upgrade that has waited past the end of its stream leaves no shared files behind', async () => {
  const holder = new Holder();
  holder.lendsFiles = true;
  await (await holder.look([1, 2]))();
  const recall = deferred();
  holder.recall = recall.promise;
  const upgrades = [1, 2].map((ino) => holder.access.requestUpgrade([ino]));
  await holder.timers.advance(100);
  // After a reconnect, the ends of the delegations reach only the access of the new stream.
  holder.access.close();
  for (const root of [1, 2]) holder.files.ended(1, root);
  recall.resolve();
  await Promise.all(upgrades);
  assert.equal(holder.files.directoriesOf(1), undefined);
});
