import assert from 'node:assert/strict';
import type { ReplyOutcome } from '../../../mount/devfuse/channel.ts';
import { OPCODE } from '../../../mount/devfuse/protocol/constants.ts';
import { Semaphore } from '../../../src/base/async.ts';
import { ERRNO } from '../../../src/base/errno.ts';
import { RENAME_EXCHANGE, RENAME_NOREPLACE, S_IFDIR, S_IFMT } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import {
  cstrings,
  type DecodedReply,
  decodeReply,
  fuseRequest,
  u32s,
  u64s,
} from '../../support/mount/fuse-requests.ts';

/** A name in a directory that the thread has open, as renameat(2) takes it. */
export type Path = readonly [directory: number, name: string];

export interface KernelTraits {
  /** `default_permissions`. */
  readonly checksPermissions: boolean;
  /** LOOKUP_RENAME_TARGET. Older kernels take the target from their cache. */
  readonly revalidatesTargets: boolean;
  /** The threads are in another PID namespace than the mount. */
  readonly hidesThreads: boolean;
}

interface Dentry {
  /** 0: the name is absent. */
  readonly node: number;
  readonly isDirectory: boolean;
  untilMs: number;
}

/** An errno in place of a dentry. */
type Found = Dentry | number;

const keyOf = (path: Path): string => path.join('/');

/**
 * The lookups and renames of Linux (do_renameat2 and do_filp_open in fs/namei.c; fs/fuse/dir.c).
 * It speaks the wire protocol. A thread can lose its processor at each step.
 */
export class RenameKernel {
  readonly ended = false;
  /** RENAME requests that the cluster has refused. */
  lostRenames = 0;
  receive: (request: Buffer) => void = () => {};
  readonly #timers: Timers;
  readonly #random: Random;
  readonly #traits: KernelTraits;
  readonly #dentries = new Map<string, Dentry>();
  readonly #attributes = new Map<number, { untilMs: number; version: number }>();
  readonly #waiting = new Map<number, (reply: DecodedReply) => void>();
  readonly #runnable = new Map<number, number>();
  /** Stands for the locks of all directories. A revalidation outside of a rename needs none. */
  readonly #lock = new Semaphore(1);
  #version = 0;
  #unique = 10;

  constructor(timers: Timers, random: Random, traits: KernelTraits) {
    this.#timers = timers;
    this.#random = random;
    this.#traits = traits;
  }

  progress(thread: number): number | undefined {
    return this.#runnable.get(thread);
  }

  reply(pieces: readonly Uint8Array[]): ReplyOutcome {
    const reply = decodeReply(Buffer.concat(pieces));
    if (reply.unique === 0) this.#setAttributes(Number(reply.body.readBigUInt64LE(0)), 0);
    this.#waiting.get(reply.unique)?.(reply);
    this.#waiting.delete(reply.unique);
    return 'delivered';
  }

  /** Files have no pages here. */
  async notify(): Promise<void> {}

  /** Returns the errno. `isSent` tells whether the mount has decided. */
  async rename(
    thread: number,
    from: Path,
    to: Path,
    flags: number,
  ): Promise<{ errno: number; isSent: boolean }> {
    let isSent = false;
    const errno = await this.#withRetry(async (isRetry) => {
      for (const [directory] of [from, to]) await this.#mayLookup(thread, directory);
      await this.#stall(thread);
      return await this.#lock.run(async () => {
        const source = await this.#find(thread, from, isRetry, (lookup) => lookup());
        if (typeof source === 'number') return source;
        if (source.node === 0) return ERRNO.ENOENT;
        await this.#stall(thread);
        const isForced = isRetry || (this.#traits.revalidatesTargets && flags !== RENAME_EXCHANGE);
        const target = await this.#find(thread, to, isForced, (lookup) => lookup());
        if (typeof target === 'number') return target;
        if (flags === RENAME_NOREPLACE && target.node !== 0) return ERRNO.EEXIST;
        if (flags === RENAME_EXCHANGE && target.node === 0) return ERRNO.ENOENT;
        if (source.node === target.node) return 0;
        isSent = true;
        const body = [u64s(to[0]), u32s(flags, 0), cstrings(from[1], to[1])];
        const reply = await this.#ask(thread, OPCODE.RENAME2, from[0], ...body);
        if (reply.errno === 0) this.#move(from, to, source, flags === RENAME_EXCHANGE ? target : undefined);
        else this.lostRenames++;
        return reply.errno;
      });
    });
    return { errno, isSent };
  }

  /** Returns the errno. Without `opens` it only looks, and like mkdir(2) it does not begin anew. */
  use(thread: number, path: Path, opens: boolean): Promise<number> {
    const call = async (isRetry: boolean): Promise<number> => {
      await this.#mayLookup(thread, path[0]);
      const found = await this.#find(thread, path, isRetry, (lookup) => this.#lock.run(lookup));
      if (typeof found === 'number') return found;
      if (found.node === 0) return ERRNO.ENOENT;
      await this.#refresh(thread, found.node);
      if (!opens) return 0;
      const [open, release] = found.isDirectory
        ? [OPCODE.OPENDIR, OPCODE.RELEASEDIR]
        : [OPCODE.OPEN, OPCODE.RELEASE];
      const { errno, body } = await this.#ask(thread, open, found.node, u32s(0, 0));
      if (errno === 0) await this.#ask(thread, release, found.node, body.subarray(0, 8), u64s(0, 0));
      return errno;
    };
    return opens ? this.#withRetry(call) : call(false);
  }

  /** retry_estale(): a call begins anew once, with LOOKUP_REVAL. */
  async #withRetry(call: (isRetry: boolean) => Promise<number>): Promise<number> {
    const errno = await call(false);
    return errno === ERRNO.ESTALE ? await call(true) : errno;
  }

  #move(from: Path, to: Path, source: Dentry, exchanged: Dentry | undefined): void {
    for (const [directory] of [from, to]) this.#setAttributes(directory, 0);
    this.#dentries.delete(keyOf(from));
    this.#dentries.set(keyOf(to), source);
    if (exchanged !== undefined) this.#dentries.set(keyOf(from), exchanged);
  }

  /** fuse_dentry_revalidate() takes ESTALE for an outdated dentry. fuse_lookup() passes it on. */
  async #find(
    thread: number,
    path: Path,
    isForced: boolean,
    locked: (lookup: () => Promise<Found>) => Promise<Found>,
  ): Promise<Found> {
    const key = keyOf(path);
    const cached = this.#dentries.get(key);
    if (cached !== undefined && !isForced && cached.untilMs > this.#timers.nowMs()) return cached;
    if (cached !== undefined && cached.node !== 0) {
      const found = await this.#lookup(thread, path);
      if (typeof found !== 'number' && found.node === cached.node) return Object.assign(cached, found);
    }
    for (const [at, dentry] of this.#dentries) if (dentry === cached) this.#dentries.delete(at);
    return await locked(async () => {
      // lookup_slow() revalidates a dentry that another thread has made meanwhile.
      if (this.#dentries.has(key)) return await this.#find(thread, path, isForced, (lookup) => lookup());
      const found = await this.#lookup(thread, path);
      if (typeof found === 'number') return found;
      // d_splice_alias() moves the one dentry of a directory.
      for (const [at, { node }] of this.#dentries) {
        if (found.isDirectory && node === found.node) this.#dentries.delete(at);
      }
      this.#dentries.set(key, found);
      return found;
    });
  }

  async #lookup(thread: number, [directory, name]: Path): Promise<Found> {
    const { errno, body } = await this.#ask(thread, OPCODE.LOOKUP, directory, cstrings(name));
    if (errno === ERRNO.ENOENT) return { node: 0, isDirectory: false, untilMs: 0 };
    if (errno !== 0) return errno;
    const isDirectory = (body.readUInt32LE(100) & S_IFMT) === S_IFDIR;
    return { node: Number(body.readBigUInt64LE(0)), isDirectory, untilMs: this.#until(body, 16, 32) };
  }

  async #mayLookup(thread: number, directory: number): Promise<void> {
    if (this.#traits.checksPermissions) await this.#refresh(thread, directory);
  }

  async #refresh(thread: number, node: number): Promise<void> {
    if ((this.#attributes.get(node)?.untilMs ?? 0) > this.#timers.nowMs()) return;
    const asked = this.#version;
    const { errno, body } = await this.#ask(thread, OPCODE.GETATTR, node, u64s(0, 0));
    assert.equal(errno, 0);
    const isOvertaken = (this.#attributes.get(node)?.version ?? 0) > asked;
    if (!isOvertaken) this.#setAttributes(node, this.#until(body, 0, 8));
  }

  #setAttributes(node: number, untilMs: number): void {
    this.#attributes.set(node, { untilMs, version: ++this.#version });
  }

  async #ask(thread: number, opcode: number, nodeId: number, ...body: Buffer[]): Promise<DecodedReply> {
    const fields = { unique: this.#unique++, nodeId, pid: this.#traits.hidesThreads ? 0 : thread, uid: 0 };
    return await new Promise((resolve) => {
      this.#waiting.set(fields.unique, (reply) => resolve(this.#stall(thread).then(() => reply)));
      this.receive(fuseRequest(opcode, Buffer.concat(body), fields));
    });
  }

  async #stall(thread: number): Promise<void> {
    this.#runnable.set(thread, this.#random.next());
    await this.#timers.sleep(this.#random.next() * (this.#random.below(5) === 0 ? 40 : 0.5));
    this.#runnable.delete(thread);
  }

  #until(body: Buffer, secAt: number, nsecAt: number): number {
    const ms = Number(body.readBigUInt64LE(secAt)) * 1000 + body.readUInt32LE(nsecAt) / 1e6;
    return ms === 0 ? 0 : this.#timers.nowMs() + ms;
  }
}
