import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { Caller } from '../../ports/file-system.ts';
import type { CallOptions } from './call-options.ts';
import { failedAt } from './failed-at.ts';
import { textOf } from './file-info.ts';
import { attrAt } from './resolve.ts';
import type { Tree } from './tree.ts';
import type { FilePath } from './tree-path.ts';

const encoder = new TextEncoder();

/**
 * Extended attributes of files and directories (xattr(7)). Names begin with `user.`, `trusted.` or
 * `security.`. Symbolic links are followed. `Files.write` replaces the file, and with it the
 * attributes.
 */
export class Xattrs {
  readonly #tree: Tree;
  readonly #caller: Caller;

  constructor(tree: Tree, caller: Caller) {
    this.#tree = tree;
    this.#caller = caller;
  }

  /** Undefined if there is no such attribute. */
  async get(path: FilePath, name: string, { signal }: CallOptions = {}): Promise<Uint8Array | undefined> {
    const ino = await this.#ino(path, signal);
    const ctx = { caller: this.#caller, signal };
    try {
      // A copy, because the caller may change it.
      return new Uint8Array(await this.#tree.files.getxattr(ctx, ino, encoder.encode(name)));
    } catch (thrown) {
      if (thrown instanceof FsError && thrown.code === 'ENODATA') return undefined;
      return failedAt(path, signal)(thrown);
    }
  }

  async list(path: FilePath, { signal }: CallOptions = {}): Promise<string[]> {
    const ino = await this.#ino(path, signal);
    const ctx = { caller: this.#caller, signal };
    const names = await this.#tree.files.listxattr(ctx, ino).catch(failedAt(path, signal));
    return names.map(textOf);
  }

  /** Creates or replaces an attribute. Text becomes UTF-8. */
  async set(
    path: FilePath,
    name: string,
    value: string | Uint8Array,
    { signal }: CallOptions = {},
  ): Promise<void> {
    const ino = await this.#ino(path, signal);
    const ctx = { caller: this.#caller, signal };
    const bytes = typeof value === 'string' ? encoder.encode(value) : value;
    await this.#tree.files
      .setxattr(ctx, ino, encoder.encode(name), bytes, { flags: 0 })
      .catch(failedAt(path, signal));
  }

  /** Throws ENODATA if there is no such attribute. */
  async remove(path: FilePath, name: string, { signal }: CallOptions = {}): Promise<void> {
    const ino = await this.#ino(path, signal);
    const ctx = { caller: this.#caller, signal };
    await this.#tree.files.removexattr(ctx, ino, encoder.encode(name)).catch(failedAt(path, signal));
  }

  async #ino(path: FilePath, signal: AbortSignal | undefined): Promise<Ino> {
    return (await attrAt(this.#tree, path, true, signal)).ino as Ino;
  }
}
