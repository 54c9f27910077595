import { count } from '../../../base/counts.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { LOCKED_INODES_PER_BUCKET_MAX } from '../../../core/namespace/limits.ts';
import type { Lock } from '../../../core/namespace/locks/ranges.ts';
import { lockBucket } from '../../../core/namespace/locks/session-locks.ts';
import type { FileHandle, LockRequest } from '../../../ports/file-system.ts';
import type { InodeState } from '../inode-state.ts';
import { LOCK_OWNERS_MAX } from '../limits.ts';
import { OwnerNumbers } from './owner-numbers.ts';
import type { Tenure } from './tenure.ts';

/** Called when `exclusive` of an owner has changed. */
type OnExclusive = (owner: LockOwner) => void;

/** The locks of one owner in one inode. They are of one kind, either fcntl(2) or flock(2). */
export class LockOwner {
  #state: InodeState;
  /**
   * Number of the owner within the session. It is the same in all inodes, so that the servers can
   * detect deadlocks.
   */
  readonly id: number;
  readonly flock: boolean;
  /** Key of the owner in LockOwners. */
  readonly key: string;
  /** Handles through which it has locked. */
  readonly handles = new Set<FileHandle>();
  /** Number of calls in progress. */
  callsInProgress = 0;
  /** Set while locks are being released. The next calls of the owner wait for it. */
  releasing: Promise<void> | undefined;
  /** A call got no answer. So the owner may have locks that are not in `held`. */
  uncertain = false;
  tenure: Tenure | undefined;
  #held: readonly Lock[] = [];
  readonly #onExclusive: OnExclusive;

  constructor(state: InodeState, id: number, flock: boolean, key: string, onExclusive: OnExclusive) {
    this.#onExclusive = onExclusive;
    this.#state = state;
    this.id = id;
    this.flock = flock;
    this.key = key;
  }

  get state(): InodeState {
    return this.#state;
  }

  get ino(): Ino {
    return this.state.ino;
  }

  get held(): readonly Lock[] {
    return this.#held;
  }

  get exclusive(): boolean {
    return this.#held.some((lock) => lock.exclusive);
  }

  /** Whether the owner certainly has no locks. */
  get idle(): boolean {
    return this.#held.length === 0 && !this.uncertain;
  }

  setHeld(locks: readonly Lock[]): void {
    const before = this.exclusive;
    this.#held = locks;
    this.state.exclusiveLocks += Number(this.exclusive) - Number(before);
    if (this.exclusive !== before) this.#onExclusive(this);
  }

  /** An owner outlives the last close while it releases locks. The next open makes a new state. */
  moveTo(state: InodeState): void {
    this.#state.exclusiveLocks -= Number(this.exclusive);
    this.#state = state;
    state.exclusiveLocks += Number(this.exclusive);
  }

  /** All locks of the owner are lost. */
  loseLocks(): void {
    if (this.exclusive) this.#state.lockLosses++;
    this.setHeld([]);
    this.uncertain = false;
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
  readonly #onExclusive: OnExclusive;
  #count = 0;

  constructor(onExclusive: OnExclusive) {
    this.#onExclusive = onExclusive;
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
    const key = keyOf(flock, owner);
    const name = this.#ids.get(key) ?? { id: this.numbers.take(), inodes: 0 };
    this.#ids.set(key, name);
    name.inodes++;
    this.#count++;
    const made = new LockOwner(state, name.id, flock, key, this.#onExclusive);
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
