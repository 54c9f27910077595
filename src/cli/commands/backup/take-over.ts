import { existsSync, statSync } from 'node:fs';
import { type ClusterFlags, clientOf } from '../../../admin/discovery/find-servers.ts';
import { advanceRestore, planTakeOver, TAKEN_OVER } from '../../../admin/restore/take-over.ts';
import { thisMachine } from '../../../setup/machine-view.ts';
import { isBucketUrl } from '../../../text/bucket-url.ts';
import { report } from '../../../text/output.ts';
import { giveToServer, schedulesOf } from './schedule-store.ts';

/** Returns false if the cluster has taken over before. Throws CliError. */
export async function takeOver(flags: ClusterFlags): Promise<boolean> {
  const step = await planTakeOver(clientOf(flags));
  if (step === undefined || flags.dryRun === true) return step !== undefined;
  await givePlacesToServer(flags);
  await advanceRestore(clientOf(flags), step);
  return true;
}

/** The user of the server may have had another uid on the lost machines. */
async function givePlacesToServer(flags: ClusterFlags): Promise<void> {
  const user = process.getuid?.() === 0 ? thisMachine().serviceUser() : undefined;
  if (user === undefined) return;
  for (const { plan } of (await schedulesOf(flags).read()).settings?.schedules ?? []) {
    const { place } = plan!;
    if (!isBucketUrl(place) && existsSync(place) && statSync(place).uid !== user.uid) {
      giveToServer(place, user);
    }
  }
}

export async function runTakeOver(flags: ClusterFlags): Promise<void> {
  const { dryRun = false } = flags;
  const changed = await takeOver(flags);
  report(flags, { changed, dryRun }, [
    dryRun && changed ? 'would let this cluster replace its original' : TAKEN_OVER,
  ]);
}
