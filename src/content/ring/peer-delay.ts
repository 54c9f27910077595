import { KIB } from '../../base/limits.ts';

/** Delays are those of so many bytes. A smaller transfer counts as this size. */
export const DELAY_UNIT_BYTES = 256 * KIB;
/** A peer is judged only by so much waiting. Sound processes and disks have shorter stalls. */
const WINDOW_BUSY_MS = 500;
/** With little work, a window ends after this time. */
const WINDOW_AGE_MS_MAX = 5_000;
/** The window of a slow peer also ends with so many answers, so that a few probes can clear it. */
const TRIAL_ANSWERS = 3;
/** After this time without a transfer, nothing is known of a peer. */
const FORGOTTEN_MS = 60_000;

/**
 * `done`: the block has arrived. `failed`: the peer has not answered, or could not do the work.
 * `dropped`: the caller has given up. `void`: the answer says nothing about the speed of the peer.
 */
export type Outcome = 'done' | 'failed' | 'dropped' | 'void';

interface Transfer {
  readonly bytes: number;
}

interface Ending {
  readonly nowMs: number;
  readonly outcome: Outcome;
  readonly movedBytes: number;
  /** The peer counts as slow. */
  readonly isOnTrial: boolean;
}

interface Window {
  /** Time in which at least one transfer was under way. */
  busyMs: number;
  /** Finished work, in DELAY_UNIT_BYTES. */
  units: number;
  answers: number;
}

export interface Figure {
  /** Time for DELAY_UNIT_BYTES. */
  readonly delayMs: number;
  /** At least `delayMs`. It includes a present window that is too short to judge by. */
  readonly worstMs: number;
  /** `delayMs` rests on WINDOW_BUSY_MS of waiting. */
  readonly isSure: boolean;
  readonly samples: number;
}

const unitsOf = (bytes: number): number => Math.max(1, bytes / DELAY_UNIT_BYTES);
const delayOf = ({ busyMs, units }: Window): number => busyMs / Math.max(1, units);
const emptyWindow = (): Window => ({ busyMs: 0, units: 0, answers: 0 });

/**
 * The delay of one peer: the time in which transfers waited for it, divided by the work that it has
 * finished. Unlike the duration of a call, that does not grow with the calls that are queued.
 */
export class PeerDelay {
  /** The oldest one is the first. */
  readonly #transfers = new Set<Transfer>();
  /** `#open` has the busy time up to this moment. */
  #countedMs = Number.NEGATIVE_INFINITY;
  #open = emptyWindow();
  #openedMs = 0;
  #closed: Window | undefined;
  bytesUnderWay = 0;
  /** Since the last finished transfer. */
  failures = 0;

  get isBusy(): boolean {
    return this.#transfers.size > 0;
  }

  idleMs(nowMs: number): number {
    return this.isBusy ? 0 : nowMs - this.#countedMs;
  }

  hasFailed(nowMs: number): boolean {
    return this.failures > 0 && this.idleMs(nowMs) < FORGOTTEN_MS;
  }

  begin(nowMs: number, bytes: number): Transfer {
    if (this.idleMs(nowMs) >= FORGOTTEN_MS) {
      this.#startWindow(nowMs, undefined);
      this.failures = 0;
    }
    if (!this.isBusy) this.#countedMs = nowMs;
    const transfer = { bytes };
    this.#transfers.add(transfer);
    this.bytesUnderWay += bytes;
    return transfer;
  }

  end(transfer: Transfer, { nowMs, outcome, movedBytes, isOnTrial }: Ending): void {
    const open = this.#open;
    if (!this.#transfers.delete(transfer)) return;
    this.bytesUnderWay -= transfer.bytes;
    if (outcome !== 'void' || this.isBusy) open.busyMs += nowMs - this.#countedMs;
    this.#countedMs = nowMs;
    if (outcome === 'failed') this.failures++;
    if (outcome === 'done') {
      open.units += unitsOf(movedBytes);
      open.answers++;
      this.failures = 0;
    }
    // A disk answers a group of writes at once. The rest of a group would make a window without
    // time.
    const isShortWindowOver =
      !this.isBusy &&
      open.answers > 0 &&
      (nowMs - this.#openedMs >= WINDOW_AGE_MS_MAX || (isOnTrial && open.answers >= TRIAL_ANSWERS));
    if (open.busyMs >= WINDOW_BUSY_MS || isShortWindowOver) this.#startWindow(nowMs, open);
  }

  /** Undefined if the peer has done no work yet, and no transfer waits for it. */
  figure(nowMs: number): Figure | undefined {
    if (this.idleMs(nowMs) >= FORGOTTEN_MS) return undefined;
    const present = this.#present(nowMs);
    const closed = this.#closed;
    if (closed === undefined && present.units === 0) return undefined;
    const worst = closed === undefined || delayOf(present) > delayOf(closed) ? present : closed;
    const judged = closed === undefined || present.busyMs >= WINDOW_BUSY_MS ? worst : closed;
    return {
      delayMs: delayOf(judged),
      worstMs: delayOf(worst),
      isSure: judged.busyMs >= WINDOW_BUSY_MS,
      samples: judged.answers,
    };
  }

  /** The open window, as if the oldest transfer were finished now. */
  #present(nowMs: number): Window {
    const [oldest] = this.#transfers;
    if (oldest === undefined) return this.#open;
    const { busyMs, units, answers } = this.#open;
    return { busyMs: busyMs + nowMs - this.#countedMs, units: units + unitsOf(oldest.bytes), answers };
  }

  #startWindow(nowMs: number, closed: Window | undefined): void {
    this.#closed = closed;
    this.#open = emptyWindow();
    this.#openedMs = nowMs;
  }
}
