import { type Grant, grantOf } from '../../core/access/grant.ts';
import { ANONYMOUS_ID, identityOfClient } from '../../core/access/person.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { CliError } from '../../text/cli-error.ts';
import { printable } from '../../text/terminal-text.ts';
import { type ActorFlags, type Naming, wantedActor } from './actor.ts';

/** The rights that `ringfs client add` asks for, and what it says about them. */

export interface RightsFlags extends ActorFlags {
  readonly readOnly?: boolean;
  readonly readWrite?: boolean;
  readonly path?: string;
}

/**
 * Each flag replaces one right, and the others stay. `before` is undefined for a new client. A
 * subtree with inode 0 asks the leader for the directory at its path. Throws CliError.
 */
export function wantedRights(before: Grant | undefined, flags: RightsFlags, naming: Naming): Grant {
  const { readOnly = before?.readOnly ?? false, readWrite = false } = flags;
  const path = flags.path?.replace(/^\/+/, '/');
  const named = path === undefined ? before?.subtree : { path, ino: 0 };
  return {
    ...wantedActor(before && grantOf(before), flags, naming),
    readOnly: readOnly && !readWrite,
    subtree: path === '/' ? undefined : named,
  };
}

interface RightsChange {
  /** Undefined: the client is new. */
  readonly before: (Grant & Pick<ClientRights, 'credentials'>) | undefined;
  /** As the leader has stored them. Undefined: the client was revoked meanwhile. */
  readonly granted: Grant | undefined;
  /** The keys and tokens of the client stay. */
  readonly keepsKeys?: boolean;
}

/** One line for the administrator. Throws CliError if the new key must not be handed out. */
export function rightsNotice(name: string, { before, granted, keepsKeys }: RightsChange): string {
  if (granted === undefined) throw new CliError(`${name} was revoked meanwhile`, 'see: ringfs client list');
  const now = `${name} may ${describeRights(granted)}`;
  if (before === undefined) return now;
  const ended =
    keepsKeys === true ? purgeText(before, granted) : endedText(before.credentials?.all.length ?? 1);
  const sameDirectory = before.subtree?.ino === granted.subtree?.ino;
  if (sameDirectory && describeRights(before) === describeRights(granted)) {
    return `${now}, as before${ended}`;
  }
  const earlier =
    describeRights(before) === describeRights(granted)
      ? 'it had another directory of that name'
      : `it could ${describeRights(before)}`;
  return `${isWider(before, granted) ? 'MORE RIGHTS: ' : ''}${now}; before, ${earlier}${ended}`;
}

const purgeText = (before: Grant, after: Grant): string =>
  before.mayPurge !== true && after.mayPurge === true && !after.readOnly
    ? '; its users may now purge their own files from history'
    : '';

function endedText(credentials: number): string {
  if (credentials === 0) return '';
  return credentials === 1
    ? '; its earlier key has ended'
    : `; its ${credentials} earlier keys and tokens have ended`;
}

/** For a name whose root is squashed. `how` begins the command that changes its rights. */
export const machineAdvice = (how: string): string =>
  `its root, its tokens and its commands act as the anonymous user ${ANONYMOUS_ID}\n` +
  `  for a person, run: ${how} --user ACCOUNT; to lift the squash: ${how} --root`;

export function actorText({ squash, rootSquash }: Grant): string {
  if (squash !== undefined) return `${squash.uid}:${squash.gid}`;
  return rootSquash === true ? 'any user but root' : 'root';
}

function groupsText({ squash, groups, account }: Grant): string {
  const further = groups?.all.filter((gid) => gid !== squash?.gid).join(', ');
  if (account !== undefined) {
    return ` with the groups of ${printable(account)}${further ? ` (${further})` : ''}`;
  }
  return further ? ` with the groups ${further}` : '';
}

export function describeRights(rights: Grant): string {
  const place = rights.subtree?.path ?? (identityOfClient(rights) === undefined ? 'all files' : undefined);
  const may = `${rights.readOnly ? 'only read' : 'read and write'}${place === undefined ? '' : ` ${place}`}`;
  return `${may} as ${actorText(rights)}${groupsText(rights)}`;
}

/** For JSON. A name without `squash` and `rootSquash` is root. */
export const actorJson = ({ squash, groups, account, home, rootSquash }: Grant) => ({
  squash: squash && `${squash.uid}:${squash.gid}`,
  groups: groups?.all,
  account,
  home,
  rootSquash: rootSquash === true ? true : undefined,
});

/** Whether `after` may allow more than `before`. Any other directory or user counts. */
function isWider(before: Grant, after: Grant): boolean {
  if (before.readOnly && !after.readOnly) return true;
  if (before.subtree !== undefined && before.subtree.ino !== after.subtree?.ino) return true;
  const was = identityOfClient(before);
  if (was === undefined) return false;
  // The tokens of a machine gain the files of a person, and the keys of a person those of others.
  if (before.squash?.uid !== after.squash?.uid || identityOfClient(after) === undefined) return true;
  if (after.squash === undefined) return false;
  const isNewAccount = after.account !== undefined && after.account !== before.account;
  return isNewAccount || [after.squash.gid, ...(after.groups?.all ?? [])].some((gid) => !was.isInGroup(gid));
}
