import { concatBytes, toBinary, totalLength } from '../../base/bytes.ts';
import { FsError, hasCode } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { type Part, writeParts } from '../../base/parts.ts';
import { Pins } from '../../base/pins.ts';
import { O_ACCMODE, O_RDONLY, O_WRONLY } from '../../base/posix.ts';
import { chunkOf, chunkStart } from '../../core/namespace/extents.ts';
import type { Attr, Chunk } from '../../gen/ringfs/v1/namespace.ts';
import type { CopyFileEnd, FileHandle, OpContext, SetAttrRequest } from '../../ports/file-system.ts';
import { chunksOf } from '../tree/inode-rows.ts';
import { type FileInfo, infoOf } from './file-info.ts';
import { HeldVersion } from './held-version.ts';
import { REPLACE_TRIES_MAX, STREAM_READ_BYTES } from './limits.ts';
import { sparseStream } from './sparse-stream.ts';
import type { Xattr } from './traits.ts';
import type { Tree } from './tree.ts';

/** What was set through one open file. The extended attributes are keyed by their binary names. */
export interface Chosen {
  attributes: SetAttrRequest;
  readonly xattrs: Map<string, Xattr>;
}

/** An open file. It stays readable if its name is removed or replaced. Close it after use. */
export class OpenFile {
  readonly #tree: Tree;
  readonly #ctx: OpContext;
  readonly #ino: Ino;
  readonly #handle: FileHandle;
  readonly #writable: boolean;
  readonly #chosen: Chosen = { attributes: {}, xattrs: new Map() };
  #held: HeldVersion | undefined;
  #reading: Promise<unknown> | undefined;
  #closed: Promise<void> | undefined;

  private constructor(tree: Tree, ctx: OpContext, ino: Ino, handle: FileHandle, writable: boolean) {
    this.#tree = tree;
    this.#ctx = ctx;
    this.#ino = ino;
    this.#handle = handle;
    this.#writable = writable;
  }

  /** `flags`: as open(2), without O_CREAT. */
  static async open(tree: Tree, ctx: OpContext, ino: Ino, flags = O_RDONLY): Promise<OpenFile> {
    const { handle } = await tree.files.open(ctx, ino, flags);
    const file = new OpenFile(tree, ctx, ino, handle, (flags & O_ACCMODE) !== O_RDONLY);
    if (file.#writable) tree.writers?.add(file);
    return file;
  }

  /**
   * Creates a file without a name (O_TMPFILE). It is deleted when it is closed, unless `link` or
   * `linkOver` has given it a name. Forget one lookup of its inode after the close. With O_EXCL in
   * `flags`, it can get no name.
   */
  static async unnamed(
    tree: Tree,
    ctx: OpContext,
    directory: Ino,
    mode: number,
    flags = 0,
  ): Promise<{ readonly file: OpenFile; readonly attr: Attr }> {
    const { handle, attr } = await tree.files.tmpfile(ctx, directory, mode, O_WRONLY | flags);
    return { file: new OpenFile(tree, ctx, attr.ino as Ino, handle, true), attr };
  }

  /** @internal */
  get ino(): Ino {
    return this.#ino;
  }

  /** @internal */
  get handle(): FileHandle {
    return this.#handle;
  }

  /** @internal */
  get chosen(): Readonly<Chosen> {
    return this.#chosen;
  }

  /**
   * The attributes, with the size that this file has here, before its data is flushed.
   *
   * @internal
   */
  async attributes(): Promise<Attr> {
    return await this.#tree.files.getattr(this.#ctx, this.#ino, this.#handle);
  }

  /**
   * The stored chunk rows of the file that has these attributes. Each is as it is when it is read.
   *
   * @internal
   */
  chunks(attr: Attr): AsyncGenerator<Chunk, void> {
    return chunksOf(this.#tree.meta, attr, this.#ctx.signal);
  }

  /** The same as `Files.stat` gives. */
  async stat(): Promise<FileInfo> {
    return infoOf(await this.attributes());
  }

  /** Up to `length` bytes as a list of pieces. There are fewer only at the end of the file. */
  async read(offset: number, length: number): Promise<readonly Uint8Array[]> {
    const reading = this.#tree.files.read(this.#ctx, this.#ino, this.#handle, offset, length);
    this.#reading = reading;
    return await reading;
  }

  /**
   * Chooses the present version for all later streams, and returns its attributes. So a size or a
   * tag that is sent first belongs to the bytes. The streams will stop at `end`.
   *
   * @internal
   */
  async hold(end?: number): Promise<Attr> {
    this.#held = await this.#presentVersion(end);
    return this.#held.attr;
  }

  #presentVersion(end: number | undefined): Promise<HeldVersion> {
    return HeldVersion.of({ tree: this.#tree, ctx: this.#ctx, ino: this.#ino, handle: this.#handle }, end);
  }

  /**
   * Streams the bytes in [start, end) as they are when the stream begins. Throws EAGAIN if a change
   * has replaced them for good, and EIO if the file is shorter than `end`.
   */
  async *stream(start: number, end: number): AsyncGenerator<Uint8Array, void> {
    if (start < end) yield* this.#pieces(this.#held ?? (await this.#presentVersion(end)), start, end);
  }

  /**
   * `stream` that tells the holes, and takes no time for them. Each part is valid until the next
   * is asked for. A new buffer for each would cost page faults, and collections of the whole heap.
   *
   * @internal
   */
  async *parts(start: number, end: number): AsyncGenerator<Part, void> {
    if (start < end) yield* this.#parts(this.#held ?? (await this.#presentVersion(end)), start, end);
  }

  #parts(held: HeldVersion, start: number, end: number): AsyncGenerator<Part, void> {
    const { size, allocatedBytes } = held.attr;
    if (end > size) throw new FsError('EIO', 'the file became shorter while it was read');
    const room = end - start > STREAM_READ_BYTES ? new Uint8Array(STREAM_READ_BYTES) : undefined;
    if (allocatedBytes >= size) return this.#pieces(held, start, end, room);
    const whole = { from: start, to: end };
    return sparseStream(whole, held.data(whole), ({ from, to }) => this.#pieces(held, from, to, room));
  }

  /** Without `room`, each piece has a buffer of its own. */
  async *#pieces(
    held: HeldVersion,
    start: number,
    end: number,
    room?: Uint8Array,
  ): AsyncGenerator<Uint8Array, void> {
    if (end - start > STREAM_READ_BYTES) this.#tree.files.willRead(this.#handle, start, end);
    for (let at = start; at < end; ) {
      const to = Math.min(at + STREAM_READ_BYTES, chunkStart(chunkOf(at) + 1), end, held.attr.size);
      if (to <= at) throw new FsError('EIO', 'the file became shorter while it was read');
      // An ordinary read also drives the read-ahead, whose blocks an older version mostly shares.
      const present = await this.#readCopy(at, to - at, room);
      const piece = present.length > 0 && (await held.isCurrent()) ? present : await held.read(at, to);
      at += piece.length;
      yield piece;
    }
  }

  /** A view would keep its whole block in memory for as long as a slow consumer needs it. */
  async #readCopy(offset: number, length: number, room?: Uint8Array): Promise<Uint8Array> {
    const pins = new Pins();
    const reading = this.#tree.files.read(this.#ctx, this.#ino, this.#handle, offset, length, pins);
    this.#reading = reading;
    try {
      const pieces = await reading;
      return concatBytes(pieces, room?.subarray(0, totalLength(pieces)));
    } finally {
      pins.release();
    }
  }

  /** Writes all of `data`. Other clients see it after `sync` or `close`. */
  async write(offset: number, data: Uint8Array): Promise<void> {
    await this.#tree.files.write(this.#ctx, this.#ino, this.#handle, offset, data);
  }

  /**
   * Copies the bytes in [start, end) of another file to `offset`. The files share the stored
   * blocks; only short files are copied as bytes. Returns the number of bytes, which is smaller if
   * `source` is shorter.
   */
  async copyFrom(source: OpenFile, start: number, end: number, offset: number): Promise<number> {
    let copied = 0;
    while (start + copied < end) {
      const from = { ino: source.#ino, handle: source.#handle, offset: start + copied };
      const to = { ino: this.#ino, handle: this.#handle, offset: offset + copied };
      const count = await this.#copyRange(source, from, to, end - from.offset);
      if (count === 0) break;
      copied += count;
    }
    return copied;
  }

  /**
   * Gives this empty file the content of one version of `source`, and returns the attributes of
   * that version. Throws EAGAIN if changes keep replacing it.
   *
   * @internal
   */
  async copyVersionOf(source: OpenFile): Promise<Attr> {
    for (let tries = 1; ; tries++) {
      try {
        const held = await source.#presentVersion(undefined);
        await this.#copyHeld(source, held);
        return held.attr;
      } catch (thrown) {
        if (!hasCode('EAGAIN')(thrown) || tries === REPLACE_TRIES_MAX) throw thrown;
      }
      await this.truncate(0);
    }
  }

  /** A copy by reference takes the present blocks. So what has changed is copied again as bytes. */
  async #copyHeld(source: OpenFile, held: HeldVersion): Promise<void> {
    const { size } = held.attr;
    const copied = await this.copyFrom(source, 0, size, 0);
    const start = await held.untouchedBytes();
    if (start === size && copied === size) return;
    await this.truncate(start);
    await writeParts(this, source.#parts(held, start, size), start);
  }

  async #copyRange(source: OpenFile, from: CopyFileEnd, to: CopyFileEnd, length: number): Promise<number> {
    try {
      return await this.#tree.files.copyFileRange(this.#ctx, from, to, length);
    } catch (thrown) {
      if (!(thrown instanceof FsError) || thrown.code !== 'EOPNOTSUPP') throw thrown;
      const pieces = await source.read(from.offset, Math.min(length, STREAM_READ_BYTES));
      const data = concatBytes(pieces);
      if (data.length > 0) await this.write(to.offset, data);
      return data.length;
    }
  }

  /** Sets an extended attribute such as `user.comment` (xattr(7)). */
  async setXattr(name: string | Uint8Array, value: Uint8Array): Promise<void> {
    const bytes = typeof name === 'string' ? new TextEncoder().encode(name) : name;
    await this.#tree.files.setxattr(this.#ctx, this.#ino, bytes, value, { flags: 0 });
    this.#chosen.xattrs.set(toBinary(bytes), { name: bytes, value });
  }

  /** chmod, chown, utimes and truncate. */
  async setAttributes(request: SetAttrRequest): Promise<void> {
    await this.#tree.files.setattr(this.#ctx, this.#ino, request, this.#handle);
    this.#chosen.attributes = { ...this.#chosen.attributes, ...request };
  }

  async truncate(size: number): Promise<void> {
    await this.setAttributes({ size });
  }

  /** fsync(2): when it resolves, everything written is on the disks of a majority. */
  async sync(): Promise<void> {
    await this.#tree.files.fsync(this.#ctx, this.#ino, this.#handle, false);
  }

  /** Flushes and closes. Throws the error of an earlier write. Idempotent. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    // A running read still uses the handle.
    await this.#reading?.catch(() => undefined);
    try {
      // Data that was written must not be lost because a request was given up.
      const { caller } = this.#ctx;
      if (this.#writable) await this.#tree.files.flush({ caller }, this.#ino, this.#handle);
    } finally {
      this.#tree.writers?.delete(this);
      await this.#tree.files.release(this.#ino, this.#handle);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
