import { defined } from '../../base/assert.ts';
import { asFsError, FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../ports/file-system.ts';
import { REPLACE_TRIES_MAX } from './limits.ts';
import type { Entry } from './resolve.ts';
import type { Tree } from './tree.ts';

/**
 * unlink(2), in a commit that concurrent changes share. With `old`, any change of that file gives
 * EAGAIN. Returns the directory after the commit.
 */
export async function removeFile(ctx: OpContext, { files }: Tree, entry: Entry, old?: Attr): Promise<Attr> {
  const expected = old === undefined ? [] : [{ ...entry, ino: old.ino as Ino, version: old.version }];
  const [directory] = await files.transact(ctx, expected, [{ type: 'remove', entry }]);
  return defined(directory, 'the directory of a removed name');
}

/**
 * Removes a name only if `check` accepts the file that it leads to. Otherwise, `check` throws. It
 * is called again after each change by another client.
 *
 * Throws ENOENT, and EAGAIN if other clients keep changing the file.
 */
export async function removeChecked(
  ctx: OpContext,
  tree: Tree,
  { parent, name }: Entry,
  found: Attr,
  check: (attr: Attr | undefined) => void | Promise<void>,
): Promise<Attr> {
  let attr: Attr | undefined = found;
  for (let tries = 0; tries < REPLACE_TRIES_MAX; tries++) {
    await check(attr);
    if (attr === undefined) throw new FsError('ENOENT');
    try {
      return await removeFile(ctx, tree, { parent, name }, attr);
    } catch (thrown) {
      if (asFsError(thrown).code !== 'EAGAIN') throw thrown;
      attr = await tree.meta.lookup(parent, name, ctx.signal);
    }
  }
  throw new FsError('EAGAIN', 'other clients keep changing this file');
}
