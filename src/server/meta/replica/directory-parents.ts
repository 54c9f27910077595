import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { ChangedInode } from '../../../core/namespace/types.ts';
import { isInside } from '../../../core/rules/subtree.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { DIRECTORY_ATTRS_MAX, DIRECTORY_PARENTS_MAX } from '../limits.ts';

/**
 * The parents of the directories that quotas and restricted clients need, and the attributes of the
 * last used ones. A change of a directory changes its entry when it is applied. Without quotas and
 * such clients, this costs nothing.
 */
export class DirectoryParents {
  readonly #getattr: (ino: number) => Promise<Attr | undefined>;
  readonly #parents = new Map<number, number>();
  readonly #attrs = new LruMap<number, Attr>(DIRECTORY_ATTRS_MAX);
  /** Reads in progress. A change of the directory removes its read, whose result may be older. */
  readonly #reads = new Map<number, Promise<void>>();

  constructor(getattr: (ino: number) => Promise<Attr | undefined>) {
    this.#getattr = getattr;
  }

  /** Whether an inode is in the subtree of `root`. */
  async isInside(attr: Attr, root: number): Promise<boolean> {
    this.#trim();
    for (;;) {
      const inside = isInside(attr, root, this.#parents);
      if (typeof inside === 'boolean') return inside;
      await this.#load(inside.unknown);
    }
  }

  /** 0: there is no such directory. */
  async parentOf(directory: number): Promise<number> {
    this.#trim();
    for (;;) {
      const parent = this.#parents.get(directory);
      if (parent !== undefined) return parent;
      await this.#load(directory);
    }
  }

  /** Undefined: there is no such directory. A removed one is known for a while. */
  async attrOf(directory: number): Promise<Attr | undefined> {
    for (;;) {
      const attr = this.#attrs.get(directory);
      if (attr !== undefined || this.#parents.get(directory) === 0) return attr;
      this.#trim();
      await this.#load(directory);
    }
  }

  /** Runs only before a question. `isInside` needs a whole path, which may exceed the limit. */
  #trim(): void {
    if (this.#parents.size >= DIRECTORY_PARENTS_MAX) this.#parents.clear();
  }

  /** Reads the parent of a directory. It is known afterwards, unless the directory has changed. */
  #load(directory: number): Promise<void> {
    const running = this.#reads.get(directory);
    if (running !== undefined) return running;
    const read = this.#getattr(directory).then(
      (attr) => {
        if (this.#reads.get(directory) !== read) return;
        this.#reads.delete(directory);
        this.#parents.set(directory, attr?.parent ?? 0);
        if (attr !== undefined) this.#attrs.set(directory, attr);
      },
      (error: unknown) => {
        if (this.#reads.get(directory) === read) this.#reads.delete(directory);
        throw error;
      },
    );
    this.#reads.set(directory, read);
    return read;
  }

  /** A command was applied that changed these inodes. */
  changed(inodes: readonly ChangedInode[]): void {
    if (this.#parents.size + this.#attrs.size + this.#reads.size === 0) return;
    for (const { attr } of inodes) {
      if (!isDirectory(attr)) continue;
      this.#reads.delete(attr.ino);
      if (this.#parents.has(attr.ino)) this.#parents.set(attr.ino, attr.parent);
      if (this.#attrs.has(attr.ino)) this.#attrs.set(attr.ino, attr);
    }
  }
}
