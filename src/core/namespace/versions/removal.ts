import { S_IFDIR } from '../../../base/posix.ts';
import { EventKind, type JournalEvent } from '../../../gen/ringfs/v1/journal.ts';
import type { Moment } from '../../../gen/ringfs/v1/namespace.ts';
import type { Origin, Removal } from '../../../gen/ringfs/v1/versions.ts';
import { momentAfter, momentBefore } from '../history/moments.ts';
import { journalRows } from '../journal/read.ts';
import { END, type PathSpan, spansOf } from './path-spans.ts';
import { type Reader, readableBefore } from './reader.ts';
import { isStagingName } from './staging-name.ts';

/** `rm -rf` stalls for less than this, also while the leader changes. */
export const REMOVAL_PAUSE_MS_MAX = 5_000;
/** An earlier run that is at most this far away may belong to the same slip. */
export const EARLIER_RUN_MS_MAX = 60_000;
/** Every undelete waits for the search for such a run, so it reads few events. */
const EARLIER_EVENTS_MAX = 20_000;
/** The search for the last removal gives up after some seconds: so many events and moments. */
const SEARCH_STEPS_MAX = 1_000_000;
const STEPS_PER_MOMENT = 25;

/** What happened below a directory between a moment and the next one. */
interface Interval {
  readonly from: Moment;
  /** Of names that the first moment has. */
  removals: number;
  /** All other changes. */
  others: number;
  readonly removers: Set<number>;
  /** Removers that have changed nothing else since their last removal. */
  readonly stillRemoving: Set<number>;
  /** Events in the whole tree. */
  events: number;
}

/**
 * The last moment before the last run of removals at a path. The path has a directory, or had one.
 *
 * A run is a series of intervals between moments. Going back, it takes in an interval in which one
 * of its sessions has removed more than was otherwise changed. It ends at other changes, and at a
 * long pause. So it neither loses what was written before `rm -rf`, nor follows a program that
 * makes and removes temporary files all the time. An interval with more other changes is the first
 * of the run, if it ends with removals by one of its sessions.
 */
export async function momentBeforeRemoval(
  reader: Reader,
  names: readonly Uint8Array[],
): Promise<Removal | undefined> {
  let found: Removal | undefined;
  for await (const span of spansOf(reader.source, reader.root, names)) {
    if (span.type !== S_IFDIR) break;
    const last = await lastRemoval(reader, span);
    // A directory without removals may have been made in the place of the wanted one.
    if (last === undefined) continue;
    const run = await beginningOf(reader, span, last);
    // A program may have made the directory again, and removed its own files there.
    if (found !== undefined) return last.removals > 0 ? { ...found, former: run.moment } : found;
    const previous = await removalShortlyBefore(reader, span, run.moment);
    const earlier = previous && (await beginningOf(reader, span, previous)).moment;
    const end = (await momentAfter(reader.source, last.from.index))?.index;
    found = { ...run, earlier, end };
    if (!(await beganOnArrival(reader, span, run.moment))) continue;
    found = { ...found, partial: true, origin: await originOf(reader, span) };
  }
  return found;
}

async function lastRemoval(reader: Reader, span: PathSpan): Promise<Interval | undefined> {
  let steps = 0;
  for await (const interval of intervalsOf(reader, span, span.died)) {
    if (interval.removals > 0 || span.died !== END) return interval;
    steps += interval.events + STEPS_PER_MOMENT;
    if (steps > SEARCH_STEPS_MAX) break;
  }
  return undefined;
}

/**
 * Whether a run that `moment` seems to precede has begun earlier, just after the directory was
 * moved to its path. No moment then has the whole directory at that path.
 */
async function beganOnArrival(reader: Reader, span: PathSpan, moment: number): Promise<boolean> {
  const before = await readableBefore(reader, moment);
  if (before === undefined || before.index > span.born) return false;
  const first = await momentAfter(reader.source, before.index);
  const second = await momentAfter(reader.source, moment);
  if (first === undefined || (second ?? first).elapsedMs - first.elapsedMs > REMOVAL_PAUSE_MS_MAX) {
    return false;
  }
  return (await intervalOf(reader, span.ino, before, moment, span.born)).removals > 0;
}

/** The last moment before the move. Undefined if it has files that were removed before the move. */
async function originOf(reader: Reader, { ino, born }: PathSpan): Promise<Origin | undefined> {
  const before = await readableBefore(reader, born + 1);
  if (before === undefined) return undefined;
  if (!(await reader.scopes.has({ moment: before.index, root: reader.root }, ino, false))) return undefined;
  const { removals, others } = await intervalOf(reader, ino, before, born + 1);
  return removals > 0 ? undefined : { moment: before.index, ino, whole: others === 0 };
}

/** The bounds of a run are a guess. So the user is told of removals just outside of them. */
async function removalShortlyBefore(
  reader: Reader,
  span: PathSpan,
  moment: number,
): Promise<Interval | undefined> {
  const { source } = reader;
  const end = await momentBefore(source, moment + 1);
  if (end === undefined) return undefined;
  const sinceMs = ((await momentAfter(source, moment)) ?? end).elapsedMs - EARLIER_RUN_MS_MAX;
  if (end.elapsedMs < sinceMs) return undefined;
  let events = 0;
  for await (const interval of intervalsOf(reader, span, moment)) {
    if (interval.removals > 0) return interval;
    events += interval.events;
    if (interval.from.elapsedMs < sinceMs || events > EARLIER_EVENTS_MAX) break;
  }
  return undefined;
}

async function beginningOf(reader: Reader, span: PathSpan, last: Interval): Promise<Removal> {
  const removers = new Set(last.removers);
  const isOfRun = (sessions: ReadonlySet<number>): boolean =>
    [...sessions].some((each) => removers.has(each));
  let first = last.from;
  // A moment follows its changes within a second, while the one before them may be much older.
  let closing = (await momentAfter(reader.source, first.index)) ?? first;
  let next: number | undefined;
  let to = first;
  for await (const interval of last.removals === 0 ? [] : intervalsOf(reader, span, first.index)) {
    if (closing.elapsedMs - to.elapsedMs > REMOVAL_PAUSE_MS_MAX) break;
    const { from, removals, others } = interval;
    if (removals + others > 0) {
      if (!isOfRun(removals > others ? interval.removers : interval.stillRemoving)) break;
      if (removals <= others) return { moment: from.index, next: to.index };
      for (const session of interval.removers) removers.add(session);
      [first, closing] = [from, to];
      next = others > 0 ? to.index : undefined;
    }
    to = from;
  }
  return { moment: first.index, next };
}

/** The intervals that begin in a span and before `before`, newest first. */
async function* intervalsOf(reader: Reader, span: PathSpan, before: number): AsyncIterable<Interval> {
  let to = before === span.died && before !== END ? before + 1 : before;
  for (let from = await readableBefore(reader, before); from !== undefined && from.index > span.born; ) {
    yield await intervalOf(reader, span.ino, from, to);
    to = from.index;
    from = await readableBefore(reader, to);
  }
}

/** Counts the events after the log index `after`. */
async function intervalOf(
  reader: Reader,
  root: number,
  from: Moment,
  to: number,
  after = from.index,
): Promise<Interval> {
  const interval: Interval = {
    from,
    removals: 0,
    others: 0,
    removers: new Set(),
    stillRemoving: new Set(),
    events: 0,
  };
  const inside = new Map<number, boolean>([[0, false]]);
  const added = new Set<number>();
  await reader.pause();
  for await (const { session, events } of journalRows(reader.source, after, to)) {
    interval.events += events.length;
    for (const event of events) {
      if (isStagingName(event.name)) continue;
      const parent = directoryOf(event);
      if (!inside.has(parent)) {
        inside.set(parent, await reader.scopes.has({ moment: from.index, root }, parent, false));
      }
      const isRemoval = event.kind === EventKind.REMOVE;
      if (!inside.get(parent) && !(isRemoval && event.ino === root)) continue;
      if (event.kind === EventKind.ADD) added.add(event.ino);
      if (!isRemoval) {
        interval.others++;
        interval.stillRemoving.delete(session);
      } else if (!added.has(event.ino)) {
        interval.removals++;
        interval.removers.add(session);
        interval.stillRemoving.add(session);
      }
    }
    await reader.pause();
  }
  return interval;
}

const directoryOf = ({ parent, directories }: JournalEvent): number => parent || (directories[0]?.ino ?? 0);
