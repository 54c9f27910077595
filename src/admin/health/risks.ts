import { numbered } from '../../text/output.ts';
import { countServers } from './disks.ts';
import type { Fault } from './faults.ts';
import { about, type Finding, warning } from './finding.ts';
import { mirrorRisks } from './mirror-report.ts';
import { lackingCopies, unsettledNodes } from './ring-state.ts';
import {
  hasOwnFault,
  type RegisteredNode,
  type Registry,
  type ServerReport,
  tierWorkOf,
} from './server-report.ts';
import { tierRisks } from './tier-report.ts';
import { followerProblem, votersThatMayFail } from './voters.ts';

/**
 * What makes a cluster weaker than its operator expects, besides the health of each server. A
 * cluster that was made with one or two servers is as weak as expected.
 */

export interface Seen {
  readonly servers: readonly ServerReport[];
  readonly leader: ServerReport;
  /** Undefined if the leader has not told it. */
  readonly registry: Registry | undefined;
  readonly faults?: readonly Fault[];
}

export function risksOf(seen: Seen): readonly Finding[] {
  const ofTiers = tierRisks(seen.leader.tiers ?? [], tierWorkOf(seen.servers));
  const ofMirror = seen.leader.mirror === undefined ? [] : mirrorRisks(seen.leader.mirror);
  return [
    ...memberRisks(seen),
    ...nodeRisks(seen),
    ...copyRisks(seen).map((risk) => about('copies', risk)),
    ...ofTiers,
    ...ofMirror,
  ];
}

const isDown = ({ servers }: Seen, id: string): boolean =>
  servers.some((server) => server.id === id && server.health === 'down');

const hasFault = ({ faults = [] }: Seen, id: string): boolean =>
  faults.some(({ server, kind }) => server === id && kind !== 'unreachable');

const hasBadBlockDisk = ({ faults = [] }: Seen, id: string): boolean =>
  faults.some(({ server, holds }) => server === id && holds.includes('blocks'));

/** The server runs without its replica, and its own row says why. It may be repairing it. */
const lacksReplica = ({ servers }: Seen, id: string): boolean =>
  servers.some((server) => server.id === id && server.health === 'degraded' && server.raft === null);

/** Voters that may fail before writes stop. */
export function mayFailOf(seen: Seen): number {
  const { raft } = seen.leader;
  const votes = (id: string): boolean =>
    !seen.servers.some((server) => server.id === id && (server.raft === null || isCatchingUp(server)));
  return raft === null ? 0 : votersThatMayFail(raft, votes);
}

const isCatchingUp = ({ raft, metadataRepair }: ServerReport): boolean =>
  raft?.lostEntries?.regained === false || metadataRepair?.state === 'fetching';

const madeWithTwo = ({ servers }: Seen): boolean => servers.some(({ choices }) => choices?.peers === 2);

function memberRisks(seen: Seen): readonly Finding[] {
  const { raft } = seen.leader;
  if (raft === null) return [];
  const risks = raft.peers.flatMap((peer) => {
    const isExplained =
      isDown(seen, peer.id) ||
      lacksReplica(seen, peer.id) ||
      hasFault(seen, peer.id) ||
      hasOwnFault(seen.leader);
    const problem = isExplained ? undefined : followerProblem(raft, peer);
    return problem === undefined
      ? []
      : [about(`${peer.id} lags`, warning(`${peer.id} ${problem}`, 'if that lasts, see its log'))];
  });
  const voters = raft.voters.length;
  if (voters > 2 && mayFailOf(seen) === 0) {
    const mayHeal = (id: string): boolean => lacksReplica(seen, id) || hasFault(seen, id);
    const advice =
      raft.voters.some(mayHeal) && !raft.voters.some((id) => isDown(seen, id))
        ? 'stop no other server meanwhile'
        : 'bring the others back, or replace them';
    risks.push(warning('one more failure of a metadata server stops all writes', advice));
  }
  if (voters === 2 && !madeWithTwo(seen)) {
    risks.push(
      warning(
        'two metadata servers vote, so the failure of either stops all writes',
        'add a third: ringfs cluster add',
      ),
    );
  }
  return risks;
}

function nodeRisks(seen: Seen): readonly Finding[] {
  const { servers, registry } = seen;
  if (registry === undefined) return [];
  const active = registry.nodes.filter(({ mode }) => mode === 'active');
  const risks = active.flatMap((node) => (hasBadBlockDisk(seen, node.id) ? [] : absenceOf(node, servers)));
  if (servers.length === 1 && active.length === 1) return risks;
  const { replicas } = registry;
  const copies = numbered(replicas, 'copy', 'copies');
  const asked = servers.some(({ choices }) => choices?.replicas !== undefined);
  const shrunk = active.length < registry.nodes.length;
  const expectsAll = asked || shrunk || countServers(servers).all > 2;
  if (active.length === 0 || (active.length < replicas && expectsAll)) {
    return [
      ...risks,
      warning(
        `${numbered(active.length, 'block node')} for ${copies} of each block`,
        'add a server: ringfs invite server',
      ),
    ];
  }
  const domains = new Set(active.map(({ id, domain }) => domain ?? `\n${id}`)).size;
  // A further disk makes a cluster of one or two servers no weaker.
  const disks = expectsAll ? [] : servers.filter(({ diskOf }) => diskOf !== undefined);
  const places = new Set(active.map(({ id }) => disks.find((disk) => disk.id === id)?.diskOf ?? id)).size;
  if (domains >= Math.min(replicas, places)) return risks;
  const what = `${numbered(domains, 'failure domain')} for ${copies}: some copies of a block share a domain`;
  return [...risks, warning(what, 'add a block node in another --domain')];
}

/** A registered node whose copies cannot be read. */
function absenceOf({ id }: RegisteredNode, servers: readonly ServerReport[]): readonly Finding[] {
  const server = servers.find((each) => each.id === id);
  const ring = server?.ring ?? undefined;
  const what = `the copies on block node ${id} are out of reach`;
  if (server?.health === 'starting') return [warning(what, 'wait for the end of its start')];
  if (ring?.joined === true) return [];
  if (ring !== undefined) return [warning(`${id} has not joined the ring`, 'if that lasts, see its log')];
  const isMember = servers.some(
    ({ raft }) => raft?.role === 'leader' && raft.peers.some((peer) => peer.id === id),
  );
  const start = server?.health === 'down' ? 'start it' : 'start it with the role block';
  const remove = `ringfs ${isMember ? 'cluster' : 'node'} remove ${id}`;
  const advice = `${start}; if it is lost for good, let a new machine of that name join, or run: ${remove}`;
  return [warning(what, advice)];
}

function copyAdvice({ servers, faults = [] }: Seen, all: boolean): string {
  const allRun = servers.every(({ health }) => health !== 'down');
  if (allRun && servers.some(({ health }) => health === 'starting')) {
    return 'wait for the servers that are starting';
  }
  if (allRun && servers.some(({ ring }) => ring?.readOnly === true)) {
    return 'free space, or add a block node: a full node takes no copies';
  }
  if (allRun && faults.some(({ holds }) => holds.includes('blocks'))) {
    return all
      ? 'replace the bad disk, or add a block node: too few are left for repair'
      : 'wait for the repair';
  }
  return all
    ? 'start block nodes that are down, or add one: too few are left for repair'
    : 'wait for the repair, and start block nodes that are down';
}

function copyRisks(seen: Seen): readonly Finding[] {
  const { servers, registry } = seen;
  const { blocks, all } = lackingCopies(servers, registry);
  if (blocks > 0) {
    return [warning(`${numbered(blocks, 'block lacks', 'blocks lack')} a copy`, copyAdvice(seen, all))];
  }
  const unsettled = unsettledNodes(servers);
  if (unsettled.length === 0) return [];
  const what = `blocks may lack a copy: repair is under way at ${unsettled.join(', ')}`;
  return [warning(what, 'wait before you stop another server')];
}
