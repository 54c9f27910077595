import { forEachLimited } from '../../base/async.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { asFsError, type ErrnoName, FsError, unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { S_IFDIR } from '../../base/posix.ts';
import type { OpContext } from '../../ports/file-system.ts';
import { DELETES_IN_FLIGHT_MAX, LIST_ENTRIES } from './limits.ts';
import type { Entry } from './resolve.ts';
import type { Tree } from './tree.ts';

export interface Removed {
  readonly removed: number;
  /** False if entries are left for another request. */
  readonly done: boolean;
}

/**
 * Deletes a directory tree like rm -r, depth first. Stops after `budget` entries, so that one
 * request takes seconds and not hours. Throws ENOTEMPTY if another directory with entries takes the
 * name of `root` meanwhile.
 */
export async function removeTree(
  ctx: OpContext,
  { meta, files }: Tree,
  root: Entry & { readonly ino: Ino },
  budget: number,
  onProgress?: (removed: number) => void,
): Promise<Removed> {
  const stack = [root];
  let removed = 0;
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    if (removed >= budget) return { removed, done: false };
    const { ino } = top;
    try {
      const page = Math.min(LIST_ENTRIES, budget - removed);
      const { entries } = await meta.readdir(ino, EMPTY_BYTES, page, false, ctx.signal);
      const directory = entries.find((entry) => entry.type === S_IFDIR);
      const names = entries.filter((entry) => entry.type !== S_IFDIR).map((entry) => entry.name);
      await forEachLimited(names, DELETES_IN_FLIGHT_MAX, (name) =>
        done(files.unlink(ctx, ino, name), 'ENOENT', 'EISDIR'),
      );
      removed += names.length;
      onProgress?.(removed);
      if (directory !== undefined) {
        stack.push({ parent: ino, name: directory.name, ino: directory.ino as Ino });
      } else if (names.length === 0) {
        // The directory stays on the stack if another client has added an entry.
        if (await done(files.rmdir(ctx, top.parent, top.name), 'ENOENT', 'ENOTEMPTY')) stack.pop();
        else if (!(await hasItsName(meta, top, ctx.signal))) {
          // Another directory has the name now. The next listing of the parent finds it.
          if (top === root) throw new FsError('ENOTEMPTY', 'another directory has taken its name');
          stack.pop();
        }
        removed++;
      }
    } catch (thrown) {
      // Another client has deleted the directory, or has put a file in its place.
      const { code } = asFsError(thrown);
      const mayBeGone = code === 'ESTALE' || (code === 'ENOTDIR' && top !== root);
      if (!mayBeGone || (await hasItsName(meta, top, ctx.signal))) throw thrown;
      stack.pop();
    }
  }
  return { removed, done: true };
}

async function hasItsName(
  meta: Tree['meta'],
  { parent, name, ino }: Entry & { readonly ino: Ino },
  signal: AbortSignal | undefined,
): Promise<boolean> {
  // ESTALE: the parent is gone too.
  return (await meta.lookup(parent, name, signal).catch(unless('ESTALE')))?.ino === ino;
}

/** Returns true if the entry is gone. Changes by other clients are no failure. */
async function done(work: Promise<void>, gone: ErrnoName, stays: ErrnoName): Promise<boolean> {
  try {
    await work;
    return true;
  } catch (thrown) {
    const { code } = asFsError(thrown);
    if (code !== gone && code !== stays) throw thrown;
    return code === gone;
  }
}
