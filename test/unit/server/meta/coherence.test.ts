import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { type Deferred, deferred } from '../../../../src/base/async.ts';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { findAttrs } from '../../../../src/core/namespace/read.ts';
import type { ApplyOutcome, Granted } from '../../../../src/core/namespace/types.ts';
import { Command, type Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import {
  Coherence,
  type CoherenceComponents,
} from '../../../../src/server/meta/leader/coherence/coherence.ts';
import type { Session } from '../../../../src/server/meta/leader/sessions/sessions.ts';
import { SESSIONS_MAX } from '../../../../src/server/meta/limits.ts';
import { DirectoryParents } from '../../../../src/server/meta/replica/directory-parents.ts';
import { OverloadedError } from '../../../../src/server/meta/replica/replica.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { MetaCluster } from '../../../support/meta/meta-cluster.ts';
import { isSettled } from '../../../support/meta/meta-server-fixture.ts';
import { SHORT_PATIENCE_MS } from '../../../support/meta/patience.ts';
import { policyWith } from '../../../support/meta/policies.ts';
import { mkdir, mkfile } from '../../../support/namespace/namespace-ops.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const [MOUNT, OTHER] = [7, 8];

/** The rows of all tests: /old/file, and /young/file with higher numbers. */
const cluster = new MetaCluster({ members: 1 });
const maker = await cluster.leased('maker');
const make = async (op: Op) => (await cluster.timers.resolve(maker.commit([op]))).results[0]!.ino;
const OLD = await make(mkdir(ROOT_INO, 'old'));
const OLD_FILE = await make(mkfile(OLD, 'file'));
const YOUNG = await make(mkdir(ROOT_INO, 'young'));
const YOUNG_FILE = await make(mkfile(YOUNG, 'file'));
const ALL = [OLD, OLD_FILE, YOUNG, YOUNG_FILE];
const { state } = cluster.member(0).replica;

/** A leader whose log, clients and leases the test plays. `abilities` are those of all sessions. */
async function leader(abilities: Partial<Session> = {}, conditions: Partial<CoherenceComponents> = {}) {
  const timers = new VirtualTimers();
  const messages: string[] = [];
  const contended: number[] = [];
  const proposals: { body: Command['body']; applied: Deferred<void> }[] = [];
  const leaseRecalls: (() => void)[] = [];
  const link = {
    granted: ({ delegations }: Granted) => messages.push(`granted ${delegations.map(({ epoch }) => epoch)}`),
    recallDelegations: () => messages.push('recall'),
    look: () => messages.push('callback'),
    reclaimed: () => messages.push('upgraded'),
    close: () => messages.push('close'),
  };
  const session = { link, worksAhead: true, takesFiles: true, lends: true, lendsFiles: true, ...abilities };
  const components = {
    timers,
    logger: new RecordingLogger(),
    hasRoom: () => true,
    untilReadable: () => Promise.resolve(),
    parents: new DirectoryParents(async (ino) => (await findAttrs(state, [ino]))[0]),
    gracePeriod: { wait: () => undefined },
    sessions: {
      get: () => session,
      patienceMs: SHORT_PATIENCE_MS,
      isOverdue: () => timers.nowMs() - (session.lastContactMs ?? 0) >= SHORT_PATIENCE_MS,
    },
    leases: {
      directoryOf: () => undefined,
      mayBeCachedByOthers: () => false,
      sharedFiles: () => [],
      recallUnchanged: () => undefined,
      settled: () => new Promise<void>((resolve) => leaseRecalls.push(resolve)),
    },
    replica: {
      state,
      propose: (command: Uint8Array) => {
        proposals.push({ body: Command.decode(command).body, applied: deferred() });
        return proposals.at(-1)!.applied.promise;
      },
    },
    ...conditions,
  };
  const random = seededRandom(1);
  const policy = policyWith(() => ({
    observe: (event) => event.kind === 'recalled' && contended.push(event.ino),
    keepsFilesShared: () => random.below(2) === 0,
  }));
  const coherence = new Coherence(components as unknown as CoherenceComponents, { policy });
  coherence.start();
  await coherence.delegations.ready();
  await setImmediate();
  const apply = (outcome: Partial<ApplyOutcome>) =>
    coherence.applied([{ result: {}, ...outcome } as ApplyOutcome]);
  return {
    ...{ coherence, timers, session, messages, contended, proposals, leaseRecalls },
    grant: (ino: number, epoch = 1, more: Partial<Granted> = {}) =>
      apply({
        granted: { session: MOUNT, delegations: [{ ino, epoch }], files: [], inos: undefined, ...more },
      }),
    end: (ino: number) => apply({ givenBack: [ino] }),
    proposed: () => proposals.flatMap(({ body }) => (body?.$case === 'delegate' ? body.value.inos : [])),
    async confirmRecalls() {
      for (const confirm of leaseRecalls.splice(0)) confirm();
      await setImmediate();
    },
  };
}

for (const [name, expected, abilities, conditions] of [
  ['an ordinary mount each inode once', ALL, {}, {}],
  ['a client without write-behind nothing', [], { worksAhead: false }, {}],
  ['a read-only client nothing', [], { isReadOnly: true }, {}],
  ['nothing on full disks', [], {}, { hasRoom: () => false }],
  ['no file to a client that takes none', [OLD, YOUNG], { takesFiles: false }, {}],
  ['nothing outside the subtree of a client', [OLD, OLD_FILE], { root: OLD }, {}],
] as const) {
  test(`admitGrant gives ${name}`, async () => {
    const { coherence, proposed } = await leader(abilities, conditions);
    await Promise.all([1, 2].map(() => coherence.admission.admitGrant(MOUNT, [...ALL, ...ALL])));
    assert.deepEqual(proposed(), expected);
    assert.deepEqual(
      ALL.filter((ino) => !coherence.delegations.isFree(ino)),
      expected,
    );
  });
}

test('admitGrant gives nothing that another session may hold implicitly, or has not sent yet', async () => {
  const { coherence, grant, proposed } = await leader();
  grant(ROOT_INO, 1, { session: OTHER, inos: { next: YOUNG, end: YOUNG + 100 } });
  await coherence.admission.admitGrant(MOUNT, [ROOT_INO, ...ALL, YOUNG + 50]);
  assert.deepEqual(proposed(), [OLD, OLD_FILE]);
});

test('admitGrant checks the session again after it has read the rows', async () => {
  const { coherence, session, proposed } = await leader({ root: OLD });
  const admitted = coherence.admission.admitGrant(MOUNT, [OLD]);
  session.worksAhead = false;
  await admitted;
  assert.deepEqual(proposed(), []);
});

test('a session learns of its delegation when no other session caches the directory', async () => {
  const { coherence, grant, messages, confirmRecalls } = await leader();
  await coherence.admission.admitGrant(MOUNT, [OLD]);
  const announced = coherence.delegations.announced(MOUNT, [OLD]);
  grant(OLD, 5);
  assert.deepEqual([await isSettled(announced), messages], [false, []]);
  await confirmRecalls();
  assert.deepEqual([await isSettled(announced), messages], [true, ['granted 5']]);
});

test('a session does not learn of a delegation whose recall has begun', async () => {
  const { coherence, grant, end, messages, confirmRecalls } = await leader();
  grant(OLD);
  const recalled = coherence.delegations.recall([OLD]);
  await confirmRecalls();
  assert.deepEqual(messages, ['recall', 'granted ']);
  end(OLD);
  await recalled;
});

test('a session does not learn of a delegation that has ended and was granted again', async () => {
  const { grant, end, messages, confirmRecalls } = await leader();
  grant(OLD, 5);
  end(OLD);
  grant(OLD, 6);
  await confirmRecalls();
  assert.deepEqual(messages, ['granted ', 'granted 6']);
});

test('the policy learns of a recall, but not of a hand-over', async () => {
  const { coherence, grant, contended } = await leader();
  grant(OLD);
  void coherence.delegations.recall([OLD], 0);
  assert.deepEqual(contended, []);
  void coherence.delegations.recall([OLD]);
  assert.deepEqual(contended, [OLD]);
});

test('a revocation that has failed is repeated, and one that the holder overtakes is not proposed', async () => {
  const { coherence, timers, grant, end, messages, proposals } = await leader();
  grant(OLD);
  coherence.delegations.recallAll();
  await timers.until(() => proposals.length === 1, 2 * SHORT_PATIENCE_MS, 'a revocation');
  proposals[0]!.applied.reject(new OverloadedError());
  await timers.until(() => messages.length === 3, SHORT_PATIENCE_MS, 'a second try');
  end(OLD);
  await timers.advance(SHORT_PATIENCE_MS);
  assert.deepEqual([messages, proposals.length], [['recall', 'close', 'close'], 1]);
});

test('the quick test for implicit delegations agrees with their list after every change', async () => {
  const { coherence, grant } = await leader();
  const { implicit } = coherence;
  const random = seededRandom(1);
  for (const session of [7, 8, 9]) {
    grant(0, 0, { session, delegations: [], inos: { next: session * 100, end: session * 100 + 50_000 } });
  }
  const answers = new Set<boolean>();
  for (let step = 0; step < 2000; step++) {
    const [session, root, dice] = [7 + random.below(3), 1 + random.below(6), random.below(10)];
    if (dice < 2) implicit.movedDirectory(session);
    else implicit.removeRoot(root);
    if (dice > 5) implicit.addRoot(session, root, session * 100 + random.below(150));
    for (let directory = 650; directory < 1100; directory += 7) {
      const hasRoots = implicit.possibleRoots(session, directory).length > 0;
      assert.equal(implicit.hasPossibleRoots(session, directory), hasRoots, `step ${step}`);
      answers.add(hasRoots);
    }
  }
  assert.equal(answers.size, 2);
});

test('the numbers of a session are known for as long as it lives, however many others come', async () => {
  const { coherence, grant } = await leader();
  grant(OLD, 1, { inos: { next: 100, end: 200 } });
  for (let session = OTHER; session < OTHER + SESSIONS_MAX; session++) {
    grant(0, 0, { session, delegations: [], inos: { next: session * 100, end: session * 100 + 100 } });
  }
  const { implicit } = coherence;
  assert.deepEqual([implicit.possibleRoots(OTHER, 150), implicit.rootsOfCreator(OTHER, 150)], [[OLD], [OLD]]);
});

test('a second holder of one directory stops the leader', async () => {
  const { grant } = await leader();
  grant(OLD);
  assert.throws(() => grant(OLD, 2, { session: OTHER }), { name: 'AssertionError' });
});

test('no order of late, repeated or wrong messages trips an assertion, or leaves a wait behind', async () => {
  const totals = new Set<string>();
  for (let seed = 1; seed <= 20; seed++) {
    const { coherence, timers, grant, end, proposals, leaseRecalls, confirmRecalls } = await leader();
    const { delegations, downgrades, admission } = coherence;
    const random = seededRandom(seed);
    const any = () => ALL[random.below(ALL.length)]!;
    const some = () => Array.from({ length: random.below(4) }, any);
    const takeOne = <T>(list: T[]) => list.splice(random.below(list.length + 1), 1)[0];
    const need = (holder: number, root: number) => ({ holder, root, directory: any() });
    const events: ((session: number, ino: number) => unknown)[] = [
      (session) => admission.admitGrant(session, some()),
      (session) => delegations.announced(session, some()),
      (session, ino) => delegations.holderOf(ino) ?? grant(ino, 1, { session }),
      (_, ino) => random.below(3) === 0 && end(ino),
      (_, ino) => random.below(3) === 0 && delegations.recall([ino, ino], random.below(2) || undefined),
      (session, ino) => downgrades.clear([need(session, ino), need(session, any())], []),
      (session, ino) =>
        delegations.holderOf(ino) === session && downgrades.share(need(session, ino), downgrades.flushes),
      (session) => {
        for (let i = 0; i < 8; i++) {
          downgrades.of(session)?.flushed({ id: random.below(8), inos: some(), unused: undefined });
        }
      },
      (session) => random.below(2) === 0 && downgrades.open(session)?.requestUpgrade(some(), some()),
      (session) => downgrades.of(session)?.paused(),
      (session) => random.below(8) === 0 && downgrades.forget(session),
      () => takeOne(proposals)?.applied.reject(new OverloadedError()),
      () => takeOne(leaseRecalls)?.(),
      confirmRecalls,
    ];
    const waits = [];
    for (let step = 0; step < 400; step++) {
      waits.push(events[random.below(events.length)]!(MOUNT + random.below(2), any()));
      if (random.below(3) === 0) await timers.advance(random.below(50) === 0 ? SHORT_PATIENCE_MS : 5);
    }
    for (const ino of ALL) end(ino);
    for (const { applied } of proposals) applied.resolve();
    for (let rounds = 0; !(await isSettled(Promise.all(waits))); rounds++) {
      assert.ok(rounds < 100, `seed ${seed} leaves a wait behind`);
      for (const { applied } of proposals) applied.resolve();
      await confirmRecalls();
      await timers.advance(1_000);
    }
    await Promise.all(waits);
    assert.ok(delegations.isEmpty, `seed ${seed}`);
    for (const [name, count] of Object.entries(coherence.counters)) if (count > 0) totals.add(name);
  }
  for (const name of ['revocations', 'downgrades', 'upgrades', 'sharedFiles']) {
    assert.ok(totals.has(name), name);
  }
});
