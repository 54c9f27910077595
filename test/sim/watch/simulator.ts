import type { Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { type WatchOptions, WatchRun } from './watch-run.ts';

export const WATCH: Simulator = {
  description: 'the journal and its watchers, under every operation of the state machine',
  defaults: { events: 120, watchers: 4, races: 0.05, expiries: 0.008, restores: 0.005 },
  profiles: { watch: {} },
  faults: ['races', 'expiries', 'restores'],
  sizes: [
    ['events', [5, 10, 20, 40, 80]],
    ['watchers', [1, 2]],
  ],
  totals: [
    ['changes', 'changes'],
    ['comparisons', 'comparisons'],
    ['resumptions', 'resumptions'],
    ['refused cursors', 'refusals'],
    ['rows dropped', 'dropped'],
  ],
  async run(seed, options, more) {
    const world = new World(seed, more);
    const run = new WatchRun(world, options as unknown as WatchOptions);
    try {
      await run.run();
    } catch (cause) {
      world.fail(cause instanceof Violation ? cause : new Violation('error', String(cause), { cause }));
    }
    return { seed, violation: world.violation, counts: run.counts, digest: world.digest() };
  },
};
