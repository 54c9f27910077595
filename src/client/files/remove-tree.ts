import { forEachLimited } from '../../base/async.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { asFsError, type ErrnoName, FsError, unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { isDirectory, S_IFDIR } from '../../base/posix.ts';
import type { DirEntry } from '../../gen/ringfs/v1/meta.ts';
import type { OpContext } from '../../ports/file-system.ts';
import { listParts } from '../vfs/listing.ts';
import { failedAt } from './failed-at.ts';
import { textOf } from './file-info.ts';
import { DELETES_IN_FLIGHT_MAX, LIST_ENTRIES } from './limits.ts';
import { rightsOfTree } from './person/tree-rights.ts';
import type { Entry } from './resolve.ts';
import type { Tree, Work } from './tree.ts';

export interface Removed {
  readonly removed: number;
  /** False if entries are left for another request. */
  readonly done: boolean;
}

/** Throws the error, with the path of the current directory and of the names below it. */
type Locate = (thrown: unknown, ...names: readonly Uint8Array[]) => never;

interface RemovalOptions {
  /** The path of the root. With it, an error names the entry that has caused it. */
  readonly path?: string | undefined;
  readonly onProgress?: ((removed: number) => void) | undefined;
}

/**
 * Deletes a directory tree like rm -r, depth first. Stops after `budget` entries, so that one
 * request takes seconds and not hours. Throws ENOTEMPTY if another directory with entries takes the
 * name of `root` meanwhile. The first refusal ends it.
 */
export async function removeTree(
  ctx: OpContext,
  tree: Tree,
  root: Entry & { readonly ino: Ino },
  budget: number,
  { path, onProgress }: RemovalOptions = {},
): Promise<Removed> {
  const { meta, files } = tree;
  // A directory that has to stay keeps its entries.
  await rightsOfTree(tree, ctx.signal)?.remove(root).catch(unless('ESTALE'));
  const stack = [root];
  const located: Locate = (thrown, ...more) => {
    const names = [...stack.slice(1).map(({ name }) => name), ...more].map(textOf);
    if (path === undefined || names.length === 0) throw thrown;
    return failedAt([path.replace(/\/+$/, ''), ...names].join('/'), ctx.signal)(thrown);
  };
  let removed = 0;
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    if (removed >= budget) return { removed, done: false };
    const { ino } = top;
    try {
      const page = Math.min(LIST_ENTRIES, budget - removed);
      const entries = await firstEntries(meta, ino, page, ctx.signal);
      const directory = entries.find((entry) => entry.type === S_IFDIR);
      const names = entries.filter((entry) => entry.type !== S_IFDIR).map((entry) => entry.name);
      await removeNames({ tree, ctx }, ino, names, located);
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
      if (!mayBeGone || (await hasItsName(meta, top, ctx.signal))) located(thrown);
      stack.pop();
    }
  }
  return { removed, done: true };
}

/**
 * Removes names that are no directories, in one commit. That commit fails as a whole if one name is
 * refused, or was changed by another client. Each name then gets its own verdict.
 */
async function removeNames(
  { tree, ctx }: Work,
  parent: Ino,
  names: readonly Uint8Array[],
  located: Locate,
): Promise<void> {
  if (names.length > 1) {
    const changes = names.map((name) => ({ type: 'remove', entry: { parent, name } }) as const);
    try {
      await tree.files.transact(ctx, [], changes);
      return;
    } catch (thrown) {
      if (ctx.signal?.aborted === true || asFsError(thrown).code === 'ETIMEDOUT') throw thrown;
    }
  }
  await forEachLimited(names, DELETES_IN_FLIGHT_MAX, (name) =>
    done(tree.files.unlink(ctx, parent, name), 'ENOENT', 'EISDIR').catch((thrown: unknown) =>
      located(thrown, name),
    ),
  );
}

/** To remove an empty directory needs no right to list it. */
async function firstEntries(
  meta: Tree['meta'],
  ino: Ino,
  limit: number,
  signal: AbortSignal | undefined,
): Promise<readonly DirEntry[]> {
  try {
    return (await meta.readdir(ino, EMPTY_BYTES, limit, false, signal)).entries;
  } catch (thrown) {
    if (asFsError(thrown).code === 'EACCES' && (await meta.getattr(ino, signal)).size === 0) return [];
    throw thrown;
  }
}

/** Throws what `removeTree` would throw for lack of a right, and removes nothing. */
export async function checkRemovable({ tree, ctx: { signal } }: Work, top: Entry): Promise<void> {
  const rights = rightsOfTree(tree, signal);
  if (rights === undefined) return;
  const todo = [top];
  for (let entry = todo.pop(); entry !== undefined; entry = todo.pop()) {
    const attr = await rights.remove(entry);
    if (attr === undefined || !isDirectory(attr) || attr.size === 0) continue;
    const parent = attr.ino as Ino;
    for await (const part of listParts(tree.meta, parent, true, { limit: LIST_ENTRIES, signal })) {
      for (const { name, type } of part) {
        if (type === S_IFDIR) todo.push({ parent, name });
        else await rights.remove({ parent, name });
      }
    }
  }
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
