import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { identityOfClient } from '../../core/access/person.ts';
import { credentialsOf, isInForce } from '../../core/namespace/credentials.ts';
import type { Principal } from '../../core/rules/access.ts';
import { ClientTable, NO_CLIENTS } from '../../core/rules/client-table.ts';
import type { Clients } from '../../gen/ringfs/v1/admin.ts';
import type { ClientList, ClientRights, Shelves } from '../../gen/ringfs/v1/namespace.ts';
import type { ClusterKey } from '../../io/tls/cluster-key.ts';
import type { KeyRing } from '../../io/tls/key-ring.ts';
import type { TokenRights, Tokens } from '../../protocols/http/login.ts';
import { TOKEN_CLIENTS_AGE_MS, TOKEN_CLIENTS_AGE_MS_MAX, TOKEN_CLIENTS_PAUSE_MS } from '../limits.ts';
import { LiveGroups, type LiveGroupsComponents } from './live-groups.ts';

interface ClientTokensComponents extends LiveGroupsComponents {
  readonly keys: Pick<KeyRing, 'clusterKey'>;
  /** Asks the leader for the clients that a copy lacks. Rejects if none answers in time. */
  readonly list: (known: Shelves | undefined) => Promise<ClientList & Pick<Clients, 'onlyKey'>>;
}

const tokenRights = ({ name, readOnly, squash, subtree, added, ...rest }: ClientRights): TokenRights => ({
  name,
  readOnly,
  owner: squash,
  identity: identityOfClient({ squash, ...rest }),
  root: subtree?.ino as Ino | undefined,
  ...(subtree && { added, path: subtree.path }),
});

/**
 * The tokens of the clients of a cluster. The key of the cluster proves a token. The leader has the
 * rights of its client, and is asked again after TOKEN_CLIENTS_AGE_MS.
 */
export class ClientTokens implements Tokens {
  readonly #c: ClientTokensComponents;
  readonly #groups: LiveGroups;
  #table: ClientTable = NO_CLIENTS;
  #readMs = Number.NEGATIVE_INFINITY;
  /** The start of the last request, whatever its outcome. */
  #askedMs = Number.NEGATIVE_INFINITY;
  #reading: Promise<void> | undefined;
  #onlyKey: string | undefined;

  constructor(components: ClientTokensComponents) {
    this.#c = components;
    this.#groups = new LiveGroups(components);
  }

  /** Without an old key that the leader has ended. The own key file may still have it. */
  get clusterKey(): ClusterKey | undefined {
    const key = this.#c.keys.clusterKey;
    return key !== undefined && key.fingerprint === this.#onlyKey ? key.singles[0] : key;
  }

  async find(token: string): Promise<TokenRights | undefined> {
    const principal = this.ownerOf(token);
    if (principal === undefined) return undefined;
    const { keyId } = principal;
    const askedMs = this.#c.timers.nowMs();
    // The token may be newer than the table.
    await this.#clients();
    if (this.#holder(principal) === undefined) await this.catchUp(askedMs);
    const rights = this.#holder(principal);
    if (rights === undefined || this.ownerOf(token) === undefined) return undefined;
    const { directory } = rights;
    if (directory?.sessions.some(({ id }) => id === keyId) === true) {
      const session = { id: keyId, isAdministrator: directory.isAdministrator };
      return { ...tokenRights(rights), keyId: directory.pageKeyId, session };
    }
    const label = credentialsOf(rights).find((each) => each.keyId === keyId)?.label;
    return { ...tokenRights(await this.#groups.of(rights)), keyId, label };
  }

  /** The client that has this credential, or this session. */
  #holder(principal: Principal): ClientRights | undefined {
    const rights = this.#table.named(principal.name);
    const session = rights?.directory?.sessions.find(({ id }) => id === principal.keyId);
    if (session === undefined) return this.#table.rightsOf(principal);
    return isInForce(rights!) && this.#c.timers.wallTime().sec < session.expiresSec ? rights : undefined;
  }

  ownerOf(token: string): Principal | undefined {
    return this.clusterKey?.principalOfToken(token);
  }

  /** The tokens and the rights of the client with this name. Throws FsError EAGAIN. */
  async named(
    name: string,
  ): Promise<{ readonly tokens: readonly string[]; readonly rights: TokenRights } | undefined> {
    const rights = (await this.#clients()).named(name);
    if (rights === undefined || !isInForce(rights)) return undefined;
    const keys = this.clusterKey?.singles ?? [];
    const tokens = credentialsOf(rights)
      .filter(({ isToken }) => isToken !== false)
      .flatMap(({ keyId }) => keys.map((key) => key.tokenOf({ role: 'client', name, keyId })));
    return { tokens, rights: tokenRights(await this.#groups.of(rights)) };
  }

  /**
   * Asks the leader, unless a request has begun since `sinceMs`. Refused logins call this, so such
   * requests are TOKEN_CLIENTS_PAUSE_MS apart. Throws FsError EAGAIN.
   */
  async catchUp(sinceMs: number = this.#c.timers.nowMs()): Promise<void> {
    const { timers } = this.#c;
    await this.#reading;
    const pauseMs = this.#askedMs + TOKEN_CLIENTS_PAUSE_MS - timers.nowMs();
    if (this.#askedMs < sinceMs && pauseMs > 0) await timers.sleep(pauseMs);
    await (this.#askedMs < sinceMs ? this.#refresh() : this.#reading);
  }

  /** In no order. Throws FsError EAGAIN. */
  async all(): Promise<ClientRights[]> {
    return (await this.#clients()).all();
  }

  async #clients(): Promise<ClientTable> {
    if (this.#ageMs > TOKEN_CLIENTS_AGE_MS) await this.#refresh();
    return this.#table;
  }

  get #ageMs(): number {
    return this.#c.timers.nowMs() - this.#readMs;
  }

  #refresh(): Promise<void> {
    this.#reading ??= this.#read().finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  /** Without a leader, the last table stays in use for a short time. Throws FsError EAGAIN. */
  async #read(): Promise<void> {
    const { list, timers } = this.#c;
    const startedMs = timers.nowMs();
    this.#askedMs = startedMs;
    try {
      do {
        const part = await list(this.#table.shelves);
        this.#table = new ClientTable(part, this.#table);
        this.#onlyKey = part.onlyKey;
      } while (!this.#table.isWhole);
      this.#readMs = startedMs;
    } catch (cause) {
      if (this.#ageMs <= TOKEN_CLIENTS_AGE_MS_MAX) return;
      throw new FsError('EAGAIN', 'no leader of the cluster says who may log in', { cause });
    }
  }
}
