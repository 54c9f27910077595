import { assert } from '../../../base/assert.ts';
import { JUST_STARTED, type Server, type View } from './view.ts';

/** The next step towards the servers of the release. docs/internals/kubernetes.md has the rules. */

export type ClusterChange =
  | { readonly kind: 'add' | 'promote' | 'activate' | 'removeNode' | 'removeMember'; readonly id: string }
  /** `force`: fewer nodes remain than a block has copies. */
  | { readonly kind: 'drain'; readonly id: string; readonly force: boolean };

export type Step =
  | ClusterChange
  /** Both delete the pod. The StatefulSet makes it again only after a `restart`. */
  | { readonly kind: 'restart'; readonly id: string }
  | { readonly kind: 'stop'; readonly id: string }
  /** The reason has no figure that changes, so that an event tells it once. */
  | { readonly kind: 'wait'; readonly reason: string };

const wait = (reason: string): Step => ({ kind: 'wait', reason });
const on = (kind: Exclude<Step['kind'], 'wait' | 'drain'>, server: Server | undefined): Step | undefined =>
  server && { kind, id: server.id };

const holdsBlocks = ({ node }: Server): boolean => node !== undefined && node !== 'removed';
const hasPod = ({ pod }: Server): boolean => pod !== undefined && !pod.isTerminating;
const stays = (server: Server): boolean => server.wanted !== 'nothing';
const keepsMetadata = (server: Server): boolean => server.wanted === 'both';
const isNeeded = (server: Server): boolean =>
  (stays(server) && !server.isRetiredByHand) || server.member !== undefined || holdsBlocks(server);
const isUnsound = (server: Server): boolean => isNeeded(server) && server.trouble !== undefined;
const troubles = (servers: readonly Server[]): string =>
  servers
    .slice(0, 5)
    .map(({ id, trouble }) => `${id} ${trouble ?? 'runs'}`)
    .join('; ');

/** Undefined if the servers are as the release wants them, and sound. */
export function nextStep(view: View): Step | undefined {
  const { servers, replicas, count } = view;
  assert(
    servers.every(({ ordinal }, at) => at === 0 || ordinal < servers[at - 1]!.ordinal),
    'the highest ordinal comes first, so that two controllers choose the same server',
  );
  // No release has zero servers. An operator stops them all, and their claims keep the data.
  if (replicas === 0) return on('stop', servers.find(hasPod));
  const idle = outdated(view).find((server) => servesNothing(server, view));
  if (idle !== undefined) return on('restart', idle);
  if (!view.hasLeader) return wait(whyNoLeader(view));
  if (replicas < count) {
    return wait(
      `the StatefulSet is scaled below servers.count, which is ${count}: change that value instead`,
    );
  }
  const steps = [joining(view), leaving(view), restarting(view), watching(view)].flatMap((s) => s ?? []);
  return steps.find(({ kind }) => kind !== 'wait') ?? steps[0];
}

function whyNoLeader({ servers }: View): string {
  const mayVote = servers.filter(
    (each) => each.wanted === 'both' || each.hasRoleMeta || each.pod === undefined,
  );
  const advice = mayVote.every(stays)
    ? 'If most claims are lost, no empty cluster starts: see "A lost node" in the manual'
    : 'If it had more servers, raise servers.count again';
  return `the cluster has no leader, so no server is stopped: ${troubles(mayVote)}. ${advice}`;
}

const outdated = ({ servers }: View): Server[] =>
  servers.filter((server) => stays(server) && hasPod(server) && server.isOutdated);

/** Kubernetes must agree. A controller that is cut off would take every server for dead. */
function servesNothing({ pod, answers, hasReplica }: Server, { hasLeader }: View): boolean {
  if (pod?.isReady !== false) return false;
  return !pod.isRunning || !answers || (!hasLeader && !hasReplica);
}

function joining({ servers, choosesVoters }: View): Step | undefined {
  const running = servers.filter((server) => stays(server) && server.answers && !server.isRetiredByHand);
  const members = running.filter(({ wanted, hasRoleMeta }) => wanted === 'both' && hasRoleMeta);
  const retired = running.find(({ node }) => node !== undefined && node !== 'active');
  const newcomer = members.find(({ member }) => member === undefined);
  const spares = members.filter(({ member, keepsUp }) => member === 'learner' && keepsUp);
  // An even number of voters survives no more failures than one less, so it is only passed through.
  const isOdd = servers.filter(({ member }) => member === 'voter').length % 2 === 1;
  const promoted = !choosesVoters && spares.length >= (isOdd ? 2 : 1) ? spares[0] : undefined;
  return on('promote', promoted) ?? on('activate', retired) ?? on('add', newcomer);
}

/** Blocks move first, and pods go last. So a shrink that is taken back has lost nothing. */
function leaving(view: View): Step | undefined {
  const { servers } = view;
  const nodes = servers.filter((server) => !stays(server) && holdsBlocks(server));
  const members = servers.filter(({ wanted, member }) => wanted !== 'both' && member !== undefined);
  const pods = servers.filter((server) => !stays(server) && hasPod(server));
  const [first] = [...nodes, ...members, ...pods];
  if (first === undefined) return undefined;
  const unsound = servers.filter((server) => stays(server) && isUnsound(server) && !members.includes(server));
  if (unsound.length > 0) return wait(`${first.id} leaves when the others are sound: ${troubles(unsound)}`);
  // A server that is alone would stop the cluster if it cannot start with its new settings.
  const last = view.count === 1 && members.length > 0 ? outdated(view).find(keepsMetadata) : undefined;
  if (last !== undefined) {
    return wait(
      `${first.id} leaves after the restart of ${last.id}; if that waits, lower the count without other changes`,
    );
  }
  if (nodes.length > 0) return draining(view, nodes);
  const member = members.find(({ keepsUp }) => !keepsUp) ?? members[0];
  return on('removeMember', member) ?? on('stop', pods[0]);
}

function draining({ servers, copies }: View, nodes: readonly Server[]): Step | undefined {
  const living = nodes.filter(({ answers }) => answers);
  const next = living.find(({ node }) => node === 'active');
  if (next !== undefined) {
    if (!hasRoom(servers, copies)) {
      return wait(
        `${next.id} stays, because the other servers lack room for its blocks: expand their claims, delete files, or raise the number of servers again`,
      );
    }
    const others = servers.filter((each) => each !== next && each.node === 'active' && each.answers);
    return { kind: 'drain', id: next.id, force: others.length < copies };
  }
  const busy = living.find(({ node }) => node === 'draining');
  if (busy !== undefined) return wait(`${busy.id} is handing over its blocks; see: ringfs node list`);
  // The leader refuses to remove a node that has the last copy of a block.
  return on('removeNode', nodes.find(({ answers }) => !answers) ?? nodes[0]);
}

/** An estimate from the totals. It keeps a hopeless drain from filling the other disks. */
function hasRoom(servers: readonly Server[], copies: number): boolean {
  const sum = (some: readonly Server[], bytes: (server: Server) => number): number =>
    some.reduce((total, server) => total + bytes(server), 0);
  const living = servers.filter((server) => server.answers && holdsBlocks(server));
  const staying = living.filter((server) => stays(server) && server.node === 'active');
  const contentBytes = sum(living, ({ storedBytes }) => storedBytes) / Math.min(copies, living.length);
  const roomBytes = sum(staying, ({ storedBytes, availableBytes }) => storedBytes + availableBytes);
  // The margin is for rounding: three full nodes have the content that one of them has.
  return contentBytes * Math.min(copies, staying.length) <= roomBytes + 1;
}

function restarting(view: View): Step | undefined {
  const candidates = outdated(view);
  const next = candidates.find(isUnsound) ?? candidates[0];
  if (next === undefined) return undefined;
  const obstacle = obstacleTo(next, view);
  return obstacle === undefined ? on('restart', next) : wait(`the restart of ${next.id} waits: ${obstacle}`);
}

function obstacleTo(next: Server, view: View): string | undefined {
  const others = view.servers.filter((server) => server !== next);
  const unsound = others.filter(isUnsound);
  if (unsound.length > 0) return troubles(unsound);
  if (view.absentOutside !== undefined) return `${view.absentOutside}, outside of this release, is down`;
  const voters = others.filter(({ member }) => member === 'voter').length;
  // Only a release with one server accepts the pause that its restart causes.
  if (next.member === 'voter' && voters < 2 && (voters === 1 || view.count > 1)) {
    return 'the other voters are no majority';
  }
  // That mount cannot take over without this server, which would then find no room.
  if (next.member === 'voter' && voters === 0 && next.pod?.hasRival === true) {
    return 'a new mount pod waits for room on its node; free some, or delete the old mount pod there';
  }
  // The copies of a node that is out of the ring count as lacking already.
  if (view.lacksCopies && (next.isInRing || !isUnsound(next))) {
    return 'blocks may lack a copy; if that lasts, see: ringfs status';
  }
  return view.isImageProved
    ? undefined
    : 'the controller does not run the new image yet; describe its new pod';
}

/** Nothing is to change, but the operator should know. */
function watching({ servers, partition }: View): Step | undefined {
  const unsound = servers.filter((server) => isUnsound(server) && server.trouble !== JUST_STARTED);
  if (unsound.length > 0) return wait(troubles(unsound));
  if (partition === 0) return undefined;
  return wait(`the partition ${partition} holds servers back; if the chart has set it, repeat helm upgrade`);
}
