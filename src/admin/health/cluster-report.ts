import type { ServerStatus } from '../../gen/ringfs/v1/admin.ts';
import { CallDenied, callAdmin } from '../../io/grpc/admin-client.ts';
import { formatBytes } from '../../text/output.ts';
import { leadsAnother } from '../server-statuses.ts';
import { serverOfDisk } from './disks.ts';
import { type Fault, faultFinding, faultsOf, frameRisks, metadataFaults, withFaults } from './faults.ts';
import { about, type Finding, failure, warning } from './finding.ts';
import { type LackingCopies, lackingCopies, withAbsentPositions, withTrueShares } from './ring-state.ts';
import { mayFailOf, risksOf } from './risks.ts';
import { type Registry, registryOf, reportOf, type ServerReport } from './server-report.ts';
import { upkeepRisks } from './upkeep.ts';

export type { ServerReport };

/** The report of a cluster for `ringfs status` and the gateway. */

const STATUS_TIMEOUT_MS = 3_000;
/** A limit, because servers name further servers, and a wrong answer could name ever more. */
const SERVERS_MAX = 1_000;

export interface Target {
  readonly id: string;
  readonly address: string;
  /** It comes from a file, and its server may have moved or left since. */
  readonly mayBeStale?: boolean;
}

export interface ClusterReport {
  /** `ok`: every server is healthy, and there are no risks. */
  readonly health: 'ok' | 'degraded' | 'down';
  readonly leader: string | null;
  readonly servers: readonly ServerReport[];
  /** What makes the cluster weaker than expected, besides the health of its servers. */
  readonly risks: readonly Finding[];
  /** Faults of single servers. With a leader, `risks` has each of them in words. */
  readonly faults: readonly Fault[];
  /** Metadata servers that may fail before writes stop. */
  readonly mayFail: number;
  readonly lackingCopies: LackingCopies;
  /** Null if no leader has told it. */
  readonly registry: Registry | null;
  /** Addresses that were asked in vain, and at which the cluster expects no server. */
  readonly unusedAddresses: readonly string[];
}

interface Answer {
  readonly report: ServerReport;
  /** Set if it was reached at another address than the one that it advertises. */
  readonly detour?: Detour | undefined;
  /** The servers that it names. */
  readonly others: readonly Target[];
  /** Only of a leader. */
  readonly registry?: Registry | undefined;
  /** The leader should have told the registry, and has not. */
  readonly registryFailed?: boolean;
  readonly members?: readonly Target[];
  /** The content of its copies, before compression. Absent if the server is down. */
  readonly copyBytes?: number;
}

/** Report of `targets` and all servers that they name, sorted by name. */
export async function clusterReport(targets: readonly Target[]): Promise<ClusterReport> {
  const all = await askAll(targets);
  const leaders = all.filter(({ report }) => report.raft?.role === 'leader');
  const strangers = leaders.filter(({ report }) => leadsAnother(report, leaders[0]!.report));
  // A deposed leader may still call itself leader: the highest term wins.
  const termOf = ({ report }: Answer): number => report.raft?.term ?? 0;
  const [lead] = leaders.filter((each) => !strangers.includes(each)).sort((a, b) => termOf(b) - termOf(a));
  // Commands act on the servers of a report. So it lacks those of another cluster.
  const answers = all.filter(
    (answer) => answer === lead || !strangers.some((other) => follows(answer, other)),
  );
  const meant = lead === undefined ? targets : targets.filter(({ mayBeStale }) => mayBeStale !== true);
  const reports = withTrueShares(eachOnce(answers, lead, meant)).sort((a, b) =>
    a.id.localeCompare(b.id, 'en', { numeric: true }),
  );
  const faults = [...faultsOf(lead?.report.findings?.findings ?? []), ...reports.flatMap(metadataFaults)];
  const servers = withDisks(reports, lead).map((server) => withFaults(server, faults));
  const unusedAddresses = answers
    .filter(
      ({ report }) => report.health === 'down' && meant.some(({ address }) => address === report.address),
    )
    .map(({ report }) => report.address)
    .filter((address) => !servers.some((server) => server.address === address));
  const lacking = lackingCopies(servers, lead?.registry);
  const rest = {
    lackingCopies: { ...lacking, complete: lacking.complete && lead?.registryFailed !== true },
    registry: lead?.registry === undefined ? null : withAbsentPositions(lead.registry, servers),
    unusedAddresses,
    faults,
  };
  if (lead === undefined) return { health: 'down', leader: null, servers, risks: [], mayFail: 0, ...rest };
  const seen = { servers, leader: lead.report, registry: lead.registry, faults };
  const risks = [
    ...faults.map(faultFinding),
    ...frameRisks(servers, faults),
    // A deposed leader that has stopped says why in its own row.
    ...leaderRisks(
      leaders.filter((each) => each === lead || strangers.includes(each) || each.report.health === 'ok'),
    ),
    ...(await Promise.all(answers.map(addressRisks))).flat(),
    ...risksOf(seen),
    ...registryRisks(lead),
    ...(await contentRisks(answers, lead)),
    ...upkeepRisks(servers, lead.report),
  ];
  const health = risks.length === 0 && servers.every((server) => server.health === 'ok') ? 'ok' : 'degraded';
  return { health, leader: lead.report.id, servers, risks, mayFail: mayFailOf(seen), ...rest };
}

/** Only the registry has the domain of a node that is down. */
function withDisks(reports: readonly ServerReport[], lead: Answer | undefined): ServerReport[] {
  const domains = new Map(lead?.registry?.nodes.map(({ id, domain }) => [id, domain]));
  return reports.map((report) => {
    const { id, address, raft, ring } = report;
    const isMember = raft !== null || lead?.members?.some((member) => member.id === id) === true;
    const domain = ring === null ? domains.get(id) : ring.domain;
    const diskOf = isMember ? undefined : serverOfDisk({ id, address, domain }, reports);
    return diskOf === undefined ? report : { ...report, diskOf };
  });
}

function follows({ report }: Answer, leader: Answer): boolean {
  const living = leader.registry?.nodes.filter(({ alive }) => alive) ?? [];
  return [leader.report, ...living].some(({ address }) => address === report.address);
}

function leaderRisks(leaders: readonly Answer[]): readonly Finding[] {
  const names = [...new Set(leaders.map(({ report }) => `${report.id} at ${report.address}`))];
  if (names.length < 2) return [];
  const advice =
    'if that lasts, they are of different clusters, or one is a copy: name the servers of one, or stop the copy';
  return [failure(`there are ${names.length} leaders: ${names.join(', ')}`, advice)];
}

/**
 * Repair counts only blocks that still have a copy. So the totals must tell of blocks that have
 * none. The servers answer at different moments, so a shortfall counts only if it shows again.
 */
async function contentRisks(answers: readonly Answer[], lead: Answer): Promise<readonly Finding[]> {
  if (lead.registry === undefined || answers.some(({ report }) => report.health === 'down')) return [];
  const sumOf = (amounts: readonly number[]): number => amounts.reduce((sum, each) => sum + each, 0);
  const outsideTiers = ({ report: { content, tiers = [] } }: Answer): number =>
    (content?.blockBytes ?? 0) - sumOf(tiers.map(({ contentBytes }) => contentBytes));
  const held = (nodes: readonly Answer[]): number =>
    sumOf(nodes.map(({ copyBytes }) => copyBytes ?? Number.POSITIVE_INFINITY));
  if (outsideTiers(lead) <= held(answers)) return [];
  // The leader is asked before and after the nodes. So neither writes nor conversions look like a
  // loss.
  const heldNow = held(await Promise.all(answers.map(({ report }) => ask(report))));
  const missing = Math.min(outsideTiers(lead), outsideTiers(await ask(lead.report))) - heldNow;
  if (missing <= 0) return [];
  const what = `at least ${formatBytes(missing)} of content is on no block node and in no tier`;
  return [about('content', failure(what, 'find the files with: ringfs fsck --fast'))];
}

/** Without the registry, a block node may be down unnoticed. */
function registryRisks({ report, registryFailed }: Answer): readonly Finding[] {
  if (registryFailed !== true) return [];
  const what = `the leader ${report.id} has not listed the block nodes, so some may be down`;
  return [warning(what, 'if that lasts, see its log')];
}

/** Asks `targets` and all servers that they name, each once. */
async function askAll(targets: readonly Target[]): Promise<Answer[]> {
  const answers: Answer[] = [];
  const asked = new Set<string>();
  let wave = targets;
  while (wave.length > 0 && asked.size < SERVERS_MAX) {
    for (const { address } of wave) asked.add(address);
    answers.push(...(await Promise.all(wave.map(ask))));
    const named = new Map(answers.flatMap(({ others }) => others).map((target) => [target.address, target]));
    wave = [...named.values()].filter(({ address }) => !asked.has(address));
  }
  return answers;
}

/**
 * One report for each server. An address that does not answer may be one that a server has left, or
 * that of a removed server. The leader knows which servers there are, and where.
 */
function eachOnce(
  answers: readonly Answer[],
  lead: Answer | undefined,
  targets: readonly Target[],
): ServerReport[] {
  const reports = answers.map(({ report }) => report);
  const up = new Map(
    reports
      .filter(({ health }) => health !== 'down')
      .map((report) => [`${report.id} ${report.address}`, report]),
  );
  const answering = new Set([...up.values()].map(({ id }) => id));
  const named = targets.filter(({ id, address }) => id !== address);
  // Without the registry, any address may be that of a block node.
  const expected =
    lead?.registry === undefined
      ? [...answers.flatMap(({ others }) => others), ...named, ...targets]
      : [...expectedBy(lead), ...named];
  const down = new Map<string, ServerReport>();
  const addresses = new Set<string>();
  for (const { id, address } of expected) {
    const failed = reports.find((report) => report.address === address && report.health === 'down');
    const repeated = id === address && (failed === undefined || addresses.has(address));
    addresses.add(address);
    if (repeated || answering.has(id) || down.has(id)) continue;
    const why =
      address === '' ? 'it has not reported since the recovery' : 'another server answers at its address';
    down.set(id, downReport({ id, address }, failed?.detail ?? why));
  }
  return [...up.values(), ...down.values()];
}

function expectedBy({ members = [], registry }: Answer): readonly Target[] {
  return [...members, ...(registry?.nodes.filter(({ mode }) => mode !== 'removed') ?? [])];
}

function downReport({ id, address }: Target, detail: string): ServerReport {
  return { id, address, pid: null, roles: [], health: 'down', detail, raft: null, ring: null };
}

async function ask(target: Target): Promise<Answer> {
  try {
    const status = await callAdmin(target.address, 'status', {}, STATUS_TIMEOUT_MS);
    const told = status.raft?.role === 'leader' ? await askForRegistry(target.address) : {};
    const answer = { report: reportOf(status), others: [], ...told, members: status.metaMembers };
    const others = [...expectedBy(answer), ...ringOf(status)];
    return {
      ...answer,
      detour: status.address === target.address ? undefined : { status, reachedAt: target.address },
      copyBytes: status.block?.storedBytes ?? 0,
      others: others.filter(({ address }) => address !== '' && address !== status.address),
    };
  } catch (error) {
    return { report: downReport(target, (error as Error).message), others: [] };
  }
}

const ringOf = ({ block }: ServerStatus): readonly Target[] =>
  (block?.ring ?? []).map(({ nodeId, address }) => ({ id: nodeId, address }));

/** Only the registry names a block node that has no metadata and is down. */
export async function askForRegistry(leader: string): Promise<Pick<Answer, 'registry' | 'registryFailed'>> {
  try {
    const { result } = await callAdmin(leader, 'manageBlockNodes', {}, STATUS_TIMEOUT_MS);
    return result?.$case === 'nodes' ? { registry: registryOf(result.value) } : { registryFailed: true };
  } catch (error) {
    // The key of a client never gets the registry. That says nothing about the cluster.
    return { registryFailed: !(error instanceof CallDenied) };
  }
}

/** A server that has answered at another address than the one that it advertises. */
interface Detour {
  readonly status: ServerStatus;
  readonly reachedAt: string;
}

/** Clients and other servers use the advertised address, so the same process must answer there. */
async function addressRisks({ detour }: Answer): Promise<Finding[]> {
  if (detour === undefined) return [];
  const { id, host, pid, address } = detour.status;
  const there = await callAdmin(address, 'status', {}, STATUS_TIMEOUT_MS).catch(() => undefined);
  if (there?.id === id && there.host === host && there.pid === pid) return [];
  const problem = there === undefined ? 'it does not answer' : 'another server answers';
  return [
    failure(
      `${id} at ${detour.reachedAt} tells others the address ${address}, where ${problem}`,
      `if it has moved, start it with --advertise ${detour.reachedAt}; if it is a clone, stop it`,
    ),
  ];
}
