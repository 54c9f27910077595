import { msOfInstant } from '../../../base/instant.ts';
import { readInvitations, withoutContentKey } from '../../../core/namespace/invitations.ts';
import { readCluster } from '../../../core/namespace/read.ts';
import { administratorRefusal } from '../../../core/rules/on-behalf.ts';
import type { Invitations, InvitationsRequest } from '../../../gen/ringfs/v1/admin.ts';
import type { Invitation } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { KeyWrap } from '../../../ports/transport-keys.ts';
import { checkLogin } from '../access/on-behalf.ts';
import { checkGrant } from '../replica/check-level.ts';
import { directoryAt } from '../replica/directory-at.ts';
import { proposeOrFail } from '../replica/propose.ts';
import type { Replica } from '../replica/replica.ts';
import { clusterTime } from '../requests/context.ts';
import { wrapsKeys } from './content-keys.ts';

export interface ManageInvitationsComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  /** Undefined without a cluster key. */
  readonly byCluster: KeyWrap | undefined;
  /** Has mounts send their pending changes. */
  readonly flush: () => Promise<unknown>;
}

/** The addresses of the members. Voters are the likeliest to stay. */
export const votersFirst = (replica: Replica): string[] =>
  [...replica.members()]
    .sort((a, b) => Number(b.voter) - Number(a.voter))
    .flatMap(({ address }) => (address === '' ? [] : [address]));

/**
 * Makes a change if the administrator `creator` asks for one, and lists the invitations. Throws
 * FsError for a refusal, and what `Replica.propose` throws.
 */
export async function manageInvitations(
  components: ManageInvitationsComponents,
  { change: asked, onBehalf: login }: InvitationsRequest,
  creator: string,
): Promise<Invitations> {
  const { replica, timers } = components;
  if (login !== undefined) {
    await checkLogin(replica, login, (asker) =>
      asked?.$case === 'add' ? 'only a command makes an invitation' : administratorRefusal(asker),
    );
  }
  await replica.readBarrier();
  if (asked !== undefined) {
    const change: typeof asked =
      asked.$case === 'add' ? { ...asked, value: await completed(components, asked.value, creator) } : asked;
    await proposeOrFail(replica, {
      $case: 'changeInvitations',
      value: { time: clusterTime(timers), change },
    });
  }
  return {
    invitations: (await readInvitations(replica.state)).map(withoutContentKey),
    nowMs: msOfInstant(clusterTime(timers)),
    servers: votersFirst(replica),
    contentKey: (await readCluster(replica.state))?.contentKey,
  };
}

/** Throws FsError ENOENT, ENOTDIR if the path of a client leads to no directory. */
async function completed(
  components: ManageInvitationsComponents,
  wanted: Invitation,
  creator: string,
): Promise<Invitation> {
  const { replica, flush } = components;
  const invitation = await withWrappedKey(components, { ...wanted, creator, uses: [] });
  const { client } = invitation;
  if (client !== undefined) await checkGrant(replica.state, client);
  // A newcomer that joins a client gets the directory of that client.
  if (client?.subtree === undefined || client.joins !== undefined) return invitation;
  // A mount may have made the directory ahead of the cluster.
  await flush();
  await replica.readBarrier();
  const { path } = client.subtree;
  const ino = await directoryAt(replica.state, path, 'be the path of a client');
  return { ...invitation, client: { ...client, subtree: { path, ino } } };
}

/** No dump has the cluster key, so a dump and the invitation do not reveal the content key. */
async function withWrappedKey(
  { replica, byCluster }: ManageInvitationsComponents,
  invitation: Invitation,
): Promise<Invitation> {
  const sealed = invitation.client?.sealedContentKey ?? new Uint8Array();
  if (sealed.length === 0 || byCluster === undefined || !(await wrapsKeys(replica))) {
    return { ...invitation, wrappedContentKey: undefined };
  }
  return { ...withoutContentKey(invitation), wrappedContentKey: byCluster.wrap(sealed) };
}
