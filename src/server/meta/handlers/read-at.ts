import { FsError } from '../../../base/errno.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { readSnapshot } from '../../../core/namespace/history/read.ts';
import { View } from '../../../core/namespace/history/view.ts';
import { getattr, getxattr, getxattrs, listxattr, lookup, readdir } from '../../../core/namespace/read.ts';
import { inodesRead } from '../../../core/rules/subtree.ts';
import type { ReadAt, ReadAtReply } from '../../../gen/ringfs/v1/meta.ts';
import type { Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { SessionContext } from '../context.ts';
import { outcomeOf, unwrap } from '../outcome.ts';
import { scopeOf } from '../snapshots/scope-of.ts';
import { checkChunkRange, hidePacks, layoutsIn } from './get-chunks.ts';

/**
 * Reads a snapshot. That needs no lease and no delegation, because the snapshot never changes.
 * Throws FsError ESTALE if it was deleted or lacks the inode, and what the same read of the present
 * throws.
 */
export async function readAt(ctx: SessionContext, request: ReadAt): Promise<ReadAtReply> {
  const { replica, lead } = ctx;
  const read = request.read!;
  await replica.readBarrier();
  const scope = await scopeOf(ctx, await requireSnapshot(ctx, request));
  if (scope === undefined) throw gone(request);
  // The sweeper keeps a file whose place is not known. A client with a path must not have it.
  const ifUnknown = ctx.rights?.subtree === undefined;
  for (const ino of inodesRead(read)) {
    if (await lead.snapshots.scopes.has(scope, ino, ifUnknown)) continue;
    throw new FsError('ESTALE', `the snapshot ${request.name} does not have this inode`);
  }
  const outcome = await outcomeOf(answer(ctx, new View(replica.state, scope.moment), read));
  // The rows of a deleted snapshot go one by one.
  await requireSnapshot(ctx, request);
  lead.check();
  return { read: unwrap(outcome) };
}

const gone = ({ name }: ReadAt): FsError => new FsError('ESTALE', `the snapshot ${name} was deleted`);

async function requireSnapshot({ replica }: SessionContext, request: ReadAt): Promise<Snapshot> {
  const snapshot = await readSnapshot(replica.state, request.name);
  if (snapshot?.moment !== request.moment) throw gone(request);
  return snapshot;
}

/** `leased` lets the client keep the answer. */
async function answer(
  ctx: SessionContext,
  view: View,
  read: NonNullable<ReadAt['read']>,
): Promise<ReadAtReply['read']> {
  const { $case, value } = read;
  switch ($case) {
    case 'lookup': {
      const found = await lookup(view, value.parent, value.name);
      return { $case, value: { ...found, found: found.attr !== undefined, leased: true } };
    }
    case 'getAttr':
      return { $case, value: { attr: await getattr(view, value.ino), leased: true } };
    case 'readDir': {
      const limit = Math.min(value.limit || READDIR_ENTRIES_MAX, READDIR_ENTRIES_MAX);
      const page = await readdir(view, value.ino, value.after, limit, value.withAttrs);
      return { $case, value: { ...page, leased: true } };
    }
    case 'getChunks': {
      checkChunkRange(value);
      const reply = { ...(await layoutsIn(view, value)), leased: true };
      return { $case, value: ctx.rights?.subtree === undefined ? reply : await hidePacks(ctx, reply) };
    }
    case 'getXattr':
      return { $case, value: { value: await getxattr(view, value.ino, value.name) } };
    case 'getXattrs':
      return { $case, value: { values: await getxattrs(view, value.inos, value.name) } };
    case 'listXattr':
      return { $case, value: { ...(await listxattr(view, value.ino)), leased: true } };
  }
}
