import type { Ino } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { KernelControl } from '../../../ports/file-system.ts';
import { DurableMap } from '../../state/durable.ts';
import type { IntentLog } from '../../state/intent-log.ts';

/**
 * The directories that the kernel references. The kernel's memory limits their number.
 *
 * All users share the kernel's names, and Linux takes a refused lookup for a removal
 * (fuse_dentry_revalidate()). It then detaches all mounts below that name, and getcwd(3) fails
 * there. So a squashed caller may find a directory that the kernel knows. The missing right is
 * checked at each use of that directory instead.
 */
export class KnownDirectories {
  kernel: KernelControl | undefined;
  readonly #references = new Map<number, number>();
  /** A caller has found these without the right to search their parents. */
  readonly #exposed: DurableMap<'EXPOSED'>;

  constructor(intents?: IntentLog) {
    this.#exposed = new DurableMap(intents, 'EXPOSED', 'ino');
    // One reference stands for all inherited ones. The kernel gives them back together.
    for (const { ino } of this.#exposed.values()) this.#references.set(ino, 1);
  }

  /** Counts a reference that the kernel is about to get. Returns `attr`. */
  referenced(attr: Attr, parent: Ino): Attr {
    if (!isDirectory(attr)) return attr;
    const { ino } = attr;
    this.#references.set(ino, (this.#references.get(ino) ?? 0) + 1);
    if ((this.#exposed.get(ino)?.parent ?? parent) !== parent) this.#exposed.set(ino, { parent });
    return attr;
  }

  forget(ino: Ino, count: number): void {
    const left = (this.#references.get(ino) ?? 0) - count;
    if (left > 0) this.#references.set(ino, left);
    else if (this.#references.delete(ino)) this.#exposed.delete(ino);
  }

  /** Returns false if the kernel does not know such a directory. */
  expose(attr: Attr, parent: Ino): boolean {
    const ino = attr.ino as Ino;
    const isKnown =
      this.#references.has(ino) || (isDirectory(attr) && this.kernel?.isInherited?.(ino) === true);
    if (isKnown && !this.#exposed.has(ino)) this.#exposed.set(ino, { parent });
    return isKnown;
  }

  /** The directories above `ino` that a caller may have passed without the right to search them. */
  uncheckedAbove(ino: Ino): Ino[] {
    const above: Ino[] = [];
    const parentOf = (exposed: Ino): Ino | undefined => this.#exposed.get(exposed)?.parent as Ino | undefined;
    let parent = parentOf(ino);
    // Moves on other mounts can leave a cycle of outdated parents.
    while (parent !== undefined && above.length < DIRECTORY_WALK_MAX && !above.includes(parent)) {
      above.push(parent);
      parent = parentOf(parent);
    }
    return above;
  }
}
