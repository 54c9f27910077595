import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';
import { MISTAKES, type Mistake } from './mistakes.ts';
import { DEFAULTS, type OperatorOptions, STEP_WEIGHTS } from './options.ts';
import { runOperator } from './simulation.ts';

/** Seeds that show a fault which the product or a check has had. */
const FOUND: readonly number[] = [
  17, // The log of an old image passed the index of the block nodes, and blocks were deleted.
  26, // Two recoveries soon after a third one gave the same inode numbers.
  28, // The blocks of a lost history were collected a few at a time, below the brake's threshold.
  1369811412, // Blocks of a late replay counted as lost, because their rows were not stored yet.
  2197151454, // A program appended to a file that it deleted at the same time.
  3096850479, // An old image was accepted once its log was compacted.
  3133906218, // The audit compared stores that had not written their last entry yet.
  3141834853, // A line that a lost majority had committed was taken for pending.
  3707245032, // Mounts replayed their changes into an old image, before it was fenced.
];
const SEEDS_PER_MISTAKE_MAX = 60;

/** One step of this kind. */
function optionsFor(step: Mistake['step'], servers = 1): OperatorOptions {
  const weights = Object.fromEntries(Object.keys(STEP_WEIGHTS).map((kind) => [kind, Number(kind === step)]));
  return {
    ...DEFAULTS,
    ...weights,
    steps: 1,
    upgrades: Number(step === 'upgrades'),
    alone: Number(servers === 1),
  };
}

describe('a cluster with an operator', () => {
  it('keeps its promises in each kind of step', async () => {
    const total: Counts = {};
    for (const step of [...Object.keys(STEP_WEIGHTS), 'upgrades'] as Mistake['step'][]) {
      for (const [seed, servers] of [
        [1, 3],
        [2, step === 'memberDisks' ? 3 : 1],
      ] as const) {
        const { violation, counts } = await runOperator(seed, optionsFor(step, servers));
        assert.equal(violation, undefined, `${step}, seed ${seed}: ${violation?.message}`);
        assert.equal(counts[step], 1);
        addCounts(total, counts);
      }
    }
    for (const name of ['givenUp', 'replayed', 'deletedCopies']) assert.ok((total[name] ?? 0) > 0, name);
  });

  it('keeps them with the seeds that have found a fault', async () => {
    for (const seed of FOUND) {
      const { violation } = await runOperator(seed, DEFAULTS);
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
    }
  });

  it('finds by its age a moment of the same millisecond', async () => {
    const { violation } = await runOperator(2385155909, { ...DEFAULTS, history: 1, goesOn: 0.6 });
    assert.equal(violation, undefined, violation?.message);
  });

  it('still refuses an old image that has run for a long time, and is restarted', async () => {
    const { violation } = await runOperator(3866032153, { ...DEFAULTS, history: 1, goesOn: 0.6 });
    assert.equal(violation, undefined, violation?.message);
  });

  it('meets the same events for the same seed', async () => {
    assert.deepEqual(await runOperator(7, DEFAULTS), await runOperator(7, DEFAULTS));
  });

  for (const { name, step, check, servers, plant } of MISTAKES) {
    it(`is checked so that ${check} notices if ${name}`, async (t) => {
      plant(t.mock);
      await searchSeed(t, SEEDS_PER_MISTAKE_MAX, async (seed) => {
        const { violation } = await runOperator(seed, optionsFor(step, servers), { only: [check] });
        return violation !== undefined;
      });
    });
  }
});
