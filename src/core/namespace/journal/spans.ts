import { FsError } from '../../../base/errno.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { momentAfter } from '../history/moments.ts';
import type { RowSource } from '../types.ts';
import { NameHints } from './name-search.ts';
import { journalRows } from './read.ts';
import { Span } from './span.ts';

export interface SpanLimits {
  /** A span ends at the first moment after so many events. */
  readonly eventsWanted: number;
  /** More events between two moments are refused. All cached spans together have as many. */
  readonly eventsMax: number;
}

/** An event takes about 500 bytes of memory. The leader makes a moment every second. */
export const SPAN_LIMITS: SpanLimits = { eventsWanted: 2_048, eventsMax: 262_144 };

/** Readers that keep up share the newest spans. */
const SPANS_CACHED_MAX = 16;

export interface LoadedSpan {
  readonly span: Span;
  /** It has the events before this index. */
  readonly to: number;
}

/** Loads spans, and keeps the last ones. Its methods throw FsError EOVERFLOW. */
export class Spans {
  readonly #source: RowSource;
  readonly #limits: SpanLimits;
  readonly #hints = new NameHints();
  readonly #loading = new Map<number, Promise<LoadedSpan>>();
  readonly #loaded: LruMap<number, LoadedSpan>;

  constructor(source: RowSource, limits: SpanLimits) {
    this.#source = source;
    this.#limits = limits;
    const least = limits.eventsMax / SPANS_CACHED_MAX;
    this.#loaded = new LruMap(limits.eventsMax, ({ span }) => Math.max(least, span.events.length));
  }

  /** From the moment `from` to a later one, which is at most the moment `last`. */
  async closed(from: number, last: number): Promise<LoadedSpan> {
    const known = this.#loaded.get(from) ?? this.#loading.get(from);
    if (known !== undefined) return await known;
    const loading = this.#load(from, last);
    this.#loading.set(from, loading);
    try {
      const loaded = await loading;
      this.#loaded.set(from, loaded);
      return loaded;
    } finally {
      this.#loading.delete(from);
    }
  }

  /** From the last moment to the present. A moment that is made meanwhile may end it earlier. */
  open(from: number): Promise<LoadedSpan> {
    return this.#load(from, Number.MAX_SAFE_INTEGER);
  }

  /** A span remembers its failed reads. */
  forget(from: number): void {
    this.#loaded.delete(from);
  }

  async #load(from: number, last: number): Promise<LoadedSpan> {
    const { eventsWanted, eventsMax } = this.#limits;
    const span = new Span(this.#source, this.#hints, from);
    let to: number | undefined;
    for await (const row of journalRows(this.#source, from, last)) {
      if (row.index > (to ?? last)) break;
      span.add(row);
      if (span.events.length > eventsMax) {
        throw new FsError('EOVERFLOW', 'too many changes were made at once; read the files anew');
      }
      if (span.events.length < eventsWanted) continue;
      to ??= (await momentAfter(this.#source, row.index))?.index ?? last;
    }
    return { span, to: to ?? last };
  }
}
