import { FsError } from '../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../src/base/ids.ts';
import { NAME_BYTES_MAX } from '../../src/base/limits.ts';
import type { Attr } from '../../src/gen/ringfs/v1/namespace.ts';
import type { FileSystem, OpContext } from '../../src/ports/file-system.ts';

/**
 * The components of an absolute path within the mount, as bytes; none for the root. Throws FsError
 * ENAMETOOLONG.
 */
export function componentsOf(path: string): Buffer[] {
  const names = path.split('/').filter((name) => name !== '');
  return names.map((name) => {
    const bytes = Buffer.from(name, 'utf8');
    if (bytes.length > NAME_BYTES_MAX) throw new FsError('ENAMETOOLONG');
    return bytes;
  });
}

/**
 * Finds inodes by path, with a lookup for each component. It caches nothing, because another mount
 * may rename a component at any time. The cache of the file system below is kept up to date.
 */
export class PathWalker {
  readonly #fileSystem: FileSystem;
  readonly #ctx: OpContext;

  constructor(components: { fileSystem: FileSystem }, ctx: OpContext) {
    this.#fileSystem = components.fileSystem;
    this.#ctx = ctx;
  }

  /** Calls `use` with the inode while it is referenced. */
  async withInode<T>(path: string, use: (ino: Ino) => Promise<T>): Promise<T> {
    return this.#walk(componentsOf(path), use);
  }

  async attrOf(path: string): Promise<Attr> {
    const names = componentsOf(path);
    const name = names.pop();
    if (name === undefined) return await this.#fileSystem.getattr(this.#ctx, ROOT_INO);
    const attr = await this.#walk(names, (parent) => this.#fileSystem.lookup(this.#ctx, parent, name));
    this.#fileSystem.forget(attr.ino as Ino, 1);
    return attr;
  }

  /** Calls `use` with the last name of the path, which need not exist, and its directory. */
  async withParent<T>(path: string, use: (parent: Ino, name: Uint8Array) => Promise<T>): Promise<T> {
    const names = componentsOf(path);
    const name = names.pop();
    if (name === undefined) throw new FsError('EBUSY', 'the root has no name');
    return this.#walk(names, (parent) => use(parent, name));
  }

  async #walk<T>(names: readonly Uint8Array[], use: (ino: Ino) => Promise<T>): Promise<T> {
    const held: Ino[] = [];
    try {
      let at = ROOT_INO;
      for (const name of names) {
        at = (await this.#fileSystem.lookup(this.#ctx, at, name)).ino as Ino;
        held.push(at);
      }
      return await use(at);
    } finally {
      for (const ino of held) this.#fileSystem.forget(ino, 1);
    }
  }
}
