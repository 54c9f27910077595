import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { roundedUp } from '../../../base/instant.ts';
import type { Author } from '../../../gen/ringfs/v1/journal.ts';
import type { Attr, Moment } from '../../../gen/ringfs/v1/namespace.ts';
import { Fate, type PathEvent, type VersionsPage } from '../../../gen/ringfs/v1/versions.ts';
import { momentAfter, momentBefore } from '../history/moments.ts';
import { inodeKey } from '../keys.ts';
import { ATTR } from '../rows.ts';
import { END, type PathSpan, type Period, spansOf, valuesOf } from './path-spans.ts';
import { authorOf, endOf, type Reader, readableBefore } from './reader.ts';

/** Spans and versions that one page looks at. */
const PAGE_STEPS = 64;

/** The versions of all inodes that had a path, and the ends of its names. Newest first. */
export async function listVersions(
  reader: Reader,
  names: readonly Uint8Array[],
  before = END,
): Promise<VersionsPage> {
  const events: PathEvent[] = [];
  let steps = 0;
  for await (const { event, next } of stepsOf(reader, names, before)) {
    if (event !== undefined) events.push(event);
    if (++steps >= PAGE_STEPS && next > 0 && next < before) return { events, next };
  }
  return { events, next: undefined };
}

/** A listing that begins before `next` goes on after this step. */
interface Step {
  readonly event?: PathEvent | undefined;
  readonly next: number;
}

async function* stepsOf(reader: Reader, names: readonly Uint8Array[], before: number): AsyncIterable<Step> {
  const { source, root } = reader;
  let newerBorn = before;
  for await (const span of spansOf(source, root, names, before)) {
    const last = await readableBefore(reader, span.died);
    if (last === undefined && span.died !== END) return;
    await reader.pause();
    // A directory may have had this path only between two moments.
    if (span.died !== END && last!.index < span.born) continue;
    if (last !== undefined && (await wasVacant(reader, span.died, newerBorn))) {
      yield { event: await endOf(reader, span, last), next: span.died };
    }
    for await (const { value, ...period } of valuesOf(source, inodeKey(span.ino), span)) {
      const moment = await readableBefore(reader, period.died);
      if (moment === undefined && period.died !== END) return;
      const isKept = period.died === END || moment!.index > period.born;
      const event = isKept ? await versionOf(reader, span, period, ATTR.decode(value), moment) : undefined;
      yield { event, next: period.born };
    }
    newerBorn = span.born;
    yield { next: span.born };
  }
}

/** Whether the path led nowhere after `died`. If no moment saw that, the inode was replaced. */
async function wasVacant({ source }: Reader, died: number, newerBorn: number): Promise<boolean> {
  if (died >= newerBorn) return false;
  return newerBorn === END || ((await momentAfter(source, died))?.index ?? END) < newerBorn;
}

async function versionOf(
  reader: Reader,
  span: PathSpan,
  { born, died }: Period,
  attr: Attr,
  last: Moment | undefined,
): Promise<PathEvent> {
  const author = await writerOf(reader, span, born);
  // The time of the change itself would name the version before. An older version keeps its own.
  const first = (await readableBefore(reader, born)) && (await momentAfter(reader.source, born));
  const time =
    first?.time === undefined ? { sec: attr.ctimeSec, nsec: attr.ctimeNsec } : roundedUp(first.time);
  const moment = last !== undefined && last.index > born ? last.index : 0;
  const isCurrent = died === END;
  return {
    fate: Fate.UNSPECIFIED,
    index: born,
    time,
    author,
    attr,
    moment,
    isCurrent,
    name: EMPTY_BYTES,
    type: span.type,
  };
}

/** Of the changes of an inode between two moments, the journal may have only the first one. */
async function writerOf(reader: Reader, span: PathSpan, born: number): Promise<Author | undefined> {
  const { source } = reader;
  const last = await authorOf(reader, born, span.ino);
  const since = last === undefined ? (await momentBefore(source, born))?.index : undefined;
  if (since === undefined) return last;
  if (span.born > since) return await authorOf(reader, span.born, span.ino);
  for await (const { died } of valuesOf(source, inodeKey(span.ino), { born: since, died: born })) {
    return await authorOf(reader, died, span.ino);
  }
  return undefined;
}
