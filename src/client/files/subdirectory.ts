import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { textOf } from './file-info.ts';
import { directoryAt, find, type TreeNames } from './resolve.ts';
import { treePath } from './tree-path.ts';

/** One directory on the way from the root of the tree to a subdirectory. */
export interface PathStep {
  readonly name: string;
  readonly ino: Ino;
}

export const pathOfSteps = (steps: readonly PathStep[]): string =>
  `/${steps.map(({ name }) => name).join('/')}`;

/** The way to a directory, without symbolic links. Empty for the root. Throws FsError. */
export async function stepsTo(tree: TreeNames, path: string): Promise<PathStep[]> {
  const wanted = { ...treePath(path), directory: true };
  const steps: PathStep[] = [];
  if (wanted.names.length === 0) return steps;
  const names: Uint8Array[] = [];
  try {
    await find(tree, wanted, { followLast: true, names });
    for (const [depth, name] of names.entries()) {
      const attr = await directoryAt(tree, names.slice(0, depth + 1));
      steps.push({ name: textOf(name), ino: attr.ino as Ino });
    }
    return steps;
  } catch (cause) {
    if (!(cause instanceof FsError)) throw cause;
    throw new FsError(cause.code, `${path} in the cluster: ${cause.reason}`, { cause });
  }
}
