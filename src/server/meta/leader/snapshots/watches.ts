import { Semaphore } from '../../../../base/async.ts';
import { FsError } from '../../../../base/errno.ts';
import { type Instant, isBefore } from '../../../../base/instant.ts';
import { readHistory } from '../../../../core/namespace/history/read.ts';
import { earliestTime, Feed } from '../../../../core/namespace/journal/feed.ts';
import type { Watched } from '../../../../core/namespace/journal/watched-path.ts';
import { type ChangesPage, ChangesUpTo, type ReadChanges } from '../../../../gen/ringfs/v1/journal.ts';
import type { ClientRights } from '../../../../gen/ringfs/v1/namespace.ts';
import { type FlushComponents, flushHolders } from '../coherence/flush-holders.ts';
import type { Ticker } from './ticker.ts';

/** A request waits so long for a change. Its client takes 5 s of silence for a failure. */
const WAIT_MS = 3_000;
/** The changes of a mount that is silent for this long come after the cursor. */
const FLUSH_MS_MAX = 2_000;
/** Pages that are read at the same time. Each may have a span of its own in memory. */
const READS_MAX = 4;

export interface WatchesComponents extends FlushComponents {
  /** Aborted when the term ends. */
  readonly signal: AbortSignal;
  readonly ticker: Pick<Ticker, 'changed' | 'cut'>;
}

/** The permissions of the reader as they are now. A request may wait for seconds. */
type Permitted = () => Promise<Watched['mayUse']>;

/** Answers the requests for changes, for one term of the leader. Between two it keeps nothing. */
export class Watches {
  readonly #c: WatchesComponents;
  readonly #feed: Feed;
  readonly #reads = new Semaphore(READS_MAX);
  readonly #waiting = new Set<() => void>();
  #moments = 0;

  constructor(components: WatchesComponents) {
    this.#c = components;
    this.#feed = new Feed(components.replica.state);
    components.signal.addEventListener('abort', () => this.ticked());
  }

  /** A moment was made, and reads see it. */
  ticked(): void {
    this.#moments++;
    for (const wake of [...this.#waiting]) wake();
  }

  /** A refusal is part of the page. Throws FsError EAGAIN, and what Replica.propose throws. */
  async read(
    request: ReadChanges,
    rights: ClientRights | undefined,
    permitted: Permitted,
  ): Promise<ChangesPage> {
    try {
      if (request.cursor !== '') return await this.#next(request, rights, permitted);
      return await this.#first(earliestTime(request, rights), request.upTo === ChangesUpTo.NOW);
    } catch (error) {
      if (!(error instanceof FsError) || error.code === 'EAGAIN') throw error;
      return { changes: [], cursor: '', end: true, refusal: { errno: error.errno, reason: error.reason } };
    }
  }

  /** `isEnd`: the reader stops at this cursor, so it must follow all answered changes. */
  async #first(earliest: Instant | undefined, isEnd: boolean): Promise<ChangesPage> {
    const { replica, ticker } = this.#c;
    const { newest, keepSeconds } = await readHistory(replica.state);
    if (isEnd && keepSeconds > 0) await flushHolders(this.#c, FLUSH_MS_MAX);
    const time = newest?.time;
    if (time !== undefined && earliest !== undefined && isBefore(time, earliest)) ticker.changed();
    return await this.#feed.first(await ticker.cut());
  }

  async #next(
    request: ReadChanges,
    rights: ClientRights | undefined,
    permitted: Permitted,
  ): Promise<ChangesPage> {
    const { timers, signal, ticker } = this.#c;
    const endMs = timers.nowMs() + WAIT_MS;
    for (let { cursor } = request; ; ) {
      const moments = this.#moments;
      const page = await this.#reads.run(async () =>
        this.#feed.page({ ...request, cursor }, rights, await permitted()),
      );
      if (!page.end && page.changes.length === 0 && page.cursor === cursor) await ticker.cut();
      if (request.upTo !== ChangesUpTo.NEXT || !page.end || page.changes.length > 0) return page;
      if (moments === this.#moments) await this.#nextMoment(endMs - timers.nowMs());
      signal.throwIfAborted();
      if (timers.nowMs() >= endMs || moments === this.#moments) return page;
      cursor = page.cursor;
    }
  }

  /** Resolves after `ms` at the latest. */
  #nextMoment(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = this.#c.timers.after(Math.max(0, ms), wake);
      this.#waiting.add(wake);
    });
  }
}
