import type { BlockNodes, Levels, RemoveMember, UpgradeRequest } from '../gen/ringfs/v1/admin.ts';
import { BlockNodeMode } from '../gen/ringfs/v1/namespace.ts';
import { removalRefusal } from '../server/meta/raft/membership.ts';
import { CliError } from '../text/cli-error.ts';
import { numbered } from '../text/output.ts';
import { warn } from '../text/terminal-text.ts';
import type { Peer } from '../text/values.ts';
import { askLeader, type Change, type ClusterClient, find, type Member } from './cluster-client.ts';
import type { ClusterFlags } from './discovery/find-servers.ts';
import { hasCaughtUp } from './enrol.ts';
import {
  drainWithProgress,
  expectedCost,
  type NodeClient,
  type NodeReport,
  reportsOf,
  warnOfCost,
} from './node-client.ts';

/** Adds and removes servers. By default a server is a block node too, and both roles change. */
export const UPGRADE_FIRST = 'upgrade RingFS on every server, one after the other, and repeat this command';

/** The leader learns within this many looks that a node has come or gone. */
const LOOKS_MAX = 25;

/** Adds a server that runs with --join, and waits until it votes. Idempotent. */
export async function addVoter(
  client: ClusterClient,
  { id, address }: Peer,
  onWait: (members: readonly Member[]) => void = () => undefined,
): Promise<Member[]> {
  const add: Change = { $case: 'add', value: { id, address, learner: false } };
  const wasMember = find(await client.members(), id) !== undefined;
  await client.change(add, (all) => find(all, id) !== undefined);
  const isNoLearner = (all: readonly Member[]): boolean => find(all, id)?.role !== 'learner';
  if (wasMember) {
    // The leader never promotes a member that was added with --learner by itself.
    await client.wait((all) => isNoLearner(all) || hasCaughtUp(find(all, id)), onWait);
    await client.change({ $case: 'promote', value: id }, isNoLearner).catch(async (error: unknown) => {
      // The leader refuses if it has just promoted the member by itself.
      if (!isNoLearner(await client.members())) throw error;
    });
  }
  const members = await client.wait(isNoLearner, onWait);
  if (find(members, id) === undefined) {
    throw new CliError(`${id} was removed before it became a voter`, 'see: ringfs cluster list');
  }
  return members;
}

/** Raises the level as far as the leader knows it. Idempotent. Throws CliError. */
export async function upgradeCluster(cluster: ClusterClient, request: UpgradeRequest): Promise<Levels> {
  return (await askLeader(cluster, 'upgrade', request, { hint: UPGRADE_FIRST })).value;
}

export interface RemoveFlags extends Pick<ClusterFlags, 'json' | 'dryRun'> {
  readonly force?: boolean;
  readonly keepBlocks?: boolean;
}

export const nodeIn = (nodes: BlockNodes, id: string): NodeReport | undefined =>
  reportsOf(nodes).find((node) => node.id === id);

/** Throws CliError if a member of this name is in the way. */
export function checkAddition(members: readonly Member[], { id, address }: Peer): void {
  const before = find(members, id);
  if (before !== undefined && before.role !== 'learner') {
    const moved = `to move ${id}, start it with --advertise ${address}; the cluster follows by itself`;
    throw new CliError(
      `${id} is a member already`,
      before.address === address ? 'see: ringfs cluster list' : moved,
    );
  }
  if (before !== undefined && before.address !== address && !before.answers) {
    throw new CliError(
      `${id} is a learner at ${before.address} already, and does not answer there`,
      `to correct the address, first run: ringfs cluster remove ${id} --keep-blocks`,
    );
  }
}

/**
 * Removes the block node first, and then the member. So a command that was interrupted can be
 * repeated. Throws CliError.
 */
export async function removeServer(
  client: ClusterClient,
  nodes: NodeClient,
  id: string,
  flags: RemoveFlags,
): Promise<{ readonly members: readonly Member[]; readonly line: string }> {
  const force = flags.force === true;
  const before = await client.members();
  if (find(before, id) === undefined) {
    throw new CliError(
      `${id} is not a member`,
      'see: ringfs cluster list, and for block nodes: ringfs node list',
    );
  }
  await checkRemoval(client, before, { id, force });
  const holdsBlocks = (nodeIn(await nodes.list(), id)?.mode ?? 'removed') !== 'removed';
  const keeps = holdsBlocks && flags.keepBlocks === true;
  if (flags.dryRun === true) {
    const ofBlocks =
      holdsBlocks && !keeps ? `, and as a block node; ${await fateOfBlocks(client, nodes, id)}` : '';
    return { members: before, line: `would remove ${id} as a member${ofBlocks}` };
  }
  if (holdsBlocks && !keeps) await removeBlockNode(client, nodes, id, flags);
  client.progressed();
  const members = await client.change(
    { $case: 'remove', value: { id, force } },
    (all) => find(all, id) === undefined,
  );
  const line = keeps
    ? `${id} has no vote any more, but is still a block node: keep it running, or first run: ringfs node drain ${id}`
    : `${id} was removed${holdsBlocks ? ', also as a block node' : ''}; stop its process, and never start it with its old data again`;
  return { members, line };
}

/** Throws CliError if the other voters could not go on without the member. */
export async function checkRemoval(
  client: ClusterClient,
  members: readonly Member[],
  removal: RemoveMember,
): Promise<void> {
  const voters = members.filter(({ role }) => role !== 'learner').map(({ id }) => id);
  const answers = (id: string): boolean => find(members, id)?.answers === true;
  const refusal = removalRefusal(removal, voters, answers);
  if (refusal === undefined) return;
  const spare = members.find((member) => member.role === 'learner' && hasCaughtUp(member));
  if (spare === undefined || removalRefusal(removal, [...voters, spare.id], answers) !== undefined) {
    throw new CliError(refusal);
  }
  if ((await client.leaderStatus()).votersGoal !== undefined) return;
  throw new CliError(refusal, `first give ${spare.id} a vote: ringfs cluster promote ${spare.id}`);
}

async function fateOfBlocks(client: ClusterClient, nodes: NodeClient, id: string): Promise<string> {
  if (await isAlive(client, nodes, id)) return 'it would hand over its blocks first';
  return expectedCost((await nodes.change({ id, mode: BlockNodeMode.REMOVED, force: false }, true)).cost);
}

/** A node that runs hands over its blocks first. No block of a file is lost. Throws CliError. */
export async function removeBlockNode(
  client: ClusterClient,
  nodes: NodeClient,
  id: string,
  flags: RemoveFlags,
): Promise<void> {
  try {
    // Forced, because a cluster may shrink below its number of copies. All nodes that are left then
    // get every block.
    if (await isAlive(client, nodes, id)) {
      await nodes.change({ id, mode: BlockNodeMode.DRAINING, force: true });
      await drainWithProgress(nodes, id, flags);
    }
    const after = await nodes.change({ id, mode: BlockNodeMode.REMOVED, force: false });
    warnOfCost(id, after.cost);
    const left = reportsOf(after).filter(({ mode }) => mode === 'active').length;
    if (left >= after.replicas) return;
    warn(
      `warning: ${numbered(left, 'block node')} left for ${numbered(after.replicas, 'copy', 'copies')} of each block`,
    );
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    const hint =
      error.hint?.replace('--force', `ringfs node remove ${id} --force`) ?? 'see: ringfs node list';
    throw new CliError(
      `${id} was not removed, because it holds blocks: ${error.message}`,
      `${hint}; --keep-blocks removes only its vote. Keep the data of ${id} until its blocks are drained`,
    );
  }
}

/** Waits until the leader and the node agree: a new leader takes all nodes for dead. */
async function isAlive(client: ClusterClient, nodes: NodeClient, id: string): Promise<boolean> {
  for (let look = 1; ; look++) {
    const { alive = false, address = '' } = nodeIn(await nodes.list(), id) ?? {};
    const runs = await client.runsBlockNode(id, address);
    if (alive === runs || look === LOOKS_MAX) return alive || runs;
    await client.pause(`the leader does not know yet whether ${id} runs`);
  }
}
