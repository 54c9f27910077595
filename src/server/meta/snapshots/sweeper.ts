import { concatBytes } from '../../../base/bytes.ts';
import { PAST_TABLES } from '../../../core/namespace/history/keys.ts';
import { lifetimeOf } from '../../../core/namespace/history/lifetime.ts';
import type { Scopes } from '../../../core/namespace/history/scopes.ts';
import { type KeyRange, tableRange } from '../../../core/namespace/keys.ts';
import type { ForgottenRow } from '../../../gen/ringfs/v1/namespace.ts';
import {
  SWEEP_CHECK_MS,
  SWEEP_HURRIED_PAUSE_FACTOR,
  SWEEP_PAGE_BYTES,
  SWEEP_PAGE_ROWS,
  SWEEP_PAUSE_FACTOR,
} from '../limits.ts';
import { proposeCommand } from '../propose.ts';
import type { Replica } from '../replica.ts';
import type { Catalog } from './catalog.ts';
import { Chore, type ChoreComponents } from './chore.ts';

export interface SweeperComponents extends ChoreComponents {
  readonly replica: Replica;
  readonly catalog: Catalog;
  readonly scopes: Scopes;
}

type Row = readonly [key: Uint8Array, value: Uint8Array];

/**
 * Deletes the rows of the past that no snapshot needs: those of deleted snapshots, and those of
 * changes outside the directories of all snapshots. The rows have the whole state, so a pass may
 * end at any point.
 */
export class Sweeper {
  readonly #c: SweeperComponents;
  readonly #chore: Chore;
  /** The snapshots that the last whole pass began with need each row that died up to this index. */
  #judgedUpTo = 0;
  /** The rows that this pass has left, if none were added meanwhile. */
  #rowsLeft = 0;
  #deletions = 0;
  #deletionsSwept = 0;
  /** Callers of `sweepNow` that wait. */
  #waiting = 0;

  constructor(components: SweeperComponents) {
    this.#c = components;
    this.#chore = new Chore(components, {
      intervalMs: SWEEP_CHECK_MS,
      failure: 'rows of deleted snapshots could not be removed',
      run: () => this.#consider(),
    });
  }

  /** Begins a pass, if one is needed. */
  wake(): void {
    void this.#chore.wake();
  }

  /** Resolves after a hurried pass, if one is needed. Never rejects. */
  async sweepNow(): Promise<void> {
    this.#waiting++;
    await this.#chore.wake();
    this.#waiting--;
  }

  /** A snapshot was deleted, so all rows must be judged again. */
  deleted(): void {
    this.#deletions++;
    this.wake();
  }

  async #consider(): Promise<boolean> {
    const { replica, catalog } = this.#c;
    const index = replica.appliedIndex();
    const deletions = this.#deletions;
    const { totals } = await catalog.read();
    if (deletions !== this.#deletionsSwept) this.#judgedUpTo = 0;
    if (totals.pastRows > 0 && (this.#judgedUpTo === 0 || totals.pastRows !== this.#rowsLeft)) {
      let forgotten = 0;
      for (const table of PAST_TABLES) forgotten += await this.#sweep(tableRange(table));
      this.#judgedUpTo = index;
      this.#rowsLeft = totals.pastRows - forgotten;
    }
    this.#deletionsSwept = deletions;
    return totals.snapshots > 0;
  }

  /** Returns the number of deleted rows. */
  async #sweep({ gte, lt }: KeyRange): Promise<number> {
    const { timers, signal } = this.#c;
    let forgotten = 0;
    for (let from = gte; ; ) {
      const startMs = timers.nowMs();
      const page = await this.#page({ gte: from, lt });
      const last = page.at(-1);
      if (last === undefined) return forgotten;
      forgotten += await this.#forgetAmong(page);
      from = concatBytes([last[0], Uint8Array.of(0)]);
      const isHurried = this.#waiting > 0 || this.#deletions !== this.#deletionsSwept;
      const factor = isHurried ? SWEEP_HURRIED_PAUSE_FACTOR : SWEEP_PAUSE_FACTOR;
      await timers.sleep(Math.min(factor * (timers.nowMs() - startMs), SWEEP_CHECK_MS), signal);
    }
  }

  async #page(range: KeyRange): Promise<Row[]> {
    const page: Row[] = [];
    let bytes = 0;
    for await (const row of this.#c.replica.state.scan({ ...range, limit: SWEEP_PAGE_ROWS })) {
      page.push(row);
      bytes += row[1].length;
      if (bytes >= SWEEP_PAGE_BYTES) break;
    }
    return page;
  }

  async #forgetAmong(page: readonly Row[]): Promise<number> {
    const { replica, catalog, scopes, signal } = this.#c;
    // Read after the page. A snapshot that this list lacks is later than all of these rows.
    const { snapshots } = await catalog.read();
    const rows: ForgottenRow[] = [];
    for (const [key, value] of page) {
      const { died } = lifetimeOf(key, value);
      if (died > this.#judgedUpTo && !(await scopes.need(snapshots, key, value))) rows.push({ key, died });
    }
    signal.throwIfAborted();
    if (rows.length === 0) return 0;
    return (await proposeCommand(replica, { $case: 'forget', value: { rows } })).outcome.value;
  }
}
