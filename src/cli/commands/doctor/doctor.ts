import { existsSync } from 'node:fs';
import path from 'node:path';
import { clusterKeyInUse } from '../../../admin/clients/desk.ts';
import { type ClusterClient, listRights } from '../../../admin/cluster-client.ts';
import { DEFAULT_DATA } from '../../../admin/discovery/cluster-choice.ts';
import { clientOf, findServers } from '../../../admin/discovery/find-servers.ts';
import { readCluster } from '../../../admin/discovery/run-state.ts';
import { type FileFlags, withFiles } from '../../../admin/file-session.ts';
import { clusterFindings } from '../../../admin/health/cluster-findings.ts';
import { clusterReport, type Target } from '../../../admin/health/cluster-report.ts';
import { type Finding, failure, note, warning } from '../../../admin/health/finding.ts';
import { identityOfClient } from '../../../core/access/person.ts';
import { readManifest } from '../../../daemon/package-manifest.ts';
import { readIfThere } from '../../../io/os/cgroups.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import { CliError } from '../../../text/cli-error.ts';
import { printJson } from '../../../text/output.ts';
import { printable } from '../../../text/terminal-text.ts';
import { confinementFindings } from './confinement-checks.ts';
import { ownKernelFindings } from './kernel-checks.ts';
import { clockFinding, diskFindings, fuseFinding, nodeFinding, portFindings } from './machine-checks.ts';
import { mountFindings } from './mount-checks.ts';

const timers = new SystemTimers();
const LABELS = { ok: 'ok      ', note: 'note    ', warning: 'warning ', failure: 'FAILURE ' } as const;

/** Checks this machine and the cluster. Throws CliError if something does not work. */
export async function runDoctor(flags: FileFlags): Promise<void> {
  const { version, engines } = readManifest();
  const data = path.resolve(flags.data ?? DEFAULT_DATA);
  const findings: Finding[] = [];
  const tell = (more: readonly Finding[]): void => {
    findings.push(...more);
    if (flags.json === true) return;
    for (const { state, what, advice } of more) {
      process.stdout.write(`${LABELS[state]}${what}${advice === undefined ? '' : `; ${advice}`}\n`);
    }
  };
  tell([nodeFinding(process.versions.node, engines.node), await fuseFinding(), ...ownKernelFindings()]);
  tell(confinementFindings(readIfThere));
  tell(await diskFindings(existsSync(data) ? data : process.cwd(), () => timers.nowMs()));
  tell(await mountFindings(version));
  tell(await checkCluster(flags, data, version));
  if (flags.json === true) printJson(findings);
  const failures = findings.filter(({ state }) => state === 'failure').length;
  if (failures > 0) throw new CliError(`${failures} of ${findings.length} checks failed`);
}

async function checkCluster(flags: FileFlags, data: string, version: string): Promise<readonly Finding[]> {
  let targets: readonly Target[];
  try {
    targets = findServers(flags);
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    return [warning(error.message, error.hint ?? '')];
  }
  const report = await clusterReport(targets);
  const findings = clusterFindings(report, version);
  if (report.leader !== null) {
    return [...findings, await clockCheck(flags), ...(await nameFindings(clientOf(flags)))];
  }
  const local = report.servers.every(({ health }) => health === 'down') ? readCluster(data) : undefined;
  return local === undefined ? findings : [...findings, ...(await portFindings(local.servers))];
}

/** Also shows that a client can use the cluster. */
async function clockCheck(flags: FileFlags): Promise<Finding> {
  try {
    return await withFiles(flags, async ({ files, client }) => {
      await files.stat('/');
      const [theirs, ours] = [client.meta.now(), timers.wallTime()];
      return clockFinding((theirs.sec - ours.sec) * 1000 + (theirs.nsec - ours.nsec) / 1e6);
    });
  } catch (error) {
    const { message, hint = 'see: ringfs status' } = error as Error & { readonly hint?: string };
    return failure(`files cannot be read: ${message}`, hint);
  }
}

/** The names that are root. Only the key of the cluster may list them. */
async function nameFindings(cluster: ClusterClient): Promise<readonly Finding[]> {
  try {
    clusterKeyInUse();
    const wide = (await listRights(cluster))
      .filter((rights) => identityOfClient(rights) === undefined)
      .map(({ name, subtree }) => (subtree === undefined ? name : `${name} (in ${printable(subtree.path)})`));
    if (wide.length === 0) return [];
    const what = `these names may use the files of all users, as root: ${wide.join(', ')}`;
    const advice = 'to narrow one, run: ringfs client set NAME --machine, or --user ACCOUNT';
    return [note(what, advice)];
  } catch (error) {
    if (error instanceof CliError) return [];
    throw error;
  }
}
