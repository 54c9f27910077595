import type { OidcSettings } from '../../gen/ringfs/v1/login.ts';
import { type Entry, idOf } from './policy.ts';

/** What the claims of an OpenID provider say of a person. */

export type Claims = Readonly<Record<string, unknown>>;

/** A name with dots also leads into objects, as `realm_access.roles` does. */
function claimOf(claims: Claims, name: string): unknown {
  const step = (value: unknown, key: string): unknown => (value as Claims | null | undefined)?.[key];
  return claims[name] ?? name.split('.').reduce(step, claims);
}

const listOf = (claims: Claims, name: string): unknown[] => [claimOf(claims, name) ?? []].flat();

/** Some providers send each attribute as a list. */
function singleOf(claims: Claims, name: string): unknown {
  const values = listOf(claims, name);
  return values.length === 1 ? values[0] : undefined;
}

function textOf(claims: Claims, name: string): string | undefined {
  const value = singleOf(claims, name);
  return typeof value === 'string' && value !== '' ? value : undefined;
}

/** People may be able to name groups, so a name gives a gid only if the settings say so. */
export function entryOfClaims(claims: Claims, settings: OidcSettings): Entry {
  const memberships = listOf(claims, settings.groupsClaim).map(String);
  const numberOf = (group: string): number | undefined =>
    settings.gids.find(({ name }) => name === group)?.gid;
  const name = textOf(claims, 'preferred_username') ?? textOf(claims, 'email') ?? '';
  return {
    name: name.replace(/@[^@]*$/, ''),
    uid: idOf(singleOf(claims, settings.uidClaim)),
    gid: idOf(singleOf(claims, settings.gidClaim)),
    gids: [...memberships.map(numberOf), ...listOf(claims, settings.gidsClaim).map(idOf)].flatMap(
      (gid) => gid ?? [],
    ),
    memberships,
  };
}

/** For a trial: her groups, and each name of the settings that misses one only by its path. */
export function groupNotes(claims: Claims, { groupsClaim, policy, gids }: OidcSettings): string[] {
  const values = listOf(claims, groupsClaim).map(String);
  const named = [
    ['--allow-group', policy?.allowed?.name],
    ['--admin-group', policy?.administrators?.name],
    ...gids.map(({ name }) => ['--gids', name]),
  ];
  const misses = named.flatMap(([flag, name]) => {
    if (name === undefined || values.includes(name)) return [];
    const near = values.find((value) => value.endsWith(`/${name}`) || name === `/${value}`);
    return near === undefined ? [] : `${name} in ${flag} matches none of these groups; write ${near}`;
  });
  return [
    `the claim ${groupsClaim} has ${values.length === 0 ? 'no groups' : `the groups ${values.join(', ')}`}`,
    ...misses,
  ];
}

/**
 * The name of her account in LDAP or in the user database. It decides whose files she gets, so it
 * never comes from a claim that people may choose, unless the administrator vouches for that claim.
 */
export function accountOfClaims(
  claims: Claims,
  { accountClaim, emailDomain }: OidcSettings,
): { readonly account: string } | { readonly refusal: string } {
  if (accountClaim !== '') {
    const account = textOf(claims, accountClaim);
    return account === undefined ? { refusal: `the provider sends no claim ${accountClaim}` } : { account };
  }
  // Only ASCII, because a directory may take other letters for equal ones.
  const [, account, domain] = /^(\w[\w.'-]*)@([\w.-]+)$/.exec(textOf(claims, 'email') ?? '') ?? [];
  if (account === undefined || domain?.toLowerCase() !== emailDomain) {
    return { refusal: `the account has no email address of the form NAME@${emailDomain}` };
  }
  return claims['email_verified'] === true
    ? { account: account.toLowerCase() }
    : { refusal: 'the provider has not verified the email address of the account' };
}
