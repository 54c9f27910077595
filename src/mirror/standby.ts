import { isUnfinished, SHOWN_SNAPSHOT, takesWrites } from '../core/namespace/mirror/row.ts';
import { type BeginDelta, MirrorRole } from '../gen/ringfs/v1/mirror.ts';
import type { Snapshot } from '../gen/ringfs/v1/namespace.ts';
import type { MirrorState } from '../ports/mirror.ts';
import { type Baseline, MomentBaseline, NOTHING_CHANGED } from './baseline.ts';
import { Delta, type DeltaComponents } from './delta.ts';
import { SOURCE_ALIVE_MS } from './limits.ts';
import { retried, type Side, sideOf } from './pairing.ts';
import { MirrorError, type Site } from './site.ts';

/** What a standby can do without its source. */

export type StandbyComponents = Pick<DeltaComponents, 'bandwidth' | 'random' | 'signal' | 'onProgress'>;

/** Makes this session the writer. Throws EAGAIN if the standby has changed since it was read. */
export async function begin(
  { site: { meta }, state: { row } }: Side,
  options: Omit<BeginDelta, 'after'>,
  signal: AbortSignal | undefined,
): Promise<MirrorState> {
  const state = await meta.mirror.change(
    { $case: 'begin', value: { ...options, after: row.version } },
    signal,
  );
  // A commit of a failed delta may still be on its way. It takes effect before this one.
  if (isUnfinished(row)) await meta.commit([], { signal });
  return state;
}

const shownOf = ({ meta }: Site, signal: AbortSignal | undefined): Promise<Snapshot> =>
  meta.snapshots.find(SHOWN_SNAPSHOT, signal);

/** The changes of a standby since the common state. Call it after `begin`. */
export async function standbyBaseline(
  { site, state: { row } }: Side,
  signal?: AbortSignal,
): Promise<Baseline> {
  if (row.ownMoment !== row.shown) {
    return await MomentBaseline.sinceIndex(site, row.ownMoment, undefined, signal);
  }
  if (!isUnfinished(row)) return NOTHING_CHANGED;
  return await MomentBaseline.since(site, await shownOf(site, signal), undefined, signal);
}

/** Takes back an unfinished delta, if there is one. */
export async function undo(c: StandbyComponents, side: Side, promotes: boolean): Promise<void> {
  const { site, state } = side;
  await begin(side, { takesOver: true, promoting: promotes }, c.signal);
  if (isUnfinished(state.row)) {
    const shown = await shownOf(site, c.signal);
    const target = await MomentBaseline.since(site, shown, undefined, c.signal);
    const tree = site.meta.snapshots.open(shown);
    await new Delta({
      ...c,
      from: site,
      tree,
      to: site,
      baselines: { source: NOTHING_CHANGED, target },
    }).run();
  }
  await site.meta.mirror.change({ $case: 'finish', value: { source: undefined, promotes } }, c.signal);
}

/**
 * Lets a standby or a frozen cluster take writes. Returns the state before. Throws MirrorError and
 * FsError.
 */
export async function promote(
  c: StandbyComponents,
  site: Site,
  force: boolean,
  dryRun = false,
): Promise<Side> {
  const before = await sideOf(site, c.signal);
  if (!force) checkPromotion(before);
  if (dryRun) return before;
  await retried(async () => {
    const side = await sideOf(site, c.signal);
    if (side.state.row.shown > 0) await undo(c, side, true);
    else if (!takesWrites(side.state.row)) {
      await site.meta.mirror.change({ $case: 'thaw', value: {} }, c.signal);
    }
  });
  return before;
}

function checkPromotion({ state: { row, nowMs } }: Side): void {
  const promoted = row.standbys.find((standby) => standby.promoted);
  if (row.role === MirrorRole.FROZEN && promoted !== undefined) {
    throw new MirrorError(
      `${promoted.name} was promoted, so both would take writes`,
      'to do it anyway, add --force',
    );
  }
  if (row.role !== MirrorRole.STANDBY) return;
  const { name, timeMs, everySeconds } = row.source!;
  if (timeMs === 0) {
    throw new MirrorError(
      'no whole moment has arrived, so the cluster would be empty',
      'to do it anyway, add --force',
    );
  }
  if (nowMs - timeMs < SOURCE_ALIVE_MS + everySeconds * 1000) {
    throw new MirrorError(
      `the source ${name} was alive ${Math.max(0, Math.round((nowMs - timeMs) / 1000))} s ago, so both may take writes`,
      'ringfs mirror switch loses nothing; if the source is lost, add --force',
    );
  }
}
