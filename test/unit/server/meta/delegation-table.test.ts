import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import type { Granted } from '../../../../src/core/namespace/types.ts';
import { Command } from '../../../../src/gen/ringfs/v1/namespace.ts';
import {
  type DelegationComponents,
  DelegationTable,
} from '../../../../src/server/meta/leader/delegation-table.ts';
import { GrantPolicy, type GrantPolicyComponents } from '../../../../src/server/meta/leader/grant-policy.ts';
import { DELEGATION_PAUSE_MS_MIN, SESSIONS_MAX } from '../../../../src/server/meta/limits.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const grant = (epoch: number): Granted => ({
  session: 7,
  delegations: [{ ino: 1, epoch }],
  files: [],
  inos: undefined,
});

/**
 * The table of a leader with one session, whose messages are recorded. The leases of all others are
 * recalled when `settle` is called.
 */
async function table(): Promise<{
  readonly delegations: DelegationTable;
  readonly policy: GrantPolicy;
  readonly messages: string[];
  readonly settle: () => Promise<void>;
  readonly proposed: number[][];
  readonly timers: VirtualTimers;
}> {
  const proposed: number[][] = [];
  const messages: string[] = [];
  const link = {
    granted: (told: { delegations: { epoch: number }[] }) =>
      messages.push(`granted ${told.delegations.map(({ epoch }) => epoch).join()}`),
    recallDelegations: () => messages.push('recall'),
  };
  const settled: (() => void)[] = [];
  const timers = new VirtualTimers();
  const components = {
    hasRoom: () => true,
    hasQuotas: () => false,
    gracePeriod: { wait: () => undefined },
    rootOf: () => undefined,
    sharedMs: () => 0,
    isAwaited: () => false,
    onAnnounced: () => undefined,
    onEnded: () => undefined,
    onRecall: (directory: number) => policy.recalled(directory),
    timers,
    logger: new RecordingLogger(),
    sessions: { get: () => ({ link, worksAhead: true, lastContactMs: 0 }) },
    leases: { directoryOf: () => undefined },
    fileLoans: {
      directoriesOf: () => undefined,
      recallGranted: () => new Promise<void>((resolve) => settled.push(resolve)),
    },
    listGrants: () => Promise.resolve([]),
    hasCover: () => Promise.resolve(false),
    readCovering: (ino: number) => Promise.resolve({ ino, parent: 0 }),
    replica: {
      propose: (command: Uint8Array) => {
        const { body } = Command.decode(command);
        if (body?.$case === 'delegate') proposed.push(body.value.inos);
        return new Promise(() => undefined);
      },
    },
  };
  const delegations = new DelegationTable(components as unknown as DelegationComponents);
  const policy: GrantPolicy = new GrantPolicy({
    ...components,
    delegations,
    prices: { isPaid: () => true },
  } as unknown as GrantPolicyComponents);
  await delegations.load();
  const settle = async (): Promise<void> => {
    for (const resolve of settled.splice(0)) resolve();
    await new Promise(setImmediate);
  };
  return { delegations, policy, messages, settle, proposed, timers };
}

test('a session learns of its delegation when no other session caches the directory', async () => {
  const { delegations, messages, settle } = await table();
  delegations.granted(grant(5));
  assert.deepEqual(messages, []);
  await settle();
  assert.deepEqual(messages, ['granted 5']);
});

test('a session does not learn of a delegation whose recall has begun', async () => {
  const { delegations, messages, settle } = await table();
  delegations.granted(grant(5));
  const recalled = delegations.recall([1]);
  await settle();
  assert.deepEqual(messages, ['recall', 'granted ']);
  delegations.ended([1]);
  await recalled;
});

test('a session does not learn of a delegation that has ended and was granted again', async () => {
  const { delegations, messages, settle } = await table();
  delegations.granted(grant(5));
  delegations.ended([1]);
  delegations.granted(grant(6));
  await settle();
  assert.deepEqual(messages, ['granted ', 'granted 6']);
});

test('a session that changes a tree gets directories in spite of a first pause', async () => {
  const { delegations, policy, proposed } = await table();
  const [once, twice, held] = [10, 11, 1];
  for (const ino of [once, twice, twice]) policy.recalled(ino);
  delegations.granted(grant(5));
  const directories = [once, twice, held, 12].map((ino) => ({ ino }));
  policy.take(7, directories);
  policy.take(7, directories);
  assert.deepEqual(proposed, [[once, 12]], 'a proposed one is not proposed again');
});

test('a session gets a directory that it uses twice in a row without changing its entries', async () => {
  const { policy, proposed } = await table();
  await policy.used(7, 30);
  await policy.used(8, 30);
  await policy.used(7, 30);
  assert.deepEqual(proposed, []);
  await policy.used(7, 30);
  assert.deepEqual(proposed, [[30]]);
});

test('a recalled directory is not proposed again before a pause is over', async () => {
  const { delegations, policy, proposed, timers } = await table();
  delegations.granted(grant(5));
  const recalled = delegations.recall([1]);
  delegations.ended([1]);
  await recalled;
  policy.proposeGrant(7, 1);
  assert.deepEqual(proposed, []);
  await timers.advance(DELEGATION_PAUSE_MS_MIN);
  policy.proposeGrant(7, 1);
  assert.deepEqual(proposed, [[1]]);
});

test('the quick test for covers agrees with their list after every change of the delegations', async () => {
  const { delegations } = await table();
  const random = seededRandom(1);
  const sessions = [7, 8, 9];
  const next = new Map(sessions.map((session) => [session, session * 100]));
  for (const [session, first] of next) {
    delegations.granted({ session, delegations: [], files: [], inos: { next: first, end: first + 50_000 } });
  }
  const answers = new Set<boolean>();
  for (let step = 0; step < 2000; step++) {
    const [session, ino, dice] = [sessions[random.below(3)]!, 1 + random.below(6), random.below(10)];
    const granted = [{ ino, epoch: step }];
    if (dice < 2) delegations.made(session, next.set(session, next.get(session)! + 1).get(session)!);
    else if (dice < 3) delegations.movedDirectory(session);
    else if (delegations.holderOf(ino) !== undefined) delegations.ended([ino]);
    else if (dice < 5) delegations.granted({ session, delegations: [], files: granted, inos: undefined });
    else delegations.granted({ session, delegations: granted, files: [], inos: undefined });
    for (let directory = 650; directory < 1100; directory += 7) {
      const isCovered = delegations.possibleCovers(session, directory).length > 0;
      assert.equal(delegations.mayBeCovered(session, directory), isCovered, `step ${step}`);
      answers.add(isCovered);
    }
  }
  assert.equal(answers.size, 2);
});

test('the numbers of a session are known for as long as it lives, however many others come', async () => {
  const { delegations } = await table();
  delegations.granted({ ...grant(5), inos: { next: 100, end: 200 } });
  for (let session = 8; session < 8 + SESSIONS_MAX; session++) {
    const inos = { next: session * 100, end: session * 100 + 100 };
    delegations.granted({ session, delegations: [], files: [], inos });
  }
  assert.deepEqual([delegations.possibleCovers(8, 150), delegations.possibleParents(8, 150)], [[1], [1]]);
});

test('a second holder of one directory stops the leader', async () => {
  const { delegations } = await table();
  delegations.granted(grant(5));
  assert.throws(() => delegations.granted({ ...grant(6), session: 8 }), { name: 'AssertionError' });
});
