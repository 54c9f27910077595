import type { ReplyOutcome } from '../../../mount/devfuse/channel.ts';
import { FATTR, NOTIFY_STORE, OPCODE } from '../../../mount/devfuse/protocol/constants.ts';
import { Semaphore } from '../../../src/base/async.ts';
import type { Random } from '../../../src/base/random.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import { cstrings, decodeReply, fuseRequest, u32s, u64s } from '../../support/mount/fuse-requests.ts';

export const FILE = 2;
const ROOT = 1;

/** struct fuse_inode. The owner stands for all rights. */
interface Inode {
  size: number;
  uid: number;
  /** `i_time`. */
  untilMs: number;
  attrVersion: number;
}

/**
 * One file in the root directory, as fs/fuse/inode.c, dir.c and file.c of Linux treat it. It speaks
 * the wire protocol. A thread applies a reply when it runs again, which may be late.
 */
export class InodeKernel {
  /** Replies whose attributes were discarded, and uses of attributes without a request. */
  readonly counts = { discarded: 0, hits: 0 };
  /** Moments at which the size reached into the zeros of the cached page. */
  readonly zeros: string[] = [];
  readonly ended = false;
  receive: (request: Buffer) => void = () => {};
  readonly #timers: Timers;
  readonly #random: Random;
  readonly #inodes = new Map<number, Inode>([[ROOT, { size: 0, uid: 0, untilMs: 0, attrVersion: 0 }]]);
  readonly #waiting = new Map<number, (body: Buffer) => void>();
  readonly #runnable = new Map<number, number>();
  /** Threads that sleep until the page is unlocked. */
  readonly #blocked = new Set<number>();
  readonly #inodeLock = new Semaphore(1);
  readonly #pageLock = new Semaphore(1);
  /** d_alloc_parallel(): the first lookup of a name runs alone. */
  #firstLookup: Promise<void> | undefined;
  #nameUntilMs = 0;
  /** The content of the only page. It tells the size at which the page was filled. */
  #page: number | undefined;
  #attrVersion = 1;
  #unique = 10;

  constructor(timers: Timers, random: Random) {
    this.#timers = timers;
    this.#random = random;
  }

  /** `i_size`, as copy_file_range(2), sendfile(2) and a page fault use it. */
  get size(): number {
    return this.#inodes.get(FILE)!.size;
  }

  progress(thread: number, also?: 'blocked'): number | undefined {
    if (this.#blocked.has(thread)) return also === 'blocked' ? 0 : undefined;
    return this.#runnable.get(thread);
  }

  reply(pieces: readonly Uint8Array[]): ReplyOutcome {
    const { unique, errno, body } = decodeReply(Buffer.concat(pieces));
    if (unique === 0) return this.#invalidate(Number(body.readBigUInt64LE(0))) ? 'delivered' : 'unwanted';
    // An error leaves its thread waiting, which fails the run.
    if (errno === 0) this.#waiting.get(unique)?.(body);
    return 'delivered';
  }

  /** fuse_reverse_inval_inode() and fuse_notify_store(), in a thread of the pool. */
  async notify(notice: Uint8Array): Promise<void> {
    const { errno: code, body } = decodeReply(Buffer.from(notice));
    await this.#stall(0);
    if (code === NOTIFY_STORE) {
      const end = Number(body.readBigUInt64LE(8)) + body.readUInt32LE(16);
      if (end > this.size && this.#invalidate(FILE)) this.#inodes.get(FILE)!.size = end;
      return;
    }
    this.#invalidate(FILE);
    await this.#pageLock.run(async () => {
      this.#page = undefined;
    });
  }

  /** Walks to the file. Returns the owner by which fuse_permission() decides. */
  async access(thread: number): Promise<number> {
    await this.refresh(thread, ROOT);
    const isFirst = this.#firstLookup === undefined;
    this.#firstLookup ??= this.#lookup(thread);
    await this.#firstLookup;
    if (!isFirst && this.#nameUntilMs <= this.#timers.nowMs()) await this.#lookup(thread);
    return (await this.refresh(thread, FILE)).uid;
  }

  /** fuse_update_get_attr(). It does not ask again after a discarded reply. */
  async refresh(thread: number, ino: number, hasHandle = false): Promise<Inode> {
    if (this.#inodes.get(ino)!.untilMs > this.#timers.nowMs()) this.counts.hits++;
    else {
      const asked = this.#attrVersion;
      const body = await this.#ask(thread, OPCODE.GETATTR, ino, hasHandle ? u64s(1, thread) : u64s(0, 0));
      await this.#apply(thread, ino, body.subarray(16), this.#until(body, 0, 8), asked);
    }
    return this.#inodes.get(ino)!;
  }

  /** The handle is the number of the thread. */
  async open(thread: number, flags: number): Promise<void> {
    await this.#ask(thread, OPCODE.OPEN, FILE, u32s(flags, 0));
  }

  async lock(thread: number): Promise<void> {
    await this.#ask(thread, OPCODE.SETLK, FILE, u64s(thread, thread, 0, 0), u32s(1, thread, 0, 0));
  }

  seekEnd(thread: number): Promise<number> {
    return this.#inodeLock.run(async () => (await this.refresh(thread, FILE, true)).size);
  }

  /** A read before the end of the file asks for no attributes. */
  readPage(thread: number): Promise<number> {
    return this.#pageLock.run(async () => {
      if (this.#page !== undefined) return this.#page;
      // The reply unlocks the page, whether or not the reader runs.
      const body = await this.#request(thread, OPCODE.READ, FILE, [u64s(thread, 0), u32s(4096)]);
      this.#page = body.readUInt32LE(0);
      this.#checkPage();
      return this.#page;
    });
  }

  /** fuse_do_setattr() of Linux 6.1, which takes every reply with its validity. */
  touch(thread: number): Promise<void> {
    return this.#inodeLock.run(async () => {
      const body = await this.#ask(thread, OPCODE.SETATTR, FILE, u32s(FATTR.MTIME), Buffer.alloc(84));
      await this.#apply(thread, FILE, body.subarray(16), this.#until(body, 0, 8), Number.POSITIVE_INFINITY);
    });
  }

  /** A direct write in place, and fuse_write_update_attr(). */
  write(thread: number): Promise<void> {
    return this.#inodeLock.run(async () => {
      await this.#ask(thread, OPCODE.WRITE, FILE, u64s(thread, 0), u32s(1), Buffer.alloc(21));
      this.#inodes.get(FILE)!.attrVersion = ++this.#attrVersion;
    });
  }

  async #lookup(thread: number): Promise<void> {
    const asked = this.#attrVersion;
    const body = await this.#ask(thread, OPCODE.LOOKUP, ROOT, cstrings('f'));
    await this.#apply(thread, FILE, body.subarray(40), this.#until(body, 24, 36), asked);
    this.#nameUntilMs = this.#until(body, 16, 32);
  }

  /** fuse_change_attributes(). */
  async #apply(thread: number, ino: number, attr: Buffer, untilMs: number, asked: number): Promise<void> {
    const values = { size: Number(attr.readBigUInt64LE(8)), uid: attr.readUInt32LE(68) };
    const before = this.#inodes.get(ino);
    if ((before?.attrVersion ?? 0) > asked) {
      this.counts.discarded++;
      return;
    }
    this.#inodes.set(ino, { ...values, untilMs, attrVersion: ++this.#attrVersion });
    if (ino !== FILE || before === undefined || values.size === before.size) return;
    this.#checkPage();
    await this.#truncatePage(thread, values.size);
  }

  /** truncate_pagecache() zeroes the page from `size` on. The page is dropped only afterwards. */
  async #truncatePage(thread: number, size: number): Promise<void> {
    await this.#stall(thread);
    this.#blocked.add(thread);
    await this.#pageLock.run(async () => {
      this.#blocked.delete(thread);
      if (this.#page === undefined || this.#page <= size) return;
      await this.#stall(thread);
      this.#page = size;
      this.#checkPage();
      this.#page = undefined;
    });
  }

  #checkPage(): void {
    if (this.#page === undefined || this.size <= this.#page) return;
    this.zeros.push(`${this.#timers.nowMs()} ms: size ${this.size}, with a page of ${this.#page} bytes`);
  }

  #invalidate(ino: number): boolean {
    const inode = this.#inodes.get(ino);
    if (inode !== undefined) Object.assign(inode, { untilMs: 0, attrVersion: ++this.#attrVersion });
    return inode !== undefined;
  }

  async #ask(pid: number, opcode: number, nodeId: number, ...body: Buffer[]): Promise<Buffer> {
    const reply = await this.#request(pid, opcode, nodeId, body, () => this.#runnable.set(pid, 0));
    await this.#stall(pid);
    return reply;
  }

  async #request(
    pid: number,
    opcode: number,
    nodeId: number,
    body: Buffer[],
    wake?: () => void,
  ): Promise<Buffer> {
    // The request waits in the queue of the device, where the mount cannot see it.
    await this.#timers.sleep(this.#random.next() / 2);
    const unique = this.#unique++;
    return await new Promise((resolve) => {
      this.#waiting.set(unique, (reply) => {
        wake?.();
        resolve(reply);
      });
      this.receive(fuseRequest(opcode, Buffer.concat(body), { unique, nodeId, pid }));
    });
  }

  async #stall(thread: number): Promise<void> {
    this.#runnable.set(thread, 0);
    await this.#timers.sleep(this.#random.next() * (this.#random.below(6) === 0 ? 20 : 0.5));
    this.#runnable.delete(thread);
  }

  #until(body: Buffer, secAt: number, nsecAt: number): number {
    const ms = Number(body.readBigUInt64LE(secAt)) * 1000 + body.readUInt32LE(nsecAt) / 1e6;
    return ms === 0 ? 0 : this.#timers.nowMs() + ms;
  }
}
