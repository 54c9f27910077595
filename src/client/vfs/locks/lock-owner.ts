import type { Ino } from '../../../base/ids.ts';
import type { Lock } from '../../../core/namespace/locks/ranges.ts';
import type { FileHandle } from '../../../ports/file-system.ts';
import type { IntentRecord } from '../../../ports/intents.ts';
import type { InodeState } from '../inode-state.ts';
import type { Tenure } from './tenure.ts';

/** Called when `held` of an owner has changed. */
export type OnHeld = (owner: LockOwner, wasExclusive: boolean) => void;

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
  /** Its requests that may wait in the cluster. */
  readonly tickets = new Set<number>();
  record: IntentRecord | undefined;
  #held: readonly Lock[] = [];
  readonly #onHeld: OnHeld;

  constructor(state: InodeState, id: number, flock: boolean, key: string, onHeld: OnHeld) {
    this.#onHeld = onHeld;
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
    this.#onHeld(this, before);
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
