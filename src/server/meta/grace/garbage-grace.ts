import { Chore } from '../../../ports/chore.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { GC_GRACE_FULL_MS, GC_ROUND_INTERVAL_MS } from '../limits.ts';
import type { Replica } from '../replica/replica.ts';
import { type AgedIndex, IndexHistory } from './index-history.ts';

/** The other members are asked for their grace periods this often. */
const ASK_INTERVAL_MS = 10_000;
/** A crash lengthens the grace period by at most this time. */
const SAVE_INTERVAL_MS = 60_000;

/** What a metadata server remembers of the grace period over a restart. */
export interface StoredGrace {
  /** The periods that operators have chosen, by server. */
  readonly chosenMs: Readonly<Record<string, number>>;
  readonly history: readonly AgedIndex[];
}

export interface GarbageGraceComponents {
  readonly replica: Pick<Replica, 'id' | 'members' | 'appliedIndex'>;
  readonly timers: Timers;
  readonly logger: Logger;
  /** The period chosen for the server `id`; undefined if none is. Rejects if it does not answer. */
  readonly askChosenMs: (id: string, address: string) => Promise<number | undefined>;
  readonly save: (stored: StoredGrace) => Promise<void>;
}

export interface GarbageGraceOptions {
  /** The period that the operator has chosen for this server. */
  readonly chosenMs: number | undefined;
  readonly stored: StoredGrace | undefined;
}

/**
 * How long blocks without references are kept, and how old they are. Every metadata server keeps
 * track, so a period of weeks outlives leaders and restarts.
 *
 * Every doubt lengthens the period. The longest choice of any member holds, also while that member
 * is down. Ages count only the time in which this server ran, so no wall clock can shorten them.
 */
export class GarbageGrace {
  readonly history: IndexHistory;
  readonly #c: GarbageGraceComponents;
  readonly #chosenMs: Map<string, number>;
  readonly #askedMs = new Map<string, number>();
  /** Members that have answered once, or have failed to. */
  readonly #tried = new Set<string>();
  #releasedIndex = -1;
  #savedMs = Number.NEGATIVE_INFINITY;
  #saving: Promise<void> = Promise.resolve();
  /** The stored choices; undefined while nothing is stored. */
  #savedChoices: string | undefined;
  #chore: Chore | undefined;

  constructor(components: GarbageGraceComponents, { chosenMs, stored }: GarbageGraceOptions) {
    const { replica, timers, logger } = components;
    this.#c = components;
    this.history = new IndexHistory(timers.nowMs(), stored?.history);
    this.#chosenMs = new Map(Object.entries(stored?.chosenMs ?? {}));
    this.#savedChoices = stored && JSON.stringify(stored.chosenMs);
    const beforeMs = this.#chosenMs.get(replica.id);
    if (beforeMs !== undefined && (chosenMs ?? 0) < beforeMs) {
      logger.warn({ beforeMs, chosenMs }, '--gc-grace is shorter than at the last start, or missing');
    }
    this.#choose(replica.id, chosenMs);
  }

  /** The longest period that an operator has chosen for a member. Undefined if there is none. */
  get chosenMs(): number | undefined {
    const { replica } = this.#c;
    const ids = [replica.id, ...replica.members().map(({ id }) => id)];
    const chosen = ids.flatMap((id) => this.#chosenMs.get(id) ?? []);
    return chosen.length === 0 ? undefined : Math.max(...chosen);
  }

  /** False until each member was asked for its choice. Nothing is due before that. */
  get known(): boolean {
    const { replica } = this.#c;
    return replica.members().every(({ id }) => id === replica.id || this.#tried.has(id));
  }

  /** An operator has ended the grace period of the blocks that were condemned up to this index. */
  get releasedIndex(): number {
    return this.#releasedIndex;
  }

  start(): void {
    const failure = 'the ages of deleted data were not noted';
    this.#chore = new Chore(this.#c, { intervalMs: GC_ROUND_INTERVAL_MS, failure, run: () => this.#note() });
    this.#chore.soon();
  }

  #note(): void {
    const { replica, timers } = this.#c;
    const nowMs = timers.nowMs();
    this.history.note(nowMs, replica.appliedIndex());
    for (const { id, address } of replica.members()) if (id !== replica.id) this.#ask(id, address, nowMs);
    const changed = this.#choices() !== this.#savedChoices;
    if (changed || nowMs - this.#savedMs >= SAVE_INTERVAL_MS) this.#save();
  }

  async stop(): Promise<void> {
    if (this.#chore === undefined) return;
    void this.#chore.stop();
    this.#chore = undefined;
    this.#save();
    await this.#saving;
  }

  /**
   * Ends the grace period of the blocks that have been without references for `olderThanMs`. Reads
   * may still use the youngest of them, so it waits until these are GC_GRACE_FULL_MS old.
   */
  async release(olderThanMs: number): Promise<void> {
    const { replica, timers, logger } = this.#c;
    this.history.note(timers.nowMs(), replica.appliedIndex());
    const index = this.history.before(timers.nowMs() - olderThanMs) ?? -1;
    logger.warn({ olderThanMs, index }, 'an operator ends the grace period of deleted data');
    const readsMs = Math.min(GC_GRACE_FULL_MS, this.chosenMs ?? GC_GRACE_FULL_MS);
    if (olderThanMs < readsMs) await timers.sleep(readsMs - olderThanMs);
    this.#releasedIndex = Math.max(this.#releasedIndex, index);
  }

  #ask(id: string, address: string, nowMs: number): void {
    if (nowMs - (this.#askedMs.get(id) ?? Number.NEGATIVE_INFINITY) < ASK_INTERVAL_MS) return;
    this.#askedMs.set(id, nowMs);
    void this.#c
      .askChosenMs(id, address)
      .then(
        (chosenMs) => this.#choose(id, chosenMs),
        (error: unknown) => {
          this.#c.logger.debug({ err: error, id }, 'a member did not tell its grace period');
          // It may be about to start, with a longer period.
          this.#askedMs.delete(id);
        },
      )
      .finally(() => this.#tried.add(id));
  }

  #choose(id: string, chosenMs: number | undefined): void {
    if (chosenMs === undefined) this.#chosenMs.delete(id);
    else this.#chosenMs.set(id, chosenMs);
  }

  #choices(): string {
    return JSON.stringify(Object.fromEntries(this.#chosenMs));
  }

  /** The default period is short, and needs no memory. */
  #save(): void {
    if (this.#chosenMs.size === 0 && this.#savedChoices === undefined) return;
    const { timers, save, logger } = this.#c;
    this.#savedMs = timers.nowMs();
    this.#savedChoices = this.#choices();
    const stored = {
      chosenMs: Object.fromEntries(this.#chosenMs),
      history: this.history.ages(this.#savedMs),
    };
    this.#saving = this.#saving
      .then(() => save(stored))
      .catch((error: unknown) => logger.warn({ err: error }, 'the ages of deleted data could not be stored'));
  }
}
