import { concatBytes, totalLength } from '../../src/base/bytes.ts';
import { FsError } from '../../src/base/errno.ts';
import type { Ino } from '../../src/base/ids.ts';
import { instantOfMs } from '../../src/base/instant.ts';
import { FILE_SIZE_BYTES_MAX, READDIR_ENTRIES_MAX } from '../../src/base/limits.ts';
import { O_CREAT, O_EXCL, O_RDWR } from '../../src/base/posix.ts';
import type { Attr } from '../../src/gen/ringfs/v1/namespace.ts';
import type { FileHandle, FileSystem, OpContext, SetAttrRequest } from '../../src/ports/file-system.ts';
import { CREATE_ATTEMPTS_MAX } from '../limits.ts';
import { checkSystemXattr, listedXattrs } from '../xattr-names.ts';
import { PathWalker } from './path-walker.ts';
import { type ListedStat, type NativeStat, type NativeStatfs, statArray, statfsOf, statOf } from './stat.ts';

/** "Do not change" in chown(2). */
const UNCHANGED_ID = 0xffff_ffff;
/** The native side has descriptors in an int32, and 0 means none. */
const DESCRIPTOR_MAX = 0x7fff_ffff;

interface OpenFile {
  readonly ino: Ino;
  readonly handle: FileHandle;
}

/** The answer of `readdir`, with a record for each name. */
export interface Listing {
  readonly names: string[];
  readonly stats: ListedStat[];
}

/**
 * The path-based operations of libfuse 2.9 on an inode-based FileSystem. Every method throws
 * FsError.
 */
export class PathOperations {
  readonly #fileSystem: FileSystem;
  readonly #walker: PathWalker;
  readonly #ctx: OpContext;
  readonly #open = new Map<number, OpenFile>();
  #nextDescriptor = 1;

  constructor(components: { fileSystem: FileSystem }, ctx: OpContext) {
    this.#fileSystem = components.fileSystem;
    this.#walker = new PathWalker(components, ctx);
    this.#ctx = ctx;
  }

  // Descriptors

  #descriptor(open: OpenFile): number {
    while (this.#open.has(this.#nextDescriptor)) this.#advance();
    const descriptor = this.#nextDescriptor;
    this.#advance();
    this.#open.set(descriptor, open);
    return descriptor;
  }

  #advance(): void {
    this.#nextDescriptor = this.#nextDescriptor === DESCRIPTOR_MAX ? 1 : this.#nextDescriptor + 1;
  }

  #file(descriptor: number): OpenFile {
    const open = this.#open.get(descriptor);
    if (open === undefined) throw new FsError('EBADF');
    return open;
  }

  // Attributes

  async getattr(path: string): Promise<NativeStat> {
    return statOf(await this.#walker.attrOf(path));
  }

  async fgetattrArray(path: string, descriptor: number): Promise<Uint32Array> {
    const open = this.#open.get(descriptor);
    if (open === undefined) return statArray(await this.getattr(path));
    return statArray(statOf(await this.#fileSystem.getattr(this.#ctx, open.ino, open.handle)));
  }

  async #setattr(path: string, request: SetAttrRequest): Promise<void> {
    await this.#walker.withInode(path, (ino) => this.#fileSystem.setattr(this.#ctx, ino, request));
  }

  chmod(path: string, mode: number): Promise<void> {
    return this.#setattr(path, { mode: mode & 0o7777 });
  }

  chown(path: string, uid: number, gid: number): Promise<void> {
    return this.#setattr(path, {
      ...(uid !== UNCHANGED_ID && { uid }),
      ...(gid !== UNCHANGED_ID && { gid }),
    });
  }

  utimens(path: string, atimeMs: number, mtimeMs: number): Promise<void> {
    return this.#setattr(path, { atime: instantOfMs(atimeMs), mtime: instantOfMs(mtimeMs) });
  }

  async truncate(path: string, size: number): Promise<void> {
    if (size > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
    await this.#setattr(path, { size });
  }

  async ftruncate(descriptor: number, size: number): Promise<void> {
    if (size > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
    const { ino, handle } = this.#file(descriptor);
    await this.#fileSystem.setattr(this.#ctx, ino, { size }, handle);
  }

  async statfs(path: string): Promise<NativeStatfs> {
    return statfsOf(await this.#walker.withInode(path, (ino) => this.#fileSystem.statfs(this.#ctx, ino)));
  }

  // Names

  /** Makes an entry, and gives up the reference that comes with it. */
  async #make(path: string, make: (parent: Ino, name: Uint8Array) => Promise<Attr>): Promise<void> {
    const { ino } = await this.#walker.withParent(path, make);
    this.#fileSystem.forget(ino as Ino, 1);
  }

  mknod(path: string, mode: number, rdev: number): Promise<void> {
    return this.#make(path, (parent, name) => this.#fileSystem.mknod(this.#ctx, parent, name, mode, rdev));
  }

  mkdir(path: string, mode: number): Promise<void> {
    return this.#make(path, (parent, name) => this.#fileSystem.mkdir(this.#ctx, parent, name, mode & 0o7777));
  }

  symlink(target: string, path: string): Promise<void> {
    const bytes = Buffer.from(target, 'utf8');
    return this.#make(path, (parent, name) => this.#fileSystem.symlink(this.#ctx, parent, name, bytes));
  }

  async readlink(path: string): Promise<string> {
    const target = await this.#walker.withInode(path, (ino) => this.#fileSystem.readlink(this.#ctx, ino));
    return Buffer.from(target).toString('utf8');
  }

  link(existing: string, path: string): Promise<void> {
    return this.#walker.withInode(existing, (ino) =>
      this.#make(path, (parent, name) => this.#fileSystem.link(this.#ctx, ino, parent, name)),
    );
  }

  unlink(path: string): Promise<void> {
    return this.#walker.withParent(path, (parent, name) => this.#fileSystem.unlink(this.#ctx, parent, name));
  }

  rmdir(path: string): Promise<void> {
    return this.#walker.withParent(path, (parent, name) => this.#fileSystem.rmdir(this.#ctx, parent, name));
  }

  rename(from: string, to: string): Promise<void> {
    return this.#walker.withParent(from, (parent, name) =>
      this.#walker.withParent(to, (newParent, newName) =>
        this.#fileSystem.rename(this.#ctx, parent, name, newParent, newName, 0),
      ),
    );
  }

  // Open files

  async open(path: string, flags: number): Promise<number> {
    return this.#walker.withInode(path, async (ino) => {
      const { handle } = await this.#fileSystem.open(this.#ctx, ino, flags & ~(O_CREAT | O_EXCL));
      return this.#descriptor({ ino, handle });
    });
  }

  /**
   * Opens the file for reading and writing, because the package does not pass the flags. The kernel
   * limits the caller to the access that it has asked for.
   */
  async create(path: string, mode: number): Promise<number> {
    return this.#walker.withParent(path, async (parent, name) => {
      const flags = O_RDWR | O_CREAT;
      for (let attempt = 1; ; attempt++) {
        try {
          const created = await this.#fileSystem.create(this.#ctx, parent, name, mode & 0o7777, flags);
          this.#fileSystem.forget(created.attr.ino as Ino, 1);
          return this.#descriptor({ ino: created.attr.ino as Ino, handle: created.handle });
        } catch (error) {
          if (!(error instanceof FsError) || error.code !== 'EEXIST') throw error;
          // Another mount has created the file. On ESTALE, the kernel looks the name up again and
          // checks the caller's permissions and O_EXCL, neither of which is known here. But it does
          // so only once, and the name may disappear again. So ESTALE is the last resort.
          if (attempt === CREATE_ATTEMPTS_MAX) throw new FsError('ESTALE', undefined, { cause: error });
        }
      }
    });
  }

  /** Returns the number of bytes read into `buffer`. */
  async read(descriptor: number, buffer: Uint8Array, length: number, offset: number): Promise<number> {
    if (offset >= FILE_SIZE_BYTES_MAX) return 0;
    const { ino, handle } = this.#file(descriptor);
    const pieces = await this.#fileSystem.read(this.#ctx, ino, handle, offset, length);
    concatBytes(pieces, buffer);
    return totalLength(pieces);
  }

  async write(descriptor: number, data: Uint8Array, offset: number): Promise<number> {
    if (offset + data.length > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
    const { ino, handle } = this.#file(descriptor);
    return this.#fileSystem.write(this.#ctx, ino, handle, offset, data);
  }

  async flush(descriptor: number): Promise<void> {
    const { ino, handle } = this.#file(descriptor);
    await this.#fileSystem.flush(this.#ctx, ino, handle);
  }

  async fsync(descriptor: number, dataOnly: boolean): Promise<void> {
    const { ino, handle } = this.#file(descriptor);
    await this.#fileSystem.fsync(this.#ctx, ino, handle, dataOnly);
  }

  async release(descriptor: number): Promise<void> {
    const { ino, handle } = this.#file(descriptor);
    this.#open.delete(descriptor);
    await this.#fileSystem.release(ino, handle);
  }

  // Directories

  async opendir(path: string): Promise<number> {
    return this.#walker.withInode(path, async (ino) =>
      this.#descriptor({ ino, handle: await this.#fileSystem.opendir(this.#ctx, ino) }),
    );
  }

  /**
   * Lists the whole directory, because the package passes neither the descriptor nor a position.
   * The type in each record saves programs a request for the attributes.
   */
  readdir(path: string): Promise<Listing> {
    return this.#walker.withInode(path, async (ino) => {
      const handle = await this.#fileSystem.opendir(this.#ctx, ino);
      try {
        const names: string[] = [];
        const stats: ListedStat[] = [];
        for (let cookie = 0; ; ) {
          const entries = await this.#fileSystem.readdir(
            this.#ctx,
            ino,
            handle,
            cookie,
            READDIR_ENTRIES_MAX,
            false,
          );
          if (entries.length === 0) return { names, stats };
          for (const { name, ino, type } of entries) {
            names.push(Buffer.from(name).toString('utf8'));
            stats.push({ mode: type, ino });
          }
          cookie = entries.at(-1)!.cookie;
        }
      } finally {
        await this.#fileSystem.releasedir(ino, handle);
      }
    });
  }

  async releasedir(descriptor: number): Promise<void> {
    const { ino, handle } = this.#file(descriptor);
    this.#open.delete(descriptor);
    await this.#fileSystem.releasedir(ino, handle);
  }

  async fsyncdir(descriptor: number): Promise<void> {
    const { ino, handle } = this.#file(descriptor);
    await this.#fileSystem.fsyncdir(this.#ctx, ino, handle);
  }

  // Extended attributes

  async getxattrBytes(path: string, name: string): Promise<Uint8Array> {
    const bytes = xattrName(name);
    return this.#walker.withInode(path, (ino) => this.#fileSystem.getxattr(this.#ctx, ino, bytes));
  }

  async listxattrBytes(path: string): Promise<readonly Uint8Array[]> {
    const names = await this.#walker.withInode(path, (ino) => this.#fileSystem.listxattr(this.#ctx, ino));
    return listedXattrs(names, { accessLists: false, privileged: this.#ctx.caller.uid === 0 });
  }

  async setxattr(path: string, name: string, value: Uint8Array, flags: number): Promise<void> {
    const bytes = xattrName(name);
    await this.#walker.withInode(path, (ino) =>
      this.#fileSystem.setxattr(this.#ctx, ino, bytes, value, { flags }),
    );
  }

  async removexattr(path: string, name: string): Promise<void> {
    const bytes = xattrName(name);
    await this.#walker.withInode(path, (ino) => this.#fileSystem.removexattr(this.#ctx, ino, bytes));
  }
}

function xattrName(name: string): Uint8Array {
  const bytes = Buffer.from(name, 'utf8');
  checkSystemXattr(bytes, false);
  return bytes;
}
