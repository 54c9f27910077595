import { withLdap } from '../../admin/login/ldap-directory.ts';
import {
  BATCHES_MAX,
  entriesOf,
  findingOf,
  inBatches,
  isCheckable,
  withoutEntry,
} from '../../admin/login/ldap-findings.ts';
import { refreshTokenSeal } from '../../admin/login/login-setting.ts';
import { judgeClaims } from '../../admin/login/oidc-people.ts';
import { forEachLimited } from '../../base/async.ts';
import { unless } from '../../base/errno.ts';
import { bindingRefusal, type Way, wayOf } from '../../core/login/binding.ts';
import type { Claims } from '../../core/login/claims.ts';
import type { Verdict } from '../../core/login/policy.ts';
import { ENDED, LOST, offReason, UNBOUND } from '../../core/login/reasons.ts';
import {
  hasAccess,
  isSameStanding,
  rightsText,
  withBinding,
  withConfirmation,
  withFinding,
} from '../../core/login/standing.ts';
import { readClient } from '../../core/namespace/client-shelves.ts';
import { readLinks } from '../../core/namespace/links.ts';
import { readRefreshToken } from '../../core/namespace/logins.ts';
import type { Deed } from '../../core/rules/audit.ts';
import type { ChangeLogin, LdapFinding, LoginSettings } from '../../gen/ringfs/v1/login.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { DIRECTORY_SILENCE_MS, DirectoryError } from '../../io/login/directory-error.ts';
import { type Granted, OidcProvider, ProviderRefusal } from '../../io/login/oidc-provider.ts';
import type { Audit } from '../../ports/audit.ts';
import { proposeOrFail } from '../../server/meta/replica/propose.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';
import type { ServiceComponents } from '../settings/replica-settings.ts';
import type { Renewals } from './renewals.ts';

/** One round of the leader over the people of one way. docs/internals/login.md has the design. */

/** After this many failures in a row, the directory is down, and the round ends. */
const FAILURES_MAX = 2 * BATCHES_MAX;

export interface RoundComponents extends ServiceComponents {
  readonly audit: Audit;
  readonly clients: () => Promise<readonly ClientRights[]>;
}

/** Throws DirectoryError, after it has checked the people that it can. */
export async function checkPeople(
  components: RoundComponents,
  { replica, renewals }: { readonly replica: Replica; readonly renewals: Renewals },
  way: Way,
  settings: LoginSettings | undefined,
): Promise<void> {
  const all = (await components.clients()).filter(isCheckable);
  if (all.length === 0 && settings?.[way] === undefined) return;
  const makers = new Set((await readLinks(replica.state)).map(({ maker }) => maker));
  // The others have nothing to lose, and their next login checks them.
  const hasStake = (each: ClientRights): boolean =>
    each.directory?.barred !== undefined || hasAccess(each) || makers.has(each.name);
  const round = new Round(components, replica, renewals);
  const refusal = offReason(way);
  if (way === 'ldap') {
    if (settings?.ldap === undefined) {
      return await forEachLimited(all, BATCHES_MAX, (each) => round.note(each, withoutEntry(each, refusal)));
    }
    // A login at the provider does not ask LDAP, and an id that is forgotten needs its entry again.
    const isAsked = (each: ClientRights): boolean =>
      hasStake(each) || settings.oidc !== undefined || each.directory?.ldapId === '';
    return await round.inLdap(settings, all.filter(isAsked));
  }
  const people = all.filter(
    (each) => wayOf(each) === way && each.directory!.refusal !== UNBOUND && hasStake(each),
  );
  if (settings?.oidc !== undefined) return await round.atProvider(settings, people);
  await forEachLimited(people, BATCHES_MAX, (each) => round.apply(each, { refusal }));
}

const silenceOf = ({ oidc }: LoginSettings): DirectoryError =>
  new DirectoryError(`${oidc!.issuer}: no answer within ${DIRECTORY_SILENCE_MS / 1_000} s`);

class Round {
  readonly #c: RoundComponents;
  readonly #replica: Replica;
  readonly #renewals: Renewals;
  #failure: DirectoryError | undefined;
  #failuresInRow = 0;

  constructor(components: RoundComponents, replica: Replica, renewals: Renewals) {
    this.#c = components;
    this.#replica = replica;
    this.#renewals = renewals;
  }

  inLdap({ ldap }: LoginSettings, people: readonly ClientRights[]): Promise<void> {
    return withLdap(ldap!, this.#c.timers, async (directory) => {
      await directory.probe();
      await this.#inBatches(people, async (batch) => {
        for (const [at, entry] of (await entriesOf(directory, batch)).entries()) {
          const finding = await this.#alone(() => findingOf(directory, batch[at]!, entry));
          if (finding !== undefined) await this.note(batch[at]!, finding);
        }
      });
    });
  }

  async atProvider(settings: LoginSettings, people: readonly ClientRights[]): Promise<void> {
    const provider = await OidcProvider.discover(settings.oidc!);
    if (people.length === 0) await provider.probe();
    await this.#inBatches(people, async (batch) => {
      const answered: (readonly [ClientRights, Claims])[] = [];
      for (const each of batch) {
        if (this.#renewals.isUnderWay(each.name)) {
          this.#failure ??= silenceOf(settings);
          continue;
        }
        const claims = await this.#alone(() => this.#refresh(provider, settings, each));
        if (claims !== undefined) answered.push([each, claims]);
      }
      await this.#judge(settings, answered);
    });
  }

  async #judge(
    settings: LoginSettings,
    answered: readonly (readonly [ClientRights, Claims])[],
  ): Promise<void> {
    const all = answered.map(([, claims]) => claims);
    const verdicts = await judgeClaims(settings, all, this.#c.timers);
    for (const [at, [each]] of answered.entries()) await this.apply(each, verdicts[at]!);
  }

  /** Undefined if she is barred now, or has logged in meanwhile. */
  async #refresh(
    provider: OidcProvider,
    settings: LoginSettings,
    client: ClientRights,
  ): Promise<Claims | undefined> {
    const { logger, signal } = this.#c;
    const [{ name }, { revision }] = [client, client.directory!];
    const seal = refreshTokenSeal(settings);
    // A provider may take the second use of a token for a theft. So the token must be the newest.
    await this.#replica.readBarrier();
    const stored = await readRefreshToken(this.#replica.state, name);
    if ((await readClient(this.#replica.state, name))?.directory?.revision !== revision) return undefined;
    const token = stored && seal.open(stored);
    if (token === undefined) return await this.#claimsOf(client, undefined);
    const renew = async (): Promise<Granted | undefined> => {
      const granted = await provider.refresh(token, signal);
      if (granted?.refreshToken !== undefined && granted.refreshToken !== token) {
        await this.#change(client, { $case: 'refreshToken', value: seal.close(granted.refreshToken) });
      }
      return granted;
    };
    const finish = async (answer: Promise<Granted | undefined>): Promise<void> => {
      try {
        const claims = await this.#claimsOf(client, await answer);
        if (claims !== undefined) await this.#judge(settings, [[client, claims]]);
      } catch (error) {
        if (signal.aborted) return;
        logger.warn({ name, problem: (error as Error).message }, 'a slow check of a person has failed');
      }
    };
    const granted = await this.#renewals.run(name, revision, renew, finish);
    if (granted === 'late') throw silenceOf(settings);
    return await this.#claimsOf(client, granted);
  }

  /** Undefined if she is barred now. */
  async #claimsOf(client: ClientRights, granted: Granted | undefined): Promise<Claims | undefined> {
    const { revision, refusal } = client.directory!;
    if (granted === undefined) {
      const isLost =
        refusal === LOST || (refusal !== ENDED && this.#renewals.isInDoubt(client.name, revision));
      // A refused token stays, because the account may be enabled again.
      return void (await this.apply(client, { refusal: isLost ? LOST : ENDED }));
    }
    try {
      return await granted.claims();
    } catch (error) {
      if (!(error instanceof ProviderRefusal)) throw error;
      return void (await this.apply(client, { refusal: error.message }));
    }
  }

  async #inBatches(
    people: readonly ClientRights[],
    check: (batch: readonly ClientRights[]) => Promise<void>,
  ): Promise<void> {
    await inBatches(people, check);
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** A failure with one person must not spare the others their check. */
  async #alone<T>(ask: () => Promise<T>): Promise<T | undefined> {
    this.#c.signal.throwIfAborted();
    try {
      const answer = await ask();
      this.#failuresInRow = 0;
      return answer;
    } catch (error) {
      if (!(error instanceof DirectoryError) || ++this.#failuresInRow >= FAILURES_MAX) throw error;
      this.#failure ??= error;
      return undefined;
    }
  }

  /** Takes the verdict of the provider. */
  async apply(client: ClientRights, verdict: Verdict): Promise<void> {
    const nowSec = this.#c.timers.wallTime().sec;
    const refusal = 'refusal' in verdict ? verdict.refusal : bindingRefusal(client, verdict.person);
    if (refusal !== undefined) {
      await this.#write(client, withBinding(client, { refusal }, nowSec), { $case: 'bar', value: refusal });
    } else if ('person' in verdict) {
      const { person: value } = verdict;
      await this.#write(client, withConfirmation(client, value, nowSec), { $case: 'confirm', value });
    }
  }

  note(client: ClientRights, value: LdapFinding): Promise<void> {
    return this.#write(client, withFinding(client, value, this.#c.timers.wallTime().sec), {
      $case: 'finding',
      value,
    });
  }

  /** Writes only what has changed. `next` is what `change` makes of `client`. */
  async #write(client: ClientRights, next: ClientRights, change: ChangeLogin['change']): Promise<void> {
    if (isSameStanding(client, next)) return;
    const [{ name: target }, { barred: why, isAdministrator }] = [client, next.directory!];
    const action = client.directory?.barred === undefined ? 'client.groups' : 'client.unbar';
    const deed: Deed =
      why === undefined
        ? { action, target, details: { groups: next.groups?.all ?? [], isAdministrator } }
        : { action: 'client.bar', target, details: { why } };
    const isNews =
      why === undefined ? rightsText(client) !== rightsText(next) : why !== client.directory?.barred;
    await this.#change(client, change, isNews ? deed : undefined);
  }

  async #change(
    { name, directory }: ClientRights,
    change: ChangeLogin['change'],
    deed?: Deed,
  ): Promise<void> {
    const value = { name, nowSec: this.#c.timers.wallTime().sec, revision: directory?.revision ?? 0, change };
    const done = await proposeOrFail(this.#replica, { $case: 'changeLogin', value }).catch(unless('ENOENT'));
    if (done === 1 && deed !== undefined) {
      this.#c.audit.note({ ...deed, outcome: 'done', who: undefined, from: 'the directory' });
    }
  }
}
