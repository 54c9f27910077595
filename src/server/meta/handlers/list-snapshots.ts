import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { snapshotOfMoment } from '../../../core/namespace/history/moments.ts';
import { parseWhen } from '../../../core/namespace/history/when.ts';
import { SHOWN_SNAPSHOT } from '../../../core/namespace/mirror/row.ts';
import type { ListSnapshots, SnapshotList, TimeSpan } from '../../../gen/ringfs/v1/meta.ts';
import type { Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { SessionContext } from '../context.ts';
import { SNAPSHOTS_PER_REPLY_MAX } from '../limits.ts';
import { scopeOf } from '../snapshots/scope-of.ts';

/**
 * One page of the snapshots that the client may read. A name that no snapshot has may name a moment
 * of history. Throws FsError ENOENT if that is not kept.
 */
export async function listSnapshots(ctx: SessionContext, request: ListSnapshots): Promise<SnapshotList> {
  const { replica, lead, rights } = ctx;
  await replica.readBarrier();
  const { snapshots: all, schedules, totals } = await lead.past.catalog.read();
  const snapshots: Snapshot[] = [];
  let end = true;
  for (const snapshot of all) {
    if (snapshot.name <= request.after || snapshot.name !== (request.name ?? snapshot.name)) continue;
    if (snapshot.name === SHOWN_SNAPSHOT && request.name === undefined) continue;
    end = snapshots.length < SNAPSHOTS_PER_REPLY_MAX;
    if (!end) break;
    const shown = await asShown(ctx, snapshot, request.ino);
    if (shown !== undefined) snapshots.push(shown);
  }
  const when = snapshots.length === 0 ? parseWhen(request.name ?? '') : undefined;
  if (when !== undefined) {
    const shown = await asShown(ctx, snapshotOfMoment(await lead.past.history.find(when)), request.ino);
    if (shown === undefined) throw new FsError('ENOENT', 'that moment is before this key or this directory');
    snapshots.push(shown);
  }
  const isOfDirectory = request.ino !== undefined && request.name === undefined;
  const kept = isOfDirectory && totals.keepSeconds > 0 ? await keptFor(ctx) : undefined;
  lead.check();
  const isPlain = request.after === '' && request.name === undefined && request.ino === undefined;
  if (!isPlain || rights?.subtree !== undefined) {
    return { snapshots, end, kept, schedules: [], pastRows: 0, heldBytes: 0 };
  }
  return {
    snapshots,
    end,
    schedules: [...schedules],
    pastRows: totals.pastRows,
    heldBytes: totals.heldBytes,
    history: await lead.past.history.status(),
  };
}

async function keptFor({ lead, rights }: SessionContext): Promise<TimeSpan> {
  const { fromSec, toSec } = await lead.past.history.span();
  const addedSec = rights?.subtree === undefined ? 0 : (rights.added?.sec ?? 0);
  // The first moment of a client comes within a second of its key.
  return { fromSec: Math.max(fromSec, addedSec + 3), toSec };
}

/** A client with a path learns nothing of what is outside. */
async function asShown(
  ctx: SessionContext,
  snapshot: Snapshot,
  ino: number | undefined,
): Promise<Snapshot | undefined> {
  const scope = await scopeOf(ctx, snapshot);
  const hasPath = ctx.rights?.subtree !== undefined;
  if (scope === undefined) return undefined;
  if (ino !== undefined && !(await ctx.lead.past.scopes.has(scope, ino, !hasPath))) return undefined;
  const shown = { ...snapshot, request: EMPTY_BYTES };
  return hasPath ? { ...shown, root: scope.root, path: '/', silentClients: [], purged: undefined } : shown;
}
