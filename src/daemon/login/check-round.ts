import { withLdap } from '../../admin/login/ldap-directory.ts';
import { refreshTokenSeal } from '../../admin/login/login-setting.ts';
import { judgeClaims } from '../../admin/login/oidc-people.ts';
import { forEachLimited } from '../../base/async.ts';
import { unless } from '../../base/errno.ts';
import { bindingRefusal, isUpToDate, UNBOUND, WAY_NAMES, type Way } from '../../core/login/binding.ts';
import type { Claims } from '../../core/login/claims.ts';
import type { Verdict } from '../../core/login/policy.ts';
import { readClient } from '../../core/namespace/client-shelves.ts';
import { credentialsOf } from '../../core/namespace/credentials.ts';
import { readLinks } from '../../core/namespace/links.ts';
import { readRefreshToken } from '../../core/namespace/logins.ts';
import type { Deed } from '../../core/rules/audit.ts';
import type { ChangeLogin, LoginSettings } from '../../gen/ringfs/v1/login.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { DirectoryError } from '../../io/login/directory-error.ts';
import { OidcProvider, ProviderRefusal } from '../../io/login/oidc-provider.ts';
import type { Audit } from '../../ports/audit.ts';
import { proposeOrFail } from '../../server/meta/replica/propose.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';
import type { ServiceComponents } from '../settings/replica-settings.ts';

/** One round of the leader over the people of one way. docs/internals/login.md has the design. */

/** People in one LDAP search. Servers refuse much larger filters. */
const BATCH = 100;
/** Batches in progress, and so the requests that wait for the directory. */
const BATCHES_MAX = 16;
/** After this many failures in a row, the directory is down, and the round ends. */
const FAILURES_MAX = 2 * BATCHES_MAX;
const ENDED = 'the provider has ended the login; a new one restores everything';

export interface RoundComponents extends ServiceComponents {
  readonly audit: Audit;
  readonly clients: () => Promise<readonly ClientRights[]>;
}

/** Throws DirectoryError, after it has checked the people that it can. */
export async function checkPeople(
  components: RoundComponents,
  replica: Replica,
  way: Way,
  settings: LoginSettings | undefined,
): Promise<void> {
  const makers = new Set((await readLinks(replica.state)).map(({ maker }) => maker));
  // The others have nothing to lose, and their next login checks them.
  const people = (await components.clients()).filter(
    (each) =>
      each.directory?.way === way &&
      each.directory.barred !== UNBOUND &&
      // A cluster from a dump must not use up the refresh tokens of its original.
      each.suspended !== true &&
      (each.directory.sessions.length > 0 || credentialsOf(each).length > 0 || makers.has(each.name)),
  );
  const round = new Round(components, replica);
  if (settings?.[way] === undefined) {
    const refusal = `the login by ${WAY_NAMES[way]} is off`;
    return await forEachLimited(people, BATCHES_MAX, (each) => round.apply(each, { refusal }));
  }
  await (way === 'ldap' ? round.inLdap(settings, people) : round.atProvider(settings, people));
}

class Round {
  readonly #c: RoundComponents;
  readonly #replica: Replica;
  #failure: DirectoryError | undefined;
  #failuresInRow = 0;

  constructor(components: RoundComponents, replica: Replica) {
    this.#c = components;
    this.#replica = replica;
  }

  inLdap({ ldap }: LoginSettings, people: readonly ClientRights[]): Promise<void> {
    return withLdap(ldap!, this.#c.timers, async (directory) => {
      await directory.probe();
      await this.#inBatches(people, async (batch) => {
        const found = await directory.entriesOf(batch.map((each) => each.directory!.ldapId));
        for (const each of batch) {
          const verdict = await this.#alone(() => directory.verdictOf(found.get(each.directory!.ldapId)));
          if (verdict !== undefined) await this.apply(each, verdict);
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
        const claims = await this.#alone(() => this.#refresh(provider, settings, each));
        if (claims !== undefined) answered.push([each, claims]);
      }
      const verdicts = await judgeClaims(
        settings,
        answered.map(([, claims]) => claims),
        this.#c.timers,
      );
      for (const [at, [each]] of answered.entries()) await this.apply(each, verdicts[at]!);
    });
  }

  /** Undefined if she is barred now, or has logged in meanwhile. */
  async #refresh(
    provider: OidcProvider,
    settings: LoginSettings,
    client: ClientRights,
  ): Promise<Claims | undefined> {
    const seal = refreshTokenSeal(settings);
    // A provider may take the second use of a token for a theft. So the token must be the newest.
    await this.#replica.readBarrier();
    const stored = await readRefreshToken(this.#replica.state, client.name);
    if (
      (await readClient(this.#replica.state, client.name))?.directory?.revision !== client.directory!.revision
    ) {
      return undefined;
    }
    const token = stored && seal.open(stored);
    const granted = token === undefined ? undefined : await provider.refresh(token);
    // A refused token stays, because the account may be enabled again.
    if (granted === undefined) return void (await this.apply(client, { refusal: ENDED }));
    if (granted.refreshToken !== undefined && granted.refreshToken !== token) {
      await this.#change(client, { $case: 'refreshToken', value: seal.close(granted.refreshToken) });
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
    const batches = Array.from({ length: Math.ceil(people.length / BATCH) }, (_, at) =>
      people.slice(at * BATCH, (at + 1) * BATCH),
    );
    await forEachLimited(batches, BATCHES_MAX, check);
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

  /** Writes only what has changed. */
  async apply(client: ClientRights, verdict: Verdict): Promise<void> {
    const [{ name: target }, { barred }] = [client, client.directory!];
    const refusal = 'refusal' in verdict ? verdict.refusal : bindingRefusal(client, verdict.person);
    if (refusal !== undefined) {
      const deed = { action: 'client.bar', target, details: { why: refusal } } as const;
      if (refusal !== barred) await this.#change(client, { $case: 'bar', value: refusal }, deed);
    } else if ('person' in verdict && !isUpToDate(client, verdict.person, this.#c.timers.wallTime().sec)) {
      const { groups, isAdministrator } = verdict.person;
      const action = barred === undefined ? 'client.groups' : 'client.unbar';
      const isNews = !isUpToDate(client, verdict.person, 0);
      const deed = { action, target, details: { groups, isAdministrator } } as const;
      await this.#change(client, { $case: 'confirm', value: verdict.person }, isNews ? deed : undefined);
    }
  }

  async #change(
    { name, directory }: ClientRights,
    change: ChangeLogin['change'],
    deed?: Deed,
  ): Promise<void> {
    const value = { name, nowSec: this.#c.timers.wallTime().sec, revision: directory!.revision, change };
    const done = await proposeOrFail(this.#replica, { $case: 'changeLogin', value }).catch(unless('ENOENT'));
    if (done === 1 && deed !== undefined) {
      this.#c.audit.note({ ...deed, outcome: 'done', who: undefined, from: 'the directory' });
    }
  }
}
