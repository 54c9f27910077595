import type { DirectoryPerson } from '../../gen/ringfs/v1/login.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { freeLabel } from '../namespace/credentials.ts';

/** Which client of the cluster a person from a directory is. */

export type Way = 'ldap' | 'oidc';
export const WAYS: readonly Way[] = ['ldap', 'oidc'];
export const WAY_NAMES: Readonly<Record<Way, string>> = { ldap: 'LDAP', oidc: 'OpenID Connect' };

/** Undefined for a person who has never logged in, even if the check follows her entry in LDAP. */
export const wayOf = (client: Pick<ClientRights, 'directory'> | undefined): Way | undefined =>
  WAYS.find((way) => way === client?.directory?.way);

const IDS = ['ldapId', 'oidcId'] as const;

const hasIdOf = ({ directory }: ClientRights, person: DirectoryPerson): boolean =>
  IDS.some((id) => person[id] !== '' && person[id] === directory?.[id]);

type Ids = Pick<DirectoryPerson, (typeof IDS)[number]>;

/**
 * Two entries of one directory are two people. An entry of LDAP and an account at a provider may be
 * one.
 */
export const areTwoPeople = (one: Ids | undefined, other: Ids | undefined): boolean =>
  IDS.some((id) => one?.[id] && other?.[id] && one[id] !== other[id]);

/** Why `client` cannot be `person`. Undefined if it can. */
export function bindingRefusal(client: ClientRights, person: DirectoryPerson): string | undefined {
  const { name, squash, directory } = client;
  if (squash === undefined || squash.uid === 0) return `${name} is no person`;
  if (squash.uid !== person.uid) {
    return `the uid of ${name} has changed from ${squash.uid} to ${person.uid}; an administrator must revoke the name first`;
  }
  return areTwoPeople(person, directory)
    ? `the uid ${person.uid} belongs to ${name}, who has another entry in the directory; an administrator must revoke or rebind that name first`
    : undefined;
}

/** Why `person` cannot log in as `client`. Only LDAP can open an account that it has closed. */
export function admissionRefusal(client: ClientRights, person: DirectoryPerson): string | undefined {
  const closed = person.ldapId === '' ? client.directory?.closed : undefined;
  return bindingRefusal(client, person) ?? (closed && `LDAP has closed the account: ${closed}`);
}

/**
 * The name of the client that `person` is or becomes. `bindingRefusal` still judges a client that
 * exists. A name alone never leads to a client, because people can reuse or choose names.
 */
export function clientNameFor(clients: readonly ClientRights[], person: DirectoryPerson): string {
  const hasUid = ({ squash }: ClientRights): boolean => squash?.uid === person.uid;
  const own =
    clients.find((each) => wayOf(each) !== undefined && hasIdOf(each, person)) ??
    clients.find((each) => wayOf(each) !== undefined && hasUid(each)) ??
    clients.find((each) => hasUid(each) && (each.name === person.name || hasIdOf(each, person)));
  if (own !== undefined) return own.name;
  const taken = clients
    .filter(({ name }) => name.startsWith(person.name))
    .map(({ name: label }) => ({ label }));
  return freeLabel(taken, person.name);
}

/** After a login by LDAP, the claims of a provider no longer give her groups. */
export const withKeptGroups = (client: ClientRights | undefined, person: DirectoryPerson): DirectoryPerson =>
  client?.directory?.hasLdapGroups === true && person.ldapId === ''
    ? { ...person, gid: client.squash!.gid, groups: client.groups!.all }
    : person;

/** The directory replaces the user database as the source of her groups. */
export const withPerson = (
  client: ClientRights,
  { uid, gid, groups }: Pick<DirectoryPerson, 'uid' | 'gid' | 'groups'>,
): ClientRights => ({
  ...client,
  squash: { uid, gid },
  groups: { all: groups },
  account: undefined,
  groupsSource: undefined,
});
