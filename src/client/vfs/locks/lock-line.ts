import type { Ino } from '../../../base/ids.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { conflicts, type Lock } from '../../../core/namespace/locks/ranges.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { LockRequest } from '../../../ports/file-system.ts';
import { LOCK_LINE_MS, LOCK_OWNERS_MAX } from '../limits.ts';
import { type LockOwners, lockOf } from './lock-owners.ts';

/** A file is busy after so many waiting requests, each within LOCK_LINE_MS of the one before. */
export const BUSY_LOCKS_MIN = 8;

export interface LockLineComponents {
  readonly timers: Timers;
  readonly owners: Pick<LockOwners, 'get' | 'ofInode'>;
}

interface Entry {
  readonly passed: Promise<void> | undefined;
  leave(): void;
}

interface Place {
  readonly request: LockRequest;
  readonly lock: Lock;
  /** Lets the request go on. Undefined once it has. */
  pass: (() => void) | undefined;
}

/**
 * In a busy file, holds a waiting request back while another process of this mount has the lock.
 * Otherwise the cluster would always have a waiter, and the mount could never decide about the
 * locks itself.
 *
 * The line grants nothing, so a wrong guess costs only time. A request leaves it after LOCK_LINE_MS
 * at the latest. So the cluster still sees long waits, and finds deadlocks.
 */
export class LockLine {
  readonly #c: LockLineComponents;
  /** The requests in progress, in the order of their arrival. */
  readonly #places = new Map<Ino, Set<Place>>();
  /** The requests that have ended in a row. */
  readonly #runs = new LruMap<Ino, { readonly requests: number; readonly lastMs: number }>(LOCK_OWNERS_MAX);
  #entries = 0;

  constructor(components: LockLineComponents) {
    this.#c = components;
  }

  /**
   * The request may be sent when `passed` resolves, or at once if that is undefined. `leave` must
   * be called when the request has ended. Undefined: the request needs no place.
   */
  enter(ino: Ino, request: LockRequest): Entry | undefined {
    if (request.type === 'unlock' || this.#hasLocks(ino, request)) return undefined;
    // No owner has a negative number.
    const lock = lockOf(request, -++this.#entries);
    const places = this.#places.get(ino) ?? new Set();
    const place: Place = { request, lock, pass: undefined };
    this.#places.set(ino, places.add(place));
    const leave = (): void => {
      place.pass?.();
      places.delete(place);
      if (places.size === 0) this.#places.delete(ino);
      this.#runs.set(ino, { requests: this.#runOf(ino) + 1, lastMs: this.#c.timers.nowMs() });
    };
    const waits = this.#runOf(ino) >= BUSY_LOCKS_MIN && this.#blocked(ino, places).has(place);
    return { passed: waits ? this.#wait(place) : undefined, leave };
  }

  /** An owner with locks may be in the way of those before it, so it does not wait here. */
  #hasLocks(ino: Ino, { flock, owner }: LockRequest): boolean {
    return (this.#c.owners.get(ino, flock, owner)?.held.length ?? 0) > 0;
  }

  #runOf(ino: Ino): number {
    const run = this.#runs.peek(ino);
    return run !== undefined && this.#c.timers.nowMs() - run.lastMs <= LOCK_LINE_MS ? run.requests : 0;
  }

  /** Locks of the inode may have been released. */
  changed(ino: Ino): void {
    const places = this.#places.get(ino);
    if (places === undefined || ![...places].some(({ pass }) => pass !== undefined)) return;
    const blocked = this.#blocked(ino, places);
    for (const place of places) if (!blocked.has(place)) place.pass?.();
  }

  /** As in the cluster, a request that cannot get its lock does not block those behind it. */
  #blocked(ino: Ino, places: Iterable<Place>): Set<Place> {
    const blocked = new Set<Place>();
    const taken = this.#c.owners.ofInode(ino).flatMap(({ held }) => held);
    for (const place of places) {
      if (this.#hasLocks(ino, place.request)) continue;
      if (taken.some((lock) => conflicts(lock, place.lock))) blocked.add(place);
      else taken.push(place.lock);
    }
    return blocked;
  }

  #wait(place: Place): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#c.timers.after(LOCK_LINE_MS, () => place.pass?.());
      place.pass = (): void => {
        place.pass = undefined;
        timer.cancel();
        resolve();
      };
    });
  }
}
