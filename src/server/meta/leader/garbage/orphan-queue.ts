import { Backoff } from '../../../../base/backoff.ts';
import { ORPHAN_QUEUE_MAX, ORPHAN_RETRY_MS_MAX, ORPHAN_ROUND_INTERVAL_MS } from '../../limits.ts';

const RETRY_PAUSE = { minMs: ORPHAN_ROUND_INTERVAL_MS, maxMs: ORPHAN_RETRY_MS_MAX };

interface Held {
  readonly dueMs: number;
  readonly backoff: Backoff;
}

/**
 * Unlinked inodes that wait for their deletion. New ones are due at once. An inode that a client
 * has open is due again after a pause, which doubles each time.
 */
export class OrphanQueue {
  readonly #max: number;
  readonly #fresh = new Set<number>();
  readonly #held = new Map<number, Held>();
  /** Those of both kinds about which the clients are being asked. */
  readonly #asked = new Set<number>();

  constructor(max: number = ORPHAN_QUEUE_MAX) {
    this.#max = max;
  }

  get size(): number {
    return this.#fresh.size + this.#held.size;
  }

  has(ino: number): boolean {
    return this.#held.has(ino) || this.#fresh.has(ino);
  }

  /** Returns false if the queue is full. */
  add(ino: number): boolean {
    if (this.has(ino)) return true;
    if (this.size >= this.#max) return false;
    this.#fresh.add(ino);
    return true;
  }

  /** Whether a scan for inodes that did not fit is worth its cost. */
  get hasRoom(): boolean {
    return this.size <= this.#max / 2;
  }

  /** Up to `limit` inodes that are due. They stay in the queue until `done`. */
  due(nowMs: number, limit: number): number[] {
    const out: number[] = [];
    for (const ino of this.#fresh) {
      if (out.length >= limit) return out;
      if (!this.#asked.has(ino)) out.push(ino);
    }
    for (const [ino, held] of this.#held) {
      if (out.length >= limit) return out;
      if (held.dueMs <= nowMs && !this.#asked.has(ino)) out.push(ino);
    }
    return out;
  }

  /** An inode is not due while the clients are asked about it. */
  setAsked(ino: number, asked: boolean): void {
    if (asked) this.#asked.add(ino);
    else this.#asked.delete(ino);
  }

  /** A client has the inode open. It is due again after a pause. */
  retryLater(ino: number, nowMs: number): void {
    this.#fresh.delete(ino);
    const backoff = this.#held.get(ino)?.backoff ?? new Backoff(RETRY_PAUSE);
    this.#held.delete(ino);
    this.#held.set(ino, { dueMs: nowMs + backoff.nextMs(), backoff });
  }

  done(ino: number): void {
    this.#fresh.delete(ino);
    this.#held.delete(ino);
  }
}
