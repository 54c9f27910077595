import { forEachLimited } from '../../base/async.ts';
import { bindingRefusal, wayOf } from '../../core/login/binding.ts';
import type { Barred } from '../../core/login/lockouts.ts';
import { REMOVED, UNBOUND } from '../../core/login/reasons.ts';
import { takesLdapGroups, withFinding } from '../../core/login/standing.ts';
import type { LdapFinding, LoginPolicy, LoginSettings } from '../../gen/ringfs/v1/login.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { DirectoryError } from '../../io/login/directory-error.ts';
import type { LdapEntry } from '../../io/login/ldap-connection.ts';
import type { Timers } from '../../ports/clock.ts';
import { type LdapDirectory, withLdap } from './ldap-directory.ts';

/** What LDAP says of the clients of a cluster, for the check and for a preview of settings. */

type Clock = Pick<Timers, 'wallTime'>;

/** People in one LDAP search. Servers refuse much larger filters. */
const BATCH = 100;
/** Batches in progress, and so the requests that wait for the directory. */
export const BATCHES_MAX = 16;
/** Who may log in by LDAP says nothing of a person who logs in otherwise. */
const ANYBODY: LoginPolicy = { makesHomes: false, uidMin: 0, sessionSec: 0, checkSec: 0 };

export function inBatches(
  people: readonly ClientRights[],
  work: (batch: readonly ClientRights[]) => Promise<void>,
): Promise<void> {
  const batches = Array.from({ length: Math.ceil(people.length / BATCH) }, (_, at) =>
    people.slice(at * BATCH, (at + 1) * BATCH),
  );
  return forEachLimited(batches, BATCHES_MAX, work);
}

/** A cluster from a dump must not use up the refresh tokens of its original. */
export const isCheckable = ({ squash, suspended }: ClientRights): boolean =>
  squash !== undefined && squash.uid !== 0 && suspended !== true;

const ldapIdOf = ({ directory }: ClientRights): string => directory?.ldapId ?? '';

/** A login may have added a number to her name. */
const accountNamesOf = (client: ClientRights): string[] =>
  [client.name, ...(wayOf(client) ? [client.name.replace(/-\d+$/, '')] : [])].map((name) =>
    name.toLowerCase(),
  );

export const withoutEntry = ({ squash }: ClientRights, refusal: string): LdapFinding => ({
  ...{ ldapId: '', uid: squash!.uid, refusal },
  ...{ groups: [], isAdministrator: false },
});

/** The entry of each person of a batch: by her id, or without one by her name and uid. */
export async function entriesOf(
  directory: LdapDirectory,
  batch: readonly ClientRights[],
): Promise<(LdapEntry | undefined)[]> {
  const bound = await directory.entriesOf(batch.map(ldapIdOf).filter((id) => id !== ''));
  const others = batch.filter((each) => ldapIdOf(each) === '');
  const accounts = await directory.accountsOf([...new Set(others.flatMap(accountNamesOf))]);
  return batch.map((client) => {
    if (ldapIdOf(client) !== '') return bound.get(ldapIdOf(client));
    const hers = accounts.filter(
      ({ names, uid }) =>
        uid === client.squash!.uid && accountNamesOf(client).some((name) => names.includes(name)),
    );
    return hers.length === 1 ? hers[0]!.entry : undefined;
  });
}

/** `isRuled`: the policy of the login by LDAP holds for her. Throws DirectoryError. */
export async function findingOf(
  directory: LdapDirectory,
  client: ClientRights,
  entry: LdapEntry | undefined,
  isRuled: boolean = wayOf(client) === 'ldap',
): Promise<LdapFinding> {
  const ldapId = entry === undefined ? ldapIdOf(client) : directory.idOf(entry);
  if (ldapId === '') return withoutEntry(client, UNBOUND);
  const found = { ldapId, uid: client.squash!.uid, groups: [], isAdministrator: false };
  const closed = entry === undefined ? REMOVED : directory.whyClosed(entry);
  if (closed !== undefined || !(isRuled || takesLdapGroups(client))) return { ...found, closed };
  const verdict = await directory.verdictOf(entry, isRuled ? undefined : ANYBODY);
  const refusal = 'refusal' in verdict ? verdict.refusal : bindingRefusal(client, verdict.person);
  if (refusal !== undefined || 'refusal' in verdict) {
    return isRuled ? { ...found, refusal } : { ...found, closed: refusal };
  }
  return { ...found, groups: verdict.person.groups, isAdministrator: verdict.person.isAdministrator };
}

function barredUnder(
  { ldap, oidc }: LoginSettings,
  people: readonly ClientRights[],
  clock: Clock,
): Promise<Map<string, string>> {
  return withLdap(ldap!, clock, async (directory) => {
    await directory.probe();
    const reasons = new Map<string, string>();
    await inBatches(people, async (batch) => {
      for (const [at, entry] of (await entriesOf(directory, batch)).entries()) {
        const client = batch[at]!;
        const isRuled = wayOf(client) === 'ldap' || (wayOf(client) === 'oidc' && oidc?.idsFrom === 'ldap');
        const finding = await findingOf(directory, client, entry, isRuled);
        const reason =
          withFinding(client, finding, 0).directory?.barred ?? (isRuled ? finding.refusal : undefined);
        if (reason !== undefined) reasons.set(client.name, reason);
      }
    });
    return reasons;
  });
}

/** The people whom `wanted` would bar, and `before` does not. Throws DirectoryError. */
export async function barredByLdap(
  clients: readonly ClientRights[],
  before: LoginSettings | undefined,
  wanted: LoginSettings,
  clock: Clock,
): Promise<Barred[]> {
  const people = clients.filter((each) => isCheckable(each) && each.directory?.barred === undefined);
  const reasons = await barredUnder(wanted, people, clock);
  const hit = people.filter(({ name }) => reasons.has(name));
  // The check has passed over those who have left and had nothing to lose.
  const earlier =
    hit.length === 0 || before?.ldap === undefined
      ? undefined
      : await barredUnder(before, hit, clock).catch((error: unknown) => {
          if (error instanceof DirectoryError) return undefined;
          throw error;
        });
  return hit
    .filter(({ name }) => earlier?.has(name) !== true)
    .map(({ name }) => ({ name, reason: reasons.get(name)! }));
}
