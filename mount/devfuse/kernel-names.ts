import type { Ino } from '../../src/base/ids.ts';
import { LruMap } from '../../src/base/lru-map.ts';
import { SetMap } from '../../src/base/set-map.ts';
import type { TimerHandle, Timers } from '../../src/ports/clock.ts';
import type { Entry } from '../../src/ports/file-system.ts';
import { type ThreadProgress, threadProgress } from '../thread-progress.ts';
import { type GivenName, GivenNames, type NameValidity } from './given-names.ts';
import {
  LISTING_PAUSE_MS,
  LISTING_THREADS_MAX,
  LONG_LISTING_ENTRIES_MIN,
  NAME_POLL_MS,
  NAME_SWEEP_MS,
  NAME_VALIDITY_MS,
  WALK_NAME_VALIDITY_MS,
} from './limits.ts';
import { NameRefusals } from './name-refusals.ts';

/** Makes the kernel drop the attributes of an inode, at once. False: it may still get old ones. */
export type DropAttributes = (ino: number) => boolean;

/** Whether a lookup that begins now has the result that was given. Never rejects. */
export type CheckName = (given: GivenName) => Promise<boolean>;

/** A change by a program of this machine, which the kernel has not applied to its caches yet. */
interface OwnChange {
  readonly thread: number;
  readonly inos: readonly number[];
  readonly answered: Promise<unknown>;
  /** Looks for the thread in /proc, unless it asks again before. */
  look?: TimerHandle;
  isApplied: boolean;
}

/**
 * Lets the kernel use leased names for a short time without a LOOKUP, and stops it at a recall.
 *
 * A notice about a name needs the lock of its directory, and so it can wait for another mount. But
 * the kernel checks the permissions of a directory before it uses any name in it, and a notice
 * about attributes needs no lock. So the attributes of a directory are the gate to its names:
 *
 * 1. At a recall, the kernel drops the attributes of the inode, before the recall is confirmed.
 * 2. Until the names that were given have expired, it gets no attributes of it that it may keep.
 * 3. Until then, a GETATTR of a directory with such names is answered only if all are still right.
 *
 * So the other mount never waits. A program here waits at most once, and then the directory gets no
 * names for a while.
 */
export class KernelNames {
  readonly #timers: Timers;
  readonly #progress: ThreadProgress;
  readonly #given: GivenNames;
  readonly #refusals = new NameRefusals();
  /** The names that each thread has asked for since its last pause. */
  readonly #asked = new LruMap<number, { names: number; lastMs: number }>(LISTING_THREADS_MAX);
  readonly #changes = new SetMap<number, OwnChange>();
  /** The last of these changes of each thread. */
  readonly #changeOf = new Map<number, OwnChange>();
  readonly #moves = new Set<{ readonly from: number; readonly to: number; isRecalled: boolean }>();
  #drop: DropAttributes | undefined;

  constructor(timers: Timers, progress: ThreadProgress = threadProgress) {
    this.#timers = timers;
    this.#progress = progress;
    this.#given = new GivenNames(timers, progress);
  }

  /** No names are given before this call. */
  start(drop: DropAttributes): void {
    this.#drop = drop;
  }

  /** Whether a name is worth giving. Counts as a lookup. `isOwn`: see `mayKeepNames`. */
  offers(thread: number, directory: number, isOwn: boolean): boolean {
    // /proc does not show a thread of another PID namespace, which has the number 0 here.
    if (this.#drop === undefined || thread === 0) return false;
    return !this.#refusals.refuses(directory, isOwn) && !this.#given.isMarked(directory);
  }

  /** A leased name goes to `thread` in this turn of the event loop. Without `ino`, it is absent. */
  give(thread: number, entry: Entry, ino: number | undefined, validityMs = NAME_VALIDITY_MS): NameValidity {
    return this.#given.add(thread, entry, ino, validityMs);
  }

  /** `thread` gets a reply with so many names. Returns their validity. */
  validityMs(thread: number, names: number): number {
    const lastMs = this.#timers.nowMs();
    const asked = this.#asked.peek(thread);
    const before = asked !== undefined && lastMs - asked.lastMs < LISTING_PAUSE_MS ? asked.names : 0;
    this.#asked.set(thread, { names: before + names, lastMs });
    return Math.min(before, names) >= LONG_LISTING_ENTRIES_MIN ? WALK_NAME_VALIDITY_MS : NAME_VALIDITY_MS;
  }

  /** Whether the kernel may keep the attributes of the inode in the reply that is sent now. */
  keepsAttributes(ino: number): boolean {
    return !this.#changes.has(ino) && !this.#given.isMarked(ino);
  }

  /** The lease on the inode ends. Must be called before the recall is confirmed. */
  recalled(ino: number): void {
    this.#refusals.closed(ino);
    if (this.#given.isEmpty) return;
    for (const move of this.#moves) move.isRecalled ||= ino === move.from || ino === move.to;
    this.#close(ino);
    const parents = this.#given.parentsOf(ino);
    if (parents.length === 0) return;
    this.#given.recall(ino);
    if (this.#drop?.(ino) !== false) return;
    // Only a LOOKUP can wait for the updates that are on their way. See KernelAttributes.
    this.#closeUnchecked(parents);
  }

  /** Whether the kernel may reach the inode without a LOOKUP. */
  leadsTo(ino: number): boolean {
    return this.#given.parentsOf(ino).length > 0;
  }

  /** Resolves when the names that lead to the inode have expired. */
  async withdraw(ino: number): Promise<void> {
    const parents = this.#given.parentsOf(ino);
    this.#closeUnchecked(parents);
    for (const parent of parents) await this.#reopened(parent);
  }

  /** Closes gates that no check of their names can pass. */
  #closeUnchecked(parents: readonly number[]): void {
    for (const parent of parents) {
      this.#given.unlist(parent);
      this.#close(parent);
    }
  }

  /** Like `recalled`, for all inodes that may have changed. */
  recalledAll(isUnchanged: (ino: Ino) => boolean): void {
    const moving = [...this.#moves].flatMap(({ from, to }) => [from, to]);
    for (const ino of new Set([...this.#given.inos, ...moving])) {
      if (!isUnchanged(ino as Ino)) this.recalled(ino);
    }
  }

  #close(directory: number): void {
    for (const closed of this.#given.close(directory)) {
      this.#refusals.closed(closed);
      this.#drop?.(closed);
    }
  }

  /** A program has to wait until the names of the directory have expired. Undefined: it has not. */
  #reopened(directory: number): Promise<unknown> | undefined {
    const reopened = this.#given.reopened(directory);
    if (reopened === undefined) return undefined;
    for (const cause of this.#given.closedWith(directory)) this.#refusals.waited(cause);
    return reopened;
  }

  /** Like `#reopened`, but it ends early if the names are still right. The gate stays closed. */
  #cleared(directory: number, check: CheckName): Promise<unknown> | undefined {
    const reopened = this.#reopened(directory);
    const names = reopened && this.#given.namesIn(directory);
    if (names === undefined) return reopened;
    const checked = Promise.all(names.map(check)).then((results) => results.every(Boolean) || reopened);
    return Promise.race([reopened, checked]);
  }

  /** Resolves when a GETATTR of `thread` may be answered. Undefined: at once. */
  passage(ino: number, thread: number, check: CheckName): Promise<unknown> | undefined {
    const cleared = this.#cleared(ino, check);
    this.asked(thread);
    const changes = this.#changes.get(ino);
    if (changes === undefined) return cleared;
    return Promise.all([cleared, ...[...changes].map((change) => this.#applied(change))]);
  }

  /** `thread` sends a LOOKUP, a GETATTR or another change. So it has applied its last change. */
  asked(thread: number): void {
    const change = this.#changeOf.get(thread);
    if (change !== undefined) this.#end(change);
  }

  #end(change: OwnChange): void {
    change.isApplied = true;
    change.look?.cancel();
    for (const ino of change.inos) this.#changes.remove(ino, change);
    if (this.#changeOf.get(change.thread) === change) this.#changeOf.delete(change.thread);
  }

  /**
   * Runs a change that a program asks for, of the attributes or the entries of `inos`. If the
   * cluster decides, other mounts see the change before the kernel does. Other threads must not see
   * the old state after that, so they wait at the gate.
   */
  changing<T>(
    inos: readonly number[],
    thread: number,
    isExclusive: (ino: number) => boolean,
    run: () => Promise<T>,
  ): Promise<T> {
    this.asked(thread);
    if (this.#given.isEmpty || inos.every(isExclusive)) return run();
    const exposed = inos.filter((ino) => this.#given.concerns(ino));
    for (const ino of exposed) this.#drop?.(ino);
    const result = run();
    if (exposed.length === 0) return result;
    const answered = Promise.allSettled([result]);
    const change: OwnChange = { thread, inos: exposed, answered, isApplied: false };
    for (const ino of exposed) this.#changes.add(ino, change);
    // All threads of other PID namespaces have the number 0.
    if (thread !== 0) this.#changeOf.set(thread, change);
    const look = (): void => void this.#applied(change).then(() => this.#end(change));
    void answered.then(() => {
      if (!change.isApplied) change.look = this.#timers.after(NAME_SWEEP_MS, look);
    });
    return result;
  }

  /** Resolves when the thread has run after the reply. */
  async #applied(change: OwnChange): Promise<void> {
    const { thread, answered } = change;
    await answered;
    // The reply is written in this turn of the event loop.
    await this.#timers.sleep(0);
    const before = this.#progress(thread);
    while (before !== undefined && !change.isApplied && this.#progress(thread) === before) {
      await this.#timers.sleep(NAME_POLL_MS);
    }
  }

  /**
   * Runs a rename. The kernel will move the name with its validity. After a recall in between,
   * that name may be wrong. So the reply waits until it has expired.
   */
  async moving<T>(from: number, to: number, run: () => Promise<T>): Promise<T> {
    const move = { from, to, isRecalled: false };
    this.#moves.add(move);
    const result = await run().finally(() => this.#moves.delete(move));
    this.#given.unlist(from);
    this.#given.unlist(to);
    if (from === to) return result;
    this.#given.join(from, to);
    if (move.isRecalled) this.#close(from);
    for (;;) {
      const reopened = this.#reopened(from) ?? this.#reopened(to);
      if (reopened === undefined) return result;
      await reopened;
    }
  }
}
