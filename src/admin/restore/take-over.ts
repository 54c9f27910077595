import type { Lineage } from '../../core/namespace/cluster-copies.ts';
import { FINISH_RESTORE, isFilling, STILL_FILLING } from '../../core/namespace/restoration.ts';
import type { ServerStatus } from '../../gen/ringfs/v1/admin.ts';
import { type AdvanceRestore, RestoreStage } from '../../gen/ringfs/v1/restoration.ts';
import { CliError } from '../../text/cli-error.ts';
import { printable } from '../../text/terminal-text.ts';
import { askLeader, type ClusterClient } from '../cluster-client.ts';
import { askServers } from '../server-statuses.ts';

/** A restored cluster takes the place of its original. The functions throw CliError. */

export const TAKEN_OVER = 'This cluster replaces its original, so its alerts and backups are not on hold.';

export async function advanceRestore(cluster: ClusterClient, value: AdvanceRestore): Promise<void> {
  cluster.progressed();
  await askLeader(cluster, 'manageRestore', { ask: { $case: 'advance', value } });
}

/** The epochs whose backups this cluster may continue without --adopt. */
export const succeededEpochs = ({ restore }: ServerStatus): readonly string[] =>
  restore?.restoration?.stage === RestoreStage.TAKEN_OVER ? restore.restoration.formerEpochs : [];

/** `own.epoch` is undefined before the restored cluster exists. */
export async function refuseLivingOriginal(
  addresses: readonly string[],
  own: Pick<Lineage, 'identity'> & Partial<Lineage>,
): Promise<void> {
  const { statuses } = await askServers(addresses);
  const found = statuses.find(
    ({ cluster }) => cluster?.identity === own.identity && cluster.epoch !== own.epoch,
  );
  if (found === undefined) return;
  throw new CliError(
    printable(`the original cluster still runs: its server ${found.id} answers at ${found.address}`),
    'a drill takes nothing over; if the restored cluster is to replace the original, stop all old servers first',
  );
}

/** Changes nothing. Returns the step to take, or undefined if the cluster has taken over. */
export async function planTakeOver(cluster: ClusterClient): Promise<AdvanceRestore | undefined> {
  const { restore, cluster: own } = await cluster.leaderStatus();
  if (restore?.restoration === undefined || own === undefined) {
    throw new CliError(
      'this cluster was not made by ringfs init --restore',
      'to go on with the backups of another cluster, run: ringfs backup create PLACE --adopt',
    );
  }
  if (isFilling(restore)) throw new CliError(STILL_FILLING, FINISH_RESTORE);
  if (restore.restoration.stage === RestoreStage.TAKEN_OVER) return undefined;
  await refuseLivingOriginal(restore.restoration.formerAddresses, own);
  return { next: { ...restore.restoration, stage: RestoreStage.TAKEN_OVER } };
}
