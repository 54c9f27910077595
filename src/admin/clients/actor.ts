import { type Account, type Grant, withAccount } from '../../core/access/grant.ts';
import type { Owner } from '../../gen/ringfs/v1/namespace.ts';
import { usageError } from '../../text/cli-error.ts';
import { printable } from '../../text/terminal-text.ts';

/** Whether a name is a person, a machine or root. */

export type Actor = Omit<Grant, 'readOnly' | 'subtree'>;

export interface ActorFlags {
  /** False: --no-squash. */
  readonly squash?: Owner | false;
  readonly user?: string;
  readonly groups?: readonly number[];
  readonly machine?: boolean;
  readonly root?: boolean;
}

export interface Naming {
  /** Undefined: each machine names itself. */
  readonly name?: string | undefined;
  /** The account of this machine that --user names, or else the one called `name`. */
  readonly account?: (Account & { readonly isOrdinary: boolean }) | undefined;
}

const MACHINE: Actor = { rootSquash: true };
/** For the leader, an absent field would keep a squashed root. */
const ROOT: Actor = { rootSquash: false };

/** `before` is undefined for a new name. Throws CliError. */
export function wantedActor(before: Actor | undefined, flags: ActorFlags, naming: Naming): Actor {
  const { squash, user, groups, machine = false, root = false } = flags;
  if (machine) return MACHINE;
  if (root && !squash && user === undefined) return ROOT;
  const wasRoot = before !== undefined && before.squash === undefined && before.rootSquash !== true;
  const owner = squash === false ? undefined : (squash ?? unnamedOwner(before, user, naming));
  if (owner === undefined) {
    if (groups === undefined) return wasRoot ? ROOT : MACHINE;
    throw usageError('only a person has groups', 'name her with --squash UID:GID');
  }
  if (root && owner.uid !== 0) throw usageError(`--root contradicts the uid ${owner.uid}`);
  const same = before?.squash?.uid === owner.uid ? before : undefined;
  if (owner.uid !== 0) return personOf(same, owner, flags, naming);
  if (root || same !== undefined) return { squash: owner };
  throw usageError('the uid 0 is root, which may use the files of all users', 'if you mean that, add --root');
}

/** The owner without --squash. Throws CliError. */
function unnamedOwner(
  before: Actor | undefined,
  user: string | undefined,
  { account }: Naming,
): Owner | undefined {
  if (user === undefined && (before !== undefined || account?.isOrdinary !== true)) return before?.squash;
  if (account !== undefined) return { uid: account.uid, gid: account.groups[0] };
  throw usageError(
    `this machine knows no user ${printable(user ?? '')}`,
    'add her ids with --squash UID:GID',
  );
}

/** `same` has her earlier rights, if the name had her uid. Throws CliError. */
function personOf(
  same: Actor | undefined,
  squash: Owner,
  { user, groups }: ActorFlags,
  { name, account }: Naming,
): Actor {
  if (groups !== undefined) return { squash, home: same?.home, groups: { all: [...groups] } };
  // So a repeated command gives a name of release 0.4.0 no group.
  if (same !== undefined && user === undefined) return { ...same, squash };
  const person = { readOnly: false, squash, home: same?.home, account: user ?? name };
  const known = withAccount(person, account);
  if (known !== undefined || user === undefined || account === undefined) return known ?? person;
  throw usageError(`${printable(user)} has the uid ${account.uid} on this machine, and not ${squash.uid}`);
}
