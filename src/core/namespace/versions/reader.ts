import { EMPTY_BYTES } from '../../../base/bytes.ts';
import type { Author } from '../../../gen/ringfs/v1/journal.ts';
import { EventKind } from '../../../gen/ringfs/v1/journal.ts';
import type { Moment } from '../../../gen/ringfs/v1/namespace.ts';
import { Fate, type PathEvent } from '../../../gen/ringfs/v1/versions.ts';
import { momentAfter, momentBefore } from '../history/moments.ts';
import type { Scopes } from '../history/scopes.ts';
import { View } from '../history/view.ts';
import { authorAt, journalRows } from '../journal/read.ts';
import { findAttrs } from '../read.ts';
import type { RowSource } from '../types.ts';
import type { PathSpan } from './path-spans.ts';

/** The past as one client may see it. */
export interface Reader {
  readonly source: RowSource;
  readonly scopes: Scopes;
  /** The directory at which the paths of the client begin. */
  readonly root: number;
  mayRead(moment: Moment): Promise<boolean>;
  shown(author: Author): Author;
  /** Called for each step of a search, so that a long one can let other work run. */
  pause(): Promise<void> | undefined;
}

/** The last moment before a log index. Undefined if the client may read none. */
export async function readableBefore(reader: Reader, index: number): Promise<Moment | undefined> {
  const moment = await momentBefore(reader.source, index);
  return moment !== undefined && (await reader.mayRead(moment)) ? moment : undefined;
}

/** Undefined if the journal does not tell, or if the change is older than the client's key. */
export async function authorOf(reader: Reader, index: number, ino: number): Promise<Author | undefined> {
  const author = await authorAt(reader.source, index, ino);
  if (author === undefined || (await readableBefore(reader, index)) === undefined) return undefined;
  return reader.shown(author);
}

/** The event that has ended a span. `last` is the last moment in it. */
export async function endOf(reader: Reader, span: PathSpan, last: Moment): Promise<PathEvent> {
  const { ino, type, died } = span;
  const next = await momentAfter(reader.source, died);
  const author = await authorOf(reader, died, ino);
  const [attr] = await findAttrs(new View(reader.source, last.index), [ino]);
  const fate = (await wasMoved(reader, span, next)) ? Fate.MOVED : Fate.DELETED;
  const time = author?.time ?? next?.time;
  return {
    fate,
    index: died,
    time,
    author,
    attr,
    moment: last.index,
    isCurrent: false,
    name: EMPTY_BYTES,
    type,
  };
}

/** For a client with a path, a move out of its directory is a deletion. */
async function wasMoved(
  { source, scopes, root }: Reader,
  { ino, died }: PathSpan,
  next: Moment | undefined,
): Promise<boolean> {
  if (next === undefined || !(await scopes.has({ moment: next.index, root }, ino, false))) return false;
  // The inode may have lost one of several names.
  for await (const { events } of journalRows(source, died - 1, died + 1)) {
    if (events.some((event) => event.kind === EventKind.REMOVE && event.ino === ino)) return false;
  }
  return true;
}
