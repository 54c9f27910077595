import { horizonOf, NEVER } from '../../../../core/namespace/history/horizons.ts';
import { listMoments, momentAfter } from '../../../../core/namespace/history/moments.ts';
import { keepMsForRows } from '../../../../core/space/history.ts';
import type { HistoryRow } from '../../../../gen/ringfs/v1/rows.ts';
import { Chore, UNTIL_WOKEN } from '../../../../ports/chore.ts';
import { EXPIRY_CHECK_MS, EXPIRY_SLACK_MS_MAX, MOMENTS_PER_DROP_MAX } from '../../limits.ts';
import { proposeCommand } from '../../replica/propose.ts';
import { BlockShortage, type BlockShortageComponents } from './block-shortage.ts';
import type { Pruner } from './journal-pruner.ts';

export interface ExpiryComponents extends BlockShortageComponents {
  readonly pruner: Pruner;
  readonly roomBytes: () => number;
  /** The time of the last commit that needed room in the metadata. */
  readonly grownMs: () => number;
}

/** Drops the moments that no retention keeps, and more of them while writes lack space. */
export class Expiry extends Chore {
  readonly #c: ExpiryComponents;
  readonly #blocks: BlockShortage;
  /** Moments before this time, as Moment.elapsedMs, were dropped for lack of space. */
  #gaveWayUpToMs = Number.NEGATIVE_INFINITY;

  constructor(components: ExpiryComponents) {
    super(components, {
      intervalMs: EXPIRY_CHECK_MS,
      failure: 'old moments of history could not be dropped',
      run: () => this.#check(),
    });
    this.#c = components;
    this.#blocks = new BlockShortage(components);
  }

  /** Whether history is shorter than its retention, because it has given way in this term. */
  hasGivenWay({ keepSeconds }: HistoryRow): boolean {
    return this.#gaveWayUpToMs > this.#c.ticker.elapsedMs() - keepSeconds * 1000;
  }

  /**
   * Drops the moments that no time of the last `keepMs` names, and returns their number. Throws
   * what Replica.propose throws.
   */
  async shorten(keepMs: number): Promise<number> {
    const { replica, ticker } = this.#c;
    if (keepMs > 0) {
      return await this.#dropBefore(await horizonOf(replica.state, keepMs / 1000, ticker.elapsedMs()));
    }
    // The rewrite of a pack makes no moment, so the newest one may still hold the old pack.
    ticker.changed();
    return await this.#dropBefore((await ticker.cut()) || NEVER);
  }

  async #check(): Promise<number> {
    const { replica, catalog, ticker, sweeper } = this.#c;
    const { totals } = await catalog.read();
    const keepMs = totals.keepSeconds * 1000;
    if (keepMs === 0) {
      if ((await this.#dropBefore(totals.lastMoment + 1)) > 0) sweeper.deleted();
      return UNTIL_WOKEN;
    }
    // The oldest moment names the times up to the next one.
    const [, next] = await listMoments(replica.state, { limit: 2 });
    const spanMs = next === undefined ? 0 : ticker.elapsedMs() - next.elapsedMs;
    if (spanMs > keepMs + Math.min(keepMs / 10, EXPIRY_SLACK_MS_MAX)) await this.shorten(keepMs);
    else await this.#giveWay(spanMs);
    return EXPIRY_CHECK_MS;
  }

  async #giveWay(spanMs: number): Promise<void> {
    const { replica, ticker, sweeper, pruner, logger, roomBytes } = this.#c;
    // Without any moment, deletions copy no rows. So they make room at once.
    const cut =
      roomBytes() === 0 ? NEVER : Math.max(await this.#cutForRows(spanMs), await this.#blocks.cut());
    const dropped = cut === 0 ? 0 : await this.#dropBefore(cut);
    if (dropped === 0) return;
    const oldest = await momentAfter(replica.state, 0);
    if (oldest === undefined) ticker.changed();
    this.#gaveWayUpToMs = oldest?.elapsedMs ?? ticker.elapsedMs();
    const keptSeconds = Math.floor((ticker.elapsedMs() - this.#gaveWayUpToMs) / 1000);
    logger.warn({ moments: dropped, keptSeconds }, 'history gives way: space is short');
    await Promise.all([sweeper.sweepNow(), pruner.wake()]);
  }

  /** The end of the older half, or 0. The next check sees what dropping that has freed. */
  async #cutForRows(spanMs: number): Promise<number> {
    const { replica, ticker, sweeper } = this.#c;
    if (((await this.#keepMsForRows()) ?? NEVER) > spanMs) return 0;
    // The rows that no retention keeps may be enough.
    await sweeper.sweepNow();
    const keepMs = await this.#keepMsForRows();
    if (keepMs === undefined) return 0;
    return await horizonOf(replica.state, Math.max(spanMs / 2, keepMs) / 1000, ticker.elapsedMs());
  }

  async #keepMsForRows(): Promise<number | undefined> {
    const { catalog, sweeper, timers, roomBytes, grownMs } = this.#c;
    const rowBytes = sweeper.historyBytes((await catalog.read()).totals);
    return keepMsForRows({ rowBytes, roomBytes: roomBytes(), idleMs: timers.nowMs() - grownMs() });
  }

  async #dropBefore(index: number): Promise<number> {
    const { replica, signal } = this.#c;
    const range = { to: Math.min(index, replica.appliedIndex() + 1), limit: MOMENTS_PER_DROP_MAX };
    for (let dropped = 0; ; ) {
      const moments = (await listMoments(replica.state, range)).map((moment) => moment.index);
      signal.throwIfAborted();
      if (moments.length === 0) {
        if (dropped > 0) void this.#c.pruner.wake();
        return dropped;
      }
      dropped += (await proposeCommand(replica, { $case: 'dropMoments', value: { moments } })).outcome.value;
    }
  }
}
