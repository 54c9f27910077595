import dns from 'node:dns';
import { deferred } from '../../base/async.ts';
import type { Timers } from '../../ports/clock.ts';
import { SystemTimers } from './system-timers.ts';

/** glibc waits 5 s for each dead name server (resolv.conf(5)). This covers two of them. */
const FIRST_ANSWER_WAIT_MS = 12_000;
/** After this wait for a new answer, the last one is used. */
const NEXT_ANSWER_WAIT_MS = 100;
/** An answer is used this long without a new look-up, or twice as long as its look-up took. */
const FRESH_MS_MIN = 1_000;
/** Names that are remembered. A cluster has far fewer servers. */
const HOSTS_MAX = 4_096;

/** A name has no known IP address. The message is for people. */
export class DnsError extends Error {
  override readonly name = 'DnsError';
}

/** Resolves with the IP addresses of a host name. */
export type LookUp = (host: string) => Promise<readonly string[]>;

interface Host {
  /** The last addresses that were found. An error only if none ever was. */
  answer: readonly string[] | DnsError | undefined;
  freshUntilMs: number;
  /** Set while a look-up runs. Resolves when callers stop waiting for it. */
  waited: Promise<void> | undefined;
}

/**
 * The IP addresses of host names. Only the first look-up of a name is waited for. Later, a slow or
 * failing name server costs at most NEXT_ANSWER_WAIT_MS, and the last addresses stay in use.
 *
 * Each name has at most one look-up at a time. getaddrinfo(3) cannot be cancelled, and occupies a
 * thread of the pool that also serves the disk.
 */
export class HostNames {
  readonly #timers: Timers;
  readonly #lookUp: LookUp;
  readonly #hosts = new Map<string, Host>();

  constructor(timers: Timers, lookUp: LookUp) {
    this.#timers = timers;
    this.#lookUp = lookUp;
  }

  /** Resolves with at least one address. Throws DnsError. */
  async addressesOf(name: string): Promise<readonly string[]> {
    const host = this.#host(name);
    if (host.waited === undefined && this.#timers.nowMs() >= host.freshUntilMs) this.#refresh(name, host);
    await host.waited;
    host.answer ??= new DnsError(`DNS has not answered for ${name} within ${FIRST_ANSWER_WAIT_MS / 1000} s`);
    if (host.answer instanceof DnsError) throw host.answer;
    return host.answer;
  }

  /** Whether callers wait for the first answer about `name`. */
  isPending(name: string): boolean {
    const host = this.#hosts.get(name);
    return host !== undefined && host.answer === undefined;
  }

  #host(name: string): Host {
    const host = this.#hosts.get(name) ?? { answer: undefined, freshUntilMs: 0, waited: undefined };
    if (!this.#hosts.has(name) && this.#hosts.size >= HOSTS_MAX) this.#hosts.clear();
    this.#hosts.set(name, host);
    return host;
  }

  #refresh(name: string, host: Host): void {
    const timers = this.#timers;
    const startMs = timers.nowMs();
    const waited = deferred();
    const waitMs = host.answer === undefined ? FIRST_ANSWER_WAIT_MS : NEXT_ANSWER_WAIT_MS;
    const timer = timers.after(waitMs, () => waited.resolve());
    host.waited = waited.promise;
    void this.#ask(name).then((answer) => {
      if (!(answer instanceof DnsError && Array.isArray(host.answer))) host.answer = answer;
      const nowMs = timers.nowMs();
      const freshMs = answer instanceof DnsError ? 0 : 2 * (nowMs - startMs);
      host.freshUntilMs = nowMs + Math.max(FRESH_MS_MIN, freshMs);
      host.waited = undefined;
      timer.cancel();
      waited.resolve();
    });
  }

  async #ask(name: string): Promise<readonly string[] | DnsError> {
    const unknown = `DNS does not know the name ${name}`;
    try {
      const addresses = await this.#lookUp(name);
      return addresses.length > 0 ? addresses : new DnsError(unknown);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const failed = `DNS has failed for ${name} (${code ?? message})`;
      return new DnsError(code === 'ENOTFOUND' ? unknown : failed, { cause: error });
    }
  }
}

/** Shared by all connections of this process. */
export const hostNames = new HostNames(new SystemTimers(), async (host) =>
  (await dns.promises.lookup(host, { all: true })).map(({ address }) => address),
);
