import { FsError } from '../../../base/errno.ts';
import {
  checkName,
  RENAME_EXCHANGE,
  RENAME_NOREPLACE,
  RENAME_WHITEOUT,
  S_IFCHR,
} from '../../../base/posix.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { Entry } from '../../../ports/file-system.ts';
import type { VfsContext } from '../context.ts';
import * as op from '../op.ts';
import { interruptible } from '../wait.ts';
import { needsCredit } from '../write-credit.ts';
import { commitCall } from './commit-call.ts';
import { nodeOp } from './make.ts';

/** renameat2(2), in one commit. */
export async function rename(ctx: VfsContext, from: Entry, to: Entry, flags: number): Promise<void> {
  checkName(from.name);
  checkName(to.name);
  const changesCredit = from.parent !== to.parent && needsCredit(ctx.core);
  if (changesCredit || !ctx.writeBack.mapped.isEmpty) {
    await flushMoved(ctx, (flags & RENAME_EXCHANGE) === 0 ? [from] : [from, to], changesCredit);
  }
  const move = op.rename({
    ...from,
    newParent: to.parent,
    newName: to.name,
    flags: flags & ~RENAME_WHITEOUT,
  });
  if ((flags & RENAME_WHITEOUT) === 0) {
    await commitCall(ctx, [move]);
    return;
  }
  if ((flags & RENAME_EXCHANGE) !== 0) {
    throw new FsError('EINVAL', 'RENAME_EXCHANGE and RENAME_WHITEOUT exclude each other');
  }
  try {
    await commitCall(ctx, [move, whiteout(ctx, from)]);
  } catch (error) {
    // EEXIST means that the old name still exists after the rename. That is so only if both names
    // are links to one file. Then rename(2) does nothing.
    const isOneFile = error instanceof FsError && error.code === 'EEXIST' && (flags & RENAME_NOREPLACE) === 0;
    if (!isOneFile) throw error;
  }
}

/**
 * Commits the pages of maps. With `changesCredit`, commits all data: it has the credit of the old
 * directory, and the new one is judged by committed bytes.
 */
async function flushMoved(
  { core, writeBack, signal }: VfsContext,
  entries: readonly Entry[],
  changesCredit: boolean,
): Promise<void> {
  for (const { parent, name } of entries) {
    const attr = await core.meta.lookup(parent, name, signal);
    const state = attr && core.inodes.get(attr.ino);
    if (!state) continue;
    await interruptible(writeBack.mapped.publish(state), signal);
    if (changesCredit && state.dirty) await interruptible(writeBack.flush(state, { ahead: true }), signal);
  }
}

/**
 * A whiteout is a character device 0:0 without permissions. An overlay file system leaves it in its
 * upper layer to hide a name of a lower layer.
 */
const whiteout = (ctx: VfsContext, entry: Entry): Op => nodeOp(ctx, { ...entry, mode: S_IFCHR });
