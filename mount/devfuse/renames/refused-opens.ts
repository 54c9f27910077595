import { LruMap } from '../../../src/base/lru-map.ts';
import { DurableMap } from '../../../src/client/state/durable.ts';
import type { IntentLog } from '../../../src/client/state/intent-log.ts';
import type { Timers } from '../../../src/ports/clock.ts';

/** Refusals that are remembered. A thread that ends leaves its record behind. */
const REFUSALS_MAX = 1024;
/** An OPEN of a hidden thread within this time after a refused one may be its repetition. */
const REPETITION_MS_MAX = 5_000;

/**
 * Decides which OPEN of a file's alias gets ESTALE, so that the call finds the file itself.
 *
 * Linux repeats open(2) only once (do_filp_open), so no call may be refused twice. Its repetition
 * can reach another worker. The intent log therefore has a record for each refused thread.
 */
export class RefusedOpens {
  readonly #timers: Pick<Timers, 'nowMs'>;
  readonly #byThread: DurableMap<'REFUSED_OPEN'>;
  /** The time of each refusal of a hidden thread, by the key of the name. */
  readonly #byName = new LruMap<string, number>(REFUSALS_MAX);
  #inheritedMs = Number.NEGATIVE_INFINITY;

  constructor(timers: Pick<Timers, 'nowMs'>, intents?: IntentLog) {
    this.#timers = timers;
    this.#byThread = new DurableMap(intents, 'REFUSED_OPEN', 'thread');
    if (intents?.isInherited === true) this.#inheritedMs = timers.nowMs();
  }

  /** A request has arrived that no path walk sends. A successor gets an open request again. */
  asked(thread: number, unique: number): void {
    const refusal = this.#byThread.size === 0 ? undefined : this.#byThread.get(thread);
    if (refusal === undefined || refusal.refused === unique) return;
    refusal.repeated ??= unique;
    if (refusal.repeated !== unique) this.#byThread.delete(thread);
  }

  /** Whether the thread walks the path of a refused open(2) again. */
  isRepeating(thread: number): boolean {
    const refusal = this.#byThread.get(thread);
    return refusal !== undefined && refusal.repeated === undefined;
  }

  refuses(thread: number, unique: number): boolean {
    const refusal = this.#byThread.get(thread);
    if (refusal !== undefined) return refusal.refused === unique;
    if (this.#byThread.size === REFUSALS_MAX) this.#byThread.delete(this.#byThread.values()[0]!.thread);
    this.#byThread.set(thread, { refused: unique });
    return true;
  }

  /** For the threads of other PID namespaces, which all have the number 0. */
  refusesHidden(key: string): boolean {
    const nowMs = this.#timers.nowMs();
    if (nowMs < (this.#byName.peek(key) ?? this.#inheritedMs) + REPETITION_MS_MAX) return false;
    this.#byName.set(key, nowMs);
    return true;
  }
}
