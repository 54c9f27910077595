/** Reads and writes the files that hold results. */
import { readFileSync, writeFileSync } from 'node:fs';
import { REPOSITORY } from '../../support/releases/fixtures.ts';
import type { InterfaceResults, Results, Saved } from '../compare/results.ts';
import { ALL_ROWS } from '../interfaces/plan.ts';
import { chart } from './chart.ts';
import { joined } from './interfaces.ts';
import { fill } from './markdown.ts';
import { benchmarkParts, readmeParts, rivalsOf, sizingParts, withoutOtherBuilds } from './pages.ts';

const RESULTS_FILE = `${REPOSITORY}/docs/reference/benchmarks.json`;

export const loadSaved = (file: string): Saved => JSON.parse(readFileSync(file, 'utf8')) as Saved;

export const loadResults = (): Results => loadSaved(RESULTS_FILE) as Results;

/** Keeps four digits of each figure, and gives each case and each row one line. */
export function saveResults(file: string, results: Saved): void {
  const rounded = (_: string, value: unknown): unknown =>
    typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(4)) : value;
  const lines: string[] = [];
  const marked = (key: string, value: unknown): unknown => {
    if (key !== 'cases' && key !== 'rows') return rounded(key, value);
    lines.push(...(value as unknown[]).map((each) => JSON.stringify(each, rounded)));
    return (value as unknown[]).map(() => 'LINE');
  };
  writeFileSync(file, `${JSON.stringify(results, marked, 2).replaceAll('"LINE"', () => lines.shift()!)}\n`);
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

/** The rows of `runs`, if there are any, replace those of `results`. */
export function publish(results: Results, runs: readonly InterfaceResults[] = []): void {
  const [first = results.interfaces, ...more] = runs;
  const order = ALL_ROWS.map(({ name }) => name);
  const interfaces = first && { interfaces: joined([first, ...more], order) };
  saveResults(RESULTS_FILE, { ...withoutOtherBuilds(results), ...interfaces });
  // The documents come from the rounded figures, so that `--render` changes nothing.
  for (const [file, text] of documentsOf(loadResults())) {
    writeFileSync(file, text);
    console.error(`bench: wrote ${file}`);
  }
}
