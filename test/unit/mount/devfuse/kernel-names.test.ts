import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import type { HandlerContext } from '../../../../mount/devfuse/handlers/handler.ts';
import { listingValidities } from '../../../../mount/devfuse/handlers/validities.ts';
import { type CheckName, KernelNames } from '../../../../mount/devfuse/kernel-names.ts';
import {
  CHECKED_NAMES_MAX,
  LISTING_PAUSE_MS,
  NAME_VALIDITY_MS,
  NAMES_REFUSED_AFTER_RECALL,
  NAMES_REFUSED_AFTER_WAIT,
  WALK_NAME_VALIDITY_MS,
} from '../../../../mount/devfuse/limits.ts';
import { threadProgress } from '../../../../mount/thread-progress.ts';
import type { Ino } from '../../../../src/base/ids.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { kernelCaches } from '../../../support/mount/kernel-caches.ts';
import { bytes } from '../../../support/namespace/namespace-ops.ts';

/** Threads by number: their progress, or undefined if they sleep. */
function names(threads: Record<number, number | undefined>): {
  readonly timers: VirtualTimers;
  readonly names: KernelNames;
} {
  const timers = new VirtualTimers();
  const started = new KernelNames(timers, (thread) => threads[thread]);
  started.start(() => true);
  return { timers, names: started };
}

const [THREAD, DIRECTORY, FILE] = [7, 2, 3];

const nameIn = (directory: number, name = 'x') => ({ parent: directory as Ino, name: bytes(name) });
const isWrong: CheckName = async () => false;
const isRight: CheckName = async () => true;

/** The time for which a GETATTR of the directory waits after its recall. */
async function waitAfterRecall(
  { timers, names: given }: ReturnType<typeof names>,
  check = isWrong,
): Promise<number> {
  const before = timers.nowMs();
  given.recalled(DIRECTORY);
  await timers.resolve(given.passage(DIRECTORY, THREAD + 1, check) ?? Promise.resolve());
  return timers.nowMs() - before;
}

test('without names in the directory there is no wait', async () => {
  const fixture = names({});
  fixture.names.give(THREAD, nameIn(DIRECTORY + 10), FILE);
  assert.equal(await waitAfterRecall(fixture), 0);
});

test('names that are still right cost no wait, and are checked for each passage', async () => {
  const fixture = names({});
  fixture.names.give(THREAD, nameIn(DIRECTORY), FILE);
  fixture.names.give(THREAD, nameIn(DIRECTORY, 'y'), undefined, WALK_NAME_VALIDITY_MS);
  assert.equal(await waitAfterRecall(fixture, isRight), 0);
  assert.equal(fixture.names.keepsAttributes(DIRECTORY), false);
  assert.ok((await waitAfterRecall(fixture, async ({ name }) => name !== 'y')) > WALK_NAME_VALIDITY_MS);
});

test('a check without an answer ends with the names', async () => {
  const fixture = names({});
  fixture.names.give(THREAD, nameIn(DIRECTORY), FILE);
  assert.ok((await waitAfterRecall(fixture, () => new Promise(() => undefined))) < 2 * NAME_VALIDITY_MS);
});

for (const [what, spoil] of Object.entries<(given: KernelNames) => unknown>({
  'too many names': (given) => {
    for (let i = 0; i < CHECKED_NAMES_MAX; i++) given.give(THREAD, nameIn(DIRECTORY, `${i}`), undefined);
  },
  'a rename within the directory': (given) => given.moving(DIRECTORY, DIRECTORY, async () => undefined),
  'a rename into it': (given) => given.moving(DIRECTORY + 10, DIRECTORY, async () => undefined),
  'a recall that has not reached the kernel': (given) => {
    given.start(() => false);
    given.recalled(FILE);
  },
})) {
  test(`no check ends the wait after ${what}`, async () => {
    const fixture = names({});
    fixture.names.give(THREAD, nameIn(DIRECTORY), FILE);
    await spoil(fixture.names);
    fixture.names.give(THREAD, nameIn(DIRECTORY), FILE);
    assert.ok((await waitAfterRecall(fixture, isRight)) > NAME_VALIDITY_MS);
  });
}

test('names expire a validity after the reply, if the thread sleeps or has ended', async () => {
  const fixture = names({});
  fixture.names.give(THREAD, nameIn(DIRECTORY), FILE);
  const waitedMs = await waitAfterRecall(fixture);
  assert.ok(waitedMs > NAME_VALIDITY_MS && waitedMs < 2 * NAME_VALIDITY_MS, `${waitedMs} ms`);
});

test('the validity of a thread that waits for a processor begins when it runs', async () => {
  const threads: Record<number, number | undefined> = { [THREAD]: 0 };
  const fixture = names(threads);
  fixture.names.give(THREAD, nameIn(DIRECTORY), FILE);
  fixture.timers.after(3_000, () => {
    threads[THREAD] = 1_000_000;
  });
  assert.ok((await waitAfterRecall(fixture)) >= 3_000 + NAME_VALIDITY_MS);
});

test('names that expired long ago cost no wait, and leave no timer', async () => {
  const fixture = names({});
  for (let thread = 1; thread < 100; thread++) fixture.names.give(thread, nameIn(DIRECTORY), FILE);
  await fixture.timers.advance(1_000);
  assert.equal(await waitAfterRecall(fixture), 0);
  assert.equal(fixture.timers.waiting, 0);
});

test('only a thread that has used many names gets longer ones, and only in long listings', async () => {
  const { timers, names: given } = names({});
  const validities = [100, 5, 100].map((entries) => given.validityMs(THREAD, entries));
  assert.deepEqual(validities, [NAME_VALIDITY_MS, NAME_VALIDITY_MS, WALK_NAME_VALIDITY_MS]);
  assert.equal(given.validityMs(THREAD + 1, 100), NAME_VALIDITY_MS);
  await timers.advance(LISTING_PAUSE_MS);
  assert.equal(given.validityMs(THREAD, 100), NAME_VALIDITY_MS);
});

test('the longer names of a walk delay no other directory', async () => {
  const fixture = names({});
  fixture.names.give(THREAD, nameIn(DIRECTORY + 10), FILE + 10, WALK_NAME_VALIDITY_MS);
  fixture.names.give(THREAD, nameIn(DIRECTORY), FILE);
  assert.ok((await waitAfterRecall(fixture)) < 2 * NAME_VALIDITY_MS);
});

test('a recall of a file makes no program wait', () => {
  const { names: given } = names({});
  given.give(THREAD, nameIn(DIRECTORY), FILE);
  given.recalled(FILE);
  assert.deepEqual(
    [given.passage(DIRECTORY, THREAD, isWrong), given.passage(FILE, THREAD, isWrong)],
    [undefined, undefined],
  );
  assert.equal(given.keepsAttributes(FILE), false);
});

test('a directory that has made a program wait gets no names until its lookups have cost as much', async () => {
  const fixture = names({});
  fixture.names.give(THREAD, nameIn(DIRECTORY), FILE);
  await waitAfterRecall(fixture);
  assert.ok(fixture.names.offers(THREAD, DIRECTORY, true), 'a delegated directory gets them at once');
  let refused = 1;
  while (!fixture.names.offers(THREAD, DIRECTORY, false)) refused++;
  assert.equal(refused, NAMES_REFUSED_AFTER_WAIT);
});

const OWN = 20;
const FILES = 200;

/** Ways in which a program uses a delegated directory beside one that another mount changes. */
const BESIDE_SHARED: Readonly<Record<string, (given: KernelNames) => Promise<unknown>>> = {
  'moves files into a shared one': (given) => given.moving(OWN, DIRECTORY, async () => undefined),
  'takes files from a shared one': (given) => given.moving(DIRECTORY, OWN, async () => undefined),
  'is recalled and delegated again': async (given) => given.recalled(OWN),
};

for (const [name, change] of Object.entries(BESIDE_SHARED)) {
  test(`a delegated directory that ${name} makes a program wait twice, not for each file`, async () => {
    const { timers, names: given } = names({});
    let waits = 0;
    for (let file = 0; file < FILES; file++) {
      const before = timers.nowMs();
      if (given.offers(THREAD, OWN, true)) given.give(THREAD, nameIn(OWN), 100 + file);
      await timers.resolve(change(given));
      given.recalled(DIRECTORY);
      for (const ino of [DIRECTORY, OWN]) {
        await timers.resolve(given.passage(ino, THREAD, isWrong) ?? Promise.resolve());
      }
      if (timers.nowMs() > before) waits++;
    }
    assert.equal(waits, 2);
    let lookups = FILES;
    while (!given.offers(THREAD, OWN, true)) lookups++;
    assert.ok(lookups < 2 * NAMES_REFUSED_AFTER_WAIT, 'it gives names again');
  });
}

test('programs that wait together do not cost a delegated directory its names', async () => {
  const { timers, names: given } = names({});
  given.give(THREAD, nameIn(DIRECTORY), FILE);
  given.recalled(DIRECTORY);
  await timers.resolve(
    Promise.all([1, 2, 3].map((other) => given.passage(DIRECTORY, THREAD + other, isWrong)!)),
  );
  assert.ok(given.offers(THREAD, DIRECTORY, true));
});

for (const [delegated, expected] of [
  [[DIRECTORY, OWN], []],
  [[OWN], [OWN, DIRECTORY]],
] as const) {
  test(`a rename with ${delegated.length} delegated ends closes ${expected.length} gates`, async () => {
    const timers = new VirtualTimers();
    const given = new KernelNames(timers, () => undefined);
    const dropped: number[] = [];
    given.start((ino) => dropped.push(ino) > 0);
    // Their common parent is not delegated.
    for (const ino of [OWN, DIRECTORY]) given.give(THREAD, nameIn(1), ino);
    const isExclusive = (ino: number): boolean => delegated.some((each) => each === ino);
    await given.changing([OWN, DIRECTORY], THREAD, isExclusive, async () => undefined);
    assert.deepEqual(dropped, expected);
    assert.equal(given.passage(OWN, THREAD + 1, isWrong) !== undefined, expected.length > 0);
  });
}

for (const [thread, asker, isApplied] of [
  [THREAD, THREAD, true],
  [THREAD, THREAD + 1, false],
  [0, 0, false],
] as const) {
  test(`a request of thread ${asker} ${isApplied ? 'ends' : 'leaves'} the change of thread ${thread}`, async (t) => {
    const timers = new VirtualTimers();
    const progress = t.mock.fn((_thread: number) => undefined);
    const given = new KernelNames(timers, progress);
    given.start(() => true);
    given.give(THREAD + 2, nameIn(DIRECTORY), FILE);
    await given.changing(
      [DIRECTORY],
      thread,
      () => false,
      async () => undefined,
    );
    await timers.advance(1);
    given.asked(asker);
    assert.equal(given.keepsAttributes(DIRECTORY), isApplied);
    await timers.advance(1_000);
    assert.equal(given.keepsAttributes(DIRECTORY), true);
    const looks = progress.mock.calls.filter((call) => call.arguments[0] === thread);
    assert.equal(looks.length, isApplied ? 0 : 1, 'reads of /proc');
  });
}

test('a directory whose names have expired without a wait soon gets names again', async () => {
  const { timers, names: given } = names({});
  given.give(THREAD, nameIn(DIRECTORY), FILE);
  given.recalled(DIRECTORY);
  await timers.advance(1_000);
  let refused = 0;
  while (!given.offers(THREAD, DIRECTORY, false)) refused++;
  assert.equal(refused, NAMES_REFUSED_AFTER_RECALL);
});

test('only a listing with names counts as a use of its directory', (t) => {
  const mayKeepNames = t.mock.fn(() => false);
  const context = {
    ...kernelCaches(),
    fileSystem: { mayKeepNames },
    validities: {},
  } as unknown as HandlerContext;
  const asker = {
    ctx: { caller: { uid: 0, gid: 0, pid: THREAD } },
    update: context.updates.begin(THREAD, true),
  };
  const validitiesOf = listingValidities(DIRECTORY as Ino, 2, asker, context);
  assert.equal(mayKeepNames.mock.callCount(), 0);
  for (const name of 'xy') validitiesOf(bytes(name), null);
  assert.equal(mayKeepNames.mock.callCount(), 1);
});

test('a thread of another PID namespace gets no names, nor does a kernel without the gate', () => {
  assert.equal(names({}).names.offers(0, DIRECTORY, true), false);
  assert.equal(new KernelNames(new VirtualTimers()).offers(THREAD, DIRECTORY, true), false);
});

test('the progress of a thread is seen in /proc', async () => {
  const busy = spawn('sh', ['-c', 'while :; do :; done']);
  const idle = spawn('sleep', ['60']);
  const progress = (): number | undefined => threadProgress(busy.pid ?? 0);
  while (progress() === undefined) await new Promise((resolve) => setTimeout(resolve, 5));
  const first = progress();
  while (progress() === first) await new Promise((resolve) => setTimeout(resolve, 5));
  while (threadProgress(idle.pid ?? 0) !== undefined) await new Promise((resolve) => setTimeout(resolve, 5));
  busy.kill('SIGKILL');
  idle.kill('SIGKILL');
  await Promise.all([once(busy, 'exit'), once(idle, 'exit')]);
  assert.equal(progress(), undefined);
});

test('/proc is not read for a thread that keeps asking', async () => {
  const timers = new VirtualTimers();
  let reads = 0;
  const given = new KernelNames(timers, () => reads++);
  for (let step = 0; step < 100; step++) {
    given.give(THREAD, nameIn(DIRECTORY), FILE + step);
    await timers.advance(5);
  }
  assert.equal(reads, 0);
});
