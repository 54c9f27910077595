import { count } from '../../base/counts.ts';
import { type Ino, ROOT_INO } from '../../base/ids.ts';
import { LruMap } from '../../base/lru-map.ts';
import type { CommitOk } from '../../gen/ringfs/v1/namespace.ts';
import type {
  CacheInvalidation,
  FileHandle,
  InvalidationListener,
  KernelControl,
} from '../../ports/file-system.ts';
import type { InodeChange } from '../../ports/meta-service.ts';
import { VFS_CACHED_INODES_MAX, VFS_LOOKUP_HOLD_MS } from './limits.ts';

/**
 * Tracks what the kernel may have cached: the inodes that it references, and the data version of
 * the pages of each file. It decides whether open(2) keeps the pages, and which caches a change by
 * another client invalidates.
 */
export class KernelCache {
  /**
   * Number of lookups that the kernel has not taken back with FORGET, by inode. The root is never
   * looked up, and always counts as referenced.
   */
  readonly #lookups = new Map<number, number>();
  /** Opens of each inode in `#lookups`. The kernel drops its pages before the last FORGET. */
  readonly #opens = new Map<number, number>();
  /**
   * Inodes whose old pages may still exist, with the first handle that was told to drop them. The
   * kernel drops them when the opening thread runs again. A later open must not rely on that.
   */
  readonly #dropping = new Map<number, FileHandle>();
  readonly #nowMs: () => number;
  readonly #root: Ino;
  readonly #inodesMax: number;
  /** Inodes that were added beyond that limit since the last `prune`. */
  #excess = 0;
  /** When this worker took the mount over. The kernel then has references that `#lookups` lacks. */
  readonly #inheritedMs: number | undefined;
  /** Inodes looked up since `#recentFromMs`. `#lessRecent` has those of the interval before. */
  #recent = new Set<number>();
  #lessRecent = new Set<number>();
  #recentFromMs = 0;
  /**
   * Data version of the kernel's pages, by inode, in the order of the last open(2). If an inode is
   * missing here, the kernel may still have pages of it. The next open(2) drops them.
   */
  readonly #pages = new LruMap<number, number>(VFS_CACHED_INODES_MAX);
  #listener: InvalidationListener | undefined;
  #invalidated: (() => Promise<void>) | undefined;
  control: KernelControl | undefined;

  constructor(
    nowMs: () => number,
    root: Ino = ROOT_INO,
    isInherited = false,
    inodesMax = Number.POSITIVE_INFINITY,
  ) {
    this.#inodesMax = inodesMax;
    this.#nowMs = nowMs;
    this.#root = root;
    this.#inheritedMs = isInherited ? nowMs() : undefined;
  }

  get knownInodes(): number {
    return this.#lookups.size;
  }

  onInvalidate(listener: InvalidationListener, invalidated?: () => Promise<void>): void {
    this.#listener = listener;
    this.#invalidated = invalidated;
  }

  /** Resolves when the kernel has dropped everything that was invalidated before this call. */
  async invalidated(): Promise<void> {
    await this.#invalidated?.();
  }

  references(ino: number): number {
    return this.#lookups.get(ino) ?? 0;
  }

  lookedUp(ino: number): void {
    const lookups = this.#lookups.get(ino) ?? 0;
    this.#lookups.set(ino, lookups + 1);
    if (lookups === 0 && this.#lookups.size > this.#inodesMax) this.#pruneIfDue();
    this.#expireRecent();
    this.#recent.add(ino);
  }

  /** The kernel keeps inodes while its machine has room, but each takes memory of this process. */
  #pruneIfDue(): void {
    if (++this.#excess < this.#inodesMax / 8) return;
    this.#excess = 0;
    this.control?.prune?.(this.#oldest(this.#lookups.size - Math.floor((this.#inodesMax * 7) / 8)));
  }

  /**
   * Whether a program may reach a deleted inode. A reference counts only if `evict` can
   * end it, because the kernel also references all that it caches.
   */
  holds(ino: Ino): boolean {
    if (this.#lookups.has(ino) && this.control?.canEvict(ino) === true) return true;
    if (this.#inheritedMs === undefined) return false;
    // The leader may ask before the front end has started.
    return this.control?.holdsInherited?.(ino) ?? this.#nowMs() < this.#inheritedMs + VFS_LOOKUP_HOLD_MS;
  }

  #mayHave(ino: Ino): boolean {
    return this.#inheritedMs !== undefined || this.#lookups.has(ino);
  }

  /** Ends the references to those deleted inodes that the kernel merely caches. */
  evict(inos: readonly Ino[]): Promise<void> | undefined {
    const held = inos.filter((ino) => this.holds(ino));
    return held.length === 0 ? undefined : this.control?.evict(held);
  }

  /**
   * Whether a deleted inode must still exist. That is also so shortly after a lookup, because a
   * system call may be about to open or change it.
   */
  inUse(ino: Ino): boolean {
    if (this.holds(ino)) return true;
    this.#expireRecent();
    return this.#lookups.has(ino) && (this.#recent.has(ino) || this.#lessRecent.has(ino));
  }

  #expireRecent(): void {
    const now = this.#nowMs();
    const age = now - this.#recentFromMs;
    if (age < VFS_LOOKUP_HOLD_MS) return;
    this.#lessRecent = age < 2 * VFS_LOOKUP_HOLD_MS ? this.#recent : new Set();
    this.#recent = new Set();
    this.#recentFromMs = now;
  }

  forget(ino: number, lookups: number): void {
    const left = (this.#lookups.get(ino) ?? 0) - lookups;
    if (left > 0) this.#lookups.set(ino, left);
    else {
      this.#lookups.delete(ino);
      this.#opens.delete(ino);
      this.#dropping.delete(ino);
      this.#pages.delete(ino);
      this.control?.forgotten(ino as Ino);
    }
  }

  /**
   * Records that the file is opened at `dataVersion`. Returns whether the kernel's pages are of
   * that version.
   */
  opened(ino: number, dataVersion: number, handle: FileHandle): boolean {
    const isSame = this.#pages.peek(ino) === dataVersion;
    this.#pages.set(ino, dataVersion);
    if (!this.#opens.has(ino) && this.control?.isInherited?.(ino as Ino) === true) this.#opens.set(ino, 1);
    if (!isSame && this.#opens.has(ino)) this.#dropping.set(ino, handle);
    if (this.#mayHave(ino as Ino)) count(this.#opens, ino, 1);
    return isSame && !this.#dropping.has(ino);
  }

  /** A request through a handle shows that its open(2) has ended. Handles ascend. */
  used(ino: number, handle: FileHandle): void {
    if (handle >= (this.#dropping.get(ino) ?? Number.POSITIVE_INFINITY)) this.#dropping.delete(ino);
  }

  /** Whether the last `opened` was the kernel's first open of the inode, and at `dataVersion`. */
  awaitsFirstPages(ino: number, dataVersion: number, handles: number): boolean {
    // After a takeover, `#opens` can be too low. The number of handles is exact.
    return handles === 1 && this.#opens.get(ino) === 1 && this.#pages.peek(ino) === dataVersion;
  }

  /**
   * Applies a commit of this mount. The kernel has made the same change to its pages. So the pages
   * are of the new version, unless another client's change came in between.
   */
  committed(ok: CommitOk): void {
    for (const { attr, previousDataVersion } of ok.touched) {
      if (!attr || !this.#pages.has(attr.ino)) continue;
      if (attr.nlink > 0 && this.#pages.peek(attr.ino) === previousDataVersion) {
        this.#pages.set(attr.ino, attr.dataVersion);
      } else {
        this.#pages.delete(attr.ino);
      }
    }
  }

  /**
   * Applies changes by other clients. They may change these inodes again without another call. The
   * pages of a closed file are compared with its version at the next open(2). But the kernel does
   * not ask about the pages of an open file, so they are dropped even if they are still right.
   */
  changed(changes: readonly InodeChange[], isOpen: (ino: Ino) => boolean): void {
    const invalidations: CacheInvalidation[] = [];
    for (const { ino, dataChanged } of changes) {
      const data = dataChanged || isOpen(ino);
      if (data) this.#pages.delete(ino);
      if (ino === this.#root) invalidations.push({ ino: ROOT_INO, data });
      else if (this.#mayHave(ino)) invalidations.push({ ino, data });
    }
    if (invalidations.length > 0) this.#listener?.(invalidations);
  }

  /** The access times of open files have moved. A lookup brings those of all other inodes. */
  accessed(inos: readonly Ino[]): void {
    const known = inos.filter((ino) => this.#mayHave(ino));
    if (known.length > 0) this.#listener?.(known.map((ino) => ({ ino, data: false })));
  }

  /**
   * Called when anything may have changed, except the inodes for which `isUnchanged` is true. The
   * pages of the `open` files are dropped now, and those of the others at their next open(2).
   */
  changedAll(isUnchanged: (ino: Ino) => boolean, open: readonly Ino[]): void {
    const invalidations: CacheInvalidation[] = [{ ino: ROOT_INO, data: false }];
    for (const ino of open) {
      if (this.#mayHave(ino) && !isUnchanged(ino)) invalidations.push({ ino, data: true });
    }
    for (const ino of this.#pages.keys() as Iterable<Ino>) if (!isUnchanged(ino)) this.#pages.delete(ino);
    this.#listener?.(invalidations, { isUnchanged, inos: this.#oldest(this.#lookups.size) });
  }

  /** A Map keeps the order of insertion. So later lookups do not displace these inodes. */
  *#oldest(most: number): Generator<Ino, void> {
    let left = most;
    for (const ino of this.#lookups.keys()) {
      if (left-- === 0) return;
      yield ino as Ino;
    }
  }

  /**
   * Drops the kernel's pages of a file. They differ from its content, or nothing would tell the
   * kernel when they do.
   */
  dropPages(ino: Ino): void {
    this.#pages.delete(ino);
    this.#listener?.([{ ino, data: true }]);
  }
}
