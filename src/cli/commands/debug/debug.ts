import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { ringfsMountOf, ringfsMounts } from '../../../../mount/local-mounts.ts';
import { ClusterClient } from '../../../admin/cluster-client.ts';
import { type ChosenCluster, chosenCluster } from '../../../admin/discovery/chosen-cluster.ts';
import { DEFAULT_DATA } from '../../../admin/discovery/cluster-choice.ts';
import { findAddresses, findServers, namesServers } from '../../../admin/discovery/find-servers.ts';
import { useAdministratorKeys } from '../../../admin/discovery/keys.ts';
import { processesOfUp } from '../../../admin/discovery/processes.ts';
import { readCluster, readRun } from '../../../admin/discovery/run-state.ts';
import { clusterFindings } from '../../../admin/health/cluster-findings.ts';
import { clusterReport } from '../../../admin/health/cluster-report.ts';
import { requireAnswer } from '../../../admin/no-servers.ts';
import { askForSessions, sessionReports } from '../../../admin/sessions.ts';
import { writeDumpFile } from '../../../daemon/maintenance/dump-file.ts';
import { readManifest } from '../../../daemon/package-manifest.ts';
import { ifReadable } from '../../../io/os/if-readable.ts';
import { ownClusterAt } from '../../../io/os/own-clusters.ts';
import { ringfsProcesses } from '../../../io/os/ringfs-processes.ts';
import { CliError } from '../../../text/cli-error.ts';
import { timeText } from '../../../text/local-time.ts';
import { formatBytes, numbered } from '../../../text/output.ts';
import { jsonText, printable } from '../../../text/terminal-text.ts';
import type { DebugFlags } from '../../definitions/diagnosis.ts';
import { ownKernelFindings } from '../doctor/kernel-checks.ts';
import { fuseFinding, nodeFinding } from '../doctor/machine-checks.ts';
import { Bundle } from './bundle.ts';
import { aboutMachine, addDataDirectory, addJournal, addMounts } from './machine.ts';
import { addProcesses, hideSecretFiles, variablesFor } from './processes.ts';

const SESSIONS_TIMEOUT_MS = 3_000;
/** The commands that run for long. Others would only tell what users do with their files. */
const SERVICES: readonly string[] = ['up', 'server', 'mount', 'sync', 'mcp'];

/** Writes the bundle for a bug report. Throws CliError only if it cannot be written. */
export async function runDebug(flags: DebugFlags): Promise<void> {
  const name = `ringfs-debug-${timeText(new Date()).replaceAll(/[-:]/g, '').replace(' ', '-')}`;
  // The mount may be the very thing that does not work.
  const folder = ringfsMountOf(process.cwd()) === undefined ? '.' : tmpdir();
  const file = flags.out === '-' ? '-' : path.resolve(flags.out ?? path.join(folder, `${name}.zip`));
  if (file === '-' && process.stdout.isTTY) throw new CliError('a ZIP file is not written to a terminal');
  if (file !== '-' && existsSync(file)) throw new CliError(`${file} exists`, 'name another file with --out');
  const bundle = await collect(flags);
  const bytes = await writeDumpFile(file, bundle.zip(name)).catch((error: unknown) => {
    throw new CliError(`cannot write ${file}: ${(error as Error).message}`, 'name another file with --out');
  });
  const { names: files, problems } = bundle;
  const lines = [
    ...problems.map((problem) => `missing: ${printable(problem)}`),
    `wrote ${printable(file)}: ${numbered(files.length, 'file')}, ${formatBytes(bytes)}`,
    'It has no keys, passwords or content of files. It has names of machines, users and files.',
  ];
  const text = flags.json === true ? jsonText({ file, bytes, files, problems }, 2) : lines.join('\n');
  (file === '-' ? process.stderr : process.stdout).write(`${text}\n`);
}

async function collect(flags: DebugFlags): Promise<Bundle> {
  const bundle = new Bundle();
  const { servers, data, key } = flags;
  const named = { servers, data, key };
  const chosen = (await bundle.attempt('the choice of the cluster', () => chosenCluster(named))) ?? named;
  hideSecretFiles(bundle, [['key', chosen.key], ...variablesFor(bundle, process.env)], process.cwd());
  await Promise.all([
    bundle.attempt('the cluster', () => addCluster(bundle, chosen)),
    bundle.attempt('this machine', () => addMachine(bundle, chosen)),
  ]);
  bundle.addJson('about.json', { ...aboutMachine(), cluster: chosen, problems: bundle.problems });
  return bundle;
}

async function addCluster(bundle: Bundle, chosen: ChosenCluster): Promise<void> {
  const { version, engines } = readManifest();
  const findings = [
    nodeFinding(process.versions.node, engines.node),
    await fuseFinding(),
    ...ownKernelFindings(),
  ];
  bundle.addJson('findings.json', findings);
  await bundle.attempt('the key', () => useAdministratorKeys(chosen.key));
  const leader = await bundle.attempt('the status of the cluster', async () => {
    const report = await clusterReport(findServers(chosen));
    bundle.addJson('status.json', report);
    findings.push(...clusterFindings(report, version));
    requireAnswer(report.servers);
    return report.leader;
  });
  if (leader === undefined) return;
  await bundle.attempt('the sessions', async () => {
    if (leader === null) throw new CliError('there is no leader');
    const addresses = findAddresses(chosen);
    const cluster = new ClusterClient(addresses, SESSIONS_TIMEOUT_MS);
    const { sessions } = await askForSessions(cluster, { withItems: true });
    bundle.addJson('sessions.json', await sessionReports(sessions, true));
  });
}

/** The data directory of the chosen cluster, if this machine has it. */
function dataOf(chosen: ChosenCluster): string | undefined {
  if (chosen.data !== undefined) return path.resolve(chosen.data);
  if (!namesServers(chosen) && existsSync(DEFAULT_DATA)) return path.resolve(DEFAULT_DATA);
  return ownClusterAt(ifReadable(() => findAddresses(chosen)) ?? [])?.data;
}

/** For a cluster of `ringfs up`, the processes and mounts of other clusters are left out. */
async function addMachine(bundle: Bundle, chosen: ChosenCluster): Promise<void> {
  const data = dataOf(chosen);
  const local = data === undefined ? undefined : ifReadable(() => readCluster(data));
  const belongs = (text: string): boolean =>
    local?.servers.some(({ address }) => text.split(/[,=]|:\//).includes(address)) ?? true;
  const ofUp = new Set(data === undefined ? [] : processesOfUp(data).map(({ pid }) => pid));
  const mountOfUp = data && ifReadable(() => readRun(data))?.mount;
  const mayLook = (uid = 0): boolean => [0, uid].includes(process.geteuid?.() ?? 0);
  const processes = ringfsProcesses()
    .filter(({ args, uid }) => SERVICES.includes(args[0] ?? '') && mayLook(uid))
    .filter(({ args, pid }) => ofUp.has(pid) || args.some(belongs));
  const mounts = ringfsMounts().filter(
    ({ source, mountPoint }) => belongs(source) || mountPoint === mountOfUp,
  );
  if (data !== undefined) await bundle.attempt(data, () => addDataDirectory(bundle, data));
  await addProcesses(bundle, processes);
  await addMounts(bundle, mounts);
  if (local === undefined) await addJournal(bundle);
}
