import { posix } from 'node:path';
import { isWithin } from '../../base/is-within.ts';
import type { Grant } from '../../core/access/grant.ts';
import { ANONYMOUS_ID } from '../../core/access/person.ts';
import { areTwoPeople } from '../../core/login/binding.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { CliError } from '../../text/cli-error.ts';

/** A person is a uid. She can have several names, such as one for each directory. */

export const actsAs = (rights: Grant | undefined, uid: number): boolean => rights?.squash?.uid === uid;

/** The uids of root and of the anonymous user belong to no person. */
export const isOfPerson = (uid: number): boolean => uid !== 0 && uid !== ANONYMOUS_ID;

/**
 * The uid that `who` means: a name of the cluster, else a number, else an account. `accountUid`
 * asks this machine. Throws CliError.
 */
export function uidOfPerson(
  who: string,
  clients: readonly ClientRights[],
  accountUid: (account: string) => number | undefined,
): number {
  const own = clients.find(({ name }) => name === who);
  if (own !== undefined && own.squash === undefined) {
    throw new CliError(
      `${who} is no person, but a name that acts as any user`,
      'revoke it without --person; for the names of a person, write her uid in place of the name',
    );
  }
  const uid =
    own?.squash?.uid ??
    (/^\d{1,9}$/.test(who) ? Number(who) : undefined) ??
    clients.find(({ account }) => account === who)?.squash?.uid ??
    accountUid(who);
  if (uid === undefined) {
    throw new CliError(
      `there is no client or account ${who}`,
      'see: ringfs client list; if this name is revoked already, write her uid in its place',
    );
  }
  if (isOfPerson(uid)) return uid;
  throw new CliError(`the uid ${uid} belongs to no single person`, 'revoke each name without --person');
}

/** The other names that act as the same person. */
export function namesakesOf({ name, squash }: ClientRights, clients: readonly ClientRights[]): string[] {
  if (squash === undefined || !isOfPerson(squash.uid)) return [];
  return clients.filter((each) => each.name !== name && actsAs(each, squash.uid)).map((each) => each.name);
}

export const isAnotherPerson = (
  { directory: theirs }: ClientRights,
  hers: readonly ClientRights[],
): boolean => hers.some(({ directory: own }) => areTwoPeople(own, theirs));

/** Names with another user or none that may be hers too, by their name or their directory. */
export function suspectsOf(
  hers: readonly string[],
  homes: readonly string[],
  others: readonly ClientRights[],
): string[] {
  const isNamedLike = (name: string): boolean =>
    hers.some((own) => name.startsWith(own) && /^[-._]/.test(name.slice(own.length)));
  return others
    .filter(
      ({ name, subtree }) =>
        isNamedLike(name) || (subtree && homes.some((home) => isWithin(posix.resolve(subtree.path), home))),
    )
    .map(({ name }) => name);
}
