import { defined } from '../../../base/assert.ts';
import type { LockEntry, LockRow } from '../../../gen/ringfs/v1/rows.ts';
import { lockKey, lockWaiterKey } from '../keys.ts';
import { LOCK, LOCK_WAITER } from '../rows.ts';
import type { LockGrant, Rows } from '../types.ts';
import {
  conflicts,
  type Lock,
  type LockHolder,
  rangeMessage,
  rangeOf,
  withLock,
  withoutRange,
} from './ranges.ts';

/**
 * The held locks and waiting requests of one inode, read from its row. `store` writes them back.
 */
export class InodeLocks {
  readonly #rows: Rows;
  readonly ino: number;
  held: readonly Lock[];
  /** Waiting requests, oldest first. */
  waiting: readonly Lock[];

  constructor(rows: Rows, ino: number) {
    this.#rows = rows;
    this.ino = ino;
    const row = rows.read(lockKey(ino), LOCK);
    this.held = row === undefined ? [] : row.held.map(lockOf);
    this.waiting = row === undefined ? [] : row.waiting.map(lockOf);
  }

  store(index: number): void {
    if (this.held.length === 0 && this.waiting.length === 0) this.#rows.del(lockKey(this.ino));
    else {
      const row: LockRow = {
        held: this.held.map(entryOf),
        waiting: this.waiting.map(entryOf),
        version: index,
      };
      this.#rows.write(lockKey(this.ino), LOCK, row);
    }
  }

  concerns(session: number): boolean {
    const ofSession = (lock: Lock): boolean => lock.session === session;
    return this.held.some(ofSession) || this.waiting.some(ofSession);
  }

  blockers(wanted: Lock): Lock[] {
    return this.held.filter((lock) => conflicts(lock, wanted));
  }

  hold(lock: Lock): void {
    this.held = withLock(this.held, lock);
  }

  release(range: LockHolder & Pick<Lock, 'first' | 'last'>): void {
    this.held = withoutRange(this.held, range);
  }

  /**
   * Appends a request to the queue. Requests of fcntl(2) are also indexed for the deadlock search.
   * As in Linux, there is no such search for flock(2).
   */
  enqueue(lock: Lock): void {
    this.waiting = [...this.waiting, lock];
    if (lock.flock) return;
    const key = lockWaiterKey(lock.session, lock.owner);
    const inos = this.#rows.read(key, LOCK_WAITER)?.inos ?? [];
    if (!inos.includes(this.ino)) this.#rows.write(key, LOCK_WAITER, { inos: [...inos, this.ino] });
  }

  /** Removes requests from the queue and from the index of the deadlock search. */
  dequeue(gone: ReadonlySet<Lock>): void {
    if (gone.size === 0) return;
    this.waiting = this.waiting.filter((lock) => !gone.has(lock));
    for (const lock of gone) {
      if (lock.flock || this.waiting.some((other) => !other.flock && isOwner(other, lock))) continue;
      const key = lockWaiterKey(lock.session, lock.owner);
      const inos = (this.#rows.read(key, LOCK_WAITER)?.inos ?? []).filter((ino) => ino !== this.ino);
      if (inos.length === 0) this.#rows.del(key);
      else this.#rows.write(key, LOCK_WAITER, { inos });
    }
  }

  /**
   * Grants waiting requests after a lock was released or weakened, oldest first. A request that
   * still conflicts does not block the requests behind it. Otherwise two threads of one owner could
   * wait for each other.
   */
  grant(grants: LockGrant[]): void {
    for (let again = true; again; ) {
      again = false;
      const granted = new Set<Lock>();
      for (const lock of this.waiting) {
        if (this.blockers(lock).length > 0) continue;
        // A shared lock that replaces an exclusive one of the same owner may allow older requests.
        // So the queue is searched again.
        again ||= !lock.exclusive && this.held.some((own) => own.exclusive && isOwner(own, lock));
        this.hold(lock);
        granted.add(lock);
        grants.push({ session: lock.session, ino: this.ino, ticket: lock.ticket });
      }
      this.dequeue(granted);
    }
  }
}

function isOwner(a: LockHolder, b: LockHolder): boolean {
  return a.session === b.session && a.owner === b.owner;
}

/**
 * Pairs of a lock and its message in the row, neither of which is ever changed. A row may have
 * thousands of locks, and one operation changes few. So the others are not converted again.
 */
const LOCKS = new WeakMap<LockEntry, Lock>();
const ENTRIES = new WeakMap<Lock, LockEntry>();

function pair(lock: Lock, entry: LockEntry): void {
  LOCKS.set(entry, lock);
  ENTRIES.set(lock, entry);
}

export function lockOf(entry: LockEntry): Lock {
  const known = LOCKS.get(entry);
  if (known !== undefined) return known;
  const { session, owner, flock, exclusive, pid, ticket } = entry;
  const range = defined(rangeOf(entry.range), 'a range in a row');
  const lock: Lock = { session, owner, flock, exclusive, pid, ticket, ...range };
  pair(lock, entry);
  return lock;
}

export function entryOf(lock: Lock): LockEntry {
  const known = ENTRIES.get(lock);
  if (known !== undefined) return known;
  const { first, last, ...rest } = lock;
  const entry: LockEntry = { ...rest, range: rangeMessage(first, last) };
  pair(lock, entry);
  return entry;
}
