import type { ClientsRequest } from '../../gen/ringfs/v1/admin.ts';
import type { ClientRights, Credential } from '../../gen/ringfs/v1/namespace.ts';
import { credentialsOf, generationOf, holds } from '../namespace/credentials.ts';

/**
 * What a gateway may change on behalf of a login. Each function returns the reason of a refusal,
 * for people, or undefined. No such change makes a key,
 * or a token of root that outlives its maker.
 */

type Change = NonNullable<ClientsRequest['change']>;

/** A login whose credential the cluster accepts. */
export interface Asker {
  readonly rights: ClientRights;
  readonly keyId: string;
}

export const isAdministratorName = ({ readOnly, subtree, squash, rootSquash }: ClientRights): boolean =>
  !readOnly && (subtree ?? squash) === undefined && rootSquash !== true;

export const isPersonName = ({ squash }: ClientRights): boolean => squash !== undefined && squash.uid !== 0;

const isInSession = ({ rights, keyId }: Asker): boolean => keyId === rights.directory?.pageKeyId;

/** A person from a directory is an administrator only in her sessions, and not with her tokens. */
export function administratorRefusal(asker: Asker): string | undefined {
  const { rights } = asker;
  const isChosen = isInSession(asker) && rights.directory?.isAdministrator === true;
  const judged = isChosen ? { ...rights, squash: undefined } : rights;
  return isAdministratorName(judged) ? undefined : `${rights.name} is no administrator`;
}

/**
 * What a change of a directory's quota would do: give it its first limits, or leave them as they
 * are.
 */
export type QuotaEffect = 'first' | 'none' | 'other';

/**
 * The login of a person from a directory gives her first home its first quota. That request may be
 * repeated, also after another login of hers has ended.
 */
export const mayLimitHome = (asker: Asker, ownerUid: number | undefined, effect: QuotaEffect): boolean =>
  isInSession(asker) &&
  ownerUid === asker.rights.squash?.uid &&
  (effect === 'none' || (effect === 'first' && asker.rights.home === undefined));

/** The token of a program or a machine must not end the other tokens of its name. */
export const selfServiceRefusal = (rights: ClientRights): string | undefined =>
  isPersonName(rights) || isAdministratorName(rights)
    ? undefined
    : `${rights.name} is the name of a machine or a program, so an administrator makes and revokes its tokens`;

/** The name that a change is about. */
export function nameChangedBy(change: Change): string {
  if (change.$case === 'revoke' || change.$case === 'resume') return change.value;
  if (change.$case === 'set' || change.$case === 'follow') return change.value.seen?.name ?? '';
  return change.$case === 'admit' ? '' : change.value.name;
}

const NEEDS_COMMAND = 'this change needs a command with the cluster key';

/**
 * `target` has the present rights of the changed name. `accepted` has the fingerprints of the
 * cluster keys, the newest first.
 */
export function changeRefusal(
  asker: Asker,
  change: Change,
  target: ClientRights | undefined,
  accepted: readonly string[],
): string | undefined {
  if (change.$case === 'revoke') return administratorRefusal(asker);
  if (change.$case === 'add') {
    const client = change.value;
    // A repeated request meets its own result.
    const isTaken = target !== undefined && !holds(target, client.keyId);
    return (
      administratorRefusal(asker) ??
      (isTaken ? `the name ${client.name} exists already` : undefined) ??
      (isPersonName(client) ? newTokenRefusal(asker, credentialsOf(client), accepted) : NEEDS_COMMAND)
    );
  }
  if (change.$case !== 'credentials') return NEEDS_COMMAND;
  const { name, change: wanted } = change.value;
  const isOwn = name === asker.rights.name;
  const refusal = isOwn ? selfServiceRefusal(asker.rights) : administratorRefusal(asker);
  if (refusal !== undefined) return refusal;
  if (wanted?.$case === 'add') {
    const isAllowed = isOwn || target === undefined || isPersonName(target);
    return isAllowed ? newTokenRefusal(asker, [wanted.value], accepted) : NEEDS_COMMAND;
  }
  if (wanted?.$case !== 'revoke') return NEEDS_COMMAND;
  const ended = credentialsOf(asker.rights).find(({ keyId }) => keyId === wanted.value);
  const isKey = ended !== undefined && ended.isToken !== true && ended.keyId !== asker.keyId;
  return isKey && !isAdministratorName(asker.rights)
    ? 'only an administrator revokes the key of a machine'
    : undefined;
}

/** A token of the old cluster key must end with that key, and so makes none of the new key. */
function newTokenRefusal(
  { rights, keyId }: Asker,
  wanted: readonly Credential[],
  accepted: readonly string[],
): string | undefined {
  if (wanted.some(({ isToken }) => isToken !== true)) return NEEDS_COMMAND;
  const own = credentialsOf(rights).find((each) => each.keyId === keyId);
  return own === undefined || generationOf(own, accepted) === 'current'
    ? undefined
    : 'the key of the cluster is being replaced, and your token ends with the old key; ask an administrator for a new one';
}
