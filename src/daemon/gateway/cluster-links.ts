import { randomBytes } from 'node:crypto';
import { defined } from '../../base/assert.ts';
import { FsError } from '../../base/errno.ts';
import { LruMap } from '../../base/lru-map.ts';
import type { LinkState, Links, LinksRequest, NewLink } from '../../gen/ringfs/v1/admin.ts';
import type { SharedLink } from '../../gen/ringfs/v1/namespace.ts';
import type { Login } from '../../gen/ringfs/v1/on_behalf.ts';
import type { ClusterKey } from '../../io/tls/cluster-key.ts';
import type { KeyRing } from '../../io/tls/key-ring.ts';
import type { Timers } from '../../ports/clock.ts';
import type { LinkRecords, OpenLink, OwnLink } from '../../protocols/http/links/link-records.ts';
import type { Tokens } from '../../protocols/http/login.ts';
import { TOKEN_CLIENTS_AGE_MS } from '../limits.ts';

/** Links whose state is remembered. A further one only costs a request to the leader. */
const KNOWN_MAX = 1_000;
const ID_BYTES = 8;

interface ClusterLinksComponents {
  readonly keys: Pick<KeyRing, 'clusterKey'>;
  readonly tokens: Tokens;
  readonly timers: Timers;
  /** Throws FsError if the leader refuses, and another error if none answers in time. */
  readonly ask: (request: LinksRequest) => Promise<Links>;
}

const hasLink = (state: LinkState): state is LinkState & OwnLink => state.link !== undefined;

/**
 * The key of the cluster proves the secret of a link, so a wrong one costs no request. The leader
 * says whether the link is open, and is asked again after TOKEN_CLIENTS_AGE_MS.
 */
export class ClusterLinks implements LinkRecords {
  readonly #c: ClusterLinksComponents;
  readonly #known = new LruMap<string, { readonly askedMs: number; readonly answer: Promise<Links> }>(
    KNOWN_MAX,
  );

  constructor(components: ClusterLinksComponents) {
    this.#c = components;
  }

  async make(login: Login, wanted: Omit<NewLink, 'id' | 'issuer'>): Promise<OwnLink> {
    const value = { ...wanted, id: randomBytes(ID_BYTES).toString('hex'), issuer: this.#key.fingerprint };
    const made = (await this.#ask({ login, ask: { $case: 'add', value } })).links.find(hasLink);
    if (made === undefined) throw new FsError('ENOENT');
    return made;
  }

  async list(login: Login): Promise<readonly OwnLink[]> {
    const { links, lost } = await this.#ask({ login, ask: undefined });
    return [...lost, ...links].filter(hasLink).sort((a, b) => a.link.createdSec - b.link.createdSec);
  }

  async revoke(login: Login, id: string): Promise<void> {
    await this.#ask({ login, ask: { $case: 'revoke', value: id } }).finally(() => this.#known.delete(id));
  }

  async open(secret: string, { isOutdated = false } = {}): Promise<OpenLink | undefined> {
    const { keys, tokens, timers } = this.#c;
    const id = keys.clusterKey?.linkOfSecret(secret);
    if (id === undefined) return undefined;
    let known = this.#known.get(id);
    if (known === undefined || isOutdated || timers.nowMs() - known.askedMs > TOKEN_CLIENTS_AGE_MS) {
      known = { askedMs: timers.nowMs(), answer: this.#ask({ ask: { $case: 'find', value: id } }) };
      this.#known.set(id, known);
    }
    const { links, lost, nowMs } = await known.answer;
    // The clock of the leader judges the expiry.
    const latestMs = nowMs + timers.nowMs() - known.askedMs;
    // A link that has lost its file may be in the middle of a save.
    const state = [...links, ...lost].find(
      ({ link }) => link?.id === id && latestMs < link.expiresSec * 1000,
    );
    if (state?.link === undefined) return undefined;
    const { maker: name, keyId } = state.link;
    const maker = await tokens.find(keys.clusterKey?.tokenOf({ role: 'client', name, keyId }) ?? '');
    // That request may have told of the end of the old key.
    if (keys.clusterKey?.linkOfSecret(secret) === undefined) return undefined;
    return maker && { ...state, identity: maker.identity };
  }

  secretOf({ id, issuer }: SharedLink): string {
    return (this.#key.singles.find(({ fingerprint }) => fingerprint === issuer) ?? this.#key).secretOfLink(
      id,
    );
  }

  get #key(): ClusterKey {
    return defined(this.#c.keys.clusterKey, 'a login needs the key of the cluster');
  }

  #ask(request: LinksRequest): Promise<Links> {
    return this.#c.ask(request).catch((cause: unknown) => {
      throw cause instanceof FsError
        ? cause
        : new FsError('EAGAIN', 'no leader of the cluster answers', { cause });
    });
  }
}
