import { ClusterClient, find, type Member } from '../../admin/cluster-client.ts';
import { upgradeCluster } from '../../admin/members.ts';
import { NodeClient } from '../../admin/node-client.ts';
import { BlockNodeMode } from '../../gen/ringfs/v1/namespace.ts';
import type { ClusterChange } from '../kubernetes/servers/plan.ts';

/** After this time the controller plans again, from what it finds then. */
const CHANGE_MS_MAX = 15_000;

/** Takes a step of the chart's controller, as `ringfs cluster` or `node` would. Throws CliError. */
export async function changeCluster(step: ClusterChange, leader: string, address: string): Promise<void> {
  const { id } = step;
  const cluster = new ClusterClient([leader], CHANGE_MS_MAX);
  const setMode = (mode: BlockNodeMode, force = false): Promise<unknown> =>
    new NodeClient(cluster).change({ id, mode, force });
  const isMember = (all: readonly Member[]): boolean => find(all, id) !== undefined;
  const changes: Record<ClusterChange['kind'], () => Promise<unknown>> = {
    add: () => cluster.change({ $case: 'add', value: { id, address, learner: true } }, isMember),
    promote: () =>
      cluster.change({ $case: 'promote', value: id }, (all) => find(all, id)?.role !== 'learner'),
    removeMember: () =>
      cluster.change({ $case: 'remove', value: { id, force: false } }, (all) => !isMember(all)),
    activate: () => setMode(BlockNodeMode.UNSPECIFIED),
    drain: () => setMode(BlockNodeMode.DRAINING, step.kind === 'drain' && step.force),
    removeNode: () => setMode(BlockNodeMode.REMOVED),
    raiseLevel: () => upgradeCluster(cluster, { dryRun: false, force: false }),
  };
  await changes[step.kind]();
}
