/**
 * Breaks machines of a cluster while programs work on two mounts, and reports what the programs
 * observed.
 *
 *     npm run rig -- [--list] [--docker|--netns] [--json FILE] [scenario...]
 *     npm run rig -- chaos --minutes N --seed S [--picture FILE]
 *     npm run rig -- soak --minutes N
 *
 * Without names all scenarios run. Exit status 1: acknowledged data was lost, or an answer was
 * wrong. Exit status 2: the rig could not be built, or a scenario could not be completed.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { Command } from 'commander';
import { printLines, table } from '../../src/text/output.ts';
import { chaos } from './chaos.ts';
import { checkMachine, RigError } from './checks.ts';
import { hasHardware } from './cluster.ts';
import { messageOf } from './commands.ts';
import { DockerBackend } from './docker-backend.ts';
import { NetnsBackend } from './netns-backend.ts';
import { drawTimeline } from './picture.ts';
import { Rig } from './rig.ts';
import { type Report, type RunOptions, runScenario } from './run-scenario.ts';
import type { Scenario, TimelineEntry } from './scenario.ts';
import { SCENARIOS } from './scenarios/all.ts';
import { DAMAGED_FILES, damagedFiles } from './scenarios/damaged-files.ts';
import { soak } from './soak.ts';

interface Flags {
  readonly list?: boolean;
  readonly docker?: boolean;
  readonly netns?: boolean;
  readonly json?: string;
  readonly logs?: string;
  readonly picture?: string;
  readonly scale: string;
  readonly seed?: string;
  readonly minutes?: string;
  readonly only?: string;
}

const CHAOS = 'chaos';
const CHAOS_MINUTES_DEFAULT = 10;
const SOAK = 'soak';
const SOAK_MINUTES_DEFAULT = 60;
/** The shell's convention: 128 plus the number of SIGINT. */
const INTERRUPTED = 130;

function chosen(
  names: readonly string[],
  flags: Flags,
  form: Rig['form'],
  seed: number,
): readonly Scenario[] {
  const minutes = flags.minutes === undefined ? undefined : positive(flags.minutes, '--minutes');
  const only = flags.only === undefined ? undefined : new RegExp(flags.only);
  const fits = ({ cluster }: Scenario): boolean => form === 'netns' || !hasHardware(cluster);
  const all = SCENARIOS.filter(fits).map(({ name }) => name);
  return (names.length === 0 ? all : names).map((name) => {
    if (name === CHAOS) return chaos(minutes ?? CHAOS_MINUTES_DEFAULT, seed, form);
    if (name === SOAK) return soak(minutes ?? SOAK_MINUTES_DEFAULT);
    const scenario = SCENARIOS.find((one) => one.name === name);
    if (scenario === undefined) {
      throw new RigError(`there is no scenario ${name}; see: npm run rig -- --list`);
    }
    if (!fits(scenario)) throw new RigError(`${name} breaks disks or links, and cannot run with --docker`);
    return name === DAMAGED_FILES ? damagedFiles({ only, minutes }) : scenario;
  });
}

function positive(text: string, what: string): number {
  const value = Number(text);
  if (!(value > 0) || !Number.isFinite(value)) {
    throw new RigError(`${what} ${text}: must be a number above 0`);
  }
  return value;
}

function seedOf({ seed }: Flags): number {
  if (seed === undefined) return Math.floor(Math.random() * 0x1_0000_0000);
  if (!/^\d{1,10}$/.test(seed)) throw new RigError(`--seed ${seed}: must be a whole number`);
  return Number(seed);
}

function seconds(ms: number | null): string {
  return ms === null ? '-' : `${(ms / 1000).toFixed(1)} s`;
}

function print(reports: readonly Report[]): void {
  const head = [
    'scenario',
    'operations',
    'failed',
    'acknowledged',
    'lost or wrong',
    'longest stall',
    'whole again after',
  ];
  const rows = reports.map(({ scenario, verdict, wholeAfterMs }) => [
    scenario,
    verdict.operations,
    verdict.failed,
    verdict.acknowledged,
    verdict.wrong.length,
    seconds(verdict.longestStallMs),
    seconds(wholeAfterMs),
  ]);
  printLines(table(head, rows));
  for (const { scenario, verdict } of reports) {
    for (const line of verdict.wrong) process.stdout.write(`WRONG ${scenario}: ${line}\n`);
    for (const line of verdict.errors) process.stdout.write(`failed ${scenario}: ${line}\n`);
  }
}

function list(): void {
  for (const { name, summary } of SCENARIOS) process.stdout.write(`${name.padEnd(21)} ${summary}\n`);
  const summary = 'a random mixture of the scenarios for --minutes N; equal seeds (--seed S) give equal runs';
  process.stdout.write(`${CHAOS.padEnd(21)} ${summary}\n`);
  process.stdout.write(`${SOAK.padEnd(21)} ${soak(SOAK_MINUTES_DEFAULT).summary}\n`);
}

async function opener(form: Rig['form']): Promise<RunOptions['open']> {
  if (form === 'docker') {
    process.stdout.write('building the images of this clone\n');
    await DockerBackend.prepare();
  }
  const make = (root: string) => (form === 'docker' ? new DockerBackend(root) : new NetnsBackend(root));
  return (spec, logs) => Rig.open(make, spec, (rig) => closeWhenInterrupted(rig, logs));
}

/** Removes the machines when the rig is interrupted. */
function closeWhenInterrupted(rig: Rig, logs: string | undefined): void {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.removeAllListeners(signal);
    process.on(signal, () => {
      const saved = logs === undefined ? Promise.resolve() : rig.saveLogs(logs);
      void saved.finally(() => rig.close()).finally(() => process.exit(INTERRUPTED));
    });
  }
}

async function main(names: readonly string[], flags: Flags): Promise<number> {
  if (flags.list === true) {
    list();
    return 0;
  }
  const scale = positive(flags.scale, '--scale');
  const seed = seedOf(flags);
  if (flags.docker === true && flags.netns === true) throw new RigError('use either --docker or --netns');
  const form = flags.docker === true ? 'docker' : 'netns';
  const scenarios = chosen(names, flags, form, seed);
  const clocks = scenarios.some(({ cluster }) => cluster?.clocks === true);
  await checkMachine({ form, clocks, hardware: scenarios.some(({ cluster }) => hasHardware(cluster)) });
  const open = await opener(form);
  const reports: Report[] = [];
  let undone = 0;
  for (const scenario of scenarios) {
    const logs = flags.logs === undefined ? undefined : path.join(flags.logs, scenario.name);
    const onEntry = ({ atMs, what }: TimelineEntry): void => {
      process.stdout.write(`${scenario.name} ${seconds(atMs)}: ${what}\n`);
    };
    try {
      process.stdout.write(`${scenario.name}: starting a cluster and the workload, with seed ${seed}\n`);
      const report = await runScenario(scenario, { open, scale, seed, logs, onEntry });
      reports.push(report);
      if (report.undone !== null) undone++;
    } catch (error) {
      undone++;
      process.stderr.write(`rig: ${scenario.name} could not be completed: ${messageOf(error)}\n`);
    }
  }
  print(reports);
  if (flags.json !== undefined) writeFileSync(flags.json, `${JSON.stringify(reports, null, 2)}\n`);
  const [last] = reports.slice(-1);
  if (flags.picture !== undefined && last !== undefined) writeFileSync(flags.picture, drawTimeline(last));
  if (reports.some(({ verdict }) => verdict.wrong.length > 0)) return 1;
  return undone > 0 ? 2 : 0;
}

const program = new Command('rig')
  .description(
    'breaks machines of a RingFS cluster while programs work on two mounts, and reports what they observed',
  )
  .argument('[scenario...]', `names of scenarios; default: all. ${CHAOS}: a random mixture`)
  .option('--list', 'print the scenarios')
  .option('--docker', 'containers')
  .option('--netns', 'processes in network namespaces (the default)')
  .option('--scale <factor>', 'factor for every wait', '1')
  .option('--seed <number>', 'determines the machines that are hit, and the steps of chaos (default: random)')
  .option(
    '--minutes <number>',
    `duration of ${CHAOS} (default: ${CHAOS_MINUTES_DEFAULT}) and of ${SOAK} (${SOAK_MINUTES_DEFAULT}), and limit of ${DAMAGED_FILES}`,
  )
  .option('--only <pattern>', `the trials of ${DAMAGED_FILES} to run, such as 'wal.* stopped'`)
  .option('--json <file>', 'write the reports to this file')
  .option('--picture <file>', 'draw the last scenario and its effect on the workload to this file, as SVG')
  .option('--logs <directory>', 'save the logs of all machines in this directory')
  .action(async (names: string[], flags: Flags) => {
    process.exitCode = await main(names, flags);
  });
try {
  await program.parseAsync();
} catch (error) {
  process.stderr.write(`rig: ${messageOf(error)}\n`);
  process.exitCode = 2;
}
