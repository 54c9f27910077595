import type { KnownPast } from '../../ports/meta-service.ts';
import type { MetaCache } from './meta-cache.ts';
import type { SleepClock } from './sleep-clock.ts';

/**
 * The cached part of the tree as it was when the lease ended. It answers reads that may be stale,
 * until it is `staleMsMax` old.
 *
 * While the lease holds, the cache equals the state of the leader, with one exception: a commit of
 * this client may have been applied, and its answer is still under way. So the age counts from the
 * end of the lease, or from the sending of the oldest unanswered commit if that was earlier.
 */
export class PastTree {
  readonly #clock: SleepClock;
  readonly #staleMsMax: number;
  /** Sending times of the unanswered commits. Oldest first. */
  readonly #sent = new Set<{ readonly ms: number }>();
  #past: { readonly cache: MetaCache; readonly asOfMs: number } | undefined;

  constructor(clock: SleepClock, staleMsMax: number) {
    this.#clock = clock;
    this.#staleMsMax = staleMsMax;
  }

  /** A commit is sent. The returned function is to be called when its outcome is known. */
  sending(): () => void {
    const sent = { ms: this.#clock.nowMs() };
    this.#sent.add(sent);
    return () => this.#sent.delete(sent);
  }

  /** Takes all rows out of `cache`, whose lease has ended at `endMs`. */
  keep(cache: MetaCache, endMs: number): void {
    const [oldest] = this.#sent;
    this.#past = { cache: cache.moveRows(), asOfMs: Math.min(endMs, oldest?.ms ?? endMs) };
  }

  /** This client has changed inodes, and its users must not see the state before that again. */
  changed(inos: readonly number[]): void {
    this.#past?.cache.recall(inos.map((ino) => ({ ino, version: 0, dataChanged: true, removed: false })));
  }

  forget(): void {
    this.#past = undefined;
  }

  read(): KnownPast | undefined {
    const past = this.#past;
    if (past === undefined) return undefined;
    if (this.#clock.nowMs() - past.asOfMs <= this.#staleMsMax) return past.cache;
    this.forget();
    return undefined;
  }
}
