import type { Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { type RowsOptions, RowsRun } from './rows-run.ts';

export const PAST_ROWS: Simulator = {
  description: 'the rows of snapshots, under every operation of the state machine',
  defaults: { events: 300, races: 0.1 },
  profiles: { 'past-rows': {} },
  faults: ['races'],
  sizes: [['events', [10, 20, 40, 80, 160]]],
  totals: [
    ['snapshots', 'snapshots'],
    ['comparisons', 'comparisons'],
    ['rows forgotten', 'forgotten'],
  ],
  async run(seed, options, more) {
    const world = new World(seed, more);
    const run = new RowsRun(world, options as unknown as RowsOptions);
    try {
      await run.run();
    } catch (cause) {
      world.fail(cause instanceof Violation ? cause : new Violation('error', String(cause), { cause }));
    }
    return { seed, violation: world.violation, counts: run.counts, digest: world.digest() };
  },
};
