import type { ClusterReport, ServerReport } from '../../../admin/health/cluster-report.ts';
import type { NodeMode } from '../../../admin/health/server-report.ts';
import { isCopying } from '../../../admin/health/survival.ts';
import { followerProblem } from '../../../admin/health/voters.ts';
import { REPLICAS_DEFAULT } from '../../../base/limits.ts';
import type { ServerPod, ServerSet } from './server-set.ts';

/** What Kubernetes and the cluster say of the servers, joined for the planner. */

/** A restarted server has a new address. Peers and mounts get this time to find it. */
export const SETTLE_MS = 15_000;
export const JUST_STARTED = 'has just started';

export interface Server {
  readonly id: string;
  readonly ordinal: number;
  /** What the release asks of it. `both`: metadata and blocks. */
  readonly wanted: 'both' | 'blocks' | 'nothing';
  readonly pod: Pick<ServerPod, 'isRunning' | 'isReady' | 'isTerminating' | 'hasRival'> | undefined;
  /** Its pod has an earlier template, or other roles. */
  readonly isOutdated: boolean;
  readonly answers: boolean;
  readonly hasRoleMeta: boolean;
  readonly hasReplica: boolean;
  readonly member: 'voter' | 'learner' | undefined;
  readonly keepsUp: boolean;
  /** Undefined if it has never registered as a block node. */
  readonly node: NodeMode | undefined;
  readonly isInRing: boolean;
  /** An operator has drained or removed the node of this pod, and the controller leaves it so. */
  readonly isRetiredByHand: boolean;
  readonly storedBytes: number;
  readonly availableBytes: number;
  /** Why the cluster cannot count on it, as the rest of a sentence. Undefined if it is sound. */
  readonly trouble: string | undefined;
}

export interface View extends Pick<ServerSet, 'count' | 'replicas' | 'partition' | 'isImageProved'> {
  /** The highest ordinal comes first. */
  readonly servers: readonly Server[];
  /** False too if the leader has not listed the block nodes. */
  readonly hasLeader: boolean;
  /** The cluster has a goal for its voters, and promotes spares by itself. */
  readonly choosesVoters: boolean;
  readonly copies: number;
  readonly lacksCopies: boolean;
  /** A server that is down, and that an operator has added outside of Kubernetes. */
  readonly absentOutside: string | undefined;
}

/** What a controller has seen earlier. Its loss causes at most a step that was not needed. */
export interface Memory {
  /** The uids of pods whose node was active while the release wanted them. */
  readonly activePods: ReadonlySet<string>;
  /** Servers that were restarted for their roles at this count. `servers.args` may set others. */
  readonly restarted: ReadonlySet<string>;
}

export function viewOf(set: ServerSet, report: ClusterReport, memory: Memory, settleMs: number): View {
  const ordinalOf = (id: string): number | undefined => {
    const suffix = id.startsWith(`${set.name}-`) ? id.slice(set.name.length + 1) : '';
    return /^(0|[1-9]\d{0,5})$/.test(suffix) ? Number(suffix) : undefined;
  };
  const ids = [...set.pods.map(({ name }) => name), ...report.servers.map(({ id }) => id)];
  const ordinals = new Set([...Array(set.replicas).keys(), ...ids.flatMap((id) => ordinalOf(id) ?? [])]);
  const leader = report.servers.find(({ id }) => id === report.leader);
  const active = report.servers.filter(({ ring }) => ring?.joined === true && ring.mode === 'active');
  const { count, replicas, partition, isImageProved } = set;
  return {
    ...{ count, replicas, partition, isImageProved },
    servers: [...ordinals]
      .sort((a, b) => b - a)
      .map((ordinal) => serverOf(ordinal, { set, report, leader, memory, settleMs })),
    hasLeader: leader !== undefined && report.registry !== null,
    choosesVoters: leader?.votersGoal !== undefined,
    copies: report.registry?.replicas || REPLICAS_DEFAULT,
    lacksCopies: isCopying(report, active),
    absentOutside: report.servers.find(({ id, health }) => health === 'down' && ordinalOf(id) === undefined)
      ?.id,
  };
}

interface Sources {
  readonly set: ServerSet;
  readonly report: ClusterReport;
  readonly leader: ServerReport | undefined;
  readonly memory: Memory;
  readonly settleMs: number;
}

function serverOf(ordinal: number, { set, report, leader, memory, settleMs }: Sources): Server {
  const id = `${set.name}-${ordinal}`;
  const pod = set.pods.find(({ name }) => name === id);
  const own = report.servers.find((server) => server.id === id && server.health !== 'down');
  const registered = report.registry?.nodes.find((node) => node.id === id);
  const wanted = ordinal >= set.replicas ? 'nothing' : ordinal < set.count ? 'both' : 'blocks';
  const hasRoleMeta = own?.roles.includes('meta') === true;
  const membership = membershipOf(id, own, leader);
  // A server starts with its metadata until it is removed.
  const isRemoved = leader !== undefined && membership.member === undefined;
  const hasOtherRoles =
    own !== undefined &&
    !memory.restarted.has(id) &&
    (wanted === 'both' ? !hasRoleMeta : hasRoleMeta && isRemoved);
  const node = registered?.mode;
  const server: Omit<Server, 'trouble'> = {
    ...{ id, ordinal, wanted, pod, node, hasRoleMeta },
    ...membership,
    isOutdated: ordinal >= set.partition && (pod?.isOutdated === true || hasOtherRoles),
    answers: own !== undefined,
    isInRing: registered?.alive === true && own?.ring?.joined === true,
    isRetiredByHand: node !== 'active' && memory.activePods.has(pod?.uid ?? ''),
    storedBytes: own?.ring?.storedBytes ?? 0,
    availableBytes: own?.ring?.availableBytes ?? 0,
  };
  const isSettled = (own?.uptimeMs ?? 0) >= settleMs;
  const trouble =
    podTrouble(pod) ??
    serverTrouble(server, own, leader !== undefined) ??
    (isSettled ? undefined : JUST_STARTED);
  return { ...server, trouble };
}

function membershipOf(
  id: string,
  own: ServerReport | undefined,
  leader: ServerReport | undefined,
): Pick<Server, 'member' | 'hasReplica' | 'keepsUp'> {
  const raft = leader?.raft ?? undefined;
  const peer = raft?.peers.find((each) => each.id === id);
  const repair = own?.metadataRepair?.state ?? 'done';
  // The leader may remember the progress of a former disk, so the server must agree.
  const hasReplica = own?.cluster !== undefined && repair === 'done';
  const follows =
    raft !== undefined && peer?.recentlyActive === true && followerProblem(raft, peer) === undefined;
  return {
    member: raft?.voters.includes(id) ? 'voter' : raft?.learners.includes(id) ? 'learner' : undefined,
    hasReplica,
    keepsUp: hasReplica && own.raft?.lostEntries?.regained !== false && (own === leader || follows),
  };
}

function podTrouble(pod: ServerPod | undefined): string | undefined {
  if (pod === undefined) return 'has no pod';
  if (pod.isTerminating) return 'is stopping';
  return pod.isRunning ? undefined : `does not run (${pod.whyNotRunning})`;
}

function serverTrouble(
  server: Omit<Server, 'trouble'>,
  own: ServerReport | undefined,
  hasLeader: boolean,
): string | undefined {
  if (own === undefined) return 'does not answer';
  const because = own.detail === '' ? '' : ` (${own.detail})`;
  if (server.member !== undefined && !server.keepsUp) return `does not keep up with the leader${because}`;
  if (server.node === 'active' && !server.isInRing) return `is not in the ring of block nodes${because}`;
  // An earlier template may count a full disk as not ready. The new one must prove itself.
  const isExcused = server.isOutdated && hasLeader;
  return server.pod?.isReady === true || isExcused ? undefined : `is not ready${because}`;
}
