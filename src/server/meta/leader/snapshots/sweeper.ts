import { Horizons } from '../../../../core/namespace/history/horizons.ts';
import { Judge } from '../../../../core/namespace/history/judge.ts';
import { PAST_TABLES } from '../../../../core/namespace/history/keys.ts';
import { momentAfter } from '../../../../core/namespace/history/moments.ts';
import type { Scope, Scopes } from '../../../../core/namespace/history/scopes.ts';
import { Thinning } from '../../../../core/namespace/history/thinning.ts';
import { type KeyRange, tableRange } from '../../../../core/namespace/keys.ts';
import type { Row } from '../../../../core/namespace/types.ts';
import type { HistoryRow } from '../../../../gen/ringfs/v1/rows.ts';
import { Chore, type ChoreComponents, UNTIL_WOKEN } from '../../../../ports/chore.ts';
import {
  PAST_ROW_BYTES,
  SWEEP_CHECK_MS,
  SWEEP_HURRIED_PAUSE_FACTOR,
  SWEEP_PAGE_BYTES,
  SWEEP_PAGE_ROWS,
  SWEEP_PAUSE_FACTOR,
} from '../../limits.ts';
import { pauseAfterStep } from '../../replica/pace.ts';
import { proposeOrFail } from '../../replica/propose.ts';
import type { Replica } from '../../replica/replica.ts';
import type { Catalog } from './catalog.ts';
import type { Ticker } from './ticker.ts';

export interface SweeperComponents extends ChoreComponents {
  readonly replica: Replica;
  readonly catalog: Catalog;
  readonly scopes: Scopes;
  readonly ticker: Ticker;
}

/** What a pass has left. Another one finds nothing, unless `rows` or `limits` have changed. */
interface Left {
  readonly rows: number;
  readonly historyBytes: number;
  readonly limits: string;
}

/** Gets the part of the rows that the present pass has read. */
type OnSwept = (part: number) => void;

const NOTHING_LEFT: Left = { rows: 0, historyBytes: 0, limits: '' };

/**
 * Deletes the rows of the past that neither history nor a snapshot needs. The rows have the whole
 * state, so a pass may end at any point.
 */
export class Sweeper extends Chore {
  readonly #c: SweeperComponents;
  /** The snapshots that the last whole pass began with need each row that died up to this index. */
  #judgedUpTo = 0;
  #left = NOTHING_LEFT;
  #deletions = 0;
  #deletionsSwept = 0;
  #releases = 0;
  #releasesSwept = 0;
  /** The callers of `sweepNow` that wait. */
  readonly #waiting = new Set<{ readonly onSwept: OnSwept | undefined }>();

  constructor(components: SweeperComponents) {
    super(components, {
      intervalMs: SWEEP_CHECK_MS,
      failure: 'rows of the past could not be removed',
      run: () => this.#consider(),
    });
    this.#c = components;
  }

  /** Resolves after a hurried pass. Never rejects. */
  async sweepNow(onSwept?: OnSwept): Promise<void> {
    const caller = { onSwept };
    this.#waiting.add(caller);
    await this.wake();
    this.#waiting.delete(caller);
  }

  /** Like `sweepNow`, but judges all rows again. Resolves with false if the pass has failed. */
  async sweepAll(): Promise<boolean> {
    const deletions = ++this.#deletions;
    await this.sweepNow();
    return this.#deletionsSwept >= deletions;
  }

  /** A snapshot was deleted, so all rows must be judged again. */
  deleted(): void {
    this.#deletions++;
    void this.wake();
  }

  /** Like `deleted`, but without a hurry. A mirror gives up a snapshot every few seconds. */
  released(): void {
    this.#releases++;
    this.soon();
  }

  /** An estimate of the bytes in the rows that history keeps. */
  historyBytes({ pastRows, moments, journalBytes = 0 }: HistoryRow): number {
    if (moments === 0) return journalBytes;
    return journalBytes + this.#left.historyBytes + Math.max(0, pastRows - this.#left.rows) * PAST_ROW_BYTES;
  }

  async #consider(): Promise<number> {
    const { replica, catalog, ticker, scopes } = this.#c;
    const { state: source } = replica;
    const index = replica.appliedIndex();
    const [deletions, releases] = [this.#deletions, this.#releases];
    const { totals, retentions } = await catalog.read();
    if (deletions !== this.#deletionsSwept || releases !== this.#releasesSwept) this.#judgedUpTo = 0;
    const oldest = totals.moments === 0 ? undefined : await momentAfter(source, 0);
    const horizons = await Horizons.of(source, retentions, ticker.elapsedMs());
    const limits = `${deletions + releases}/${oldest?.index}/${horizons.key}`;
    if (totals.pastRows === 0) this.#left = NOTHING_LEFT;
    else if (totals.pastRows !== this.#left.rows || limits !== this.#left.limits || this.#waiting.size > 0) {
      const listSnapshots = async (): Promise<readonly Scope[]> => (await catalog.read()).snapshots;
      const thinning = new Thinning(source);
      const judge = new Judge({ source, scopes, listSnapshots, horizons, thinning }, this.#judgedUpTo);
      let [forgotten, read] = [0, 0];
      const onPage = (rows: number): void => {
        read += rows;
        for (const { onSwept } of this.#waiting) onSwept?.(Math.min(1, read / totals.pastRows));
      };
      for (const table of PAST_TABLES) forgotten += await this.#sweep(judge, table, onPage);
      this.#judgedUpTo = Math.min(index, oldest?.index ?? index);
      this.#left = { rows: totals.pastRows - forgotten, historyBytes: judge.keptBytes, limits };
    }
    this.#deletionsSwept = deletions;
    this.#releasesSwept = releases;
    const goesOn = releases !== this.#releases || totals.snapshots + totals.keepSeconds + totals.moments > 0;
    return goesOn ? SWEEP_CHECK_MS : UNTIL_WOKEN;
  }

  /** Returns the number of deleted rows. */
  async #sweep(judge: Judge, table: number, onPage: (rows: number) => void): Promise<number> {
    const { replica, timers, signal } = this.#c;
    let forgotten = 0;
    for (let range = tableRange(table); ; ) {
      const startMs = timers.nowMs();
      const page = await this.#page(range);
      const last = page.at(-1);
      if (last === undefined) return forgotten;
      const rows = await judge.needless(page);
      signal.throwIfAborted();
      if (rows.length > 0) forgotten += await proposeOrFail(replica, { $case: 'forget', value: { rows } });
      onPage(page.length);
      range = { ...range, lt: last[0] };
      const isHurried = this.#waiting.size > 0 || this.#deletions !== this.#deletionsSwept;
      const factor = isHurried ? SWEEP_HURRIED_PAUSE_FACTOR : SWEEP_PAUSE_FACTOR;
      await pauseAfterStep(this.#c, startMs, { factor, pauseMsMax: SWEEP_CHECK_MS });
    }
  }

  /** The last rows of the range, in descending order. */
  async #page(range: KeyRange): Promise<Row[]> {
    const page: Row[] = [];
    let bytes = 0;
    for await (const row of this.#c.replica.state.scan({ ...range, limit: SWEEP_PAGE_ROWS, reverse: true })) {
      page.push(row);
      bytes += row[1].length;
      if (bytes >= SWEEP_PAGE_BYTES) break;
    }
    return page;
  }
}
