import { unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { Caller, OpContext } from '../../ports/file-system.ts';
import type { CallOptions } from './call-options.ts';
import { textOf } from './file-info.ts';
import { withAttrAt } from './resolve.ts';
import type { Tree } from './tree.ts';
import type { FilePath } from './tree-path.ts';

const encoder = new TextEncoder();

/**
 * Extended attributes of files and directories (xattr(7)). Names begin with `user.`, `trusted.` or
 * `security.`. Symbolic links are followed. A file keeps them through `Files.write`.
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
    return await this.#at(path, signal, async (ctx, ino) => {
      const value = await this.#tree.files.getxattr(ctx, ino, encoder.encode(name)).catch(unless('ENODATA'));
      // A copy, because the caller may change it.
      return value && new Uint8Array(value);
    });
  }

  async list(path: FilePath, { signal }: CallOptions = {}): Promise<string[]> {
    const names = await this.#at(path, signal, (ctx, ino) => this.#tree.files.listxattr(ctx, ino));
    return names.map(textOf);
  }

  /** Creates or replaces an attribute. Text becomes UTF-8. */
  async set(
    path: FilePath,
    name: string,
    value: string | Uint8Array,
    { signal }: CallOptions = {},
  ): Promise<void> {
    const bytes = typeof value === 'string' ? encoder.encode(value) : value;
    await this.#at(path, signal, (ctx, ino) =>
      this.#tree.files.setxattr(ctx, ino, encoder.encode(name), bytes, { flags: 0 }),
    );
  }

  /** Throws ENODATA if there is no such attribute. */
  async remove(path: FilePath, name: string, { signal }: CallOptions = {}): Promise<void> {
    await this.#at(path, signal, (ctx, ino) => this.#tree.files.removexattr(ctx, ino, encoder.encode(name)));
  }

  #at<T>(
    path: FilePath,
    signal: AbortSignal | undefined,
    work: (ctx: OpContext, ino: Ino) => Promise<T>,
  ): Promise<T> {
    const ctx = { caller: this.#caller, signal };
    return withAttrAt(this.#tree, path, { followLast: true, signal }, ({ ino }) => work(ctx, ino as Ino));
  }
}
