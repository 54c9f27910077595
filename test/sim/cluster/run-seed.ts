import assert from 'node:assert/strict';
import { DEFAULT_POLICIES } from '../harness/holder-policies.ts';
import { findProfile } from '../harness/profiles.ts';
import type { SimCounts, SimOptions } from './options.ts';
import { runSimulation } from './simulation.ts';

/** Fails with the command that repeats the run. */
export async function runSeed(
  seed: number,
  profile: string,
  policies: Partial<SimOptions> = DEFAULT_POLICIES,
): Promise<SimCounts> {
  const options = { ...findProfile(profile).options(seed), ...policies } as SimOptions;
  const { violation, counts } = await runSimulation(seed, options);
  const settings = Object.entries(policies).map(([name, value]) => `--set ${name}=${value}`);
  const message = `npm run sim -- --seed ${seed} --profile ${profile} ${settings.join(' ')}\n${violation?.message}`;
  assert.equal(violation, undefined, message);
  return counts;
}
