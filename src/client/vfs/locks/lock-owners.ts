import { assert } from '../../../base/assert.ts';
import { count } from '../../../base/counts.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { LOCKED_INODES_PER_BUCKET_MAX } from '../../../core/namespace/limits.ts';
import type { Lock } from '../../../core/namespace/locks/ranges.ts';
import { lockBucket } from '../../../core/namespace/locks/session-locks.ts';
import { lockWanted } from '../../../core/namespace/ops/lock.ts';
import type { LockRequest } from '../../../ports/file-system.ts';
import { type Durable, durable } from '../../state/durable.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { InodeState } from '../inode-state.ts';
import { LOCK_OWNERS_MAX } from '../limits.ts';
import { LockOwner } from './lock-owner.ts';

/**
 * Numbers for the lock owners of one session. The last one that was given back is used first, so
 * the cover of a released lock serves the next one (`lock-escalation.ts`).
 */
export class OwnerNumbers {
  #free: number[] = [];
  /** Numbers up to this one are not used again. */
  #lastRetired = 0;
  #last = 0;

  take(): number {
    return this.#free.pop() ?? ++this.#last;
  }

  /** The owner has no locks, and no requests in progress. */
  giveBack(number: number): void {
    if (number > this.#lastRetired) this.#free.push(number);
  }

  /** An earlier worker may have used the numbers up to this one. */
  skip(number: number): void {
    this.#last = Math.max(this.#last, number);
    this.retire();
  }

  /** A request may still take effect without an answer. No later owner must get its number. */
  retire(): void {
    this.#lastRetired = this.#last;
    this.#free = [];
  }
}

/** Owners that have locks, or have requested some. */
export class LockOwners {
  /** By inode, then by the kernel's number of the owner. */
  readonly #inodes = new Map<Ino, Map<string, LockOwner>>();
  /** Numbers within the session, with the number of inodes in which each is used. */
  readonly #ids = new Map<string, { readonly id: number; inodes: number }>();
  /** Number of inodes with an owner, by their bucket in the cluster. */
  readonly #buckets = new Map<number, number>();
  readonly numbers = new OwnerNumbers();
  readonly #intents: IntentLog | undefined;
  readonly #onExclusive: (owner: LockOwner) => void;
  #count = 0;

  /** `onExclusive` is called when `exclusive` of an owner has changed. */
  constructor(onExclusive: (owner: LockOwner) => void, intents?: IntentLog) {
    this.#intents = intents;
    this.#onExclusive = onExclusive;
    this.numbers.skip(intents?.nextId ?? 0);
  }

  get(ino: Ino, flock: boolean, owner: bigint): LockOwner | undefined {
    return this.#inodes.get(ino)?.get(keyOf(flock, owner));
  }

  /**
   * Throws ENOLCK if the cluster has no room for locks of this mount in one more inode. Under a
   * delegation, its refusal would come after the lock was granted.
   */
  checkRoom(ino: Ino): void {
    if ((this.#buckets.get(lockBucket(ino)) ?? 0) >= LOCKED_INODES_PER_BUCKET_MAX && !this.#inodes.has(ino)) {
      throw new FsError('ENOLCK', 'too many locked inodes');
    }
  }

  /** Returns the owner, and creates it if necessary. Throws ENOLCK if there are too many. */
  ensure(state: InodeState, { flock, owner }: Pick<LockRequest, 'flock' | 'owner'>): LockOwner {
    const known = this.get(state.ino, flock, owner);
    known?.moveTo(state);
    if (known !== undefined) return known;
    if (this.#count >= LOCK_OWNERS_MAX) throw new FsError('ENOLCK', 'too many lock owners');
    const { ino, directory } = state;
    const key = keyOf(flock, owner);
    const id = this.#ids.get(key)?.id ?? this.numbers.take();
    return this.#add(
      durable(this.#intents, 'LOCK_OWNER', { ino, owner: id, flock, key, directory }),
      state,
      key,
    );
  }

  /** An owner of an earlier worker. */
  inherit(saved: Durable<'LOCK_OWNER'>, state: InodeState): LockOwner {
    this.numbers.skip(saved.owner);
    const owner = this.#add(saved, state, saved.key || `releasing ${this.#count}`);
    owner.setHeld(saved.held.map((lock) => lockWanted(lock, 0)));
    return owner;
  }

  #add(saved: Durable<'LOCK_OWNER'>, state: InodeState, key: string): LockOwner {
    const name = this.#ids.get(key) ?? { id: saved.owner, inodes: 0 };
    assert(name.id === saved.owner, 'an owner has the same number in all inodes');
    this.#ids.set(key, name);
    name.inodes++;
    this.#count++;
    const made = new LockOwner(saved, state, key, this.#onExclusive);
    const ofInode = this.#inodes.get(state.ino) ?? new Map<string, LockOwner>();
    if (ofInode.size === 0) count(this.#buckets, lockBucket(state.ino), 1);
    this.#inodes.set(state.ino, ofInode.set(key, made));
    return made;
  }

  /**
   * Removes an owner that has no locks and no calls in progress. The kernel may reuse its number
   * for another process.
   */
  collect(owner: LockOwner): void {
    if (!owner.idle || owner.callsInProgress > 0 || owner.releasing !== undefined) return;
    const ofInode = this.#inodes.get(owner.ino);
    if (ofInode?.get(owner.key) !== owner) return;
    ofInode.delete(owner.key);
    owner.saved.free();
    if (ofInode.size === 0) {
      this.#inodes.delete(owner.ino);
      count(this.#buckets, lockBucket(owner.ino), -1);
    }
    this.#count--;
    const name = this.#ids.get(owner.key);
    if (name === undefined || --name.inodes > 0) return;
    this.#ids.delete(owner.key);
    this.numbers.giveBack(name.id);
  }

  ofInode(ino: Ino): LockOwner[] {
    return [...(this.#inodes.get(ino)?.values() ?? [])];
  }

  all(): LockOwner[] {
    return [...this.#inodes.values()].flatMap((owners) => [...owners.values()]);
  }
}

/** The lock that a request asks for. `id` is the number of its owner within the session. */
export function lockOf({ flock, type, first, last, pid }: LockRequest, id: number, ticket = 0): Lock {
  return { session: 0, owner: id, flock, exclusive: type === 'write', first, last, pid, ticket };
}

function keyOf(flock: boolean, owner: bigint): string {
  return `${flock ? 'f' : 'p'}${owner}`;
}
