import { type Change, find, type Member } from '../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../admin/discovery/find-servers.ts';
import { hasRightVoters, setVotersGoal } from '../../admin/enrol.ts';
import {
  addVoter,
  checkAddition,
  nodeIn,
  removeServer,
  UPGRADE_FIRST,
  upgradeCluster,
} from '../../admin/members.ts';
import { NodeClient } from '../../admin/node-client.ts';
import { BlockNodeMode } from '../../gen/ringfs/v1/namespace.ts';
import { CliError } from '../../text/cli-error.ts';
import { report, table } from '../../text/output.ts';
import type { Peer } from '../../text/values.ts';
import type { ClusterAddFlags, ClusterRemoveFlags, UpgradeFlags } from '../definitions/administration.ts';

function print(flags: ClusterFlags, members: readonly Member[], line: string, more: object = {}): void {
  const rows = members.map(({ id, address, role, behind, answers }) => [
    id,
    address,
    role,
    behind ?? '?',
    answers ? 'yes' : 'no',
  ]);
  report(flags, { members, ...more }, [
    ...table(['server', 'address', 'role', 'behind', 'answers'], rows),
    line,
  ]);
}

export async function runClusterList(flags: ClusterFlags): Promise<void> {
  const { members, mayFail } = await clientOf(flags).margin();
  const voters = members.filter((member) => member.role !== 'learner').length;
  print(flags, members, `members that vote: ${voters}; of these may fail: ${mayFail}`, { mayFail });
}

export async function runClusterVoters(wanted: string | undefined, flags: ClusterFlags): Promise<void> {
  const client = clientOf(flags);
  if (wanted !== undefined) {
    await setVotersGoal(client, { goal: wanted === 'manual' ? 0 : Number(wanted), onlyIfUnset: false });
  }
  const { votersGoal: goal } = await client.leaderStatus();
  let members = await client.members();
  while (wanted !== undefined && goal !== undefined && !hasRightVoters(members, goal)) {
    await client.pause('the goal is set, and the cluster is still changing its voters');
    members = await client.members();
  }
  const line =
    goal === undefined
      ? 'an operator chooses the voters; to let the cluster choose them: ringfs cluster voters 3'
      : `the cluster keeps an odd number of voters by itself, up to ${goal}`;
  print(flags, members, line, { votersGoal: goal ?? null });
}

export async function runClusterPromote(id: string, flags: ClusterFlags): Promise<void> {
  const members = await clientOf(flags).change({ $case: 'promote', value: id }, (all) => {
    const member = find(all, id);
    return member !== undefined && member.role !== 'learner';
  });
  print(flags, members, `${id} is a voter`);
}

export async function runClusterTransfer(id: string, flags: ClusterFlags): Promise<void> {
  const change: Change = { $case: 'transferTo', value: id };
  const members = await clientOf(flags).change(change, (all) => find(all, id)?.role === 'leader');
  print(flags, members, `${id} is the leader`);
}

export async function runClusterAdd({ id, address }: Peer, flags: ClusterAddFlags): Promise<void> {
  const client = clientOf(flags);
  const isAutomatic = (await client.leaderStatus()).votersGoal !== undefined;
  const learner = flags.learner === true || isAutomatic;
  checkAddition(await client.members(), { id, address });
  const members = learner
    ? await client.change(
        { $case: 'add', value: { id, address, learner } },
        (all) => find(all, id) !== undefined,
      )
    : await addVoter(client, { id, address }, (all) => progress(flags, id, find(all, id)));
  // `cluster remove` has removed the block node of this name too.
  const nodes = new NodeClient(client);
  if (nodeIn(await nodes.list(), id)?.mode === 'removed' && (await client.runsBlockNode(id, address))) {
    await nodes.change({ id, mode: BlockNodeMode.UNSPECIFIED, force: false });
  }
  const role = learner ? 'a learner' : 'a voter';
  print(
    flags,
    members,
    isAutomatic ? `${id} is a member; the cluster chooses its voters by itself` : `${id} is ${role}`,
  );
}

function progress(flags: ClusterFlags, id: string, member: Member | undefined): void {
  if (flags.json === true) return;
  const state =
    member?.answers === true
      ? `${member.behind ?? '?'} ${member.behind === 1 ? 'entry' : 'entries'} behind`
      : 'does not answer yet';
  process.stderr.write(`${id}: ${state}; it becomes a voter once it has caught up\n`);
}

export async function runClusterRemove(id: string, flags: ClusterRemoveFlags): Promise<void> {
  const client = clientOf(flags);
  const { members, line } = await removeServer(client, new NodeClient(client), id, flags);
  print(flags, members, line);
}

export async function runClusterUpgrade(flags: UpgradeFlags): Promise<void> {
  const request = { dryRun: flags.dryRun === true, force: flags.force === true };
  const { before, level, servers } = await upgradeCluster(clientOf(flags), request);
  // An old leader knows no higher level, so it sees nothing to refuse.
  if (!request.dryRun && level === before && servers.some(({ levelMax = 0 }) => levelMax > level)) {
    const older = servers.filter(({ levelMax }) => levelMax === level).map(({ id }) => id);
    throw new CliError(`level ${level + 1} is unknown to the RingFS on ${older.join(', ')}`, UPGRADE_FIRST);
  }
  const rows = servers.map(({ id, levelMax }) => [id, levelMax ?? 'does not answer']);
  const line =
    level > before
      ? `raised the cluster from level ${before} to level ${level}; older releases cannot run it any more`
      : `the cluster has level ${level}; nothing was changed`;
  const known = servers.map(({ id, levelMax }) => ({ id, levelMax: levelMax ?? null }));
  report({ json: flags.json }, { before, level, servers: known }, [
    ...table(['server', 'knows level'], rows),
    line,
  ]);
}
