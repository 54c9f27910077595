import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Mutation } from './mutation.ts';
import { MUTATIONS } from './mutations.ts';
import { NO_FAULTS, type SimOptions } from './options.ts';
import { profileOptions } from './profiles.ts';
import { runSimulation } from './simulation.ts';

/**
 * A planted mistake must be found within this many seeds. `from` is a seed that has found it. A
 * change of the product can move the find to a later seed, which the case prints.
 */
const SEEDS_MAX = 40;

interface Case {
  readonly mistake: keyof typeof MUTATIONS;
  /** The checks that have to find the mistake. All others are off. */
  readonly checks: readonly string[];
  readonly profile: string;
  readonly from: number;
  readonly options?: Partial<SimOptions>;
  readonly finds?: RegExp;
}

const VARIED: Partial<SimOptions> = { variety: 0.4, seconds: 3 };
/** Clients cache some of many directories, and are often slow to confirm a recall. */
const WIDE: Partial<SimOptions> = {
  servers: 1,
  clients: 4,
  fibers: 4,
  thinkMs: 40,
  seconds: 3,
  workingAhead: 0,
  locking: 0,
  groups: 1,
  directories: 8,
  names: 2,
  clientCuts: 4,
  clientCutMs: 300,
  glancing: 1,
};

const CASES: readonly Case[] = [
  { mistake: 'vote-twice', checks: ['leader'], profile: 'crash', from: 1 },
  { mistake: 'vote-twice', checks: ['promise'], profile: 'mixed', from: 11, finds: /vote for/ },
  { mistake: 'answer-before-sync', checks: ['promise'], profile: 'crash', from: 1 },
  {
    mistake: 'answer-before-sync',
    checks: ['leader', 'log-matching', 'state-machine-safety', 'durability'],
    profile: 'crash',
    from: 4,
  },
  {
    mistake: 'commit-early',
    checks: ['state-machine-safety'],
    profile: 'crash',
    from: 19,
    options: { servers: 5 },
  },
  {
    mistake: 'count-old-terms',
    checks: ['leader'],
    profile: 'calm',
    from: 1,
    finds: /lacks committed entry/,
  },
  {
    mistake: 'deposed-leader-reads',
    checks: ['linearizability'],
    profile: 'calm',
    from: 9,
    options: { partitions: 0.8, groups: 6, looking: 0.9, fibers: 4, workingAhead: 0, locking: 0, seconds: 6 },
  },
  { mistake: 'forget-answers', checks: ['state-hash'], profile: 'mixed', from: 1 },
  { mistake: 'forget-answers', checks: ['exactly-once', 'outcome'], profile: 'mixed', from: 68 },
  { mistake: 'skip-row', checks: ['state-hash'], profile: 'mixed', from: 1 },
  { mistake: 'skip-row', checks: ['state-alarm'], profile: 'mixed', from: 1, finds: /differ from those/ },
  {
    mistake: 'alter-entry',
    checks: ['state-alarm'],
    profile: 'calm',
    from: 2,
    finds:
      /s2:1: .*differ from those of the other replicas: at log index \d+ their hash was \w{13}, and \w{13} at/,
  },
  {
    mistake: 'lose-row',
    checks: ['state-alarm'],
    profile: 'calm',
    from: 6,
    finds: /s2:1: .*disk does not have/,
  },
  { mistake: 'lose-row', checks: ['state-hash'], profile: 'calm', from: 1 },
  {
    mistake: 'read-stored-rows',
    checks: ['linearizability'],
    profile: 'calm',
    from: 1,
    options: { seconds: 2 },
  },
  { mistake: 'append-twice', checks: ['linearizability'], profile: 'calm', from: 1, finds: /files/ },
  { mistake: 'lock-twice', checks: ['linearizability'], profile: 'calm', from: 1, finds: /lock/ },
  { mistake: 'withhold-locks', checks: ['linearizability'], profile: 'ahead', from: 1, finds: /lock/ },
  { mistake: 'give-back-early', checks: ['linearizability'], profile: 'ahead', from: 1 },
  { mistake: 'no-epoch-check', checks: ['delegation'], profile: 'revoked', from: 1 },
  { mistake: 'no-epoch-check', checks: ['linearizability'], profile: 'revoked', from: 5 },
  { mistake: 'skip-change', checks: ['prefix'], profile: 'ahead', from: 1 },
  { mistake: 'hide-loss', checks: ['lost'], profile: 'revoked', from: 1 },
  { mistake: 'replay-unchecked', checks: ['overwritten'], profile: 'paused', from: 36 },
  { mistake: 'replay-doubts', checks: ['replayed-twice'], profile: 'paused', from: 7 },
  { mistake: 'trust-doubts', checks: ['lost'], profile: 'paused', from: 22 },
  { mistake: 'overtake-replay', checks: ['order'], profile: 'paused', from: 15 },
  {
    mistake: 'sleep-unnoticed',
    checks: ['linearizability'],
    profile: 'calm',
    from: 16,
    options: { sleeps: 1.5, groups: 3, looking: 0.95, workingAhead: 0, locking: 0, seconds: 5, thinkMs: 25 },
  },
  { mistake: 'reuse-numbers', checks: ['inode-number'], profile: 'ahead', from: 1 },
  {
    mistake: 'endless-recall',
    checks: ['liveness'],
    profile: 'ahead',
    from: 1,
    options: { seconds: 3 },
    finds: /operations do not end/,
  },
  { mistake: 'read-past-delegations', checks: ['linearizability'], profile: 'ahead', from: 23 },
  { mistake: 'move-with-cover', checks: ['linearizability'], profile: 'trees', from: 79, finds: /tree/ },
  { mistake: 'covers-apart', checks: ['delegation'], profile: 'trees', from: 68, finds: /cover/ },
  {
    mistake: 'move-unnoticed',
    checks: ['linearizability', 'delegation'],
    profile: 'trees',
    from: 94,
    options: { ...NO_FAULTS, drift: 0.015, slowReads: 0.05, servers: 1, seconds: 8, straying: 0.15 },
    finds: /tree|cover/,
  },
  { mistake: 'handle-past-cover', checks: ['linearizability'], profile: 'trees', from: 1, finds: /tree/ },
  { mistake: 'read-past-files', checks: ['linearizability'], profile: 'files', from: 8 },
  { mistake: 'commit-past-files', checks: ['delegation'], profile: 'files', from: 1, finds: /file/ },
  { mistake: 'lend-to-rival', checks: ['delegation'], profile: 'rivals', from: 4, finds: /file/ },
  { mistake: 'reply-before-grant', checks: ['returned-delegation'], profile: 'relayed', from: 68 },
  { mistake: 'keep-returned-file', checks: ['linearizability'], profile: 'files', from: 36 },
  { mistake: 'lend-unsent', checks: ['linearizability'], profile: 'looks', from: 1, options: { seconds: 2 } },
  {
    mistake: 'reclaim-alone',
    checks: ['linearizability'],
    profile: 'looks',
    from: 1,
    options: { seconds: 2 },
  },
  { mistake: 'own-for-good', checks: ['linearizability'], profile: 'looks', from: 26 },
  { mistake: 'change-lent-files', checks: ['stale-cache'], profile: 'lent', from: 1 },
  { mistake: 'own-past-loan', checks: ['stale-cache'], profile: 'lent', from: 4 },
  {
    mistake: 'own-past-grant',
    checks: ['stale-cache'],
    profile: 'turns',
    from: 2,
    options: { filesPerReclaim: 0.3 },
  },
  { mistake: 'free-unrecalled', checks: ['stale-cache'], profile: 'lent', from: 3 },
  { mistake: 'lend-detached', checks: ['linearizability'], profile: 'looks', from: 20 },
  { mistake: 'end-all-loans', checks: ['linearizability'], profile: 'looks', from: 2 },
  { mistake: 'reclaim-all', checks: ['linearizability'], profile: 'looks', from: 5, options: { seconds: 2 } },
  {
    mistake: 'lend-busy',
    checks: ['linearizability'],
    profile: 'looks',
    from: 2,
    options: { seconds: 2, thinkMs: 6 },
  },
  {
    mistake: 'commit-past-cover',
    checks: ['delegation'],
    profile: 'looks',
    from: 24,
    options: { seconds: 4, looking: 0.85, nesting: 1, servers: 1, thinkMs: 20 },
  },
  {
    mistake: 'tree-past-cover',
    checks: ['delegation'],
    profile: 'trees',
    from: 17,
    options: { seconds: 3, servers: 1, walking: 0.1 },
  },
  {
    mistake: 'ignore-recalls',
    checks: ['linearizability'],
    profile: 'walks',
    from: 1,
    options: { seconds: 2 },
  },
  {
    mistake: 'skip-entry-edit',
    checks: ['linearizability'],
    profile: 'turns',
    from: 1,
    options: { seconds: 1 },
  },
  {
    mistake: 'trust-old-listing',
    checks: ['linearizability'],
    profile: 'turns',
    from: 1,
    options: { seconds: 1 },
  },
  {
    mistake: 'outstay-turn',
    checks: ['linearizability', 'order'],
    profile: 'busy',
    from: 93,
    options: { seconds: 1 },
  },
  { mistake: 'outstay-turn', checks: ['linearizability', 'order'], profile: 'contended', from: 2 },
  {
    mistake: 'withhold-locks',
    checks: ['linearizability'],
    profile: 'contended',
    from: 1,
    options: { lockHoldMs: 20 },
    finds: /lock/,
  },
  { mistake: 'recall-part-of-pool', checks: ['linearizability'], profile: 'pools', from: 3 },
  { mistake: 'restore-any-listing', checks: ['linearizability'], profile: 'walks', from: 1 },
  { mistake: 'forget-displaced', checks: ['linearizability'], profile: 'huge', from: 1 },
  { mistake: 'accept-any-reply', checks: ['linearizability'], profile: 'huge', from: 1 },
  { mistake: 'never-flush-entries', checks: ['linearizability'], profile: 'huge', from: 1 },
  {
    mistake: 'recall-first-part',
    checks: ['stale-cache'],
    profile: 'huge',
    from: 6,
    options: { lateEnds: 1 },
  },
  { mistake: 'empty-fsync', checks: ['fsync'], profile: 'ahead', from: 1, options: VARIED },
  {
    mistake: 'keep-xattrs',
    checks: ['linearizability'],
    profile: 'ahead',
    from: 1,
    options: VARIED,
    finds: /xattr/,
  },
  { mistake: 'postpone-commit-index', checks: ['stale-members'], profile: 'membership', from: 3 },
  { mistake: 'shift-backlog', checks: ['log-matching'], profile: 'backlog', from: 1 },
  { mistake: 'no-grace-period', checks: ['stale-cache'], profile: 'failover', from: 8 },
  { mistake: 'lease-unseen-inodes', checks: ['stale-cache'], profile: 'shared', from: 53 },
  { mistake: 'reveal-early', checks: ['stale-cache'], profile: 'calm', from: 21, options: WIDE },
  { mistake: 'ignore-recalls', checks: ['linearizability'], profile: 'calm', from: 1 },
];

describe('the checkers of the simulated cluster notice', () => {
  for (const { mistake, checks, profile, from, options, finds } of CASES) {
    it(`${mistake}, by ${checks.join(' or ')}`, async (t) => {
      const mutation: Mutation = MUTATIONS[mistake];
      mutation.methods?.(t.mock);
      for (let seed = from; seed < from + SEEDS_MAX; seed++) {
        const run = { mutation, only: checks };
        const { violation } = await runSimulation(seed, profileOptions(profile, options), run);
        if (violation === undefined) continue;
        assert.ok(checks.includes(violation.check));
        // A mistake can also do other harm first.
        if (finds?.test(violation.message) === false) continue;
        t.diagnostic(`seed ${seed}: ${violation.message.slice(0, 120)}`);
        return;
      }
      assert.fail(`no violation from seed ${from} on`);
    });
  }

  it('find nothing in the schedule of figure 8 without a planted mistake', async () => {
    const lines: string[] = [];
    const run = { mutation: MUTATIONS['figure-8'], onTrace: (line: string) => void lines.push(line) };
    const { violation } = await runSimulation(1, profileOptions('calm'), run);
    assert.equal(violation, undefined);
    assert.ok(lines.some((line) => line.includes('figure 8 is complete')));
  });
});
