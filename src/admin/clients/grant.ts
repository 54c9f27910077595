import { belowPermissions, type Grant, needsPermissions } from '../../core/access/grant.ts';
import { knownLevel, LEVEL } from '../../core/namespace/level.ts';
import { accountsOf, isOrdinaryUid } from '../../io/os/owner-names.ts';
import { CliError } from '../../text/cli-error.ts';
import { printable } from '../../text/terminal-text.ts';
import { ownerOfText } from '../owners.ts';
import type { Naming } from './actor.ts';
import { type DeskFlags, deskOf } from './desk.ts';
import { type RightsFlags, wantedRights } from './rights.ts';

/** Turns flags into rights, with the user database of this machine and the level of the cluster. */

export interface GrantFlags extends DeskFlags, Omit<RightsFlags, 'groups'> {
  /** Names or numbers, between commas. */
  readonly groups?: string;
}

export const hasPermissions = async (flags: DeskFlags): Promise<boolean> =>
  knownLevel((await deskOf(flags).cluster().leaderStatus()).cluster) >= LEVEL.permissions;

/** `before` is undefined for a new name. Throws CliError. */
export async function grantFor(
  name: string | undefined,
  before: Grant | undefined,
  { groups: listed, ...flags }: GrantFlags,
): Promise<Grant> {
  const groups = listed?.match(/[^,]+/g)?.map((group) => ownerOfText(`:${group}`).gid!) ?? [];
  const isAsked = flags.root !== true && flags.machine !== true && (before === undefined || !!flags.squash);
  const account = await accountNamed(flags.user ?? (isAsked ? name : undefined));
  const wanted = wantedRights(
    before,
    { ...flags, ...(listed !== undefined && { groups }) },
    { name, account },
  );
  if (!needsPermissions(wanted) || (await hasPermissions(flags))) return { ...wanted, mayPurge: true };
  // As in release 0.4.0, --squash alone names a user without further groups.
  if (flags.squash && flags.user === undefined && listed === undefined) return belowPermissions(wanted);
  const kind = wanted.squash === undefined ? 'a machine whose root is squashed' : 'a person with groups';
  throw new CliError(
    `${kind} needs cluster level ${LEVEL.permissions}`,
    'run: ringfs cluster upgrade; or for a name that may use the files of all users, add --root',
  );
}

/** Throws CliError. */
async function accountNamed(name: string | undefined): Promise<Naming['account']> {
  if (name === undefined) return undefined;
  const accounts = await accountsOf([name]).catch((error: unknown) => {
    throw new CliError(
      `cannot tell who ${printable(name)} is: ${(error as Error).message}`,
      'try again; a name with --machine or --root needs no account',
    );
  });
  const account = accounts.get(name);
  return account && { ...account, isOrdinary: isOrdinaryUid(account.uid) };
}
