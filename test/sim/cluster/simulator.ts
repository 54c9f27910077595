import type { Simulator } from '../harness/simulator.ts';
import { DEFAULTS, FAULTS, type SimCounts, type SimOptions } from './options.ts';
import { PROFILES } from './profiles.ts';
import { runSimulation } from './simulation.ts';
import { swarmOptions, wideOptions } from './swarm.ts';

export const METADATA: Simulator = {
  description: 'the metadata path: servers, clients, network, disks and clocks',
  defaults: DEFAULTS,
  profiles: PROFILES,
  drawnProfiles: { swarm: swarmOptions, wide: wideOptions },
  faults: FAULTS,
  sizes: [
    ['seconds', [1, 2, 3, 4, 6, 8]],
    ['clients', [1, 2]],
    ['fibers', [1]],
    ['groups', [1]],
    ['names', [1, 2]],
    ['locking', [0]],
  ],
  totals: [
    ['elections', 'elections'],
    ['crashes', 'crashes'],
    ['partitions', 'partitions'],
    ['snapshots', 'snapshots'],
    ['reads of the backlog', 'backlogReads'],
    ['membership changes', 'memberChanges'],
    ['leader transfers', 'transfers'],
    ['half-broken machines', 'grayFaults'],
    ['operations', 'operations'],
    ['unknown outcomes', 'unknownOutcomes'],
    ['changes ahead', 'changesAhead'],
    ['locks ahead', 'locksAhead'],
    ['replayed changes', 'replayed'],
    ['conflicts', 'conflicts'],
    ['doubts', 'doubts'],
    ['unknown verdicts', 'undecided'],
  ] satisfies [string, keyof SimCounts][],
  async run(seed, options, more) {
    const { violation, counts, digest } = await runSimulation(seed, options as SimOptions, more);
    return { seed, violation, counts: { ...counts }, digest };
  },
};
