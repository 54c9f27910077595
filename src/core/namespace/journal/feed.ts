import { defined } from '../../../base/assert.ts';
import { FsError } from '../../../base/errno.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { type Instant, isBefore } from '../../../base/instant.ts';
import { MIB } from '../../../base/limits.ts';
import {
  type ChangesPage,
  ChangesUpTo,
  type PathChange,
  type ReadChanges,
} from '../../../gen/ringfs/v1/journal.ts';
import type { ClientRights, Moment } from '../../../gen/ringfs/v1/namespace.ts';
import { NEVER } from '../history/horizons.ts';
import { momentAfter, momentBefore, readMoment } from '../history/moments.ts';
import { readHistory } from '../history/read.ts';
import { readCluster } from '../read.ts';
import type { RowSource } from '../types.ts';
import { badCursor, Cursors, type Position } from './cursor.ts';
import { shownAuthor } from './read.ts';
import type { Span } from './span.ts';
import { SPAN_LIMITS, type SpanLimits, Spans } from './spans.ts';
import { type Watched, WatchedPath } from './watched-path.ts';

export interface FeedLimits extends SpanLimits {
  /** A page ends with the event that passes this size. */
  readonly pageBytes: number;
}

const FEED_LIMITS: FeedLimits = { ...SPAN_LIMITS, pageBytes: MIB };
/** The size of a change beside its paths and the name of its client, or a little more. */
const CHANGE_BYTES = 150;
/** The changes of one event must fit into a message. Only a path of a megabyte does not. */
const PAGE_BYTES_MAX = 6 * MIB;

const expired = (): FsError =>
  badCursor('ESTALE', 'the cursor has expired: history does not reach back to it');
const unknown = (): FsError => badCursor('EINVAL', 'the cursor is unknown');

/** A client with a path sees no moment from before its key. */
export function earliestTime(
  { notBefore }: ReadChanges,
  rights: ClientRights | undefined,
): Instant | undefined {
  const added = (rights?.subtree?.ino ?? ROOT_INO) === ROOT_INO ? undefined : rights?.added;
  return added === undefined || (notBefore !== undefined && isBefore(added, notBefore)) ? notBefore : added;
}

interface Reader {
  readonly request: ReadChanges;
  readonly rights: ClientRights | undefined;
  readonly mayUse: Watched['mayUse'];
  readonly cursors: Cursors;
}

/**
 * Reads the changes of a path from the journal, page by page. It keeps nothing for a reader: the
 * cursor is all its state. The methods throw FsError. See docs/internals/past.md.
 */
export class Feed {
  readonly #source: RowSource;
  readonly #limits: FeedLimits;
  readonly #spans: Spans;

  constructor(source: RowSource, limits: FeedLimits = FEED_LIMITS) {
    this.#source = source;
    this.#limits = limits;
    this.#spans = new Spans(source, limits);
  }

  /** The page that a reader without a cursor gets. `moment` is 0 without history. */
  async first(moment: number): Promise<ChangesPage> {
    const cursors = await this.#cursors();
    if (moment === 0) throw new FsError('EAGAIN', 'history is about to begin');
    return { changes: [], cursor: cursors.format({ index: moment, count: 0 }), end: true };
  }

  /**
   * A page without changes and without `end` whose cursor has not moved asks for a new moment: the
   * changes up to now do not fit into a page.
   */
  async page(request: ReadChanges, rights?: ClientRights, mayUse?: Watched['mayUse']): Promise<ChangesPage> {
    const reader = { request, rights, mayUse, cursors: await this.#cursors() };
    const position = reader.cursors.parse(request.cursor);
    const moment = await this.#momentOf(position);
    const earliest = earliestTime(request, rights);
    if (earliest !== undefined && isBefore(moment.time!, earliest)) {
      throw badCursor('ESTALE', 'the cursor is older than the key of this client');
    }
    try {
      return await this.#pageFrom(reader, moment.index, position);
    } catch (error) {
      if (!(error instanceof FsError)) this.#spans.forget(moment.index);
      throw error;
    } finally {
      await this.#checkKept(moment.index);
    }
  }

  /** The rows of the journal and of the view go after their moment. */
  async #checkKept(moment: number): Promise<void> {
    if ((await readMoment(this.#source, moment)) === undefined) throw expired();
  }

  async #cursors(): Promise<Cursors> {
    const cluster = defined(await readCluster(this.#source), 'the cluster of a session');
    if ((await readHistory(this.#source)).keepSeconds > 0) return new Cursors(cluster);
    throw new FsError(
      'EOPNOTSUPP',
      'the cluster keeps no history, so it has no list of changes; run: ringfs retention set / 1d',
    );
  }

  /** The last moment that is not after a position. */
  async #momentOf({ index, count }: Position): Promise<Moment> {
    const moment = await momentBefore(this.#source, index + 1);
    if (moment === undefined) throw expired();
    if ((moment.index === index) !== (count === 0)) throw unknown();
    return moment;
  }

  async #pageFrom(reader: Reader, from: number, position: Position): Promise<ChangesPage> {
    const { request, cursors } = reader;
    const last = (await readHistory(this.#source)).newest?.index ?? from;
    const isOpen = request.upTo === ChangesUpTo.NOW;
    if (last <= from) {
      if (position.count > 0) throw unknown();
      return isOpen ? await this.#openPage(reader, from) : { changes: [], cursor: request.cursor, end: true };
    }
    const { span, to } = await this.#spans.closed(from, last);
    const { index, count } = position;
    const first = span.events.findIndex((each) => each.row.index === index && each.count === count) + 1;
    if (count > 0 && first === 0) throw unknown();
    const { changes, cursor } = await this.#changes(reader, span, first);
    if (cursor !== undefined) return { changes, cursor, end: false };
    return { changes, cursor: cursors.format({ index: to, count: 0 }), end: to >= last && !isOpen };
  }

  async #openPage(reader: Reader, from: number): Promise<ChangesPage> {
    const { cursor } = reader.request;
    const { span, to } = await this.#spans.open(from);
    const page = await this.#changes(reader, span, 0);
    const isWhole = page.cursor === undefined && to === Number.MAX_SAFE_INTEGER;
    return {
      changes: isWhole ? page.changes.map((each) => ({ ...each, cursor })) : [],
      cursor,
      end: isWhole,
    };
  }

  /** The changes from the event `first` on. With `cursor`, the page ends before the span. */
  async #changes(
    { request, rights, mayUse, cursors }: Reader,
    span: Span,
    first: number,
  ): Promise<{ readonly changes: PathChange[]; readonly cursor?: string }> {
    const changes: PathChange[] = [];
    if (first === span.events.length) return { changes };
    const watched = {
      root: request.ino,
      names: request.names,
      fence: rights?.subtree?.ino ?? ROOT_INO,
      mayUse,
    };
    const path = await WatchedPath.before(span, watched, first);
    const cursorAfter = (at: number): string => {
      const { row, count } = span.events[at]!;
      return cursors.format({ index: row.index, count });
    };
    let bytes = 0;
    let moment: Pick<Moment, 'index' | 'time'> = { index: 0, time: undefined };
    for (let at = first; at < span.events.length; at++) {
      if (bytes >= this.#limits.pageBytes) return { changes, cursor: cursorAfter(at - 1) };
      const found = await path.changesAt(at);
      if (found.length === 0) continue;
      const { row, event } = span.events[at]!;
      const { client = '', keyName = '' } = (await span.clientOf(row.session)) ?? {};
      const author = shownAuthor(
        { session: row.session, client, keyName: row.login ?? keyName, uid: event.uid, time: row.time },
        rights,
      );
      if (moment.index < row.index) {
        moment = (await momentAfter(this.#source, row.index)) ?? { index: NEVER, time: undefined };
      }
      for (const change of found) {
        // A reader that stops among the changes of one event gets them all again.
        const cursor = change === found.at(-1) ? cursorAfter(at) : (changes.at(-1)?.cursor ?? request.cursor);
        changes.push({ ...change, author, cursor, momentTime: moment.time });
        bytes += CHANGE_BYTES + change.path.length + change.from.length + author.client.length;
      }
      if (bytes > PAGE_BYTES_MAX) throw new FsError('EOVERFLOW', 'the paths of a change are too long');
    }
    return { changes };
  }
}
