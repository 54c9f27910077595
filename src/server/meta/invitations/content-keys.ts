import { hasSpentKey, readInvitations } from '../../../core/namespace/invitations.ts';
import { LEVEL, levelOf } from '../../../core/namespace/level.ts';
import { readCluster } from '../../../core/namespace/read.ts';
import type { Invitation } from '../../../gen/ringfs/v1/namespace.ts';
import { Chore, type ChoreComponents } from '../../../ports/chore.ts';
import type { KeyWrap } from '../../../ports/transport-keys.ts';
import { proposeCommand } from '../replica/propose.ts';
import type { Replica } from '../replica/replica.ts';
import { clusterTime } from '../requests/context.ts';

/** The content key in the records of invitations. docs/internals/invitations.md has the rules. */

/** An expired invitation keeps its key for at most this time. Each look reads two rows. */
const LOOK_INTERVAL_MS = 10_000;

export interface KeyWraps {
  readonly byCluster: KeyWrap;
  /** With the claim of the newcomer, which no server stores. */
  readonly byClaim: KeyWrap;
}

export const wrapsKeys = async ({ state }: Replica): Promise<boolean> =>
  levelOf(await readCluster(state)) >= LEVEL.wrappedKeys;

/** The content key as the newcomer can unseal it. Empty if the record has none for this claim. */
export function sealedKeyOf(
  { byCluster, byClaim }: KeyWraps,
  invitation: Invitation,
  claimHash: string,
): Uint8Array {
  const ofUse = invitation.uses.find((use) => use.claimHash === claimHash)?.wrappedContentKey;
  if (ofUse !== undefined) return byClaim.unwrap(ofUse);
  if (invitation.wrappedContentKey !== undefined) return byCluster.unwrap(invitation.wrappedContentKey);
  return invitation.client?.sealedContentKey ?? new Uint8Array();
}

/** While `replica` leads, drops the keys of expired invitations. `signal` ends that. */
export function keepDroppingKeys(components: ChoreComponents & { readonly replica: Replica }): void {
  const { replica, timers } = components;
  const run = async (): Promise<void> => {
    if (!replica.isLeader() || !(await wrapsKeys(replica))) return;
    const time = clusterTime(timers);
    if ((await readInvitations(replica.state)).some((each) => hasSpentKey(each, time.sec))) {
      const change = { $case: 'dropKeys', value: true } as const;
      await proposeCommand(replica, { $case: 'changeInvitations', value: { time, change } });
    }
  };
  const failure = 'the content keys of expired invitations could not be dropped';
  new Chore(components, { intervalMs: LOOK_INTERVAL_MS, failure, run }).soon();
}
