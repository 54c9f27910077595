import { isServerId } from '../../base/address.ts';
import type {
  ChangeInvitations,
  ClientList,
  Invitation,
  InvitationUse,
  Redemption,
  Time,
} from '../../gen/ringfs/v1/namespace.ts';
import { grantOf } from '../access/grant.ts';
import { clientNamed, clientsAmong } from './client-shelves.ts';
import { addCredential, clientsRefusal, setClient, storable } from './clients.ts';
import { CREDENTIALS_MAX, credentialsOf, holds } from './credentials.ts';
import { CLUSTER_KEY, INVITATIONS_KEY } from './keys.ts';
import { LEVEL, levelOf } from './level.ts';
import { done, refused } from './outcome.ts';
import { CLUSTER, INVITATIONS } from './rows.ts';
import type { ApplyOutcome, RowSource, Rows } from './types.ts';

/** The records of all invitations, in one row. docs/internals/invitations.md has the rules. */

const DAY_SEC = 86_400;
/** With USES_MAX, this keeps the row at some hundred KiB. */
export const INVITATIONS_MAX = 256;
/** Uses that all recorded invitations allow together. */
export const USES_MAX = 2_000;
export const LIFE_SEC_MAX: number = 366 * DAY_SEC;
/** For so long after its expiry, an invitation is listed, and a newcomer can repeat its use. */
export const KEPT_SEC: number = 7 * DAY_SEC;

const ID = /^[0-9a-f]{16}$/;
const CLAIM_HASH = /^[0-9a-f]{32}$/;

export type InvitationState = 'open' | 'used' | 'expired' | 'revoked';

export function stateOf({ revoked, uses, usesMax, expiresSec }: Invitation, nowSec: number): InvitationState {
  if (revoked) return 'revoked';
  if (uses.length >= usesMax) return 'used';
  return nowSec >= expiresSec ? 'expired' : 'open';
}

/** `first` and `repeated` admit the newcomer. All others are refusals. */
export type Verdict =
  | 'first'
  | 'repeated'
  | Exclude<InvitationState, 'open'>
  /** The claim was used with another name. */
  | 'renamed'
  /** The use is repeated, but the key that it gave has ended since. */
  | 'keyEnded'
  | 'nameTaken'
  /** The client that the newcomer was to join has been revoked, or added anew. */
  | 'clientEnded'
  | 'tooManyKeys'
  | 'tooManyClients';

/** `list` must have the client with the name of the use, if there is one. */
export function verdictOn(
  invitation: Invitation,
  { name, claimHash }: InvitationUse,
  { list, level }: { readonly list: ClientList; readonly level: number },
  nowSec: number,
): Verdict {
  const state = stateOf(invitation, nowSec);
  const earlier = invitation.uses.find((use) => use.claimHash === claimHash);
  const isClient = invitation.client !== undefined;
  const namesake = list.clients.find((client) => client.name === name);
  if (state === 'revoked') return state;
  if (earlier !== undefined && nowSec < invitation.expiresSec + KEPT_SEC) {
    if (earlier.name !== name) return 'renamed';
    return isClient && (namesake === undefined || !holds(namesake, claimHash)) ? 'keyEnded' : 'repeated';
  }
  if (state !== 'open') return state;
  const joins = invitation.client?.joins;
  if (joins !== undefined) {
    if (namesake?.added?.sec !== joins.sec || namesake.added.nsec !== joins.nsec) return 'clientEnded';
    return credentialsOf(namesake).length >= CREDENTIALS_MAX ? 'tooManyKeys' : 'first';
  }
  if (isClient && namesake !== undefined) return 'nameTaken';
  return isClient && clientsRefusal(list, level) !== undefined ? 'tooManyClients' : 'first';
}

export function changeInvitations(
  rows: Rows,
  index: number,
  { time, change }: ChangeInvitations,
): ApplyOutcome {
  if (time === undefined || change === undefined) return refused(index, 'EINVAL', 'incomplete');
  const outcome = changed(rows, index, change, time);
  if (outcome.result.body?.$case !== 'rejected') dropSpentKeys(rows, time.sec);
  return outcome;
}

function changed(
  rows: Rows,
  index: number,
  change: NonNullable<ChangeInvitations['change']>,
  time: Time,
): ApplyOutcome {
  if (change.$case === 'add') return add(rows, index, change.value, time.sec);
  if (change.$case === 'redeem') return redeem(rows, index, change.value, time);
  if (change.$case === 'dropKeys') return done(index);
  const found = listOf(rows).find(({ id }) => id === change.value);
  if (found === undefined) return refused(index, 'ENOENT', `there is no invitation ${change.value}`);
  replace(rows, asRevoked(found));
  return done(index);
}

/** Whether an invitation admits no further newcomer, but still has the content key for one. */
export const hasSpentKey = (invitation: Invitation, nowSec: number): boolean =>
  stateOf(invitation, nowSec) !== 'open' &&
  (invitation.wrappedContentKey ?? invitation.client?.sealedContentKey ?? []).length > 0;

/** The copies of the uses stay, because only their claims open them. */
export function dropSpentKeys(rows: Rows, nowSec: number): void {
  if (levelOf(rows.read(CLUSTER_KEY, CLUSTER)) < LEVEL.wrappedKeys) return;
  for (const spent of listOf(rows).filter((each) => hasSpentKey(each, nowSec))) {
    replace(rows, { ...withoutContentKey(spent), uses: spent.uses });
  }
}

/** After a recovery. The lost history may have used or revoked any invitation. */
export function revokeInvitations(rows: Rows): void {
  const invitations = listOf(rows).map(asRevoked);
  if (invitations.length > 0) rows.write(INVITATIONS_KEY, INVITATIONS, { invitations });
}

export async function readInvitations(source: RowSource): Promise<readonly Invitation[]> {
  const bytes = await source.get(INVITATIONS_KEY);
  return bytes === undefined ? [] : INVITATIONS.decode(bytes).invitations;
}

export const withoutContentKey = (invitation: Invitation): Invitation => ({
  ...invitation,
  client: invitation.client && { ...invitation.client, sealedContentKey: new Uint8Array() },
  wrappedContentKey: undefined,
  uses: invitation.uses.map(({ name, claimHash }) => ({ name, claimHash })),
});

const asRevoked = (invitation: Invitation): Invitation => ({
  ...withoutContentKey(invitation),
  revoked: true,
});

/** Adding an invitation again changes nothing. Closed invitations make room, the oldest first. */
function add(rows: Rows, index: number, wanted: Invitation, nowSec: number): ApplyOutcome {
  const { id, usesMax, expiresSec } = wanted;
  if (listOf(rows).some((each) => each.id === id)) return done(index, 0, true);
  if (!ID.test(id) || usesMax < 1) return refused(index, 'EINVAL', 'invalid invitation');
  if (expiresSec > nowSec + LIFE_SEC_MAX) {
    return refused(index, 'EINVAL', 'an invitation lasts at most a year');
  }
  const invitations = listOf(rows).filter((each) => nowSec < each.expiresSec + KEPT_SEC);
  while (
    invitations.length >= INVITATIONS_MAX ||
    invitations.reduce((sum, each) => sum + each.usesMax, usesMax) > USES_MAX
  ) {
    const closed = invitations.findIndex((each) => stateOf(each, nowSec) !== 'open');
    if (closed < 0) {
      const limits = `at most ${INVITATIONS_MAX} invitations with ${USES_MAX} uses in all can be open`;
      return refused(index, 'ENOSPC', limits);
    }
    invitations.splice(closed, 1);
  }
  const client = wanted.client && storable(rows, wanted.client);
  invitations.push({ ...wanted, client, createdSec: nowSec, uses: [], revoked: false });
  rows.write(INVITATIONS_KEY, INVITATIONS, { invitations });
  return done(index);
}

/** A client is added in the same command, so no use is lost, and no name is taken over. */
function redeem(rows: Rows, index: number, { id, use, label = 'key' }: Redemption, time: Time): ApplyOutcome {
  if (use === undefined || !isServerId(use.name) || !isServerId(label) || !CLAIM_HASH.test(use.claimHash)) {
    return refused(index, 'EINVAL', 'invalid use of an invitation');
  }
  const invitation = listOf(rows).find((each) => each.id === id);
  if (invitation === undefined) return refused(index, 'ENOENT', `there is no invitation ${id}`);
  const clients = { list: clientsAmong(rows, [use.name]), level: levelOf(rows.read(CLUSTER_KEY, CLUSTER)) };
  const verdict = verdictOn(invitation, use, clients, time.sec);
  if (verdict === 'repeated') return done(index, 0, true);
  if (verdict !== 'first') return refused(index, 'EACCES', verdict);
  replace(rows, { ...invitation, uses: [...invitation.uses, use] });
  if (invitation.client === undefined) return done(index);
  const key = { keyId: use.claimHash, label, isToken: false, added: time };
  const joined = clientNamed(rows, use.name);
  if (joined !== undefined) return addCredential(rows, index, joined, key);
  const client = { name: use.name, keyId: use.claimHash, ...grantOf(invitation.client), added: time };
  return setClient(rows, index, { client: { ...client, credentials: { all: [key] } } });
}

const listOf = (rows: Rows): readonly Invitation[] =>
  rows.read(INVITATIONS_KEY, INVITATIONS)?.invitations ?? [];

function replace(rows: Rows, next: Invitation): void {
  const invitations = listOf(rows).map((each) => (each.id === next.id ? next : each));
  rows.write(INVITATIONS_KEY, INVITATIONS, { invitations });
}
