import { isDirectory } from '../../../../base/posix.ts';
import type { ChangeSet } from '../../../../core/namespace/types.ts';
import { chargedDirectory } from '../../../../core/namespace/usage/charge.ts';
import type { Account } from './account.ts';

/** The existing files that a commit changes. True: it may bring the file into another quota. */
export type ChangedFiles = ReadonlyMap<number, boolean>;

/** `quotasOver` gives the quotas of a directory and of those above it. */
export async function changedFiles(
  { inodes, before }: ChangeSet,
  quotasOver: (directory: number) => Promise<readonly Account[]>,
): Promise<ChangedFiles> {
  const enters = async (from: number, to: number): Promise<boolean> => {
    const left = await quotasOver(from);
    return (await quotasOver(to)).some((account) => !left.includes(account));
  };
  const files = new Map<number, boolean>();
  for (const [at, { attr }] of inodes.entries()) {
    const old = before[at];
    if (old === undefined || isDirectory(old)) continue;
    const [from, to] = [chargedDirectory(old), chargedDirectory(attr)];
    const hasNewOwner = old.uid !== attr.uid || old.gid !== attr.gid;
    files.set(attr.ino, hasNewOwner || (from !== to && (await enters(from, to))));
  }
  return files;
}

/** The commits whose changes one dry run may not have seen. */
export interface Unseen extends Disposable {
  /** True if one of them changes one of `files`, and either commit brings it into a quota. */
  overlaps(files: ChangedFiles): boolean;
}

/**
 * A dry run does not see the commits under way. If one commit grows a file and another brings it
 * into a quota, neither would take room there for the growth. This class finds such pairs.
 */
export class Overlaps {
  readonly #underway = new Set<ChangedFiles>();
  readonly #unseen = new Set<ChangedFiles[]>();

  /** Call it before the dry run. */
  watch(): Unseen {
    const others = [...this.#underway];
    this.#unseen.add(others);
    return {
      overlaps: (files) =>
        [...files].some(([ino, enters]) =>
          others.some((other) => (enters ? other.has(ino) : other.get(ino))),
        ),
      [Symbol.dispose]: () => this.#unseen.delete(others),
    };
  }

  /** A commit is proposed. Dispose of the result when reads see its changes. */
  proposed(files: ChangedFiles): Disposable {
    if (files.size > 0) {
      this.#underway.add(files);
      for (const others of this.#unseen) others.push(files);
    }
    return { [Symbol.dispose]: () => this.#underway.delete(files) };
  }
}
