import { settlesWithin } from '../../../base/async.ts';
import { outcomeOf, unwrap } from '../../../base/outcome.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Obstacle } from '../leader/coherence/downgrades.ts';
import type { Reach } from '../leader/coherence/reach.ts';
import type { SessionContext } from './context.ts';

/** The reply to a read, and the attributes of all inodes that it depends on. */
export interface ReadResult<T> {
  readonly reply: T;
  readonly attrs: readonly Attr[];
}

export interface CurrentRead<T> {
  /** The inodes that the request names. */
  readonly inos: readonly number[];
  /** `mark` is the value of `DelegationTable.ends.count` before the barrier of this try. */
  readonly read: (mark: number) => Promise<ReadResult<T>>;
  /** A downgrade is not enough. The holder of a Shared directory goes on deciding about locks. */
  readonly needsRecall?: boolean;
  /** `read` can leave out the inodes that the request does not name, while they are busy. */
  readonly hasExtras?: boolean;
  /** A try begins. Changes that the leader announces from now on may be missing in its rows. */
  readonly onBegin?: () => void;
  /** Called in the turn of the event loop in which the inodes of the result may be leased. */
  readonly onRead?: (result: ReadResult<T>) => void;
}

/** Number of lost downgrades after which a read recalls the delegations. */
const DOWNGRADES_PER_READ_MAX = 6;
/** The longest wait of a read for the holders of its extras. A busy holder answers sooner. */
const EXTRAS_WAIT_MS = 250;

/**
 * Reads rows that have all changes of all sessions. The holder of a delegation can make changes
 * that the cluster does not have yet. So the directories must be Shared before the barrier,
 * or else its delegations are recalled.
 */
export async function currentRead<T>(ctx: SessionContext, request: CurrentRead<T>): Promise<ReadResult<T>> {
  const { lead } = ctx;
  const { downgrades } = lead.coherence;
  const reach = lead.coherence.reach(ctx.session.id);
  const creators = await reach.creatorsOf(request.inos);
  if (creators.length > 0) {
    await downgrades.catchUp(creators);
  }
  lead.check();
  const releases: (() => void)[] = [];
  const release = (): void => {
    for (const each of releases.splice(0)) each();
  };
  const isExtra = ({ directory }: Obstacle): boolean =>
    request.hasExtras === true && !request.inos.includes(directory);
  try {
    for (let tries = 0; ; ) {
      const outcome = await tryRead(ctx, request, reach);
      if (!Array.isArray(outcome)) return outcome;
      if (outcome.length === 0) continue;
      const isPatient = tries++ < DOWNGRADES_PER_READ_MAX;
      const freed = clearWay(ctx, outcome, {
        isPatient,
        needsRecall: request.needsRecall === true,
        releases,
      });
      const mayGiveUp = isPatient && outcome.every(isExtra);
      if (!mayGiveUp || (await settlesWithin(freed, EXTRAS_WAIT_MS, ctx.timers))) await freed;
      // The downgrade may begin after the end of this read.
      else freed.then(release, release);
      lead.check();
    }
  } finally {
    release();
  }
}

interface ClearWayOptions {
  /** The read may still wait for a time slice or a downgrade. */
  readonly isPatient: boolean;
  readonly needsRecall: boolean;
  /** See `Downgrades.clear`. */
  readonly releases: (() => void)[];
}

/** Removes the obstacles by a time slice, a downgrade or a recall, in that order of choice. */
async function clearWay(
  ctx: SessionContext,
  obstacles: readonly Obstacle[],
  { isPatient, needsRecall, releases }: ClearWayOptions,
): Promise<void> {
  const { slices, downgrades, delegations } = ctx.lead.coherence;
  const roots = obstacles.map(({ root }) => root);
  const slice = isPatient ? slices.takeForRead(ctx.session.id, roots) : undefined;
  if (slice !== undefined) await slice;
  else if (isPatient && !needsRecall) {
    await downgrades.clear(obstacles, releases);
  } else await delegations.recall(roots);
}

/** Returns the result, or what is in its way. Nothing in the way: the rows must be read again. */
async function tryRead<T>(
  { lead, session, replica }: SessionContext,
  { inos, read, needsRecall = false, onBegin, onRead }: CurrentRead<T>,
  reach: Reach,
): Promise<ReadResult<T> | Obstacle[]> {
  const { delegations, downgrades } = lead.coherence;
  onBegin?.();
  const mark = delegations.ends.count;
  const { flushes } = downgrades;
  const obstaclesOf = (attrs: readonly Attr[]): Obstacle[] =>
    needsRecall ? reach.obstacles(attrs) : reach.share(attrs, flushes);
  await replica.readBarrier();
  lead.check();
  const isAffected = delegations.mayAffect(session.id, mark);
  const named = isAffected ? await findAttrs(replica.state, inos) : [];
  // Set if this try cannot name all delegations that were in its way when it began. An
  // inode without a row has none: `creatorsOf` has brought the rows of unsent inodes.
  let isUnsure = !isAffected || (await reach.learn(named));
  const early = obstaclesOf(named);
  if (early.length > 0) return early;
  const outcome = await outcomeOf(read(mark));
  lead.check();
  if (delegations.mayAffect(session.id, mark)) {
    const attrs = 'value' in outcome ? [...named, ...outcome.value.attrs] : named;
    isUnsure = (await reach.learn(attrs)) || isUnsure;
    lead.check();
    const obstacles = obstaclesOf(attrs);
    if (obstacles.length > 0) return obstacles;
    // The rows may lack the last changes of a delegation that has ended meanwhile.
    const { ends } = delegations;
    if (isUnsure ? ends.count !== mark : ends.since(mark, reach.rootsOf(attrs))) return [];
  }
  const result = unwrap(outcome);
  onRead?.(result);
  return result;
}
