import type { DirectoryBinding, DirectoryPerson, LdapFinding, Unbinding } from '../../gen/ringfs/v1/login.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { credentialsOf } from '../namespace/credentials.ts';
import { wayOf, withKeptGroups, withPerson } from './binding.ts';
import { UNBOUND } from './reasons.ts';

/** What the answers of directories make of a client. Checks and previews predict with it. */

const NO_BINDING: DirectoryBinding = {
  ...{ way: '', ldapId: '', oidcId: '', revision: 0, isAdministrator: false },
  ...{ pageKeyId: '', sessions: [], barredSec: 0, hasLdapGroups: false },
};

/** `barred` follows from two fields, because the checks of the two ways write independently. */
export function withBinding(
  client: ClientRights,
  changed: Partial<DirectoryBinding>,
  nowSec: number,
): ClientRights {
  const before = client.directory ?? NO_BINDING;
  const next = { ...before, ...changed };
  const barred = next.closed ?? next.refusal;
  const barredSec = barred === undefined ? 0 : barred === before.barred ? before.barredSec : nowSec;
  const sessions = next.sessions.filter(({ expiresSec }) => barred === undefined && nowSec < expiresSec);
  return { ...client, directory: { ...next, barred, barredSec, sessions } };
}

export const withConfirmation = (
  client: ClientRights,
  person: DirectoryPerson,
  nowSec: number,
): ClientRights =>
  withBinding(
    withPerson(client, withKeptGroups(client, person)),
    { refusal: undefined, isAdministrator: person.isAdministrator },
    nowSec,
  );

/** Whether she has a session, a key or a token. */
export const hasAccess = (client: ClientRights): boolean =>
  (client.directory?.sessions.length ?? 0) + credentialsOf(client).length > 0;

export const takesLdapGroups = (client: ClientRights): boolean =>
  wayOf(client) === 'ldap' || client.directory?.hasLdapGroups === true;

export function withFinding(client: ClientRights, finding: LdapFinding, nowSec: number): ClientRights {
  const { ldapId, uid, closed, refusal, groups, isAdministrator } = finding;
  if (client.directory === undefined && ldapId === '') return client;
  const [gid] = groups;
  const hasLdapGroups = ldapId !== '' && takesLdapGroups(client);
  const changed = {
    hasLdapGroups,
    // Without an entry, nothing says that a closed account is open again.
    ...(ldapId !== '' && { ldapId, closed }),
    ...(wayOf(client) === 'ldap' && { refusal, isAdministrator }),
  };
  const rights = hasLdapGroups && gid !== undefined ? withPerson(client, { uid, gid, groups }) : client;
  return withBinding(rights, changed, nowSec);
}

/** The next check binds her to an entry in LDAP again. Only a login can do that for a provider. */
export function withoutIds(
  client: ClientRights,
  asked: Unbinding,
  revision: number,
  nowSec: number,
): ClientRights {
  const way = wayOf(client);
  if (asked.ldap && asked.reopens && way === undefined) return { ...client, directory: undefined };
  const changed = {
    revision,
    ...(way !== undefined && asked[way] && { sessions: [] }),
    ...(asked.ldap && { ldapId: '' }),
    ...(asked.ldap && asked.reopens && { closed: undefined }),
    ...(asked.ldap && way === 'ldap' && { closed: undefined, refusal: client.directory!.barred }),
    ...(asked.oidc && { oidcId: '' }),
    ...(asked.oidc && way === 'oidc' && { refusal: UNBOUND }),
  };
  return withBinding(client, changed, nowSec);
}

/** What a person would notice, and the audit log therefore tells. */
export const rightsText = ({ squash, groups, directory }: ClientRights): string =>
  JSON.stringify([squash?.gid, groups?.all, directory?.barred, directory?.isAdministrator === true]);

/** Whether a check that makes `after` of `before` has nothing to write. */
export function isSameStanding(before: ClientRights, after: ClientRights): boolean {
  const textOf = (client: ClientRights): string => {
    const { ldapId, closed, refusal, hasLdapGroups, sessions } = client.directory ?? NO_BINDING;
    return JSON.stringify([rightsText(client), ldapId, closed, refusal, hasLdapGroups, sessions.length]);
  };
  return textOf(before) === textOf(after);
}
