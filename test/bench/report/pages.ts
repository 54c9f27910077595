/** The generated parts of the documents, by the names of their markers. */
import { type CaseResult, GROUPS, OTHER_BUILD, type Results, SYNCHRONOUS } from '../compare/results.ts';
import { cpuOf, lossesOf, meanRatio, ratioOf, spreadOf } from './figures.ts';
import { interfaceParts } from './interfaces.ts';
import { digits, table } from './markdown.ts';
import {
  cpuTable,
  FAILED,
  figureWithUnit,
  groupTable,
  inGroup,
  lossTable,
  passTable,
  ratioCell,
  titleOf,
} from './tables.ts';

const README_CASES = ['write one stream', 'read one stream'];
const README_WORST_COUNT = 3;

const namesOf = ({ systems }: Results): string[] => systems.map(({ name }) => name);

/** RingFS with write-behind, and its peers. */
export const rivalsOf = (results: Results): string[] =>
  namesOf(results).filter((name) => name !== SYNCHRONOUS);

export function withoutOtherBuilds(results: Results): Results {
  const isShown = (name: string): boolean => !name.startsWith(OTHER_BUILD);
  const shown = <T>(byName: Readonly<Record<string, T>>): Record<string, T> =>
    Object.fromEntries(Object.entries(byName).filter(([name]) => isShown(name)));
  const [first, ...far] = results.passes.map((pass) => ({
    ...pass,
    idleMs: shown(pass.idleMs),
    cases: pass.cases.map((result) => ({ ...result, samples: shown(result.samples) })),
  }));
  return {
    ...results,
    systems: results.systems.filter(({ name }) => isShown(name)),
    passes: [first!, ...far],
  };
}

const processorOf = ({ machine }: Results): string =>
  `${machine.processor}, ${machine.hasShaInstructions ? 'with' : 'without'} SHA instructions`;

function runTable(results: Results): string {
  const { settings, machine, passes, missing } = results;
  const [{ link, cases }] = passes;
  const spread = spreadOf(cases, namesOf(results));
  const flags = `--rounds ${settings.rounds} --mib ${settings.mib} --scale ${settings.scale} --seconds ${settings.seconds} --rtt ${passes.map(({ rttMs }) => rttMs).join(',')}`;
  const noise =
    spread === undefined
      ? 'unknown, because there was only one warm round'
      : `in the median, a case's fastest warm round had ${spread.toFixed(2)} times the rate of its slowest`;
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
  const [pass, ...far] = results.passes;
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
    ...Object.fromEntries(GROUPS.map((group) => [group, groupTable(pass, names, group)])),
    cpu: cpuTable(pass, names),
    far: far.map((each) => passTable(each, names)).join('\n\n') || 'This run had only one round trip.',
    losses: lossTable(pass.cases, rivalsOf(results)),
    ...interfaceParts(results.interfaces),
  };
}

export function readmeParts(results: Results): Record<string, string> {
  const {
    passes: [{ cases, link }],
    machine,
  } = results;
  const [system, ...peers] = rivalsOf(results) as [string, ...string[]];
  const modes = namesOf(results).filter((name) => name === SYNCHRONOUS);
  const worst = lossesOf(cases, [system, ...peers])
    .slice(0, README_WORST_COUNT)
    .map(({ result }) => result);
  const caseRow = (result: CaseResult): string[] => [
    `${worst.includes(result) ? '**worst:** ' : ''}${titleOf(result)}`,
    ...[system, ...modes].map((name) => figureWithUnit(result, name)),
    ...peers.map((peer) => ratioCell(ratioOf(result, system, peer))),
  ];
  const meanRows = (['one-mount', 'two-mounts'] as const).map((group) => [
    `${group.replace('-', ' ')}, geometric mean of ${inGroup(cases, group).length} cases`,
    '',
    ...modes.map((name) => `${ratioCell(meanRatio(inGroup(cases, group), name, system))} of ${system}`),
    ...peers.map((peer) => ratioCell(meanRatio(inGroup(cases, group), system, peer))),
  ]);
  const usual = cases.filter((result) => README_CASES.includes(result.name) && !worst.includes(result));
  const rows = [...(peers.length + modes.length > 0 ? meanRows : []), ...[...usual, ...worst].map(caseRow)];
  const setting = `All processes shared ${machine.cores} cores. A round trip between mounts and servers took ${digits(link.roundTripMs)} ms. The figures are warm ones.`;
  return {
    speed: `${setting}\n\n${table(['work', system, ...modes, ...peers.map((peer) => `ratio to ${peer}`)], rows)}`,
  };
}

export function sizingParts(results: Results): Record<string, string> {
  // A GiB/s takes 1,024 times the time of a MiB in each second, and a core has 1,000 ms.
  const cores = (msPerMib: number): string => digits((1024 * msPerMib) / 1000);
  const [[{ cases, idleMs }], system] = [results.passes, results.systems[0]!.name];
  const rows = inGroup(cases, 'bytes').map((result) => {
    const cpu = cpuOf(result, system, idleMs[system]);
    if (cpu === undefined) return [result.name, FAILED, FAILED, FAILED];
    const limit = cpu.thread === 0 ? 'unknown' : `${digits(1000 / cpu.thread)} MiB/s`;
    return [result.name, cores(cpu.mounts), cores(cpu.servers), limit];
  });
  const head = ['computed for 1 GiB/s', 'cores of the mounts', 'cores of all servers', 'limit of one mount'];
  return { cores: `${table(head, rows)}\n\nThe processor: ${processorOf(results)}.` };
}
