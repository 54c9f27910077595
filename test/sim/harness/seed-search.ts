/**
 * Searches for a seed with which a check finds a planted mistake. The search begins at the seed of
 * the last find, which REWRITE=1 records. A change of the product can move the find.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'node:test';

const FIRST_SEEDS = path.resolve(import.meta.dirname, '../../../../test/sim/harness/first-seeds.json');

/** By the name of the test. Tests that begin at seed 1 have no entry. */
const firstSeeds = (): Record<string, number> => JSON.parse(readFileSync(FIRST_SEEDS, 'utf8'));

function record(test: string, seed: number): void {
  const entries = Object.entries({ ...firstSeeds(), [test]: seed }).sort();
  writeFileSync(FIRST_SEEDS, `${JSON.stringify(Object.fromEntries(entries), undefined, 2)}\n`);
}

/** Returns the first seed for which `finds` holds. Fails after `seedsMax` seeds. */
export async function searchSeed(
  t: TestContext,
  seedsMax: number,
  finds: (seed: number) => boolean | Promise<boolean>,
): Promise<number> {
  const first = firstSeeds()[t.name] ?? 1;
  for (let seed = first; seed < first + seedsMax; seed++) {
    if (!(await finds(seed))) continue;
    t.diagnostic(`seed ${seed}, after ${seed - first} in vain`);
    if (seed !== first && process.env['REWRITE'] === '1') record(t.name, seed);
    return seed;
  }
  assert.fail(`no seed from ${first} to ${first + seedsMax - 1} finds the mistake`);
}
