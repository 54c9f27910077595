import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nextStep } from '../../../src/volumes/kubernetes/servers/plan.ts';
import type { Server, View } from '../../../src/volumes/kubernetes/servers/view.ts';

type Changes = Readonly<Record<number, Partial<Server>>>;

const READY = { isRunning: true, isReady: true, isTerminating: false, hasRival: false };
const SILENT = { answers: false, hasReplica: false, keepsUp: false, isInRing: false, trouble: 'is down' };
const DOWN = { ...SILENT, pod: { ...READY, isRunning: false, isReady: false } };
const OLD = { isOutdated: true };
const NEW_MEMBER = { member: undefined, keepsUp: false, trouble: 'is not ready' };

/** `has` and `wants` are the numbers of servers with metadata, and with only blocks. */
function plan(
  has: [number, number],
  wants: [number, number],
  changes: Changes = {},
  more: Partial<View> = {},
): string {
  const [count, replicas] = [wants[0], wants[0] + wants[1]];
  const servers = Array.from({ length: has[0] + has[1] }, (_, ordinal): Server => {
    const votes = ordinal < has[0];
    return {
      ...{ id: `s${ordinal}`, ordinal, pod: READY, answers: true, isInRing: true, node: 'active' },
      ...{ hasRoleMeta: votes, hasReplica: votes, keepsUp: votes, member: votes ? 'voter' : undefined },
      ...{ isOutdated: false, isRetiredByHand: false, trouble: undefined },
      ...{ storedBytes: 100, availableBytes: 1000 },
      wanted: ordinal >= replicas ? 'nothing' : ordinal < count ? 'both' : 'blocks',
      ...changes[ordinal],
    };
  }).reverse();
  const step = nextStep({
    ...{ servers, count, replicas, partition: 0, copies: 3, absentOutside: undefined },
    ...{ hasLeader: true, isImageProved: true, choosesVoters: false, lacksCopies: false },
    ...more,
  });
  if (step === undefined) return 'nothing';
  return step.kind === 'wait' ? `wait: ${step.reason}` : `${step.kind} ${step.id}`;
}

const ofThree = (changes: Changes, more: Partial<View> = {}): string => plan([3, 0], [3, 0], changes, more);
const ALL_OLD = { 0: OLD, 1: OLD, 2: OLD };

describe('a restart of the servers of the chart', () => {
  it('begins with the highest ordinal, or with a server that is unsound', () => {
    assert.equal(ofThree({}), 'nothing');
    assert.equal(ofThree(ALL_OLD), 'restart s2');
    assert.equal(ofThree({ ...ALL_OLD, 0: { ...OLD, trouble: 'lags' } }), 'restart s0');
  });

  it('waits for every other server, for all copies, and for proof of the image', () => {
    assert.equal(ofThree({ ...ALL_OLD, 0: DOWN }), 'wait: the restart of s2 waits: s0 is down');
    assert.match(plan([3, 1], [3, 1], { 0: OLD, 3: DOWN }), /^wait.*s3 is down/);
    assert.match(ofThree(ALL_OLD, { lacksCopies: true }), /^wait.*lack a copy/);
    assert.match(ofThree(ALL_OLD, { absentOutside: 'host9' }), /^wait.*host9/);
    assert.match(plan([1, 0], [1, 0], { 0: OLD }, { isImageProved: false }), /^wait.*new image/);
  });

  it('takes the majority only from a release with one server', () => {
    assert.equal(plan([1, 0], [1, 0], { 0: OLD }), 'restart s0');
    assert.match(ofThree({ 0: OLD, 2: { member: 'learner' } }, { choosesVoters: true }), /no majority/);
  });

  it('does not give the room of the only server to a waiting mount', () => {
    const crowded = { 0: { ...OLD, pod: { ...READY, hasRival: true } } };
    assert.match(plan([1, 0], [1, 0], crowded), /^wait.*mount pod waits for room/);
    assert.equal(ofThree(crowded), 'restart s0');
  });

  it('replaces a broken pod at once, also without a leader', () => {
    assert.equal(plan([1, 0], [1, 0], { 0: { ...OLD, ...DOWN } }, { hasLeader: false }), 'restart s0');
    assert.equal(ofThree({ 2: DOWN, 0: { ...OLD, ...DOWN } }, { isImageProved: false }), 'restart s0');
  });

  it('spares the last survivor, and ready pods that the controller cannot reach', () => {
    const survivor = { ...OLD, pod: { ...READY, isReady: false } };
    assert.match(ofThree({ 0: survivor, 1: DOWN, 2: DOWN }, { hasLeader: false }), /^wait.*no leader/);
    const unreached = { ...OLD, ...SILENT };
    assert.match(ofThree({ 0: unreached, 1: unreached, 2: unreached }, { hasLeader: false }), /^wait/);
  });

  it('tells of a partition, and of a server that is down', () => {
    assert.match(ofThree({}, { partition: 3 }), /repeat helm upgrade/);
    assert.equal(ofThree({ 1: DOWN }), 'wait: s1 is down');
  });
});

describe('the growth of the servers of the chart', () => {
  const learner = { member: 'learner' } as const;

  it('adds learners, and promotes them in pairs', () => {
    assert.equal(ofThree({ 1: NEW_MEMBER, 2: { ...DOWN, member: undefined } }), 'add s1');
    assert.match(ofThree({ 1: learner, 2: { ...DOWN, member: undefined } }), /^wait/);
    assert.equal(ofThree({ 1: learner, 2: learner }), 'promote s2');
    assert.equal(ofThree({ 1: learner }), 'promote s1');
    assert.equal(ofThree({ 1: learner, 2: learner }, { choosesVoters: true }), 'nothing');
  });

  it('takes a retired node back, unless an operator has retired it', () => {
    for (const node of ['draining', 'drained', 'removed'] as const) {
      assert.equal(plan([3, 1], [3, 1], { 3: { node } }), 'activate s3');
      assert.equal(plan([3, 1], [3, 1], { 3: { node, isRetiredByHand: true } }), 'nothing');
    }
  });
});

describe('the shrinking of the servers of the chart', () => {
  const shrink = (changes: Changes): string => plan([3, 0], [1, 0], changes);
  const [drained, removed] = [{ node: 'drained' }, { node: 'removed' }] as const;
  const gone = { ...removed, member: undefined };

  it('drains all nodes, removes them, removes the members, and only then stops pods', () => {
    assert.equal(shrink({}), 'drain s2');
    assert.equal(shrink({ 2: drained }), 'drain s1');
    assert.match(shrink({ 2: drained, 1: { node: 'draining' } }), /^wait: s1 is handing over/);
    assert.equal(shrink({ 2: removed, 1: drained }), 'removeNode s1');
    assert.equal(shrink({ 2: gone, 1: removed }), 'removeMember s1');
    assert.equal(shrink({ 2: gone, 1: gone }), 'stop s2');
  });

  it('removes a dead server first, so that the others stay a majority', () => {
    assert.equal(shrink({ 2: drained, 1: DOWN }), 'removeNode s1');
    assert.equal(shrink({ 2: removed, 1: { ...DOWN, ...removed } }), 'removeMember s1');
  });

  it('waits for the servers that stay, and for room on them', () => {
    assert.match(shrink({ 0: DOWN }), /^wait: s2 leaves when the others are sound: s0 is down/);
    assert.match(
      plan([3, 2], [3, 0], {
        0: { availableBytes: 0 },
        1: { availableBytes: 0 },
        2: { availableBytes: 150 },
      }),
      /lack room/,
    );
    assert.equal(shrink({ 0: { availableBytes: 0 } }), 'drain s2');
  });

  it('asks for the former count if the servers that went were the majority', () => {
    const gone = { ...DOWN, pod: undefined };
    assert.match(
      plan([3, 0], [1, 0], { 1: gone, 2: gone }, { hasLeader: false }),
      /raise servers.count again/,
    );
  });

  it('removes no member for kubectl scale, and stops all pods at zero', () => {
    assert.match(plan([3, 0], [3, -1]), /^wait.*below servers.count/);
    assert.equal(plan([3, 0], [3, -3]), 'stop s2');
  });
});

describe('a shrink to one server beside new settings', () => {
  it('tries the settings while the others still serve', () => {
    assert.equal(plan([3, 0], [1, 0], ALL_OLD), 'restart s0');
    assert.equal(plan([3, 0], [1, 0], { 1: OLD, 2: OLD }), 'drain s2');
  });

  it('waits if they have stopped a server, unlike a shrink to three', () => {
    assert.match(plan([3, 0], [1, 0], { 0: OLD, 1: OLD, 2: DOWN }), /^wait.*after the restart of s0/);
    assert.equal(plan([5, 0], [3, 0], { ...ALL_OLD, 4: DOWN }), 'drain s3');
  });
});
