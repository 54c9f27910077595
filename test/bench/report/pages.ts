/** The generated parts of the documents, by the names of their markers. */
import { type CaseResult, GROUPS, OTHER_BUILD, type Results } from '../compare/results.ts';
import { cpuOf, lossesOf, meanRatio, ratioOf, spreadOf } from './figures.ts';
import { digits, table } from './markdown.ts';
import {
  cpuTable,
  FAILED,
  figureWithUnit,
  groupTable,
  inGroup,
  lossTable,
  ratioCell,
  titleOf,
} from './tables.ts';

const README_CASES = ['write one stream', 'read one stream'];
const README_WORST_COUNT = 3;

export const namesOf = ({ systems }: Results): string[] => systems.map(({ name }) => name);

export const withoutOtherBuild = (results: Results): Results => ({
  ...results,
  systems: results.systems.filter(({ name }) => name !== OTHER_BUILD),
  cases: results.cases.map(({ samples: { [OTHER_BUILD]: _, ...samples }, ...rest }) => ({
    ...rest,
    samples,
  })),
});

const processorOf = ({ machine }: Results): string =>
  `${machine.processor}, ${machine.hasShaInstructions ? 'with' : 'without'} SHA instructions`;

function runTable(results: Results): string {
  const { settings, machine, link, missing } = results;
  const spread = spreadOf(results.cases, namesOf(results));
  const flags = `--rounds ${settings.rounds} --mib ${settings.mib} --scale ${settings.scale} --rtt ${settings.rttMs}`;
  const noise =
    spread === undefined
      ? 'unknown, because there was only one round'
      : `in the median, a case's fastest round had ${spread.toFixed(2)} times the rate of its slowest`;
  return table(
    ['run', results.date],
    [
      ['command', `\`npm run bench -- ${flags}\``],
      ['processor', `${machine.cores} cores of ${processorOf(results)}`],
      [
        'system',
        `${machine.memoryGib} GiB of memory, ${machine.fileSystem}, Linux ${machine.linux}, Node.js ${machine.node}`,
      ],
      [
        'network, measured',
        `a round trip of ${link.roundTripMs.toFixed(2)} ms; ${digits(link.mibPerS)} MiB/s for one TCP stream`,
      ],
      ['noise', noise],
      ...(missing.length === 0 ? [] : [['not installed', missing.join(', ')]]),
    ],
  );
}

export function benchmarkParts(results: Results): Record<string, string> {
  const names = namesOf(results);
  return {
    run: runTable(results),
    systems: table(
      ['system', 'servers', 'on a disk after fsync', 'encrypts', 'checksum'],
      results.systems.map((each) => [
        `${each.name} ${each.version}`,
        each.servers,
        each.syncs,
        each.encrypts,
        each.checksum,
      ]),
    ),
    ...Object.fromEntries(GROUPS.map((group) => [group, groupTable(results.cases, names, group)])),
    cpu: cpuTable(results.cases, names),
    losses: lossTable(results.cases, names),
  };
}

export function readmeParts(results: Results): Record<string, string> {
  const { cases, link, machine } = results;
  const [system, ...peers] = namesOf(results) as [string, ...string[]];
  const worst = lossesOf(cases, [system, ...peers])
    .slice(0, README_WORST_COUNT)
    .map(({ result }) => result);
  const caseRow = (result: CaseResult): string[] => [
    `${worst.includes(result) ? '**worst:** ' : ''}${titleOf(result)}`,
    figureWithUnit(result, system),
    ...peers.map((peer) => ratioCell(ratioOf(result, system, peer))),
  ];
  const meanRows = (['one-mount', 'two-mounts'] as const).map((group) => [
    `${group.replace('-', ' ')}, geometric mean of ${inGroup(cases, group).length} cases`,
    '',
    ...peers.map((peer) => ratioCell(meanRatio(inGroup(cases, group), system, peer))),
  ]);
  const usual = cases.filter((result) => README_CASES.includes(result.name) && !worst.includes(result));
  const rows = [...(peers.length > 0 ? meanRows : []), ...[...usual, ...worst].map(caseRow)];
  const setting = `All processes shared ${machine.cores} cores. A round trip between mounts and servers took ${digits(link.roundTripMs)} ms.`;
  return {
    speed: `${setting}\n\n${table(['work', system, ...peers.map((peer) => `ratio to ${peer}`)], rows)}`,
  };
}

export function sizingParts(results: Results): Record<string, string> {
  // A GiB/s takes 1,024 times the time of a MiB in each second, and a core has 1,000 ms.
  const cores = (msPerMib: number): string => digits((1024 * msPerMib) / 1000);
  const rows = inGroup(results.cases, 'bytes').map((result) => {
    const cpu = cpuOf(result, results.systems[0]!.name);
    if (cpu === undefined) return [result.name, FAILED, FAILED, FAILED];
    const limit = cpu.thread === 0 ? 'unknown' : `${digits(1000 / cpu.thread)} MiB/s`;
    return [result.name, cores(cpu.mounts), cores(cpu.servers), limit];
  });
  const head = ['computed for 1 GiB/s', 'cores of the mounts', 'cores of all servers', 'limit of one mount'];
  return { cores: `${table(head, rows)}\n\nThe processor: ${processorOf(results)}.` };
}
