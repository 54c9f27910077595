/** The figures and the tables of the rows of the interfaces. */
import {
  type InterfaceResults,
  OTHER_BUILD,
  type RowResult,
  type Sample,
  type Size,
} from '../compare/results.ts';
import { median } from '../systems.ts';
import { digits, table } from './markdown.ts';
import { FAILED } from './tables.ts';

const OWN = 'RingFS';
const NOT_MEASURED = 'The last published run had no rows of the interfaces.';

export const hasFailure = ({ samples }: RowResult): boolean =>
  Object.values(samples).some(({ large }) => large.some(({ error }) => error !== undefined));

/** The median of the rounds. Undefined if the row has failed, or has not run at that size. */
function figureOf(
  { samples }: RowResult,
  system: string,
  read: (sample: Sample) => number | undefined = ({ seconds }) => seconds,
  size: Size = 'large',
): number | undefined {
  const own = samples[system];
  if (own === undefined || own.large.some(({ error }) => error !== undefined)) return undefined;
  const values = own[size].flatMap((sample) => read(sample) ?? []);
  return values.length === 0 ? undefined : median(values);
}

const quotient = (x: number | undefined, y: number | undefined): number | undefined =>
  x === undefined || y === undefined ? undefined : x / y;

/** Above 1 if RingFS is faster. */
const ratioTo = (row: RowResult, peer: string): number | undefined =>
  quotient(figureOf(row, peer), figureOf(row, OWN));

const shown = (value: number | undefined): string => (value === undefined ? '' : digits(value));

const sizeOf = ({ unit, amounts }: RowResult): string =>
  unit === 'call' ? '' : `${digits(amounts.large)} ${unit}`;

const FIGURE_HEADS = ['seconds', 'growth', 'CPU s: client + gateway + servers', 'commits'];

function figureCells(row: RowResult, system: string): string[] {
  const seconds = figureOf(row, system);
  if (seconds === undefined) return [FAILED, '', '', ''];
  const growth =
    row.unit === 'call' ? undefined : quotient(seconds, figureOf(row, system, undefined, 'small'));
  const cpu = (['client', 'gateway', 'servers'] as const).map((part) =>
    figureOf(row, system, ({ cpuS }) => cpuS?.[part]),
  );
  const commits = figureOf(row, system, (sample) => sample.commits);
  return [
    digits(seconds),
    shown(growth),
    cpu.map(shown).join(' + '),
    commits === undefined ? '' : Math.round(commits).toLocaleString('en-US'),
  ];
}

/** A run that was cut short has rows that lack a large sample of some system. */
const finished = (rows: readonly RowResult[]): RowResult[] =>
  rows.filter(({ samples }) => Object.values(samples).every(({ large }) => large.length > 0));

/** For the terminal: one line for each row and system, with the reasons of failures below. */
export function detailTable({ rows }: InterfaceResults): string {
  const lines = finished(rows).flatMap((row) =>
    Object.keys(row.samples).map((system, at) => [
      ...(at === 0 ? [row.name, sizeOf(row)] : ['', '']),
      system,
      ...figureCells(row, system),
      at === 0 ? '' : shown(ratioTo(row, system)),
    ]),
  );
  const failures = rows.flatMap(({ name, samples }) =>
    Object.entries(samples).flatMap(([system, { large }]) =>
      large.flatMap(({ error }) => (error === undefined ? [] : `\n${name}, on ${system}: ${error}`)),
    ),
  );
  return `${table(['work', 'size', 'system', ...FIGURE_HEADS, "RingFS's ratio"], lines)}\n${failures.join('')}`;
}

const peersOf = ({ samples }: RowResult): string[] => Object.keys(samples).filter((name) => name !== OWN);

function pageTable({ rows, systems }: InterfaceResults): string {
  const lines = rows.flatMap((row) => {
    const own = [row.name, sizeOf(row), ...figureCells(row, OWN)];
    const peers = peersOf(row).map((peer) => {
      const ratio = ratioTo(row, peer);
      const cell = ratio === undefined ? FAILED : ratio < 1 ? `**${digits(ratio)}**` : digits(ratio);
      return [peer, systems.find(({ name }) => name === peer)!.syncs, cell];
    });
    if (peers.length === 0) return [[...own, '', '', '']];
    return peers.map((cells, at) => [...own.map((cell) => (at === 0 ? cell : '')), ...cells]);
  });
  return table(['work', 'size', ...FIGURE_HEADS, 'peer', 'the peer syncs', 'ratio'], lines);
}

/** Names the worst row against each peer that has won any. */
function losses({ rows, systems }: InterfaceResults): string {
  const lines = systems.flatMap(({ name: peer }) => {
    const met = rows.flatMap((row) => {
      const ratio = peer === OWN ? undefined : ratioTo(row, peer);
      return ratio === undefined ? [] : [{ row, ratio }];
    });
    const lost = met.filter(({ ratio }) => ratio < 1).sort((x, y) => x.ratio - y.ratio);
    const [worst] = lost;
    if (worst === undefined) return [];
    return `- RingFS was slower than ${peer} in ${lost.length} of ${met.length} rows. The worst was "${worst.row.name}", with a ratio of ${digits(worst.ratio)}.`;
  });
  return lines.join('\n') || 'No peer of this run was faster in any row of the interfaces.';
}

function runText({ date, commands, machine, link, systems, missing }: InterfaceResults): string {
  const versions = systems.filter(({ name }) => name === OWN || !name.includes(OWN));
  return [
    `These figures are from ${date}, on ${machine.cores} cores of ${machine.processor} with Node.js ${machine.node}.`,
    `A round trip took ${link.roundTripMs.toFixed(2)} ms.`,
    `The options were ${commands.map((command) => `\`${command}\``).join(' and ')}.`,
    `The versions were ${versions.map(({ name, version }) => `${name} ${version}`).join(', ')}.`,
    ...(missing.length === 0 ? [] : [`These were not installed: ${missing.join(', ')}.`]),
  ].join('\n');
}

export function interfaceParts(results: InterfaceResults | undefined): Record<string, string> {
  if (results === undefined) return { interfaces: NOT_MEASURED, 'interface-losses': NOT_MEASURED };
  return { interfaces: `${runText(results)}\n\n${pageTable(results)}`, 'interface-losses': losses(results) };
}

/**
 * What a page shows of several runs on one machine: the finished rows, without the other builds.
 * A row comes from the first run that has it. `order` has the names of all rows.
 */
export function joined(
  runs: readonly [InterfaceResults, ...InterfaceResults[]],
  order: readonly string[],
): InterfaceResults {
  const isShown = (name: string): boolean => !name.startsWith(OTHER_BUILD);
  const rows = runs.flatMap((run) => finished(run.rows));
  const systems = runs.flatMap((run) => run.systems).filter(({ name }) => isShown(name));
  return {
    ...runs[0],
    commands: runs.flatMap(({ commands }) => commands),
    systems: [...new Map(systems.map((system) => [system.name, system])).values()],
    missing: [...new Set(runs.flatMap(({ missing }) => missing))].filter(isShown),
    rows: order
      .flatMap((name) => rows.find((row) => row.name === name) ?? [])
      .map((row) => ({
        ...row,
        samples: Object.fromEntries(Object.entries(row.samples).filter(([name]) => isShown(name))),
      })),
  };
}
