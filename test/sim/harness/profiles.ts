import { BLOCKS } from '../block/simulator.ts';
import { BOOTSTRAP } from '../bootstrap/simulator.ts';
import { RING } from '../chord/simulator.ts';
import { METADATA } from '../cluster/simulator.ts';
import { HOSTILE_COMMITS, HOSTILE_MESSAGES } from '../hostile/simulator.ts';
import { MIRROR } from '../mirror/simulation.ts';
import { OPERATOR } from '../operator/simulation.ts';
import { PACKS } from '../packs/simulation.ts';
import { PURGE } from '../purge/simulation.ts';
import { QUOTA } from '../quota/simulation.ts';
import { PAST_ROWS } from '../snapshots/simulator.ts';
import { SPACE } from '../space/simulation.ts';
import { SYNC } from '../sync/simulator.ts';
import { WATCH } from '../watch/simulator.ts';
import type { Options, Simulator } from './simulator.ts';

const SIMULATORS: readonly Simulator[] = [
  METADATA,
  RING,
  BLOCKS,
  PACKS,
  PURGE,
  PAST_ROWS,
  QUOTA,
  WATCH,
  MIRROR,
  SPACE,
  BOOTSTRAP,
  HOSTILE_COMMITS,
  HOSTILE_MESSAGES,
  SYNC,
  OPERATOR,
];

const PROFILE_NAMES: readonly string[] = SIMULATORS.flatMap(({ profiles }) => Object.keys(profiles));

export interface Profile {
  readonly name: string;
  readonly simulator: Simulator;
  readonly options: Options;
}

/** Throws RangeError with a message for the user. */
export function findProfile(name: string): Profile {
  for (const simulator of SIMULATORS) {
    if (!Object.hasOwn(simulator.profiles, name)) continue;
    return { name, simulator, options: { ...simulator.defaults, ...simulator.profiles[name] } };
  }
  throw new RangeError(`there is no profile ${name}; there are: ${PROFILE_NAMES.join(', ')}`);
}
