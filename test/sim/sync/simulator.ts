import type { Simulator } from '../harness/simulator.ts';
import { DEFAULTS, type SyncSimOptions } from './options.ts';
import { runSync } from './simulation.ts';

export const SYNC: Simulator = {
  description: 'folders that are synced with a cluster',
  defaults: DEFAULTS,
  profiles: { sync: {} },
  faults: [
    'crashes',
    'meanwhile',
    'links',
    'restores',
    'patterns',
    'disks',
    'errors',
    'expiries',
    'bookmarks',
    'journal',
  ],
  sizes: [
    ['machines', [1, 2]],
    ['events', [2, 4, 6, 8, 12, 16, 20]],
  ],
  totals: [
    ['runs of the sync', 'syncs'],
    ['crashes', 'crashes'],
    ['restores', 'restores'],
    ['changes of patterns', 'patterns'],
    ['unmounts', 'unmounts'],
    ['failing paths', 'errors'],
    ['expired cursors', 'expiries'],
    ['runs from a bookmark', 'bookmarks'],
    ['steps', 'steps'],
    ['conflicts', 'conflicts'],
    ['changes by users', 'changes'],
    ['contents written', 'written'],
  ],
  run: (seed, options, more) => runSync(seed, options as SyncSimOptions, more),
};
