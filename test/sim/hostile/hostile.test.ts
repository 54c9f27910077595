import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts, type RunResult } from '../harness/simulator.ts';
import { type CommitMistake, runHostileCommits } from './commits.ts';
import { type MessageMistake, runHostileMessages } from './messages.ts';

const COMMITS = { commits: 300 };
const MESSAGES = { messages: 200 };

async function clean(seeds: number, run: (seed: number) => Promise<RunResult>): Promise<Counts> {
  const total: Counts = {};
  for (let seed = 1; seed <= seeds; seed++) {
    const { violation, counts } = await run(seed);
    assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
    addCounts(total, counts);
  }
  return total;
}

async function noticed(
  t: TestContext,
  check: string,
  run: (seed: number) => Promise<RunResult>,
): Promise<void> {
  await searchSeed(t, 100, async (seed) => (await run(seed)).violation?.check === check);
}

describe('hostile commits', () => {
  it('never throw, and have the same effect on all replicas', async () => {
    const { applied = 0, refused = 0 } = await clean(20, (seed) => runHostileCommits(seed, COMMITS));
    assert.ok(applied > 200 && refused > 20, `${applied} applied, ${refused} refused`);
  });

  it('are the same for the same seed', async () => {
    const digests = await Promise.all(
      [7, 7, 8].map(async (seed) => (await runHostileCommits(seed, COMMITS)).digest),
    );
    assert.equal(digests[0], digests[1]);
    assert.notEqual(digests[0], digests[2]);
  });

  const mistakes: readonly [CommitMistake, string][] = [
    ['loses-deletes', 'rows'],
    ['unchecked', 'sequence'],
  ];
  for (const [mistake, check] of mistakes) {
    it(`are checked so that ${mistake} is noticed`, (t) =>
      noticed(t, check, (seed) => runHostileCommits(seed, COMMITS, { mistake })));
  }
});

describe('hostile messages', () => {
  it('never throw, and leave a cluster that elects a leader', async () => {
    const { stepsAsLeader = 0, termsRaised = 0 } = await clean(60, (seed) =>
      runHostileMessages(seed, MESSAGES),
    );
    assert.ok(stepsAsLeader > 100 && termsRaised > 100, `${stepsAsLeader} steps, ${termsRaised} terms`);
  });

  const mistakes: readonly [MessageMistake, string][] = [
    ['takes-any-term', 'liveness'],
    ['asserts', 'thrown'],
  ];
  for (const [mistake, check] of mistakes) {
    it(`are checked so that ${mistake} is noticed`, (t) =>
      noticed(t, check, (seed) => runHostileMessages(seed, MESSAGES, { mistake })));
  }
});
