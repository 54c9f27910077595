import { BACKUP } from '../backup/simulation.ts';
import { BLOCKS } from '../block/simulator.ts';
import { BOOTSTRAP } from '../bootstrap/simulator.ts';
import { RING } from '../chord/simulator.ts';
import { METADATA } from '../cluster/simulator.ts';
import { HEALTH } from '../health/simulation.ts';
import { HOSTILE_COMMITS, HOSTILE_MESSAGES } from '../hostile/simulator.ts';
import { MIRROR } from '../mirror/simulation.ts';
import { OPERATOR } from '../operator/simulation.ts';
import { OUTAGES } from '../outages/simulation.ts';
import { PACKS } from '../packs/simulation.ts';
import { PROGRAMS } from '../programs/simulation.ts';
import { PURGE } from '../purge/simulation.ts';
import { QUOTA } from '../quota/simulation.ts';
import { REFUSALS } from '../refusals/simulation.ts';
import { REPAIR } from '../repair/simulation.ts';
import { PAST_ROWS } from '../snapshots/simulator.ts';
import { HISTORY_SPACE } from '../space/history-simulation.ts';
import { SPACE } from '../space/simulation.ts';
import { SYNC } from '../sync/simulator.ts';
import { TAKEOVER } from '../takeover/simulation.ts';
import { VOTERS } from '../voters/simulation.ts';
import { WATCH } from '../watch/simulator.ts';
import { type Options, profileNames, type Simulator } from './simulator.ts';

export const SIMULATORS: readonly Simulator[] = [
  METADATA,
  RING,
  BLOCKS,
  PACKS,
  PURGE,
  PAST_ROWS,
  QUOTA,
  PROGRAMS,
  TAKEOVER,
  REFUSALS,
  OUTAGES,
  WATCH,
  MIRROR,
  SPACE,
  HISTORY_SPACE,
  BACKUP,
  BOOTSTRAP,
  VOTERS,
  REPAIR,
  HOSTILE_COMMITS,
  HOSTILE_MESSAGES,
  SYNC,
  OPERATOR,
  HEALTH,
];

export interface Profile {
  readonly name: string;
  readonly simulator: Simulator;
  options(seed: number): Options;
}

/** Throws RangeError with a message for the user. */
export function findProfile(name: string): Profile {
  const simulator = SIMULATORS.find((each) => profileNames(each).includes(name));
  if (simulator === undefined) {
    const names = SIMULATORS.flatMap(profileNames).join(', ');
    throw new RangeError(`there is no profile ${name}; there are: ${names}`);
  }
  const { defaults, profiles, drawnProfiles } = simulator;
  return { name, simulator, options: drawnProfiles?.[name] ?? (() => ({ ...defaults, ...profiles[name] })) };
}
