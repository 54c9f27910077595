import type { Ino } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';

interface Known {
  references: number;
  parent: Ino;
  /** A caller has found the directory without the right to search `parent`. */
  isExposed: boolean;
}

/**
 * The directories that the kernel references. The kernel's memory limits their number.
 *
 * All users share the kernel's names, and Linux takes a refused lookup for a removal
 * (fuse_dentry_revalidate()). It then detaches all mounts below that name, and getcwd(3) fails
 * there. So a squashed caller may find a directory that the kernel knows. The missing right is
 * checked at each use of that directory instead.
 */
export class KnownDirectories {
  readonly #known = new Map<number, Known>();

  /** Counts a reference that the kernel is about to get. Returns `attr`. */
  referenced(attr: Attr, parent: Ino): Attr {
    if (!isDirectory(attr)) return attr;
    const { references = 0, isExposed = false } = this.#known.get(attr.ino) ?? {};
    this.#known.set(attr.ino, { references: references + 1, parent, isExposed });
    return attr;
  }

  forget(ino: Ino, count: number): void {
    const known = this.#known.get(ino);
    if (known === undefined) return;
    known.references -= count;
    if (known.references <= 0) this.#known.delete(ino);
  }

  /** Returns false if the kernel does not know such a directory. */
  expose(ino: number): boolean {
    const known = this.#known.get(ino);
    if (known !== undefined) known.isExposed = true;
    return known !== undefined;
  }

  /** The directories above `ino` that a caller may have passed without the right to search them. */
  uncheckedAbove(ino: Ino): Ino[] {
    const above: Ino[] = [];
    let known = this.#known.get(ino);
    // Moves on other mounts can leave a cycle of outdated parents.
    while (known?.isExposed === true && above.length < DIRECTORY_WALK_MAX && !above.includes(known.parent)) {
      above.push(known.parent);
      known = this.#known.get(known.parent);
    }
    return above;
  }
}
