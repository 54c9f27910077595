import type { Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { type RowsOptions, RowsRun } from './rows-run.ts';

export const PAST_ROWS: Simulator = {
  description: 'the rows of snapshots and history, under every operation of the state machine',
  defaults: { events: 300, races: 0.04, history: 0.7 },
  profiles: { 'past-rows': {} },
  faults: ['races', 'history'],
  sizes: [['events', [10, 20, 40, 80, 160]]],
  totals: [
    ['snapshots', 'snapshots'],
    ['comparisons', 'comparisons'],
    ['rows forgotten', 'forgotten'],
    ['moments', 'moments'],
    ['reads of moments', 'reads'],
    ['gaps', 'gaps'],
  ],
  async run(seed, options, more) {
    const world = new World(seed, more);
    const run = new RowsRun(world, options as unknown as RowsOptions);
    try {
      await run.run();
    } catch (cause) {
      world.fail(cause instanceof Violation ? cause : new Violation('error', String(cause), { cause }));
    }
    const counts = { ...run.counts, ...run.moments.counts };
    return { seed, violation: world.violation, counts, digest: world.digest() };
  },
};
