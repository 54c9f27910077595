import type { SilentClient } from '../../gen/ringfs/v1/admin.ts';
import { formatBytes, numbered } from '../../text/output.ts';
import { printable } from '../../text/terminal-text.ts';
import { allDownError } from '../no-servers.ts';
import type { ClusterReport, ServerReport } from './cluster-report.ts';
import { hasOnlyFaults } from './faults.ts';
import { type Finding, failure, ok, warning } from './finding.ts';
import { progressText } from './job-lines.ts';
import { noticesOf } from './notices.ts';
import { spaceRisk } from './upkeep.ts';

/** Below this part of a disk, a node soon accepts no blocks any more. */
const FREE_RATIO_MIN = 0.1;

export const NO_LEADER = failure(
  'there is no leader: files cannot be used',
  'start more than half of the metadata servers, and check that they reach each other; if they have new addresses, run ringfs readdress on each, or correct advertise, join and peers in their settings',
);

/** Checks of a cluster by its report. `version` is that of this program. */
export function clusterFindings(
  { servers, leader, risks, faults }: ClusterReport,
  version: string,
): readonly Finding[] {
  const answering = servers.filter(({ health }) => health !== 'down');
  if (answering.length === 0) {
    const { message, hint } = allDownError(servers);
    return [failure(message, hint ?? '')];
  }
  return [
    ...servers.filter((server) => !hasOnlyFaults(server, faults)).map(serverFinding),
    leader === null ? NO_LEADER : ok(`the leader is ${leader}`),
    versionFinding(answering, version),
    ...risks,
    ...(risks.every(({ isUpkeep }) => isUpkeep) && leader !== null
      ? [ok('no block is known to lack a copy')]
      : []),
    ...damageFindings(answering),
    ...noticesOf(answering),
    ...answering.flatMap(spaceFinding),
    ...answering.flatMap(({ id, memory }) => memoryFinding(id, memory)),
    ...answering.flatMap(silentClientFindings),
  ];
}

export function serverFinding({ id, address, health, detail, diskOf }: ServerReport): Finding {
  if (health === 'ok') return ok(`${id} at ${address} works`);
  if (health === 'down') {
    return failure(
      `${address === '' ? id : `${id} at ${address}`} does not answer`,
      diskOf === undefined
        ? 'start it, or check the network, its address and its port'
        : `it is a disk of ${diskOf}: check that server, the disk, its mount and its port`,
    );
  }
  return warning(`${id} at ${address} is ${health}: ${detail}`, 'see its log');
}

/** The servers work without a silent client, so it does not change the health of the cluster. */
export function silentClientFindings({
  silentClients = [],
}: Pick<ServerReport, 'silentClients'>): readonly Finding[] {
  return silentClients.map((client) => {
    const { name, remote, silentMs } = client;
    return warning(
      `client ${printable(name)}${remote === '' ? '' : ` at ${remote}`} has been silent for ${Math.floor(silentMs / 1000)} s`,
      silenceAdvice(client),
    );
  });
}

function silenceAdvice({ session, silentMs, hasLocks, hasDelegations, waitMs }: SilentClient): string {
  if (waitMs === undefined) return 'others may wait for its locks and directories';
  if (waitMs === 0) return 'it has no locks and no pending changes, so others do not wait for it';
  const held = [...(hasDelegations ? ['pending changes'] : []), ...(hasLocks ? ['locks'] : [])].join(' and ');
  const left = Math.ceil((waitMs - silentMs) / 1000);
  return `others wait up to ${left} s more for its ${held}; if its machine is off, run: ringfs evict ${session}`;
}

function versionFinding(servers: readonly ServerReport[], own: string): Finding {
  const versions = [...new Set(servers.map((server) => server.version ?? '?'))];
  if (versions.length === 1 && versions[0] === own) return ok(`all servers have version ${own}`);
  const list = servers.map((server) => `${server.id} ${server.version ?? '?'}`).join(', ');
  return warning(`the versions differ: ${list}, this program ${own}`, 'install the newest one everywhere');
}

function damageFindings(servers: readonly ServerReport[]): readonly Finding[] {
  const bad = servers.reduce((sum, { ring }) => sum + (ring?.badCopies ?? 0), 0);
  return bad === 0
    ? []
    : [failure(`${numbered(bad, 'copy is', 'copies are')} damaged`, 'run: ringfs fsck --repair')];
}

/** Nothing if the space of the node is among the risks. Other files may fill its disk too. */
export function spaceFinding(server: ServerReport): readonly Finding[] {
  const { id, ring } = server;
  if (ring === null) return [];
  const { availableBytes, capacityBytes, readOnly } = ring;
  const what = `${id} has ${formatBytes(availableBytes)} of ${formatBytes(capacityBytes)} free`;
  const advice = 'free space on its disk, or add a block node';
  if (readOnly) return [failure(`${id} is full and accepts no blocks`, advice)];
  if (spaceRisk(server).length > 0) return [];
  return [availableBytes < capacityBytes * FREE_RATIO_MIN ? warning(what, advice) : ok(what)];
}

/** `who` is a server or a mount. Those of earlier releases have no budget. */
export function memoryFinding(who: string, memory: ServerReport['memory']): readonly Finding[] {
  if (memory === undefined) return [];
  const { budgetBytes, origin, problem } = memory;
  if (problem !== undefined) return [warning(`for ${who}, ${problem}`, 'see docs/operate/sizing.md')];
  return [ok(`${who} has a memory budget of ${formatBytes(budgetBytes)} (${origin})`)];
}

/** Progress of a node that hands over its blocks. Nothing for other nodes. */
export function drainFinding({ id, ring, raft }: ServerReport): readonly Finding[] {
  if (ring?.mode === 'drained') {
    const hint = `remove it with: ringfs node remove ${id}`;
    const whole = raft === null ? '' : `; with its metadata too: ringfs cluster remove ${id}`;
    return [warning(`${id} has handed over its blocks`, hint + whole)];
  }
  if (ring?.mode !== 'draining') return [];
  const { drain } = ring;
  const left =
    drain === null ? '' : `: ${numbered(drain.blocksLeft, 'block')} (${formatBytes(drain.bytesLeft)}) left`;
  const job = ring.jobs.find(({ name }) => name === 'drain');
  return [ok(`${id} is handing over its blocks${left}${job === undefined ? '' : `; ${progressText(job)}`}`)];
}
