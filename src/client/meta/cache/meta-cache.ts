import { assert } from '../../../base/assert.ts';
import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { groupBy } from '../../../base/get-or-insert.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { fileType, isDirectory, isRegular, S_IFDIR } from '../../../base/posix.ts';
import { RecentInodes } from '../../../base/recent-inodes.ts';
import { afterRead } from '../../../core/namespace/access-times.ts';
import { type AnsweredChangeSet, hasNewData, isCreated } from '../../../core/namespace/change-set.ts';
import type {
  DirEntry,
  EntryChanges,
  GetAttrReply,
  GetChunksReply,
  ListXattrReply,
  LookupReply,
  ReadDirReply,
  RecalledInode,
} from '../../../gen/ringfs/v1/meta.ts';
import type { Attr, Chunk, InodeRead, Op } from '../../../gen/ringfs/v1/namespace.ts';
import { CACHED_DROPS_MAX, ROOMY_CACHE } from '../../limits.ts';
import { ChunkCache } from './chunk-cache.ts';
import { CommitsInFlight } from './commits-in-flight.ts';
import { DirectoryCache } from './directory-cache.ts';
import type { CachedEntry } from './known-entries.ts';
import { XattrCache, Xattrs } from './xattr-cache.ts';

/** Looking through a longer listing for each lookup would cost more than it saves. */
const SMALL_LISTING_ENTRIES_MAX = 64;
/** So many inodes stay cached after their last name. A program may still have them open. */
const UNLINKED_INODES_MAX = 1024;
/** Reads that are remembered for the answers of commits, which they may have overtaken. */
const EARLY_READS_MAX = 4096;

/**
 * The state of the cache when a request was sent. It decides whether the reply may be cached when
 * it arrives.
 */
export interface CacheToken {
  readonly epoch: number;
  readonly drops: number;
}

export interface DirectoryPage {
  readonly entries: readonly DirEntry[];
  readonly end: boolean;
  readonly attr: Attr;
}

export interface Layout {
  readonly chunks: readonly Chunk[];
  readonly attr: Attr;
}

export interface MetaCacheOptions {
  readonly attrsMax?: number;
  readonly dentriesMax?: number;
  readonly dentriesPerDirectoryMax?: number;
  readonly extentsMax?: number;
  readonly xattrBytesMax?: number;
}

/**
 * The inodes, directory entries and layouts that the leader leases to this client. While the lease
 * holds, an answer from this cache equals the answer of the leader. These rules ensure it:
 *
 * - When the lease ends, everything is dropped that another client can change without a recall.
 * - An inode is dropped when it is recalled.
 * - A reply is not cached if its inode was recalled after the request was sent.
 * - An inode is not read from the cache while a commit of this client may change it.
 * - An inode with a pending change is not displaced, because a reply may lack that change.
 * - The answer to a commit may be overtaken by that of a later one. So while a commit is in flight,
 *   an inode that is displaced or not kept counts as recalled.
 */
export class MetaCache {
  readonly #leaseHeld: () => boolean;
  readonly #isPending: (ino: number) => boolean;
  readonly limits: MetaCacheOptions & typeof ROOMY_CACHE;
  #attrs = new LruMap<number, Attr>();
  #directories: DirectoryCache;
  #chunks: ChunkCache;
  #xattrs: XattrCache;
  /** A reply from before the drop of an inode may be outdated. */
  readonly #drops = new RecentInodes(CACHED_DROPS_MAX);
  /** Inodes that this client has removed. The leader does not recall them, so they would stay. */
  readonly #unlinked = new LruMap<number, number>();
  readonly #earlyReads = new LruMap<number, InodeRead>(EARLY_READS_MAX);
  #recalls = 0;
  #epoch = 0;
  readonly #inFlight = new CommitsInFlight();
  /** Inodes that outlived the lease. The leader may not know that they are cached here. */
  #outlived = new Set<number>();

  constructor(
    leaseHeld: () => boolean,
    options: MetaCacheOptions = {},
    isPending = (_ino: number): boolean => false,
  ) {
    this.#leaseHeld = leaseHeld;
    this.#isPending = isPending;
    this.limits = { ...ROOMY_CACHE, ...options };
    this.#xattrs = new XattrCache(this.limits.xattrBytesMax);
    this.#directories = new DirectoryCache(options.dentriesMax, options.dentriesPerDirectoryMax);
    this.#chunks = new ChunkCache(options.extentsMax);
  }

  get recalls(): number {
    return this.#recalls;
  }

  get size(): { readonly attrs: number; readonly dentries: number; readonly extents: number } {
    return {
      attrs: this.#attrs.size,
      dentries: this.#directories.weight,
      extents: this.#chunks.weight,
    };
  }

  token(): CacheToken {
    return { epoch: this.#epoch, drops: this.#drops.count };
  }

  /** Whether the cache has kept everything that it had when the token was taken. */
  isCurrent({ epoch }: CacheToken): boolean {
    return epoch === this.#epoch;
  }

  /** Whether the cache has not dropped any of these inodes since the token was taken. */
  hasKept(inos: Iterable<number>, token: CacheToken): boolean {
    if (!this.isCurrent(token)) return false;
    return !this.#drops.since(token.drops, inos);
  }

  /** Moves all rows into another cache, which answers without a lease. */
  moveRows(): MetaCache {
    const moved = new MetaCache(() => true, this.limits);
    [moved.#attrs, this.#attrs] = [this.#attrs, moved.#attrs];
    [moved.#directories, this.#directories] = [this.#directories, moved.#directories];
    [moved.#chunks, this.#chunks] = [this.#chunks, moved.#chunks];
    [moved.#xattrs, this.#xattrs] = [this.#xattrs, moved.#xattrs];
    this.#epoch++;
    return moved;
  }

  /** Everything may have changed. Replies to requests that are in flight are not cached either. */
  reset(): void {
    this.resetExcept(() => false);
  }

  /**
   * Like `reset`, but keeps the inodes that `isDelegated`. They are not read while there is no
   * lease. They are current when it is held again, because no other client can change them before
   * their delegation is recalled.
   */
  resetExcept(isDelegated: (attr: Attr) => boolean): void {
    const kept = new Set<number>();
    for (const ino of this.#attrs.keys()) {
      const attr = this.#attrs.peek(ino);
      if (attr !== undefined && isDelegated(attr)) kept.add(ino);
    }
    this.#epoch++;
    this.#attrs.retain(kept);
    this.#directories.retain(kept);
    this.#chunks.retain(kept);
    this.#xattrs.retain(kept);
    this.#drops.clear();
    this.#outlived = kept;
    this.#inFlight.distrust((directory) => !kept.has(directory));
  }

  /** Drops the inodes that `resetExcept` has kept, because a delegation ends. Returns them. */
  dropOutlived(): ReadonlySet<number> {
    const dropped = this.#outlived;
    if (dropped.size === 0) return dropped;
    this.#epoch++;
    for (const ino of dropped) this.#drop(ino);
    this.#outlived = new Set();
    return dropped;
  }

  #drop(ino: number): void {
    this.#inFlight.distrust((directory) => directory === ino);
    this.#directories.lostAttr(this.#attrs.peek(ino)?.parent ?? 0);
    this.#attrs.delete(ino);
    this.#directories.setAside(ino);
    this.#chunks.drop(ino);
    this.#xattrs.drop(ino);
  }

  recall(inodes: readonly RecalledInode[]): void {
    for (const { ino, removed } of inodes) {
      this.#recalls++;
      this.#drop(ino);
      if (removed) this.#directories.drop(ino);
      this.#drops.add(ino);
    }
  }

  /** Access times have moved. Their inodes keep their versions, and stay cached. */
  readsNoted(reads: readonly InodeRead[]): void {
    for (const read of reads) {
      const attr = this.#attrs.peek(read.ino);
      if (attr !== undefined) this.#attrs.set(read.ino, afterRead(attr, read));
      if (!this.#inFlight.isEmpty) this.#earlyReads.set(read.ino, read);
    }
  }

  /**
   * To be called before a commit of this client is sent. Once the commit is applied, other clients
   * may see its effect before its answer arrives here. The leader does not recall the changed
   * inodes from this client. So inodes that the commit may change are not read from the cache until
   * the returned function is called. That is when the outcome is known.
   */
  changing(ops: readonly Op[]): () => void {
    return this.#inFlight.add(ops, (parent, name) => this.#currentEntry(parent, name));
  }

  /** Whether the lease holds and no commit in flight may change `ino`. */
  #usable(ino: number): boolean {
    return this.#leaseHeld() && !this.#inFlight.mayChange(ino);
  }

  /** `attr` for a caller that has checked the lease. A check reads two clocks. */
  #leasedAttr(ino: number): Attr | undefined {
    return this.#inFlight.mayChange(ino) ? undefined : this.#attrs.get(ino);
  }

  /** Whether the inode is cached, even if a commit in flight may change it. */
  has(ino: number): boolean {
    return this.#attrs.peek(ino) !== undefined;
  }

  /** The attributes of the highest known version, even if the lease has ended since. */
  newestAttr(ino: number): Attr | undefined {
    return this.#attrs.peek(ino);
  }

  /** The last known names of `inos` in a directory, even if the lease has ended since. */
  namesOf(directory: number, inos: ReadonlySet<number>): [ino: number, name: Uint8Array][] {
    return this.#directories.namesOf(directory, inos);
  }

  /** The last known entries of a directory in order, even if the lease has ended since. */
  listed(directory: number): CachedEntry[] {
    return this.#directories.listed(directory);
  }

  /** Whether a listing could begin from the cache. Only a hint, which does not read the clock. */
  isListed(directory: number): boolean {
    const isCurrent = this.#directories.version(directory) === this.#attrs.peek(directory)?.dataVersion;
    return isCurrent && this.#directories.isListed(directory);
  }

  /** Whether the cache keeps only a part of the entries of this directory. */
  isHuge(directory: Attr): boolean {
    return this.#directories.isHuge(directory);
  }

  /** The name after which a listing has to go on. Undefined if all names were listed. */
  listedUpTo(directory: number): Uint8Array | undefined {
    return this.#directories.listedUpTo(directory);
  }

  /** Whether a small directory is listed, and at most `max` of its entries lack attributes. */
  lacksFewAttrs(directory: number, max: number): boolean {
    if ((this.#attrs.peek(directory)?.size ?? 0) > SMALL_LISTING_ENTRIES_MAX) return false;
    const list = this.#directories.list(directory, EMPTY_BYTES, SMALL_LISTING_ENTRIES_MAX);
    return list?.end === true && list.entries.filter(({ entry }) => !this.has(entry.ino)).length <= max;
  }

  /** Whether `min` subdirectories among the first entries of a listing lack attributes. */
  lacksSubdirectories(directory: number, min: number): boolean {
    const { entries = [] } = this.#directories.list(directory, EMPTY_BYTES, SMALL_LISTING_ENTRIES_MAX) ?? {};
    return entries.filter(({ entry }) => entry.type === S_IFDIR && !this.has(entry.ino)).length >= min;
  }

  /** The data version of a recalled listing, for `entriesSince` in a request. */
  entriesSince(directory: number): number | undefined {
    return this.#directories.versionAside(directory);
  }

  /**
   * Whether a page should bring a recalled listing up to date first. Attributes that are missing
   * need a request anyway, and that brings a small listing whole.
   */
  shouldCatchUp(directory: number, withAttrs: boolean): boolean {
    const entries = this.#directories.sizeAside(directory);
    return entries !== undefined && (!withAttrs || entries > SMALL_LISTING_ENTRIES_MAX);
  }

  // Reading ---------------------------------------------------------------------------------------

  attr(ino: number): Attr | undefined {
    return this.#leaseHeld() ? this.#leasedAttr(ino) : undefined;
  }

  /** Undefined: not known. Null: known to be absent. */
  lookup(parent: number, name: Uint8Array): Attr | null | undefined {
    return this.#leaseHeld() ? this.leasedLookup(parent, name) : undefined;
  }

  /** `lookup` for a caller that has just checked the lease. */
  leasedLookup(parent: number, name: Uint8Array): Attr | null | undefined {
    if (this.#inFlight.mayChange(parent)) return undefined;
    const entry = this.#currentEntry(parent, name);
    return entry ? this.#leasedAttr(entry.ino) : entry;
  }

  /** See `MetaService.besideCommits`, for the next method too. */
  attrBesideCommits(ino: number): Attr | undefined {
    const isKnown = !this.#inFlight.isEmpty && !this.#inFlight.mayChangeItself(ino) && this.#leaseHeld();
    return isKnown ? this.#attrs.get(ino) : undefined;
  }

  lookupBesideCommits(parent: number, name: Uint8Array): Attr | null | undefined {
    const inFlight = this.#inFlight;
    if (inFlight.isEmpty || inFlight.mayChangeEntry(parent, name) || !this.#leaseHeld()) return undefined;
    const entry = this.#currentEntry(parent, name);
    if (!entry) return entry;
    return inFlight.mayChangeItself(entry.ino) ? undefined : this.#attrs.get(entry.ino);
  }

  /** The attributes may be newer than the entries, if a reply and the answer to a commit cross. */
  #currentEntry(parent: number, name: Uint8Array): CachedEntry | null | undefined {
    const attr = this.#attrs.peek(parent);
    if (attr !== undefined && this.#directories.version(parent) !== attr.dataVersion) return undefined;
    return this.#directories.entry(parent, name);
  }

  page(ino: number, after: Uint8Array, limit: number, withAttrs: boolean): DirectoryPage | undefined {
    return this.#usable(ino) ? this.#page(ino, after, limit, withAttrs) : undefined;
  }

  /** A page of a large directory with the attributes that are cached, if those are most. */
  partialPage(ino: number, after: Uint8Array, limit: number, lackingMax = limit): DirectoryPage | undefined {
    const page = this.page(ino, after, limit, false);
    if (page === undefined || page.attr.size <= SMALL_LISTING_ENTRIES_MAX) return undefined;
    const entries = page.entries.map((entry) => ({ ...entry, attr: this.#leasedAttr(entry.ino) }));
    const lacking = entries.filter(({ attr }) => attr === undefined).length;
    if (lacking === 0) this.#directories.regainedAttrs(ino);
    return lacking <= lackingMax && 2 * lacking < entries.length ? { ...page, entries } : undefined;
  }

  #page(ino: number, after: Uint8Array, limit: number, withAttrs: boolean): DirectoryPage | undefined {
    const attr = this.#attrs.get(ino);
    if (attr === undefined || this.#directories.version(ino) !== attr.dataVersion) return undefined;
    const list = this.#directories.list(ino, after, limit);
    if (list === undefined) return undefined;
    const entries: DirEntry[] = [];
    for (const { name, entry } of list.entries) {
      const entryAttr = withAttrs ? this.#leasedAttr(entry.ino) : undefined;
      if (withAttrs && entryAttr === undefined) return undefined;
      entries.push({ name, ino: entry.ino, type: entry.type, attr: entryAttr, since: entry.since });
    }
    return { entries, end: list.end, attr };
  }

  /** Undefined: not known. Null: known to be absent. */
  entry(parent: number, name: Uint8Array): CachedEntry | null | undefined {
    const attr = this.attr(parent);
    if (attr === undefined || this.#directories.version(parent) !== attr.dataVersion) return undefined;
    return this.#directories.entry(parent, name);
  }

  chunk(ino: number, index: number): Chunk | null | undefined {
    const layout = this.layout(ino, index, 1);
    if (layout !== undefined) return layout.chunks[0] ?? null;
    return this.attr(ino)?.size === 0 ? null : undefined;
  }

  /** Indexes of the existing chunks of a file. Undefined if not all are known. */
  chunkIndexes(ino: number): readonly number[] | undefined {
    const attr = this.attr(ino);
    return attr && this.#chunks.indexes(ino, attr.dataVersion);
  }

  layout(ino: number, first: number, count: number): Layout | undefined {
    const attr = this.attr(ino);
    const chunks = attr && this.chunksOf(attr, first, count);
    return chunks && { chunks, attr };
  }

  /** Needs no lease, because the content of a data version never changes. */
  chunksOf({ ino, dataVersion }: Attr, first: number, count: number): readonly Chunk[] | undefined {
    return this.#chunks.get(ino, dataVersion, first, count);
  }

  /** All cached rows of this data version, in no order. The file may have more. */
  knownChunks({ ino, dataVersion }: Attr): Chunk[] {
    return this.#chunks.rows(ino, dataVersion);
  }

  xattrs(ino: number): Xattrs | undefined {
    const attr = this.attr(ino);
    return attr && this.#xattrs.get(attr);
  }

  // Keeping replies -------------------------------------------------------------------------------

  /**
   * Brings a recalled listing to the data version of `directory`, with the edits in the reply to a
   * request that had `entriesSince`. Call it before the rest of the reply is kept.
   */
  putEntryChanges(
    token: CacheToken,
    entriesSince: number | undefined,
    directory: Attr | undefined,
    reply: { readonly entryChanges?: EntryChanges | undefined },
  ): void {
    if (entriesSince === undefined || directory === undefined || !this.isCurrent(token)) return;
    const { ino, dataVersion } = directory;
    this.#directories.catchUp(ino, entriesSince, dataVersion, reply.entryChanges?.edits);
  }

  putAttr(token: CacheToken, reply: GetAttrReply): void {
    if (!reply.leased || reply.attr === undefined) return;
    for (const attr of reply.next?.attrs ?? []) this.#putAttr(token, attr);
    this.#putAttr(token, reply.attr);
  }

  putLookup(token: CacheToken, parent: number, name: Uint8Array, reply: LookupReply): void {
    const { attr, parentAttr } = reply;
    if (!reply.leased || parentAttr === undefined || !this.#accepts(token, parent)) return;
    this.#putNewer(parentAttr);
    const entry = reply.found && attr !== undefined ? { ino: attr.ino, type: fileType(attr) } : null;
    this.#directories.putEntry(parent, parentAttr.dataVersion, name, entry);
    if (reply.found && attr !== undefined) this.#putAttr(token, attr);
  }

  putPage(token: CacheToken, ino: number, after: Uint8Array, reply: ReadDirReply): void {
    if (!reply.leased || reply.attr === undefined || !this.#accepts(token, ino)) return;
    this.#putNewer(reply.attr);
    this.#directories.putPage(reply.attr, after, reply.entries, reply.end);
    for (const entry of reply.entries) if (entry.attr !== undefined) this.#putAttr(token, entry.attr);
  }

  /** The attributes of an empty directory tell its listing: its size is the number of entries. */
  listIfEmpty(ino: number): void {
    const attr = this.attr(ino);
    if (attr === undefined || !isDirectory(attr) || attr.size > 0 || attr.nlink === 0) return;
    this.#directories.putPage(attr, EMPTY_BYTES, [], true);
  }

  putLayout(token: CacheToken, first: number, count: number, reply: GetChunksReply): void {
    if (!reply.leased) return;
    this.#putChunks(token, reply.attr, first, count, reply.chunks);
    for (const { attr, chunk } of reply.nextFiles) {
      this.#putChunks(token, attr, 0, 1, chunk === undefined ? [] : [chunk]);
    }
  }

  putXattrs(token: CacheToken, reply: ListXattrReply): void {
    if (!reply.leased || reply.attr === undefined || !this.#accepts(token, reply.attr.ino)) return;
    this.#putNewer(reply.attr);
    this.#xattrs.put(reply.attr, Xattrs.of(reply));
  }

  #putChunks(
    token: CacheToken,
    attr: Attr | undefined,
    first: number,
    count: number,
    chunks: readonly Chunk[],
  ): void {
    if (attr === undefined || !this.#accepts(token, attr.ino)) return;
    this.#putNewer(attr);
    this.#chunks.put(attr.ino, attr.dataVersion, first, count, chunks);
  }

  #putAttr(token: CacheToken, attr: Attr): void {
    if (this.#accepts(token, attr.ino)) this.#putNewer(attr);
  }

  /** `attr` is leased. So a recalled listing of the same data version is valid again. */
  #putNewer(attr: Attr): void {
    this.#setIfNewer(attr);
    if (isDirectory(attr)) this.#directories.restore(attr.ino, attr.dataVersion);
    this.#makeRoom(0);
  }

  #setIfNewer(attr: Attr): void {
    const cached = this.#attrs.peek(attr.ino);
    if (cached !== undefined && cached.version > attr.version) return;
    const read = this.#earlyReads.peek(attr.ino);
    this.#attrs.set(
      attr.ino,
      read !== undefined && read.version >= attr.version ? afterRead(attr, read) : attr,
    );
  }

  #makeRoom(count: number): void {
    const attrs = this.#attrs;
    const most = this.limits.attrsMax - count;
    for (let left = attrs.size; left > 0 && attrs.size > most; left--) {
      const oldest = attrs.takeOldest()!;
      if (this.#isPending(oldest.ino)) attrs.set(oldest.ino, oldest);
      else this.#displaced(oldest);
    }
  }

  /** Takes two inodes for each new one, so it catches up after pending ones. */
  #displaceUnlinked(): void {
    for (let left = 2; left > 0 && this.#unlinked.size > UNLINKED_INODES_MAX; left--) {
      const ino = this.#unlinked.takeOldest()!;
      const attr = this.#attrs.peek(ino);
      if (this.#isPending(ino)) this.#unlinked.set(ino, ino);
      else if (attr === undefined || attr.nlink === 0) {
        this.#attrs.delete(ino);
        this.#chunks.drop(ino);
        this.#xattrs.drop(ino);
        if (attr !== undefined) this.#displaced(attr);
      }
    }
  }

  /** Without the attributes, `#currentEntry` could not tell that the entries are older. */
  #displaced({ ino, dataVersion }: Attr): void {
    if (!this.#inFlight.isEmpty) this.#drops.add(ino);
    if ((this.#directories.version(ino) ?? dataVersion) < dataVersion) this.#directories.drop(ino);
  }

  /**
   * Whether a reply about `ino` is still current. It is not if the lease was lost or the inode
   * recalled since the request was sent.
   */
  #accepts(token: CacheToken, ino: number): boolean {
    return this.isCurrent(token) && this.#leaseHeld() && !this.#drops.since(token.drops, [ino]);
  }

  // Own changes -----------------------------------------------------------------------------------

  /**
   * Follows a change of this client. Cached inodes stay leased to it, and move to their new
   * versions. What the change set does not tell is dropped.
   *
   * `since` decides about inodes that are not cached. With the token from the sending of a commit,
   * they are added as for any reply. With `delegated`, the change was answered here, and they are
   * always added.
   */
  apply({ inodes, edits }: AnsweredChangeSet, since: CacheToken | 'delegated' | undefined): void {
    const cached = inodes.map(({ attr }) => this.#attrs.peek(attr.ino));
    // The change is not pending yet, so its inodes could displace each other.
    this.#makeRoom(inodes.length);
    this.#displaceUnlinked();
    // They may be newer than this change, whose answer was overtaken.
    for (const attr of cached) if (attr !== undefined) this.#attrs.set(attr.ino, attr);
    const entriesOf = editsByInode(edits?.entries, ({ parent }) => parent);
    const contentOf = editsByInode(edits?.content, ({ ino }) => ino);
    const xattrsOf = editsByInode(edits?.xattrs, ({ ino }) => ino);
    for (const [at, inode] of inodes.entries()) {
      const { attr } = inode;
      const { ino } = attr;
      const isNext = (cached[at]?.version ?? inode.previousVersion) === inode.previousVersion;
      assert(since !== 'delegated' || isCreated(inode) || isNext, 'a change is based on the cached version');
      const mayAdd = since === 'delegated' || (since !== undefined && this.#accepts(since, ino));
      const isKept = mayAdd || this.has(ino);
      if (isKept) this.#setIfNewer(attr);
      else this.#drops.add(ino);
      if (inode.removed) this.#unlinked.set(ino, ino);
      if (isKept && attr.hasXattrs) this.#xattrs.apply(inode, cached[at], xattrsOf(ino));
      if (isDirectory(attr) && inode.removed) this.#directories.drop(ino);
      else if (isDirectory(attr) && hasNewData(inode)) {
        this.#directories.apply(inode, entriesOf(ino), mayAdd);
      } else if (isRegular(attr) && hasNewData(inode)) {
        this.#chunks.apply(inode, contentOf(ino), mayAdd);
      }
    }
  }
}

/** Finds the edits of an inode. They are undefined if `edits` is. */
function editsByInode<Edit>(
  edits: readonly Edit[] | undefined,
  inoOf: (edit: Edit) => number,
): (ino: number) => Edit[] | undefined {
  const groups = edits && groupBy(edits, inoOf);
  return (ino) => groups && (groups.get(ino) ?? []);
}
