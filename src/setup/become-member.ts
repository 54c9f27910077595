import { existsSync } from 'node:fs';
import { ClusterClient } from '../admin/cluster-client.ts';
import { useAdministratorKeys } from '../admin/discovery/keys.ts';
import { beginCluster, enrolServer } from '../admin/enrol.ts';
import { awaitSurvival } from '../admin/health/survival.ts';
import { isWithin } from '../base/is-within.ts';
import { FINISH_RESTORE, STILL_FILLING } from '../core/namespace/restoration.ts';
import { CliError, usageError } from '../text/cli-error.ts';
import type { DryRunFlags } from '../text/output.ts';
import { warn } from '../text/terminal-text.ts';
import { checkMount, requireUnits, type SetupFlags } from './checks.ts';
import { type ClusterTasks, DRY_RUN_END, execute, installedCommand, say } from './execute.ts';
import { leaveCommand, mountOptionsOf, shellWord } from './file-texts.ts';
import { thisInstallation } from './installation.ts';
import { keyFileOf, mountFile, serverFile } from './layout.ts';
import type { MachineView } from './machine-view.ts';
import { planMember, planPlaces, type Running, waitsForOperator } from './plan-member.ts';
import { type Plan, planProgram, together } from './plan-program.ts';
import { type MachineRecord, recordStep } from './record.ts';
import { isMountServed, mountPointState, serverAnswers, untilMounted, untilServing } from './services.ts';
import { directoryIn, ownServer } from './settings.ts';
import { SERVICE_USER } from './steps.ts';

/** What `init` and `join` have in common. */

/** Time without progress of a request to the cluster. */
export const CLUSTER_TIMEOUT_MS = 60_000;

export const describe = ({ role, name, server }: MachineRecord): string =>
  `the ${role} ${name}${server === undefined ? '' : ` at ${server.advertise}`}`;

/** The record of an earlier run, with what a person has changed in the settings since. */
function asEdited(record: MachineRecord): MachineRecord {
  const own = record.server && ownServer();
  const mount = record.mount && (directoryIn(mountFile(record.instance)) ?? record.mount);
  if (own === undefined || record.server === undefined) return { ...record, mount };
  const server = { ...record.server, advertise: own.servers[0] ?? record.server.advertise, data: own.data };
  return { ...record, name: own.name, server, mount };
}

/** The record with which a repeated command goes on. Throws CliError if its flags differ. */
export async function resumed(
  machine: MachineView,
  stored: MachineRecord,
  flags: SetupFlags,
): Promise<MachineRecord> {
  if (stored.state === 'leaving' || stored.state === 'left') {
    throw new CliError(
      `this machine has begun to leave ${stored.instance === undefined ? 'its cluster' : stored.mount}`,
      `finish that with: ${leaveCommand(stored)}${stored.state === 'leaving' ? '; or stay with: ringfs join' : ''}`,
    );
  }
  const record = asEdited(stored);
  const has = { name: record.name, ...record.server, mount: record.mount ?? flags.mount };
  for (const flag of ['name', 'advertise', 'data', 'mount'] as const) {
    if (flags[flag] === undefined || flags[flag] === has[flag]) continue;
    throw new CliError(
      `this machine is ${describe(record)} already${has[flag] === undefined ? '' : `, and its ${flag} setting is ${has[flag]}`}`,
      flag === 'mount' && record.state === 'member'
        ? 'for a further directory, get an invitation with ringfs invite client --path DIR, and run: ringfs join DIR'
        : `repeat the command with the same settings, or begin anew after: ${leaveCommand(record)}`,
    );
  }
  if (record.mount !== undefined || flags.mount === undefined) return record;
  if (machine.entry(mountFile()) !== undefined) {
    throw new CliError(`${mountFile()} describes a mount already`, 'change that file, or move it away');
  }
  if (record.server !== undefined && isWithin(flags.mount, record.server.data)) {
    throw usageError(`${flags.mount} lies in the data directory of the server`);
  }
  await checkMount(flags.mount);
  return { ...record, mount: flags.mount };
}

/** The steps that need nothing of the cluster. Throws CliError. */
export async function planPreparation(machine: MachineView, record: MachineRecord): Promise<Plan> {
  const installation = thisInstallation();
  requireUnits(machine, installation.units);
  const running = { serverAnswers: false, mountPoint: await mountPointState(record.mount) };
  return together(planProgram(machine, installation, false), planPlaces(machine, record, running));
}

/** Executes `plan`, and then stores `record` unless the file has it. Throws CliError. */
export async function prepare(
  machine: MachineView,
  plan: Plan,
  record: MachineRecord,
  flags: DryRunFlags,
): Promise<void> {
  const step = recordStep(record);
  const found = machine.entry(step.path);
  const isStored = found?.kind === 'file' && found.text === step.text;
  for (const note of plan.notes) warn(note);
  await execute([...plan.steps, ...(isStored ? [] : [step])], flags);
}

/** The server's own address first, because the others may have left. */
export function clusterOf({ role, instance, server, servers }: MachineRecord): string[] {
  useAdministratorKeys(keyFileOf(role, instance));
  return [...new Set([...(server === undefined ? [] : [server.advertise]), ...servers])];
}

async function runningOf(record: MachineRecord): Promise<Running> {
  const { name, server, mount } = record;
  const asks = server !== undefined && existsSync(keyFileOf('server'));
  if (asks) useAdministratorKeys(keyFileOf('server'));
  return {
    serverAnswers: asks && (await serverAnswers(name, server.advertise)),
    mountPoint: await mountPointState(mount),
  };
}

/**
 * Takes the machine from its admission to working services. Returns false if nothing works yet: in
 * a dry run, or if the operator has to start the server. Throws CliError.
 */
export async function becomeMember(
  machine: MachineView,
  record: MachineRecord,
  flags: DryRunFlags,
  /** `begin` is part of the step that begins a cluster, so a repeated command makes up for it. */
  ofInit: Pick<ClusterTasks, 'begin' | 'restore'> = {},
): Promise<boolean> {
  const { name, server, mount } = record;
  const running = await runningOf(record);
  const serving = async (): Promise<ClusterClient> => {
    const addresses = clusterOf(record);
    if (server !== undefined) await untilServing(machine, name, server.advertise);
    return new ClusterClient(addresses, CLUSTER_TIMEOUT_MS);
  };
  await execute(planMember(machine, record, running).steps, flags, {
    begin: async () => {
      await beginCluster(await serving());
      await ofInit.begin?.();
    },
    restore: ofInit.restore ?? (() => Promise.reject(new CliError(STILL_FILLING, FINISH_RESTORE))),
    enrol: async () => {
      const own = { id: name, address: server?.advertise ?? '' };
      const { role, isAutomatic } = await enrolServer(await serving(), own, (line) =>
        say(`waiting: ${line}`),
      );
      if (isAutomatic || role !== 'spare') return;
      warn(
        `${name} has no vote, because you choose this cluster's voters; see: ringfs cluster voters --help`,
      );
    },
  });
  if (flags.dryRun === true) {
    say('', DRY_RUN_END);
    return false;
  }
  if (waitsForOperator(machine, record, running)) {
    const user = `--reuid=${SERVICE_USER} --regid=${SERVICE_USER} --init-groups`;
    say(
      '',
      'This machine has no systemd, so the server does not run yet. Start it now and at each boot:',
      `  setpriv ${user} ${installedCommand()} server --config ${shellWord(serverFile())}`,
      record.restore === undefined
        ? `When it runs, finish with: ringfs ${record.command}`
        : 'When it runs, repeat this command.',
    );
    return false;
  }
  await serving();
  if (mount !== undefined && machine.hasSystemd) await untilMounted(machine, mount, record.instance);
  return true;
}

/** The last lines of `init` and `join`. Throws CliError. */
export async function tellState(record: MachineRecord): Promise<void> {
  const { name, server, mount, servers } = record;
  say(
    '',
    server === undefined
      ? `${name} is a client of the cluster.`
      : `${name} is a server of the cluster, at ${server.advertise}.`,
  );
  if (mount !== undefined && (await isMountServed(mount))) say(`The files are in ${mount}.`);
  else if (mount !== undefined) {
    const words = [installedCommand(), 'mount', servers.join(','), mount, '-o', mountOptionsOf(record)];
    say(
      `This machine has no systemd, so ${mount} is not mounted yet. Run this now and at each boot:`,
      `  ${words.map(shellWord).join(' ')}`,
    );
  }
  if (record.rootActsAs !== undefined) {
    say(
      `The invitation has squashed root to the rights of the user ${record.rootActsAs}.`,
      `To lift that, run on a server: ringfs client set ${name} --root`,
    );
  }
  say((await awaitSurvival(clusterOf(record))).sentence);
}
