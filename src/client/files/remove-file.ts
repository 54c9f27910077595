import { asFsError, FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../ports/file-system.ts';
import { REPLACE_TRIES_MAX } from './limits.ts';
import type { Entry } from './resolve.ts';
import type { Tree } from './tree.ts';

/**
 * Removes a name only if `check` accepts the file that it leads to. Otherwise, `check` throws. It
 * is called again after each change by another client.
 *
 * Throws ENOENT, and EAGAIN if other clients keep changing the file.
 */
export async function removeChecked(
  ctx: OpContext,
  { meta, files }: Tree,
  { parent, name }: Entry,
  found: Attr,
  check: (attr: Attr | undefined) => void | Promise<void>,
): Promise<void> {
  let attr: Attr | undefined = found;
  for (let tries = 0; tries < REPLACE_TRIES_MAX; tries++) {
    await check(attr);
    if (attr === undefined) throw new FsError('ENOENT');
    try {
      const expected = { ino: attr.ino as Ino, version: attr.version };
      return await files.unlink(ctx, parent, name, expected);
    } catch (thrown) {
      if (asFsError(thrown).code !== 'EAGAIN') throw thrown;
      attr = await meta.lookup(parent, name, ctx.signal);
    }
  }
  throw new FsError('EAGAIN', 'other clients keep changing this file');
}
