import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DEFAULT_POLICIES } from '../harness/holder-policies.ts';
import { searchSeed } from '../harness/seed-search.ts';
import type { Mutation } from './mutation.ts';
import { MUTATIONS } from './mutations.ts';
import { NO_FAULTS, type SimOptions } from './options.ts';
import { profileOptions } from './profiles.ts';
import { runSimulation } from './simulation.ts';

/** A planted mistake must be found within this many seeds. */
const SEEDS_MAX = 40;

interface Case {
  readonly mistake: keyof typeof MUTATIONS;
  /** The checks that have to find the mistake. All others are off. */
  readonly checks: readonly string[];
  readonly profile: string;
  readonly options?: Partial<SimOptions>;
  readonly finds?: RegExp;
}

const VARIED: Partial<SimOptions> = { variety: 0.4, seconds: 3 };
const FOOLISH: Partial<SimOptions> = { ...NO_FAULTS, foolishLeaders: 1, servers: 1, seconds: 2 };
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

const only = (fault: keyof SimOptions): Partial<SimOptions> => ({ ...NO_FAULTS, [fault]: 1, seconds: 9 });

const CASES: readonly Case[] = [
  { mistake: 'vote-twice', checks: ['leader'], profile: 'crash' },
  { mistake: 'vote-twice', checks: ['promise'], profile: 'mixed', finds: /vote for/ },
  { mistake: 'answer-before-sync', checks: ['promise'], profile: 'crash' },
  {
    mistake: 'answer-before-sync',
    checks: ['leader', 'log-matching', 'state-machine-safety', 'durability'],
    profile: 'crash',
  },
  { mistake: 'commit-early', checks: ['state-machine-safety'], profile: 'crash', options: { servers: 5 } },
  { mistake: 'count-old-terms', checks: ['leader'], profile: 'calm', finds: /lacks committed entry/ },
  {
    mistake: 'deposed-leader-reads',
    checks: ['linearizability'],
    profile: 'calm',
    options: { partitions: 0.8, groups: 6, looking: 0.9, fibers: 4, workingAhead: 0, locking: 0, seconds: 6 },
  },
  { mistake: 'forget-answers', checks: ['state-hash'], profile: 'mixed' },
  { mistake: 'forget-answers', checks: ['exactly-once', 'outcome'], profile: 'mixed' },
  { mistake: 'skip-row', checks: ['state-hash'], profile: 'mixed' },
  { mistake: 'skip-row', checks: ['state-alarm'], profile: 'mixed', finds: /differ from those/ },
  {
    mistake: 'alter-entry',
    checks: ['state-alarm'],
    profile: 'calm',
    finds:
      /s2:1: .*differ from those of the other replicas: at log index \d+ their hash was \w{13}, and \w{13} at/,
  },
  { mistake: 'lose-row', checks: ['state-alarm'], profile: 'calm', finds: /s2:1: .*disk does not have/ },
  { mistake: 'lose-row', checks: ['state-hash'], profile: 'calm' },
  { mistake: 'read-stored-rows', checks: ['linearizability'], profile: 'calm', options: { seconds: 2 } },
  { mistake: 'append-twice', checks: ['linearizability'], profile: 'calm', finds: /files/ },
  { mistake: 'lock-twice', checks: ['linearizability'], profile: 'calm', finds: /lock/ },
  { mistake: 'withhold-locks', checks: ['linearizability'], profile: 'ahead', finds: /lock/ },
  { mistake: 'give-back-early', checks: ['linearizability'], profile: 'ahead' },
  { mistake: 'no-epoch-check', checks: ['delegation'], profile: 'revoked' },
  { mistake: 'no-epoch-check', checks: ['linearizability'], profile: 'revoked' },
  { mistake: 'skip-change', checks: ['prefix'], profile: 'ahead' },
  { mistake: 'hide-loss', checks: ['lost'], profile: 'revoked' },
  { mistake: 'replay-unchecked', checks: ['overwritten'], profile: 'paused' },
  { mistake: 'replay-doubts', checks: ['replayed-twice'], profile: 'paused' },
  { mistake: 'trust-doubts', checks: ['lost'], profile: 'paused' },
  { mistake: 'overtake-replay', checks: ['order'], profile: 'paused' },
  {
    mistake: 'sleep-unnoticed',
    checks: ['linearizability'],
    profile: 'calm',
    options: { sleeps: 1.5, groups: 3, looking: 0.95, workingAhead: 0, locking: 0, seconds: 5, thinkMs: 25 },
  },
  { mistake: 'reuse-numbers', checks: ['inode-number'], profile: 'ahead' },
  {
    mistake: 'endless-recall',
    checks: ['liveness'],
    profile: 'ahead',
    options: { seconds: 3 },
    finds: /operations do not end/,
  },
  { mistake: 'read-past-delegations', checks: ['linearizability'], profile: 'ahead' },
  { mistake: 'move-with-cover', checks: ['linearizability'], profile: 'trees', finds: /tree/ },
  { mistake: 'covers-apart', checks: ['delegation'], profile: 'trees', finds: /cover/ },
  {
    mistake: 'move-unnoticed',
    checks: ['linearizability', 'delegation'],
    profile: 'trees',
    options: { ...NO_FAULTS, drift: 0.015, slowReads: 0.05, servers: 1, seconds: 8, straying: 0.15 },
    finds: /tree|cover/,
  },
  {
    mistake: 'admit-outside-subtree',
    checks: ['delegation'],
    profile: 'trees',
    options: FOOLISH,
    finds: /subtree/,
  },
  {
    mistake: 'admit-under-implicit',
    checks: ['delegation'],
    profile: 'trees',
    options: FOOLISH,
    finds: /got directory/,
  },
  { mistake: 'handle-past-cover', checks: ['linearizability'], profile: 'trees', finds: /tree/ },
  { mistake: 'read-past-files', checks: ['linearizability'], profile: 'files' },
  { mistake: 'commit-past-files', checks: ['delegation'], profile: 'files', finds: /file/ },
  { mistake: 'lend-to-rival', checks: ['delegation'], profile: 'rivals', finds: /file/ },
  {
    mistake: 'reply-before-grant',
    checks: ['returned-delegation'],
    profile: 'relayed',
    options: { streamBreaks: 5, eagerGrants: 1 },
  },
  { mistake: 'keep-returned-file', checks: ['linearizability'], profile: 'files' },
  { mistake: 'lend-unsent', checks: ['linearizability'], profile: 'looks', options: { seconds: 2 } },
  { mistake: 'reclaim-alone', checks: ['linearizability'], profile: 'looks', options: { seconds: 2 } },
  { mistake: 'own-for-good', checks: ['linearizability'], profile: 'looks' },
  { mistake: 'change-lent-files', checks: ['stale-cache'], profile: 'lent' },
  { mistake: 'own-past-loan', checks: ['stale-cache'], profile: 'lent' },
  { mistake: 'own-past-grant', checks: ['stale-cache'], profile: 'turns', options: { filesPerReclaim: 0.3 } },
  { mistake: 'free-unrecalled', checks: ['stale-cache'], profile: 'lent' },
  { mistake: 'lend-detached', checks: ['linearizability'], profile: 'looks' },
  { mistake: 'end-all-loans', checks: ['linearizability'], profile: 'looks' },
  { mistake: 'reclaim-all', checks: ['linearizability'], profile: 'looks', options: { seconds: 2 } },
  {
    mistake: 'lend-busy',
    checks: ['linearizability'],
    profile: 'looks',
    options: { seconds: 2, thinkMs: 6 },
  },
  {
    mistake: 'commit-past-cover',
    checks: ['delegation'],
    profile: 'looks',
    options: { seconds: 4, looking: 0.85, nesting: 1, servers: 1, thinkMs: 20 },
  },
  {
    mistake: 'tree-past-cover',
    checks: ['delegation'],
    profile: 'trees',
    options: { seconds: 3, servers: 1, walking: 0.1 },
  },
  { mistake: 'ignore-recalls', checks: ['linearizability'], profile: 'walks', options: { seconds: 2 } },
  { mistake: 'skip-entry-edit', checks: ['linearizability'], profile: 'turns', options: { seconds: 1 } },
  { mistake: 'trust-old-listing', checks: ['linearizability'], profile: 'turns', options: { seconds: 1 } },
  { mistake: 'outstay-turn', checks: ['linearizability', 'order'], profile: 'busy', options: { seconds: 1 } },
  { mistake: 'outstay-turn', checks: ['linearizability', 'order'], profile: 'contended' },
  {
    mistake: 'withhold-locks',
    checks: ['linearizability'],
    profile: 'contended',
    options: { lockHoldMs: 20 },
    finds: /lock/,
  },
  { mistake: 'recall-part-of-pool', checks: ['linearizability'], profile: 'pools' },
  { mistake: 'restore-any-listing', checks: ['linearizability'], profile: 'walks' },
  { mistake: 'forget-displaced', checks: ['linearizability'], profile: 'huge' },
  { mistake: 'accept-any-reply', checks: ['linearizability'], profile: 'huge' },
  { mistake: 'never-flush-entries', checks: ['linearizability'], profile: 'huge' },
  { mistake: 'recall-first-part', checks: ['stale-cache'], profile: 'huge', options: { lateEnds: 1 } },
  { mistake: 'empty-fsync', checks: ['fsync'], profile: 'ahead', options: VARIED },
  { mistake: 'keep-xattrs', checks: ['linearizability'], profile: 'ahead', options: VARIED, finds: /xattr/ },
  { mistake: 'postpone-commit-index', checks: ['stale-members'], profile: 'membership' },
  { mistake: 'shift-backlog', checks: ['log-matching'], profile: 'backlog' },
  { mistake: 'no-grace-period', checks: ['stale-cache'], profile: 'failover' },
  { mistake: 'lease-unseen-inodes', checks: ['stale-cache'], profile: 'shared' },
  { mistake: 'reveal-early', checks: ['stale-cache'], profile: 'calm', options: WIDE },
  { mistake: 'ignore-recalls', checks: ['linearizability'], profile: 'calm' },
  {
    mistake: 'compare-with-nothing',
    checks: ['needless-hand-over'],
    profile: 'gray',
    options: only('sharedFaults'),
  },
  { mistake: 'forget-peaks', checks: ['needless-hand-over'], profile: 'gray', options: only('sharedFaults') },
  { mistake: 'transfer-by-log', checks: ['hand-over'], profile: 'gray', options: only('hungDisks') },
  { mistake: 'resign-in-secret', checks: ['hand-over'], profile: 'gray', options: only('hungDisks') },
  { mistake: 'overlook-frames', checks: ['hand-over'], profile: 'gray', options: only('blackHoles') },
];

describe('the checkers of the simulated cluster notice', () => {
  for (const { mistake, checks, profile, options, finds } of CASES) {
    it(`${mistake}, by ${checks.join(' or ')} (${profile})`, async (t) => {
      const mutation: Mutation = MUTATIONS[mistake];
      mutation.methods?.(t.mock);
      await searchSeed(t, SEEDS_MAX, async (seed) => {
        const run = { mutation, only: checks };
        const { violation } = await runSimulation(
          seed,
          profileOptions(profile, { ...DEFAULT_POLICIES, ...options }),
          run,
        );
        if (violation === undefined) return false;
        assert.ok(checks.includes(violation.check));
        // A mistake can also do other harm first.
        return finds?.test(violation.message) !== false;
      });
    });
  }

  it('find nothing in the schedule of figure 8 without a planted mistake', async () => {
    const lines: string[] = [];
    const run = { mutation: MUTATIONS['figure-8'], onTrace: (line: string) => void lines.push(line) };
    const { violation } = await runSimulation(1, profileOptions('calm', DEFAULT_POLICIES), run);
    assert.equal(violation, undefined);
    assert.ok(lines.some((line) => line.includes('figure 8 is complete')));
  });
});
