import { type Deferred, deferred } from '../../../../../base/async.ts';
import type { TimerHandle, Timers } from '../../../../../ports/clock.ts';
import { LEASE_MARGIN_MS, LEASE_TTL_MS } from '../../../limits.ts';

/**
 * Keeps a new leader from acknowledging changes while clients may use leases of the former leader.
 * The new leader does not know these leases, so it cannot recall them.
 *
 * The grace period ends when the former leases have certainly run out. It ends earlier if all
 * sessions have said hello, because a client drops its cache before it says hello.
 *
 * Only the answers wait. The changes are applied meanwhile, so the log does not stand still during
 * a failover. A client with an old cache sees the tree before changes that no client was told of.
 * That is a legal order of events.
 */
export class GracePeriod {
  readonly #timer: TimerHandle;
  readonly #released: Deferred<void> = deferred();
  /** Sessions that have not said hello. Undefined: `expect` was not called yet. */
  #missing: Set<number> | undefined;
  /** Sessions that said hello, or ended. */
  readonly #early = new Set<number>();
  #over = false;

  /**
   * The time counts from now. The former leader granted its last lease before, because it granted
   * none without a quorum.
   */
  constructor(components: { readonly timers: Timers }) {
    this.#timer = components.timers.after(LEASE_TTL_MS + LEASE_MARGIN_MS, () => this.#release());
  }

  /** Sets the sessions that must say hello: those of the state machine. */
  expect(sessions: Iterable<number>): void {
    if (this.#over) return;
    this.#missing = new Set(sessions);
    for (const session of this.#early) this.#missing.delete(session);
    if (this.#missing.size === 0) this.#release();
  }

  /** A session has said hello, or has ended. */
  heard(session: number): void {
    if (this.#over) return;
    this.#early.add(session);
    this.#missing?.delete(session);
    if (this.#missing?.size === 0) this.#release();
  }

  /** Resolves when changes may be acknowledged. Undefined: now. */
  wait(): Promise<void> | undefined {
    return this.#over ? undefined : this.#released.promise;
  }

  /** Ends all waits. After a wait, callers must check that this server still leads. */
  close(): void {
    this.#release();
  }

  #release(): void {
    this.#over = true;
    this.#timer.cancel();
    this.#early.clear();
    this.#missing = undefined;
    this.#released.resolve();
  }
}
