import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { GivenNames } from '../../../mount/devfuse/given-names.ts';
import { KernelNames } from '../../../mount/devfuse/kernel-names.ts';
import { NAME_VALIDITY_MS } from '../../../mount/devfuse/limits.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { ModelKernel } from './model-kernel.ts';
import { NamesSimulation } from './names-simulation.ts';

const SEEDS = Number(process.env['MODEL_RUNS'] ?? 20);
/** A planted mistake must be found within this many seeds. */
const SEEDS_MAX = 400;

const MISTAKES: Readonly<Record<string, (mock: TestContext['mock']) => unknown>> = {
  'a GETATTR passes a closed gate': (mock) => mock.method(GivenNames.prototype, 'reopened', () => undefined),
  'a closed gate checks no name': (mock) => mock.method(GivenNames.prototype, 'namesIn', () => []),
  'the given names are taken for all that the kernel has': (mock) =>
    mock.method(GivenNames.prototype, 'unlist', () => undefined),
  'a lost lease closes no gate': (mock) => mock.getter(GivenNames.prototype, 'inos', () => []),
  'a LOOKUP opens the gate': (mock) => mock.method(KernelNames.prototype, 'keepsAttributes', () => true),
  'a recall of a file ignores its names': (mock) => mock.method(GivenNames.prototype, 'parentsOf', () => []),
  'a validity is counted from the reply': (mock) =>
    mock.method(ModelKernel.prototype, 'progress', () => undefined),
  'the names of a walk are taken to expire like others': (mock) => {
    const { add } = GivenNames.prototype;
    mock.method(GivenNames.prototype, 'add', function (this: GivenNames, ...args: Parameters<typeof add>) {
      add.call(this, args[0], args[1], args[2], NAME_VALIDITY_MS);
    });
  },
  'a rename takes a name past the gate': (mock) => mock.method(GivenNames.prototype, 'join', () => undefined),
  'other threads use a name during its change': (mock) =>
    mock.method(KernelNames.prototype, 'changing', (...args: Parameters<KernelNames['changing']>) =>
      args[3](),
    ),
  'a notice is taken to reach an inode that the kernel does not have yet': (mock) => {
    const { dropAttributes } = ModelKernel.prototype;
    mock.method(ModelKernel.prototype, 'dropAttributes', function (this: ModelKernel, ino: number) {
      dropAttributes.call(this, ino);
      return true;
    });
  },
};

describe('names in the kernel', () => {
  it('are never used after their change', async () => {
    let hits = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const simulation = new NamesSimulation(seed);
      await simulation.run();
      assert.deepEqual(simulation.violations, [], `seed ${seed}`);
      hits += simulation.kernel.hits;
    }
    assert.ok(hits > 20 * SEEDS, `the kernel has used ${hits} names without asking`);
  });

  for (const [name, plant] of Object.entries(MISTAKES)) {
    it(`are found to be old if ${name}`, async (t) => {
      plant(t.mock);
      await searchSeed(t, SEEDS_MAX, async (seed) => {
        const simulation = new NamesSimulation(seed);
        await simulation.run();
        return simulation.violations.length > 0;
      });
    });
  }
});
