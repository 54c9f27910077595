/**
 * Swarm testing (Groce et al., ISSTA 2012): each seed has its own load and its own few kinds of
 * faults. Named profiles never combine some of them, and many faults at once hide each other.
 */
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { pick } from '../harness/pick.ts';
import { NO_FAULTS, type OptionName, type SimOptions } from './options.ts';
import { profileOptions } from './profiles.ts';

type Choices = readonly (readonly [name: OptionName, values: readonly number[]])[];

/** The profiles whose load is taken. Their runs are short. */
const LOADS = [
  'mixed',
  'ahead',
  'trees',
  'shared',
  'files',
  'looks',
  'walks',
  'rivals',
  'turns',
  'busy',
  'contended',
  'failover',
];
/** A caller makes at most about so many operations. */
const OPERATIONS_MAX = 400;

/** Each of these replaces the value of the load in one run of five. */
const VARIATIONS: Choices = [
  ['servers', [1, 3, 5]],
  ['clients', [2, 3, 4]],
  ['fibers', [1, 2, 3]],
  ['thinkMs', [1, 4, 15]],
  ['groups', [1, 2]],
  ['straying', [0.02, 0.3, 1]],
  ['looking', [0, 0.9]],
  ['nesting', [0.3, 0.8]],
  ['walking', [0.1]],
  ['naming', [0.5, 0.97]],
  ['names', [2, 8]],
  ['lockHoldMs', [3, 30]],
  ['interrupts', [0.02, 0.1]],
  ['cached', [4, 8, 16]],
  ['eagerGrants', [0, 0.3, 1]],
  ['workingAhead', [0.5, 1]],
  ['restAfterMs', [200]],
  ['delayMs', [0.2, 1, 4]],
  ['diskMs', [0.2, 1.5, 6]],
  ['slowReads', [0, 0.1, 0.5]],
  ['logMax', [20]],
  ['diskGib', [64]],
  ['lateEnds', [1]],
  ['drift', [0.015]],
  ['loss', [0.01]],
  ['duplication', [0.02]],
  ['straggling', [0.02]],
  ['snapshotLoss', [0.1]],
  ['seenPauses', [0.9]],
  ['clientCutMs', [300, 1_000, 15_000]],
];

/** Each of these is on in one run of five. The values are the mean number of faults in a run. */
const STRIKES: Choices = [
  ['streamBreaks', [1, 4, 12, 30]],
  ['transfers', [1, 4, 8]],
  ['clientCuts', [1, 4]],
  ['leaderCuts', [1, 4]],
  ['holderCuts', [1, 4]],
  ['holderPauses', [1, 4]],
  ['sleeps', [1]],
  ['clientCrashes', [1]],
  ['unmounts', [1, 4]],
  ['partitions', [1]],
  ['oneWayCuts', [1]],
  ['slowLinks', [1]],
  ['kills', [1]],
  ['powerLosses', [1]],
  ['blackouts', [0.5]],
  ['failpoints', [1]],
  ['pauses', [1, 4]],
  ['clockJumps', [2]],
  ['diskStalls', [1]],
  ['diskFull', [1]],
  ['readErrors', [1]],
  ['additions', [1]],
  ['removals', [1]],
];

function some(random: Random, choices: Choices): (readonly [OptionName, number])[] {
  return choices.filter(() => random.below(5) === 0).map(([name, values]) => [name, pick(random, values)]);
}

/** The options of one run. They depend only on `seed`. */
export function swarmOptions(seed: number): SimOptions {
  const random = seededRandom(seed);
  const base = profileOptions(pick(random, LOADS), NO_FAULTS);
  const load: SimOptions = { ...base, ...Object.fromEntries(some(random, VARIATIONS)) };
  const seconds = Math.min(load.seconds, Math.max(1.5, (OPERATIONS_MAX * load.thinkMs) / 1_000), 8);
  const rates = some(random, STRIKES).map(([name, count]) => [name, Number((count / seconds).toFixed(2))]);
  const bunching = pick(random, [0, 0.5, 1]);
  const variety = pick(random, [0, 0.1, 0.4]);
  const filesPerReclaim = pick(random, [0, 0.3, 2]);
  const workingAhead = load.eagerGrants > 0 ? 1 : load.workingAhead;
  return { ...load, seconds, bunching, variety, filesPerReclaim, workingAhead, ...Object.fromEntries(rates) };
}

/**
 * A run of the swarm in many directories. A client then caches only some inodes of a commit, and
 * short cuts make it slow to confirm their recall.
 */
export function wideOptions(seed: number): SimOptions {
  const random = seededRandom(~seed >>> 0);
  const swarm = swarmOptions(seed);
  const cuts = { clientCuts: pick(random, [1, 4]), clientCutMs: pick(random, [100, 300, 600]) };
  const callers = { clients: 4, fibers: pick(random, [2, 4]), thinkMs: Math.max(swarm.thinkMs, 4) };
  const places = { directories: pick(random, [4, 8]), names: 2 };
  return { ...swarm, ...cuts, ...callers, ...places, seconds: Math.min(swarm.seconds, 3), glancing: 1 };
}
