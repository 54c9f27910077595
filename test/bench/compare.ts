/**
 * Runs the same work on several file systems, in turns, so that a drift of the machine hits all
 * alike. Prints the median rates, and the ratios of the first system to each other one.
 *
 *     node dist/test/bench/compare.js one [--rounds 3] [--scale 1] [--only a,b] NAME=DIR ...
 *     node dist/test/bench/compare.js two [--rounds 3] [--scale 1] [--only a,b] NAME=DIR,SECOND ...
 *
 * It needs root, git, python3, sqlite3, and C headers in /usr/include. `peer.sh` mounts other file
 * systems. `--only` takes parts of names; a case that reads files needs the one that writes them.
 */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { parseArgs } from 'node:util';
import { oneMountCases } from './compare/one-mount.ts';
import { twoMountCases } from './compare/two-mounts.ts';
import { type Case, shell, sizesOf } from './compare/work.ts';
import { exitWithUsage, median, printRow, type System, systemsOf } from './systems.ts';

const USAGE = 'compare.js one|two [--rounds N] [--scale X] [--only a,b] NAME=DIR[,SECOND] ...';

/** For each case and system, the rate in each round. That of a failed run is NaN. */
type Rates = Map<string, number[][]>;

/** The directory of a system's work. Two systems may be mounts of one tree. */
const top = (system: number): string => `compare-${process.pid}-${system}`;

function removeWork(systems: readonly System[]): void {
  for (const [at, { a }] of systems.entries()) shell('rm -rf "$1"', `${a}/${top(at)}`);
}

async function attempt(what: string, run: () => Promise<number>): Promise<number> {
  try {
    const rate = await run();
    console.error(`${what}: ${Math.round(rate)}/s`);
    return rate;
  } catch (error) {
    console.error(`${what}: ${String(error)}`);
    process.exitCode = 1;
    return Number.NaN;
  }
}

async function measure(systems: readonly System[], cases: [string, Case][], rounds: number): Promise<Rates> {
  const rates: Rates = new Map(cases.map(([what]) => [what, systems.map(() => [])]));
  for (let round = 1; round <= rounds; round++) {
    removeWork(systems);
    for (const [at, { a }] of systems.entries()) fs.mkdirSync(`${a}/${top(at)}`);
    for (const [what, run] of cases) {
      for (const [at, { name, a, b }] of systems.entries()) {
        const rate = await attempt(`round ${round}, ${name}, ${what}`, () =>
          run(`${a}/${top(at)}`, `${b}/${top(at)}`),
        );
        rates.get(what)![at]!.push(rate);
      }
    }
  }
  return rates;
}

/** Leaves failed cases out. */
function geometricMean(ratios: readonly number[]): number {
  const logs = ratios.filter(Number.isFinite).map(Math.log);
  return Math.exp(logs.reduce((sum, each) => sum + each, 0) / logs.length);
}

function print(names: readonly string[], rates: Rates): void {
  const cell =
    (digits: number) =>
    (value: number): string =>
      Number.isNaN(value) ? 'failed' : value.toFixed(digits);
  const [first, ...others] = names;
  const heading = ['per second', ...names, ...others.map((name) => `${first}/${name}`)];
  printRow(heading);
  printRow(heading.map(() => '---'));
  const ratios = [...rates].map(([what, bySystem]) => {
    const medians = bySystem.map((all) => (all.some(Number.isNaN) ? Number.NaN : median(all)));
    const row = medians.slice(1).map((other) => medians[0]! / other);
    printRow([what, ...medians.map(cell(0)), ...row.map(cell(2))]);
    return row;
  });
  const means = others.map((_, at) => geometricMean(ratios.map((row) => row[at]!)));
  if (means.length > 0) printRow(['geometric mean', ...names.map(() => ''), ...means.map(cell(2))]);
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '3' },
    scale: { type: 'string', default: '1' },
    only: { type: 'string', default: '' },
  },
});
const [work, ...words] = positionals;
const [rounds, scale] = [Number(values.rounds), Number(values.scale)];
if ((work !== 'one' && work !== 'two') || !(rounds >= 1 && scale > 0)) exitWithUsage(USAGE);
const systems = systemsOf(words, work === 'one' ? 1 : 2, USAGE);
const scratch = fs.mkdtempSync(`${tmpdir()}/ringfs-compare-`);
try {
  const cases = Object.entries((work === 'one' ? oneMountCases : twoMountCases)(sizesOf(scale, scratch)));
  const chosen = cases.filter(([what]) => values.only.split(',').some((part) => what.includes(part)));
  print(
    systems.map(({ name }) => name),
    await measure(systems, chosen, rounds),
  );
} finally {
  fs.rmSync(scratch, { recursive: true });
  // Only after the table, because ceph-fuse may hang here.
  removeWork(systems);
}
