/** Reads and writes the files that hold results. */
import { readFileSync, writeFileSync } from 'node:fs';
import { REPOSITORY } from '../../support/releases/fixtures.ts';
import type { Results } from '../compare/results.ts';
import { chart } from './chart.ts';
import { fill } from './markdown.ts';
import { benchmarkParts, readmeParts, rivalsOf, sizingParts, withoutOtherBuilds } from './pages.ts';

const RESULTS_FILE = `${REPOSITORY}/docs/reference/benchmarks.json`;

export const loadResults = (file = RESULTS_FILE): Results =>
  JSON.parse(readFileSync(file, 'utf8')) as Results;

/** Keeps four digits of each figure, and gives each case one line. */
export function saveResults(file: string, results: Results): void {
  const rounded = (_: string, value: unknown): unknown =>
    typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(4)) : value;
  const lines = results.passes.flatMap(({ cases }) => cases.map((result) => JSON.stringify(result, rounded)));
  const passes = results.passes.map((pass) => ({ ...pass, cases: pass.cases.map(() => 'CASE') }));
  const frame = JSON.stringify({ ...results, passes }, rounded, 2);
  writeFileSync(file, `${frame.replaceAll('"CASE"', () => lines.shift()!)}\n`);
}

/** What the documents must contain for these results, by their paths. */
export function documentsOf(results: Results): Map<string, string> {
  const filled = (page: string, parts: Record<string, string>): [string, string] => {
    const file = `${REPOSITORY}/${page}`;
    return [file, fill(readFileSync(file, 'utf8'), parts)];
  };
  return new Map([
    filled('docs/reference/benchmarks.md', benchmarkParts(results)),
    filled('README.md', readmeParts(results)),
    filled('docs/operate/sizing.md', sizingParts(results)),
    [`${REPOSITORY}/docs/reference/benchmarks.svg`, chart(results.passes[0].cases, rivalsOf(results))],
  ]);
}

export function publish(results: Results): void {
  saveResults(RESULTS_FILE, withoutOtherBuilds(results));
  // The documents come from the rounded figures, so that `--render` changes nothing.
  for (const [file, text] of documentsOf(loadResults())) {
    writeFileSync(file, text);
    console.error(`bench: wrote ${file}`);
  }
}
