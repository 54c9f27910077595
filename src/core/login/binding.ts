import type { DirectoryPerson } from '../../gen/ringfs/v1/login.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { freeLabel } from '../namespace/credentials.ts';

/** Which client of the cluster a person from a directory is. */

export type Way = 'ldap' | 'oidc';
export const WAYS: readonly Way[] = ['ldap', 'oidc'];
export const WAY_NAMES: Readonly<Record<Way, string>> = { ldap: 'LDAP', oidc: 'OpenID Connect' };

export const UNBOUND = 'the name waits for a new login of its owner';

const IDS = ['ldapId', 'oidcId'] as const;

const hasIdOf = ({ directory }: ClientRights, person: DirectoryPerson): boolean =>
  IDS.some((id) => person[id] !== '' && person[id] === directory?.[id]);

/** Why `client` cannot be `person`. Undefined if it can. */
export function bindingRefusal(client: ClientRights, person: DirectoryPerson): string | undefined {
  const { name, squash, directory } = client;
  if (squash === undefined || squash.uid === 0) return `${name} is no person`;
  if (squash.uid !== person.uid) {
    return `the uid of ${name} has changed from ${squash.uid} to ${person.uid}; an administrator must revoke the name first`;
  }
  const isOther = IDS.some((id) => person[id] && directory?.[id] && person[id] !== directory[id]);
  return isOther
    ? `the uid ${person.uid} belongs to ${name}, who has another entry in the directory; an administrator must revoke or rebind that name first`
    : undefined;
}

/**
 * The name of the client that `person` is or becomes. `bindingRefusal` still judges a client that
 * exists. A name alone never leads to a client, because people can reuse or choose names.
 */
export function clientNameFor(clients: readonly ClientRights[], person: DirectoryPerson): string {
  const hasUid = ({ squash }: ClientRights): boolean => squash?.uid === person.uid;
  const own =
    clients.find((each) => hasIdOf(each, person)) ??
    clients.find((each) => hasUid(each) && each.directory !== undefined) ??
    clients.find((each) => hasUid(each) && each.name === person.name);
  if (own !== undefined) return own.name;
  const taken = clients
    .filter(({ name }) => name.startsWith(person.name))
    .map(({ name: label }) => ({ label }));
  return freeLabel(taken, person.name);
}

/** The directory replaces the user database as the source of her groups. */
export const withPerson = (client: ClientRights, { uid, gid, groups }: DirectoryPerson): ClientRights => ({
  ...client,
  squash: { uid, gid },
  groups: { all: groups },
  account: undefined,
  groupsSource: undefined,
});

/** Whether `confirm` would change nothing. */
export function isUpToDate(client: ClientRights, person: DirectoryPerson, nowSec: number): boolean {
  const { directory, squash, groups } = client;
  return (
    directory?.barred === undefined &&
    directory?.isAdministrator === person.isAdministrator &&
    directory.sessions.every(({ expiresSec }) => nowSec < expiresSec) &&
    squash?.gid === person.gid &&
    String(groups?.all) === String(person.groups)
  );
}
