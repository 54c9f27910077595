import type { Barred } from '../../../core/login/lockouts.ts';
import type { LdapSettings, LoginPolicy, LoginSettings, OidcSettings } from '../../../gen/ringfs/v1/login.ts';
import { PROVIDER_PATH } from '../../../protocols/http/directory-login.ts';
import { formatBytes, withRest } from '../../../text/output.ts';
import { formatDuration } from '../../../text/values.ts';

/** The settings of the login for people and for JSON, without their secrets. */

const BARRED_SHOWN_MAX = 10;

export const barredLines = (barred: readonly Barred[]): string[] =>
  withRest(
    barred.slice(0, BARRED_SHOWN_MAX).map(({ name, reason }) => `  ${name}: ${reason}`),
    barred.length,
  );

export function settingsJson(settings: LoginSettings | undefined): object {
  const { bindPassword: _password, authorities: ofLdap, ...ldap } = settings?.ldap ?? {};
  const { clientSecret: _secret, authorities: ofOidc, ...oidc } = settings?.oidc ?? {};
  return {
    ldap: settings?.ldap === undefined ? null : { ...ldap, hasOwnAuthorities: ofLdap !== '' },
    oidc: settings?.oidc === undefined ? null : { ...oidc, hasOwnAuthorities: ofOidc !== '' },
  };
}

function policyLines(policy: LoginPolicy): string[] {
  const { allowed, administrators, makesHomes, homeQuotaBytes, uidMin, sessionSec, checkSec } = policy;
  const quota = homeQuotaBytes === undefined ? '' : `, with a quota of ${formatBytes(homeQuotaBytes)}`;
  return [
    `may log in: ${allowed === undefined ? 'everybody' : `the group ${allowed.name}`}, with a uid from ${uidMin} on`,
    `administrators: ${administrators === undefined ? 'none' : `the group ${administrators.name}`}`,
    `homes: ${makesHomes ? `/home/NAME at the first login${quota}` : 'none are made'}`,
    `a session lasts ${formatDuration(sessionSec * 1_000)}, and people are checked every ${formatDuration(checkSec * 1_000)}`,
  ];
}

const indented = (title: string, lines: readonly string[]): string[] => [
  title,
  ...lines.map((line) => `  ${line}`),
];

export const ldapLines = (ldap: LdapSettings): string[] =>
  indented(`${ldap.isActiveDirectory ? 'Active Directory' : 'LDAP'} at ${ldap.urls.join(', ')}`, [
    `searches below ${ldap.base} ${ldap.bindDn === '' ? 'without an account' : `as ${ldap.bindDn}`}${ldap.filter && `, for ${ldap.filter}`}`,
    `people type their ${ldap.nameAttribute}, and are bound to their ${ldap.idAttribute}`,
    `ids: ${ldap.mapsSids ? 'from objectSid, as SSSD maps it' : 'uidNumber and gidNumber'}`,
    ...policyLines(ldap.policy!),
  ]);

function idsText({ idsFrom, accountClaim, emailDomain, ...oidc }: OidcSettings): string {
  const named = oidc.gids.map(({ name, gid }) => `; ${name} is ${gid}`).join('');
  if (idsFrom === 'claims') {
    return `the claims ${oidc.uidClaim}, ${oidc.gidClaim} and ${oidc.gidsClaim}${named}`;
  }
  const account =
    accountClaim === '' ? `NAME of a verified NAME@${emailDomain}` : `that the claim ${accountClaim} names`;
  return `from ${idsFrom === 'ldap' ? 'LDAP' : 'the user database'}, for the account ${account}`;
}

export const oidcLines = (oidc: OidcSettings): string[] =>
  indented(`OpenID Connect at ${oidc.issuer}, as the client ${oidc.clientId}`, [
    `the provider must allow the redirect to https://GATEWAY${PROVIDER_PATH}, for each address that people use`,
    `ids: ${idsText(oidc)}`,
    `names of groups: the claim ${oidc.groupsClaim}`,
    ...policyLines(oidc.policy!),
  ]);
