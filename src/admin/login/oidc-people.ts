import { createHash } from 'node:crypto';
import { accountOfClaims, type Claims, entryOfClaims } from '../../core/login/claims.ts';
import { type Entry, judge, type Verdict } from '../../core/login/policy.ts';
import type { LoginSettings, OidcSettings } from '../../gen/ringfs/v1/login.ts';
import { DirectoryError } from '../../io/login/directory-error.ts';
import { accountsOf } from '../../io/os/owner-names.ts';
import type { Timers } from '../../ports/clock.ts';
import { withLdap } from './ldap-directory.ts';

type Found = (Partial<Entry> & { readonly isAdministrator?: boolean }) | { readonly refusal: string };

const oidcIdOf = ({ issuer }: OidcSettings, { sub }: Claims): string =>
  createHash('sha256').update(`${issuer}\0${sub}`).digest('hex');

/** One verdict for the claims of each person. Throws DirectoryError. */
export async function judgeClaims(
  settings: LoginSettings,
  all: readonly Claims[],
  clock: Pick<Timers, 'wallTime'>,
): Promise<Verdict[]> {
  const oidc = settings.oidc!;
  const named = all.map((claims) => (oidc.idsFrom === 'claims' ? undefined : accountOfClaims(claims, oidc)));
  const names = named.flatMap((each) => (each !== undefined && 'account' in each ? each.account : []));
  const accounts = await (oidc.idsFrom === 'ldap' ? inLdap(settings, names, clock) : onMachine(names));
  return all.map((claims, at) => {
    const name = named[at];
    const found = name !== undefined && 'account' in name ? accounts.get(name.account)! : (name ?? {});
    if ('refusal' in found) return found;
    const verdict = judge(
      { ...entryOfClaims(claims, oidc), ...found, oidcId: oidcIdOf(oidc, claims) },
      oidc.policy!,
    );
    return 'person' in verdict && found.isAdministrator === true
      ? { person: { ...verdict.person, isAdministrator: true } }
      : verdict;
  });
}

/** The rules of the login by LDAP hold for these people too. */
async function inLdap(
  { ldap }: LoginSettings,
  names: readonly string[],
  clock: Pick<Timers, 'wallTime'>,
): Promise<ReadonlyMap<string, Found>> {
  if (ldap === undefined) throw new DirectoryError('the uids come from LDAP, which is not set up');
  const found = new Map<string, Found>();
  if (names.length === 0) return found;
  await withLdap(ldap, clock, async (directory) => {
    await directory.probe();
    for (const name of names) {
      const verdict = await directory.byAccount(name);
      found.set(name, 'person' in verdict ? { ...verdict.person, gids: verdict.person.groups } : verdict);
    }
  });
  return found;
}

async function onMachine(names: readonly string[]): Promise<ReadonlyMap<string, Found>> {
  if (names.length === 0) return new Map();
  const accounts = await accountsOf(names).catch((error: unknown) => {
    throw new DirectoryError((error as Error).message);
  });
  return new Map(
    names.map((name): [string, Found] => {
      const { uid, groups } = accounts.get(name) ?? {};
      return [
        name,
        groups
          ? { name, uid, gid: groups[0], gids: groups }
          : { refusal: 'the user database has no such account' },
      ];
    }),
  );
}
