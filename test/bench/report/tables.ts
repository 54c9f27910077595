/** The tables of figures. The first of `systems` is compared with the others. */
import { type CaseResult, GROUPS, type Group } from '../compare/results.ts';
import { median } from '../systems.ts';
import { cpuOf, figureOf, latenciesOf, lossesOf, meanRatio, ratesOf } from './figures.ts';
import { digits, table } from './markdown.ts';

export const FAILED = 'failed';

const UNITS: Record<Group, string> = {
  bytes: ' MiB/s',
  latency: ' ms',
  'one-mount': '/s',
  'two-mounts': '/s',
};
const HEADS: Record<Group, string> = {
  bytes: 'MiB/s (slowest–fastest round)',
  latency: 'ms: 99th percentile (median, calls)',
  'one-mount': 'one mount, per second',
  'two-mounts': 'two mounts, per second',
};

export const inGroup = (results: readonly CaseResult[], group: Group): CaseResult[] =>
  results.filter((result) => result.group === group);

/** The name of a case outside of its group's table. */
export const titleOf = ({ group, name }: CaseResult): string => (group === 'latency' ? `${name}, p99` : name);

export const ratioCell = (ratio: number | undefined): string =>
  ratio === undefined ? FAILED : digits(ratio);

export function figureWithUnit(result: CaseResult, system: string): string {
  const figure = figureOf(result, system);
  return figure === undefined ? FAILED : digits(figure) + UNITS[result.group];
}

function cell(result: CaseResult, system: string): string {
  const figure = figureOf(result, system);
  if (figure === undefined) return FAILED;
  const [rates, latencies] = [ratesOf(result, system), latenciesOf(result, system)];
  if (result.group === 'latency') {
    return `${digits(figure)} (${digits(median(latencies))}, ${latencies.length})`;
  }
  if (result.group !== 'bytes' || rates.length === 1) return digits(figure);
  return `${digits(figure)} (${digits(Math.min(...rates))}–${digits(Math.max(...rates))})`;
}

export function groupTable(results: readonly CaseResult[], systems: readonly string[], group: Group): string {
  const cases = inGroup(results, group);
  const rows = cases.map((result) => [result.name, ...systems.map((system) => cell(result, system))]);
  const [first, ...peers] = systems;
  const means = peers.map((peer) => ratioCell(meanRatio(cases, first!, peer)));
  if (peers.length > 0) rows.push([`**${first}'s ratio, geometric mean**`, '', ...means]);
  return table([HEADS[group], ...systems], rows);
}

export function cpuTable(results: readonly CaseResult[], systems: readonly string[]): string {
  const cpuCell = (result: CaseResult, system: string): string => {
    const cpu = cpuOf(result, system);
    return cpu === undefined
      ? FAILED
      : `${digits(cpu.mounts)} (${digits(cpu.thread)}) + ${digits(cpu.servers)}`;
  };
  return table(
    ['CPU ms per MiB: mount (busiest thread) + servers', ...systems],
    inGroup(results, 'bytes').map((result) => [
      result.name,
      ...systems.map((system) => cpuCell(result, system)),
    ]),
  );
}

export function lossTable(results: readonly CaseResult[], systems: readonly string[]): string {
  const rows = lossesOf(results, systems).map(({ result, to }) => [
    titleOf(result),
    figureWithUnit(result, systems[0]!),
    to === undefined ? '' : `${to.peer}, ${figureWithUnit(result, to.peer)}`,
    ratioCell(to?.ratio),
  ]);
  if (rows.length === 0) return 'No peer of this run was faster in any case.';
  return table(['case', systems[0]!, 'the fastest peer', 'ratio'], rows);
}

/** For the terminal. Leaves out what was not measured. */
export function allTables(results: readonly CaseResult[], systems: readonly string[]): string {
  const groups = GROUPS.filter((group) => inGroup(results, group).length > 0);
  const tables = groups.map((group) => groupTable(results, systems, group));
  if (results.some((result) => systems.some((system) => cpuOf(result, system)))) {
    tables.push(cpuTable(results, systems));
  }
  return tables.join('\n\n');
}
