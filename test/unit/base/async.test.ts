import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { describe, it } from 'node:test';
import { shareListener } from '../../../src/base/abort.ts';
import {
  deferred,
  forEachLimited,
  QueueFullError,
  raceAbort,
  Semaphore,
  TaskGroup,
} from '../../../src/base/async.ts';
import { settle } from '../../support/clock/virtual-timers.ts';

describe('raceAbort', () => {
  it('needs no listener of its own on a signal that serves many requests', async () => {
    const controller = new AbortController();
    shareListener(controller.signal);
    let reasons = 0;
    const reason = (): Error => new Error(`reason ${++reasons}`);
    assert.equal(await raceAbort(Promise.resolve(7), controller.signal, reason), 7);
    const waiting = [1, 2].map(() => raceAbort(deferred().promise, controller.signal, reason));
    assert.equal(getEventListeners(controller.signal, 'abort').length, 1);
    controller.abort();
    await Promise.all(waiting.map((wait) => assert.rejects(wait, /reason/)));
    assert.equal(reasons, 2);
  });

  it('settles as the promise does, and leaves no listener on the signal', async () => {
    const { signal } = new AbortController();
    assert.equal(await raceAbort(Promise.resolve(7), signal), 7);
    await assert.rejects(raceAbort(Promise.reject(new Error('broken')), signal), /broken/);
    assert.equal(await raceAbort(Promise.resolve(8), undefined), 8);
    assert.equal(getEventListeners(signal, 'abort').length, 0);
  });

  it('rejects with the reason of the signal, or with the given one', async () => {
    const controller = new AbortController();
    const work = deferred();
    const outcomes = Promise.allSettled([
      raceAbort(work.promise, controller.signal),
      raceAbort(work.promise, controller.signal, () => new Error('interrupted')),
    ]);
    controller.abort(new Error('stopping'));
    const messages = (await outcomes).map(
      (outcome) => outcome.status === 'rejected' && (outcome.reason as Error).message,
    );
    assert.deepEqual(messages, ['stopping', 'interrupted']);
    await assert.rejects(raceAbort(Promise.resolve(), controller.signal), /stopping/, 'aborted before');
    // Without a listener, this rejection would end the process.
    work.reject(new Error('too late'));
    await settle();
  });
});

describe('forEachLimited', () => {
  it('runs the task for each item, and never more than the limit at once', async () => {
    const gates = Array.from({ length: 5 }, () => deferred());
    const begun: number[] = [];
    const all = forEachLimited([0, 1, 2, 3, 4], 2, async (n) => {
      begun.push(n);
      await gates[n]!.promise;
    });
    assert.deepEqual(begun, [0, 1]);
    gates[1]!.resolve();
    await settle();
    assert.deepEqual(begun, [0, 1, 2]);
    for (const gate of gates) gate.resolve();
    await all;
    assert.deepEqual(begun, [0, 1, 2, 3, 4]);
  });

  it('begins no further item after a failure', async () => {
    const begun: number[] = [];
    const all = forEachLimited([0, 1, 2, 3, 4], 2, async (n) => {
      begun.push(n);
      if (n === 1) throw new Error('broken');
    });
    await assert.rejects(all, /broken/);
    await settle();
    assert.ok(begun.length < 5, begun.join());
  });
});

describe('a task group', () => {
  it('throws the first failure only after the running tasks have ended', async () => {
    const [tasks, slow] = [new TaskGroup(2), deferred()];
    tasks.add(() => slow.promise);
    tasks.add(() => Promise.reject(new Error('first')));
    const outcomes: string[] = [];
    const note = (error: Error): number => outcomes.push(error.message);
    const calls = [tasks.start(async () => outcomes.push('begun')).catch(note), tasks.finish().catch(note)];
    await settle();
    assert.equal(outcomes.length, 0);
    slow.reject(new Error('second'));
    await Promise.all(calls);
    assert.deepEqual(outcomes, ['first', 'first']);
  });

  it('makes its callers wait while the limit is reached', async () => {
    const [tasks, gates] = [new TaskGroup(1), [deferred(), deferred(), deferred()]];
    const begun: number[] = [];
    for (const [n, { promise }] of gates.entries()) void tasks.start(() => promise).then(() => begun.push(n));
    for (const [n, gate] of gates.entries()) {
      await settle();
      assert.deepEqual(begun, [0, 1, 2].slice(0, n + 1));
      gate.resolve();
    }
    await tasks.finish();
  });

  it('also waits for the tasks that tasks add, and begins the newest first', async () => {
    const tasks = new TaskGroup(1);
    const visited: string[] = [];
    const visit = async (path: string): Promise<void> => {
      visited.push(path);
      for (const name of path.length < 2 ? 'ab' : '') tasks.add(() => visit(path + name));
    };
    tasks.add(() => visit(''));
    await tasks.finish();
    assert.deepEqual(visited, ['', 'b', 'bb', 'ba', 'a', 'ab', 'aa']);
  });
});

describe('a semaphore', () => {
  /** Takes units and notes the name once it has them. */
  class Holders {
    readonly names: string[] = [];
    readonly semaphore: Semaphore;

    constructor(semaphore: Semaphore) {
      this.semaphore = semaphore;
    }

    take(name: string, units: number): Promise<void> {
      return this.semaphore.acquire(units).then(() => void this.names.push(name));
    }
  }

  it('serves in the order of the calls, large requests too', async () => {
    const holders = new Holders(new Semaphore(10));
    const { semaphore, names } = holders;
    const calls = [holders.take('a', 6), holders.take('b', 6), holders.take('c', 1)];
    await settle();
    assert.deepEqual(names, ['a'], 'c does not overtake b');
    assert.equal(semaphore.tryAcquire(), false);
    assert.deepEqual([semaphore.used, semaphore.waiting], [6, 2]);
    semaphore.release(6);
    await Promise.all(calls);
    assert.deepEqual([names, semaphore.used], [['a', 'b', 'c'], 7]);
  });

  it('gives more than its capacity to a call that is alone', async () => {
    const holders = new Holders(new Semaphore(10));
    await holders.take('a', 50);
    const next = holders.take('b', 1);
    await settle();
    assert.deepEqual(holders.names, ['a']);
    holders.semaphore.release(50);
    await next;
    assert.equal(holders.semaphore.used, 1);
  });

  it('refuses a call when too many wait', async () => {
    const semaphore = new Semaphore(1, { waitersMax: 1 });
    const gate = deferred();
    const running = [semaphore.run(() => gate.promise), semaphore.run(() => gate.promise)];
    await assert.rejects(
      semaphore.run(() => gate.promise),
      QueueFullError,
    );
    gate.resolve();
    await Promise.all(running);
    assert.equal(semaphore.used, 0);
  });

  it('limits the units that wait, and frees those of a call that gives up', async () => {
    const semaphore = new Semaphore(4, { waitingUnitsMax: 6 });
    semaphore.tryAcquire(4);
    const abort = new AbortController();
    const leaving = semaphore.acquire(3, (turn) => raceAbort(turn, abort.signal));
    const staying = [semaphore.acquire(3)];
    await assert.rejects(semaphore.acquire(1), QueueFullError);
    abort.abort();
    await assert.rejects(leaving);
    staying.push(semaphore.acquire(1));
    semaphore.release(4);
    await Promise.all(staying);
  });

  it('releases its units when the task fails', async () => {
    const semaphore = new Semaphore(1);
    await assert.rejects(
      semaphore.run(() => Promise.reject(new Error('broken'))),
      /broken/,
    );
    assert.equal(semaphore.tryAcquire(), true);
  });

  it('takes nothing for a call that gives up, and serves those behind it', async () => {
    const semaphore = new Semaphore(2);
    const controller = new AbortController();
    await semaphore.acquire(1);
    const large = semaphore.acquire(2, (turn) => raceAbort(turn, controller.signal));
    const small = semaphore.acquire(1);
    controller.abort(new Error('interrupted'));
    await assert.rejects(large, /interrupted/);
    await small;
    assert.deepEqual([semaphore.used, semaphore.waiting], [2, 0]);
  });

  it('takes nothing for a call that gives up just as its turn comes', async () => {
    const semaphore = new Semaphore(1);
    const controller = new AbortController();
    await semaphore.acquire();
    const next = semaphore.acquire(1, (turn) => raceAbort(turn, controller.signal));
    controller.abort(new Error('interrupted'));
    semaphore.release();
    await assert.rejects(next, /interrupted/);
    assert.equal(semaphore.used, 0);
  });

  it('grants waiting calls when its capacity grows', async () => {
    const semaphore = new Semaphore(1);
    await semaphore.acquire();
    const next = semaphore.acquire();
    semaphore.resize(2);
    await next;
    semaphore.resize(1);
    assert.equal(semaphore.used, 2);
    semaphore.release();
    assert.equal(semaphore.tryAcquire(), false);
  });
});
