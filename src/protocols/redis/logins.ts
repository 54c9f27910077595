import { isDeepStrictEqual } from 'node:util';
import type { Audit } from '../../ports/audit.ts';
import type { Timers } from '../../ports/clock.ts';
import type { TokenRights, Tokens } from '../http/login.ts';
import { LOGIN_CHECK_MS, LOGIN_IDLE_MS_MAX } from './limits.ts';

export interface LoginsComponents {
  readonly tokens: Tokens;
  readonly timers: Timers;
  readonly audit: Audit;
}

/** What the connections of one token share. */
export interface Login<Parts> {
  /** They are replaced when the rights of the token change. */
  readonly parts: Parts;
  /** `end` is called when the token is no longer valid, also if that has happened already. */
  join(end: () => void): void;
  leave(end: () => void): void;
}

export interface Opened<Parts> {
  readonly parts: Parts;
  /** Ends the work in the background. Never rejects. */
  stop(): Promise<void>;
}

class LiveLogin<Parts> implements Login<Parts> {
  readonly connections = new Set<() => void>();
  rights: TokenRights;
  opened: Opened<Parts>;
  usedMs: number;
  #hasEnded = false;

  constructor(rights: TokenRights, opened: Opened<Parts>, nowMs: number) {
    this.rights = rights;
    this.opened = opened;
    this.usedMs = nowMs;
  }

  get parts(): Parts {
    return this.opened.parts;
  }

  join(end: () => void): void {
    if (this.#hasEnded) end();
    else this.connections.add(end);
  }

  leave(end: () => void): void {
    this.connections.delete(end);
  }

  end(): Promise<void> {
    this.#hasEnded = true;
    for (const end of this.connections) end();
    return this.opened.stop();
  }
}

/** The tokens that are in use. Each is checked again and again, so that a revoked one ends. */
export class Logins<Parts> {
  readonly #c: LoginsComponents;
  readonly #open: (rights: TokenRights) => Opened<Parts>;
  /** By the token. The cluster limits their number. */
  readonly #live = new Map<string, LiveLogin<Parts>>();
  readonly #following = new Set<Promise<void>>();
  readonly #stopping = new AbortController();

  constructor(components: LoginsComponents, open: (rights: TokenRights) => Opened<Parts>) {
    this.#c = components;
    this.#open = open;
  }

  /** Undefined unless `token` is a valid one of `name`. Throws FsError EAGAIN. */
  async find(name: string, token: string, peer: string): Promise<Login<Parts> | undefined> {
    const { tokens, timers, audit } = this.#c;
    const rights = await tokens.find(token);
    if (rights?.name !== name || this.#stopping.signal.aborted) {
      const [who, reason] = [tokens.ownerOf?.(token), 'wrong name, password or token'];
      audit.note({ action: 'login', target: 'redis', outcome: 'refused', who, from: peer, reason });
      return undefined;
    }
    const known = this.#live.get(token);
    if (known !== undefined) {
      known.usedMs = timers.nowMs();
      await this.#give(known, rights);
      return known;
    }
    const login = new LiveLogin(rights, this.#open(rights), timers.nowMs());
    this.#live.set(token, login);
    const following = this.#follow(token, login).finally(() => this.#following.delete(following));
    this.#following.add(following);
    return login;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#following);
  }

  /** Never rejects. A token also ends if no leader has confirmed it for a long time. */
  async #follow(token: string, login: LiveLogin<Parts>): Promise<void> {
    const { tokens, timers } = this.#c;
    while (timers.nowMs() - login.usedMs < LOGIN_IDLE_MS_MAX) {
      const rights = await timers
        .sleep(LOGIN_CHECK_MS, this.#stopping.signal)
        .then(() => tokens.find(token))
        .catch(() => undefined);
      if (rights === undefined) break;
      if (login.connections.size > 0) login.usedMs = timers.nowMs();
      await this.#give(login, rights);
    }
    this.#live.delete(token);
    await login.end();
  }

  async #give(login: LiveLogin<Parts>, rights: TokenRights): Promise<void> {
    if (isDeepStrictEqual(login.rights, rights)) return;
    const { opened } = login;
    login.rights = rights;
    login.opened = this.#open(rights);
    await opened.stop();
  }
}
