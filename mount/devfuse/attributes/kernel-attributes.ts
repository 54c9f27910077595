import { assert } from '../../../src/base/assert.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { LruMap } from '../../../src/base/lru-map.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { InheritedInodes } from '../takeover/inherited-inodes.ts';
import { CachedInode, UNKNOWN } from './cached-inode.ts';
import type { NoticeComponents } from './page-notices.ts';
import { Revalidation } from './revalidation.ts';
import { ShortPages } from './short-pages.ts';
import { type ReplyUpdate, updateBy } from './updates.ts';

/** Inodes whose values are remembered. It is more than a session has leases. */
const INODES_MAX = 131_072;
/** Files with recent updates, for which a new lock waits. An update ends within milliseconds. */
const BUSY_FILES_MAX = 16_384;
/** A write is taken to arrive within this time after it has begun in the kernel. */
const UNSEEN_WRITE_MS_MAX = 1_000;

/**
 * Orders notices and replies, so that the kernel does not act on old attributes.
 *
 * Linux discards the attributes of a reply if the inode got any other update since the request was
 * made (`attr_version` in fs/fuse/inode.c). It does not ask again, and goes on with its older size
 * and mode. So a notice is sent only while the kernel has the current values. A reply with other
 * values has no validity, and therefore needs no notice. docs/internals/kernel-attributes.md has
 * the rules.
 */
export class KernelAttributes {
  readonly shortPages: ShortPages = new ShortPages();
  readonly #c: NoticeComponents;
  readonly #inodes = new LruMap<number, CachedInode>(INODES_MAX);
  readonly #busy = new LruMap<number, CachedInode>(BUSY_FILES_MAX);
  readonly #inherited: InheritedInodes | undefined;
  #resets = 0;
  #locks = 0;

  constructor(components: NoticeComponents, inherited?: InheritedInodes) {
    this.#c = components;
    this.#inherited = inherited;
    // The kernel begins with mode 0 for the root.
    const root = new CachedInode(ROOT_INO, 0);
    root.revalidation = new Revalidation(components, root, this.#locks);
    this.#inodes.set(ROOT_INO, root);
  }

  /** Begins to track an inherited inode, whose values are unknown. False: there is no need. */
  adopt(ino: number): boolean {
    if (this.#inherited?.has(ino) !== true || this.#inodes.has(ino)) return false;
    const inode = new CachedInode(ino, this.#resets);
    inode.hasPages = true;
    // An earlier worker may have granted a lock, and withheld a notice.
    inode.revalidation = new Revalidation(this.#c, inode, UNKNOWN);
    inode.revalidation.change();
    inode.revalidation.owesNotice = true;
    this.#inodes.set(ino, inode);
    return true;
  }

  /** The lease on the inode ends. Must be called before the recall is confirmed. */
  recalled(ino: number, dropsPages: boolean): void {
    const inode = this.#inodes.peek(ino);
    if (inode === undefined) {
      this.#c.notices.dropAttributes(ino);
      if (dropsPages) void this.#c.notices.dropPages(ino);
      return;
    }
    inode.resets = this.#resets;
    const wasCurrent = inode.revalidation === undefined;
    const revalidation = this.#invalidate(inode);
    if (dropsPages && inode.hasPages) {
      if (wasCurrent) revalidation.pages.sendNow();
      else revalidation.pages.withhold();
      this.#busy.set(ino, inode);
    }
  }

  /** The kernel has evicted the inode, with its values and its pages. */
  forgotten(ino: number): void {
    // A successor does not know the kernel's count of lookups, so the inode may be there again.
    const isCertain = this.#inherited === undefined || this.#inodes.peek(ino)?.revalidation === undefined;
    if (!isCertain || ino === ROOT_INO) return;
    this.#inodes.delete(ino);
    this.#busy.delete(ino);
    this.shortPages.forget(ino);
  }

  /** All leases have ended. `sweep` must follow for each inode. */
  reset(): void {
    this.#resets++;
  }

  sweep(ino: number): void {
    if (this.#inodes.peek(ino)?.resets !== this.#resets) this.recalled(ino, false);
  }

  /**
   * Makes the kernel ask for the attributes. False: an update may overtake that GETATTR, so the
   * kernel must not reach the inode without a LOOKUP.
   */
  expire(ino: number): boolean {
    return this.revalidationOf(ino)?.isIdle ?? this.#c.notices.dropAttributes(ino);
  }

  /** A reply with `attr` is sent in this turn of the event loop. True: it may have a validity. */
  told(ino: number, attr: Attr, reply: ReplyUpdate, isLeased: boolean): boolean {
    const inode = this.#find(ino) ?? this.#add(ino, attr);
    // The kernel discards no reply to a change.
    const isCertain = inode.lastChange === reply;
    const isOwn = isCertain || inode.revalidation === undefined;
    // A new access list changes the mode without a recall. A notice would overtake this reply.
    if (!isCertain && !inode.hasRightsOf(attr)) {
      inode.revalidation ??= new Revalidation(this.#c, inode, this.#locks);
    }
    if (isLeased) this.#confirm(inode, attr);
    else this.#invalidate(inode);
    const { revalidation } = inode;
    if (revalidation === undefined) {
      inode.take(attr);
      inode.lastKept = reply;
      return true;
    }
    this.#expect(inode, revalidation, attr);
    if (revalidation.state === 'dropped') this.#catchUp(inode, revalidation);
    if (isOwn) revalidation.changesRights = false;
    if (revalidation.changesRights) inode.rightsToldMs = this.#c.timers.nowMs();
    revalidation.addReply(reply, this.#locks);
    this.#busy.set(ino, inode);
    return false;
  }

  /** The kernel fills pages of the file. */
  filled(ino: number): void {
    const inode = this.#inodes.peek(ino);
    if (inode !== undefined) inode.hasPages = true;
  }

  /** A read may have brought a lease. Then `attrOf` gives the attributes. */
  leased(ino: number, attrOf: () => Attr | undefined): void {
    const inode = this.#find(ino);
    if (inode?.revalidation?.state !== 'dropped') return;
    const attr = attrOf();
    if (attr === undefined || !inode.hasValuesOf(attr)) return;
    this.#catchUp(inode, inode.revalidation);
    this.#confirm(inode, attr);
  }

  /** A read has met the end of the file. The kernel may shorten its size. */
  endsAt(ino: number, size: number): void {
    const inode = this.#inodes.peek(ino);
    if (inode?.revalidation !== undefined && size < inode.size) inode.size = UNKNOWN;
  }

  /**
   * A program here changes the inode. The kernel will update it, and lengthen it to `end`. Without
   * `end`, it may get any size.
   */
  changes(ino: number, change: ReplyUpdate, end?: number): void {
    this.shortPages.changed(ino, end);
    this.#inodes.peek(ino)?.revalidation?.doubtProof(change.thread);
    const inode = this.#find(ino);
    if (inode === undefined) return;
    inode.lastChange = change;
    inode.size = end === undefined || inode.size === UNKNOWN ? UNKNOWN : Math.max(inode.size, end);
    if (inode.revalidation === undefined) return;
    inode.revalidation.addRival(change, change.thread);
    inode.revalidation.isContended = true;
  }

  /**
   * Resolves when a LOOKUP that has found `attr` may be answered. No older update can overtake the
   * GETATTR that follows it. Undefined: at once.
   */
  beforeLookup(attr: Attr, request: ReplyUpdate): Promise<unknown> | undefined {
    const inode = this.#find(attr.ino);
    const revalidation = inode?.revalidation;
    if (inode === undefined || revalidation === undefined) return undefined;
    this.#expect(inode, revalidation, attr);
    if (revalidation.state === 'dropped') return undefined;
    if (!this.isLockedSince(attr.ino)) revalidation.pages.release();
    const released = this.withinPages(attr) === attr ? undefined : revalidation.pages.released();
    return released?.then(() => revalidation.admit(request)) ?? revalidation.admit(request);
  }

  /** Whether a lock was granted since the kernel last had the current values for certain. */
  isLockedSince(ino: number): boolean {
    return (this.revalidationOf(ino)?.locks ?? this.#locks) !== this.#locks;
  }

  /**
   * Resolves when a GETATTR may be answered. The kernel raises the size before it drops the pages,
   * so a second reader could see zeros behind the old end. Undefined: at once.
   */
  beforeGrowth(attr: Attr, mayBeOvertaken: boolean): Promise<unknown> | undefined {
    const revalidation = this.revalidationOf(attr.ino);
    if (revalidation === undefined || !this.mayBeShorter(attr)) return undefined;
    if (mayBeOvertaken && !this.isLockedSince(attr.ino)) revalidation.pages.release();
    const notice = mayBeOvertaken ? revalidation.pages.due : revalidation.pages.sent;
    return notice?.isDone === false ? revalidation.drained([notice]) : undefined;
  }

  /** Resolves when the last page is dropped. An early notice could overtake a lock's holder. */
  async afterPages(ino: number): Promise<void> {
    const revalidation = this.revalidationOf(ino);
    if (!this.isLockedSince(ino)) revalidation?.pages.release();
    await revalidation?.pages.released();
    if (revalidation?.pages.due !== undefined) await revalidation.drained([revalidation.pages.due]);
  }

  /**
   * `attr` with a size that shows no zeros: the one at which the cached last page was filled. The
   * notice about that page is still to come. No lease has the version, so the reply is not cached.
   */
  withinPages(attr: Attr): Attr {
    const size = this.shortPages.limitOf(attr);
    const pages = size === undefined ? undefined : this.revalidationOf(attr.ino)?.pages;
    const awaitsNotice = pages?.isWithheld === true || pages?.due?.isDone === false;
    return size !== undefined && awaitsNotice ? { ...attr, size, version: 0 } : attr;
  }

  /**
   * Resolves when all withheld notices about pages are sent, and older updates have ended. A lock
   * may protect any file.
   */
  async beforeLock(): Promise<void> {
    this.#locks++;
    const waits: Promise<unknown>[] = [];
    for (const ino of this.#busy.keys()) {
      const { revalidation } = this.#busy.peek(ino)!;
      if (revalidation === undefined || revalidation.isIdle) this.#busy.delete(ino);
      else {
        revalidation.pages.release();
        waits.push(revalidation.drained(revalidation.updates));
        if (revalidation.pages.due !== undefined) waits.push(revalidation.pages.due.done());
      }
    }
    await Promise.all(waits);
  }

  /** Undefined: the kernel has the current values, or is not known to have the inode. */
  revalidationOf(ino: number): Revalidation | undefined {
    return this.#find(ino)?.revalidation;
  }

  /** Whether a write that has not arrived yet may have made the kernel discard new rights. */
  hasRecentRights(ino: number): boolean {
    const toldMs = this.#inodes.peek(ino)?.rightsToldMs;
    return toldMs !== undefined && this.#c.timers.nowMs() < toldMs + UNSEEN_WRITE_MS_MAX;
  }

  /** Whether the kernel may take `uid` for the owner, after another mount has changed that. */
  mayBeFormerOwner(ino: number, uid: number): boolean {
    const inode = this.#find(ino);
    return inode?.revalidation !== undefined && (inode.revalidation.changesRights || inode.uid === uid);
  }

  /** Whether the kernel's size of the file may be less than that of `attr`. */
  mayBeShorter({ ino, size, dataVersion }: Attr): boolean {
    const inode = this.#find(ino);
    if (inode?.revalidation === undefined || inode.revalidation.storedVersion === dataVersion) return false;
    return size > 0 && (inode.revalidation.state === 'changing' || inode.size < size);
  }

  /** `send` raises the kernel's size to that of `attr`, by notices. It must not reject. */
  async lengthen(attr: Attr, send: () => Promise<unknown>): Promise<void> {
    const inode = this.#find(attr.ino);
    const revalidation = inode?.revalidation;
    if (inode === undefined || revalidation === undefined) return;
    // `attr` may be older than the last reply.
    inode.size = UNKNOWN;
    this.#busy.set(attr.ino, inode);
    await revalidation.betweenWalks(send).done();
    revalidation.storedVersion = attr.dataVersion;
  }

  #add(ino: number, attr: Attr): CachedInode {
    const inode = new CachedInode(ino, this.#resets, attr);
    this.#inodes.set(ino, inode);
    return inode;
  }

  #find(ino: number): CachedInode | undefined {
    this.adopt(ino);
    const inode = this.#inodes.get(ino);
    if (inode !== undefined && inode.resets !== this.#resets) this.recalled(ino, false);
    inode?.revalidation?.settle();
    return inode;
  }

  #invalidate(inode: CachedInode): Revalidation {
    if (inode.revalidation !== undefined) {
      inode.revalidation.owesNotice = true;
      return inode.revalidation;
    }
    const { ino, lastKept, lastChange } = inode;
    inode.revalidation = new Revalidation(this.#c, inode, this.#locks);
    // A notice stops neither the reply to a change, nor a reply that makes the kernel's inode.
    const unstopped = this.#c.notices.dropAttributes(ino) ? lastChange : lastKept;
    if (unstopped?.probe() === false) {
      inode.revalidation.addRival(updateBy(unstopped.done().then(() => this.#c.notices.dropAttributes(ino))));
      this.#busy.set(ino, inode);
    }
    return inode.revalidation;
  }

  #expect(inode: CachedInode, revalidation: Revalidation, attr: Attr): void {
    if (inode.hasValuesOf(attr)) return;
    revalidation.changesRights ||= !inode.hasRightsOf(attr);
    revalidation.change();
    inode.take(attr);
  }

  /** Ends the revalidation if the kernel has the values of `attr`, which is leased. */
  #confirm(inode: CachedInode, attr: Attr): void {
    const { revalidation } = inode;
    if (revalidation?.state !== 'dropped' || revalidation.owesNotice || !inode.hasValuesOf(attr)) return;
    assert(!revalidation.pages.isWithheld, 'withheld pages are part of an owed notice');
    if (revalidation.rivals.length > 0) return;
    inode.revalidation = undefined;
  }

  /** Sends the withheld notices. The kernel has the current values, so they can do no harm. */
  #catchUp(inode: CachedInode, revalidation: Revalidation): void {
    assert(revalidation.state === 'dropped', 'a notice overtakes no reply with other values');
    if (revalidation.owesNotice) this.#c.notices.dropAttributes(inode.ino);
    revalidation.owesNotice = false;
    if (revalidation.pages.isWithheld) revalidation.pages.sendNow();
  }
}
