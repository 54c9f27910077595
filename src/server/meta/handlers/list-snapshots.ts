import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { SNAPSHOT_NAMES_INO } from '../../../base/ids.ts';
import { snapshotOfMoment } from '../../../core/namespace/history/moments.ts';
import type { Scope } from '../../../core/namespace/history/scopes.ts';
import { parseWhen } from '../../../core/namespace/history/when.ts';
import { LEVEL, levelOf } from '../../../core/namespace/level.ts';
import { SHOWN_SNAPSHOT } from '../../../core/namespace/mirror/row.ts';
import { withPresentPaths } from '../../../core/namespace/paths/places.ts';
import { type Predecessors, predecessorsOf } from '../../../core/namespace/paths/predecessors.ts';
import { only } from '../../../core/rules/permissions/reads.ts';
import type { ListSnapshots, SnapshotList, TimeSpan } from '../../../gen/ringfs/v1/meta.ts';
import type { Retention, Schedule, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import { mayKnow } from '../access/past-rights.ts';
import { SNAPSHOTS_PER_REPLY_MAX } from '../limits.ts';
import type { SessionContext } from '../requests/context.ts';
import { scopeOf } from './scope-of.ts';

/**
 * One page of the snapshots that the client may read. A name that no snapshot has may name a moment
 * of history. Throws FsError ENOENT if that is not kept.
 */
export async function listSnapshots(ctx: SessionContext, request: ListSnapshots): Promise<SnapshotList> {
  const filter = new Filter(ctx, request);
  // A delta of the mirror replaces its snapshot without a recall.
  if (request.wantsLease !== true || request.name === SHOWN_SNAPSHOT) return await page(ctx, request, filter);
  const { leases } = ctx.lead;
  const ticket = leases.begin(ctx.session.holder, [SNAPSHOT_NAMES_INO]);
  let leased: (SnapshotList & { leased: boolean }) | undefined;
  try {
    const list = await page(ctx, request, filter);
    // A predecessor depends on the paths of the present. A restore can give one to any directory.
    const isLasting =
      filter.predecessor === undefined && (list.snapshots.length > 0 || list.kept !== undefined);
    if (!isLasting || levelOf(await ctx.cluster()) < LEVEL.leasedNames) return list;
    leases.extend(ticket, []);
    leased = { ...list, leased: false };
    return leased;
  } finally {
    leases.finish(ticket, leased);
  }
}

async function page(ctx: SessionContext, request: ListSnapshots, filter: Filter): Promise<SnapshotList> {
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
    const shown = await filter.shown(snapshot);
    if (shown !== undefined) snapshots.push(shown);
  }
  const when = snapshots.length === 0 ? parseWhen(request.name ?? '') : undefined;
  if (when !== undefined) {
    const shown = await filter.shown(snapshotOfMoment(await lead.past.history.find(when)));
    if (shown === undefined) throw new FsError('ENOENT', 'that moment is before this key or this directory');
    snapshots.push(shown);
  }
  const isOfDirectory = request.ino !== undefined && request.name === undefined;
  const kept = isOfDirectory && totals.keepSeconds > 0 ? await keptFor(ctx) : undefined;
  lead.check();
  const isPlain = request.after === '' && request.name === undefined && request.ino === undefined;
  if (!isPlain || rights?.subtree !== undefined) {
    const predecessor = request.name === undefined ? undefined : filter.predecessor;
    return { snapshots, end, kept, predecessor, schedules: [], pastRows: 0, heldBytes: 0 };
  }
  const history = await lead.past.history.status();
  const known = async <T extends Schedule | Retention>(all: readonly T[]): Promise<T[]> =>
    await withPresentPaths(replica.state, await only(all, ({ root }) => mayKnow(ctx, root)));
  return {
    snapshots,
    end,
    schedules: await known(schedules),
    pastRows: totals.pastRows,
    heldBytes: totals.heldBytes,
    history: { ...history, retentions: await known(history.retentions) },
  };
}

async function keptFor({ lead, rights }: SessionContext): Promise<TimeSpan> {
  const { fromSec, toSec } = await lead.past.history.span();
  const addedSec = rights?.subtree === undefined ? 0 : (rights.added?.sec ?? 0);
  // The first moment of a client comes within a second of its key.
  return { fromSec: Math.max(fromSec, addedSec + 3), toSec };
}

/** Chooses the snapshots of one request. */
class Filter {
  /** The directory that stood for the wanted one in the last snapshot that lacked it. */
  predecessor: number | undefined;
  readonly #ctx: SessionContext;
  readonly #request: ListSnapshots;
  #predecessors: Promise<Predecessors | undefined> | undefined;

  constructor(ctx: SessionContext, request: ListSnapshots) {
    this.#ctx = ctx;
    this.#request = request;
  }

  /** A client with a path learns nothing of what is outside. */
  async shown(snapshot: Snapshot): Promise<Snapshot | undefined> {
    const scope = await scopeOf(this.#ctx, snapshot);
    if (scope === undefined || !(await this.#hasWanted(snapshot, scope))) return undefined;
    if (!(await mayKnow(this.#ctx, scope.root))) return undefined;
    const shown = { ...snapshot, request: EMPTY_BYTES };
    const hasPath = this.#ctx.rights?.subtree !== undefined;
    return hasPath ? { ...shown, root: scope.root, path: '/', silentClients: [], purged: undefined } : shown;
  }

  async #hasWanted(snapshot: Snapshot, scope: Scope): Promise<boolean> {
    const { replica, lead, rights } = this.#ctx;
    const { ino, byPath } = this.#request;
    if (ino === undefined || (await lead.past.scopes.has(scope, ino, rights?.subtree === undefined))) {
      return true;
    }
    if (byPath !== true) return false;
    this.#predecessors ??= predecessorsOf(replica.state, ino);
    const found = await (await this.#predecessors)?.(snapshot);
    if (found === undefined || !(await lead.past.scopes.has(scope, found, false))) return false;
    this.predecessor = found;
    return true;
  }
}
