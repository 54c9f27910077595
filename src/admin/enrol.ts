import { VOTERS_GOAL_DEFAULT } from '../core/voters/plan.ts';
import { BlockNodeMode, type SetVotersGoal } from '../gen/ringfs/v1/namespace.ts';
import { PROMOTE_LAG_ENTRIES_MAX } from '../server/meta/limits.ts';
import { CliError } from '../text/cli-error.ts';
import type { Peer } from '../text/values.ts';
import { askLeader, type ClusterClient, find, type Member } from './cluster-client.ts';
import { askServers } from './server-statuses.ts';

/** The cluster's side of `init` and `join`. Each function can be repeated, and throws CliError. */

export async function setVotersGoal(cluster: ClusterClient, goal: SetVotersGoal): Promise<void> {
  await askLeader(cluster, 'keepVoters', goal);
}

/** Lets a new cluster choose its voters. A choice that an operator has made since then stays. */
export const beginCluster = (cluster: ClusterClient): Promise<void> =>
  setVotersGoal(cluster, { goal: VOTERS_GOAL_DEFAULT, onlyIfUnset: true });

export const hasCaughtUp = (member: Member | undefined): boolean =>
  member?.answers === true && member.behind !== null && member.behind <= PROMOTE_LAG_ENTRIES_MAX;

/** Whether a cluster with this goal has as many voters as its members allow. */
export function hasRightVoters(members: readonly Member[], goal: number): boolean {
  const voters = members.filter(({ role }) => role !== 'learner').length;
  const spares = members.filter((member) => member.role === 'learner' && hasCaughtUp(member)).length;
  return voters % 2 === 1 && (voters === goal || (voters < goal && spares < 2));
}

export interface Enrolment {
  /** `spare`: it follows the metadata without a vote. `blocks`: it only stores blocks. */
  readonly role: 'voter' | 'spare' | 'blocks';
  /** False: an operator chooses the voters, with `ringfs cluster promote`. */
  readonly isAutomatic: boolean;
}

/** Adds a server that runs with --join, and waits until it has its role. */
export async function enrolServer(
  cluster: ClusterClient,
  server: Peer,
  onWait: (line: string) => void = () => undefined,
): Promise<Enrolment> {
  const { id, address } = server;
  let last = '';
  const pause = async (line: string): Promise<void> => {
    if (line !== last) {
      cluster.progressed();
      onWait(line);
    }
    last = line;
    await cluster.pause(line);
  };
  const roles = await rolesOf(server, pause);
  if (roles.includes('meta')) {
    const namesake = find(await cluster.members(), id);
    if (namesake?.answers === true && namesake.address !== address) {
      throw new CliError(
        `the cluster has a server ${id} already, which answers at ${namesake.address}`,
        'each server needs a name of its own',
      );
    }
    await cluster.change(
      { $case: 'add', value: { id, address, learner: true } },
      (all) => find(all, id) !== undefined,
    );
  }
  while (roles.includes('block') && !(await takesPart(cluster, server))) {
    await pause(`${id} has not reported to the leader yet`);
  }
  const goal = (await cluster.leaderStatus()).votersGoal;
  const isAutomatic = goal !== undefined;
  if (!roles.includes('meta')) return { role: 'blocks', isAutomatic };
  for (;;) {
    const members = await cluster.members();
    const own = find(members, id);
    if (own === undefined) throw new CliError(`${id} was removed meanwhile`, 'see: ringfs cluster list');
    if (!hasCaughtUp(own) || !(await hasMetadata(address))) {
      await pause(
        own.answers ? `${id} is fetching the metadata` : `the leader does not reach ${id} at ${address} yet`,
      );
      // A snapshot shows no progress, and the leader ends one that stalls.
      if (own.answers) cluster.progressed();
    } else if (isAutomatic && !hasRightVoters(members, goal)) {
      await pause('the cluster is choosing its voters');
    } else return { role: own.role === 'learner' ? 'spare' : 'voter', isAutomatic };
  }
}

async function rolesOf(
  { id, address }: Peer,
  pause: (line: string) => Promise<void>,
): Promise<readonly string[]> {
  for (;;) {
    const {
      statuses: [status],
      failures,
    } = await askServers([address]);
    if (status === undefined) await pause(`${id} does not answer yet (${failures.join('')})`);
    else if (status.id === id) return status.roles;
    else throw new CliError(`the server at ${address} is ${status.id}, and not ${id}`);
  }
}

/** The leader may remember the progress of the former disk of a server. */
async function hasMetadata(address: string): Promise<boolean> {
  const [status] = (await askServers([address])).statuses;
  return status?.cluster !== undefined && (status.metadataRepair?.state ?? 'done') === 'done';
}

/** Whether the leader hears the block node. A draining or removed node is taken back. */
async function takesPart(cluster: ClusterClient, { id, address }: Peer): Promise<boolean> {
  const answer = await askLeader(cluster, 'manageBlockNodes', {});
  const node = answer.$case === 'nodes' ? answer.value.nodes.find(({ info }) => info?.id === id) : undefined;
  if (node === undefined || node.mode === BlockNodeMode.UNSPECIFIED) {
    return node?.alive === true && node.info?.address === address;
  }
  await askLeader(cluster, 'manageBlockNodes', {
    change: { id, mode: BlockNodeMode.UNSPECIFIED, force: false },
  });
  return false;
}
