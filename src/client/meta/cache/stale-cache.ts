import type { StaleTree } from '../../../ports/meta-service.ts';
import type { SleepClock } from '../connection/sleep-clock.ts';
import type { MetaCache } from './meta-cache.ts';

/**
 * The cached part of the tree as it was when the lease ended. It answers reads that may be stale,
 * until it is `staleMsMax` old.
 *
 * While the lease holds, the cache equals the state of the leader, with one exception: a commit of
 * this client may have been applied, and its answer is still under way. So the age counts from the
 * end of the lease, or from the sending of the oldest unanswered commit if that was earlier.
 */
export class StaleCache {
  readonly #clock: SleepClock;
  readonly #staleMsMax: number;
  /** Sending times of the unanswered commits. Oldest first. */
  readonly #sent = new Set<{ readonly ms: number }>();
  #kept: { readonly cache: MetaCache; readonly asOfMs: number } | undefined;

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
    this.#kept = { cache: cache.moveRows(), asOfMs: Math.min(endMs, oldest?.ms ?? endMs) };
  }

  /** This client has changed inodes, and its users must not see the state before that again. */
  changed(inos: readonly number[]): void {
    this.#kept?.cache.recall(inos.map((ino) => ({ ino, version: 0, dataChanged: true, removed: false })));
  }

  forget(): void {
    this.#kept = undefined;
  }

  read(): StaleTree | undefined {
    const kept = this.#kept;
    if (kept === undefined) return undefined;
    if (this.#clock.nowMs() - kept.asOfMs <= this.#staleMsMax) return kept.cache;
    this.forget();
    return undefined;
  }
}
