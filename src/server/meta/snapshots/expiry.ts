import { availableBytes } from '../../../core/namespace/block-nodes.ts';
import { horizonOf, NEVER } from '../../../core/namespace/history/horizons.ts';
import { listMoments } from '../../../core/namespace/history/moments.ts';
import { readCluster } from '../../../core/namespace/read.ts';
import { type Shortage, shortageOf } from '../../../core/space/history.ts';
import type { BlockNodeState } from '../../../gen/ringfs/v1/meta.ts';
import type { HistoryRow } from '../../../gen/ringfs/v1/rows.ts';
import type { Pruner } from '../journal/pruner.ts';
import {
  EXPIRY_CHECK_MS,
  EXPIRY_SLACK_MS_MAX,
  HISTORY_FLOOR_MS,
  HISTORY_FREEING_MS,
  MOMENTS_PER_DROP_MAX,
} from '../limits.ts';
import { proposeCommand } from '../propose.ts';
import type { Replica } from '../replica.ts';
import type { Catalog } from './catalog.ts';
import { Chore, type ChoreComponents } from './chore.ts';
import type { Sweeper } from './sweeper.ts';
import type { Ticker } from './ticker.ts';

export interface ExpiryComponents extends ChoreComponents {
  readonly replica: Replica;
  readonly catalog: Catalog;
  readonly ticker: Ticker;
  readonly sweeper: Sweeper;
  readonly pruner: Pruner;
  readonly nodes: () => Promise<readonly BlockNodeState[]>;
  readonly roomBytes: () => number;
}

/** Drops the moments that no retention keeps, and more of them while space is short. */
export class Expiry {
  readonly #c: ExpiryComponents;
  readonly #chore: Chore;
  /** Moments before this time, as Moment.elapsedMs, were dropped for lack of space. */
  #gaveWayUpToMs = Number.NEGATIVE_INFINITY;
  /** Blocks that history has given up, and that the nodes still have until `untilMs`. */
  #freeing = { bytes: 0, untilMs: 0 };

  constructor(components: ExpiryComponents) {
    this.#c = components;
    this.#chore = new Chore(components, {
      intervalMs: EXPIRY_CHECK_MS,
      failure: 'old moments of history could not be dropped',
      run: () => this.#check(),
    });
  }

  /** Never rejects. */
  wake(): Promise<void> {
    return this.#chore.wake();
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
    if (keepMs === 0) return await this.#dropBefore((await ticker.cut()) || NEVER);
    return await this.#dropBefore(await horizonOf(replica.state, keepMs / 1000, ticker.elapsedMs()));
  }

  async #check(): Promise<boolean> {
    const { replica, catalog, ticker, sweeper } = this.#c;
    const { totals } = await catalog.read();
    const keepMs = totals.keepSeconds * 1000;
    if (keepMs === 0) {
      if ((await this.#dropBefore(totals.lastMoment + 1)) > 0) sweeper.deleted();
      return false;
    }
    // The oldest moment names the times up to the next one.
    const [, next] = await listMoments(replica.state, { limit: 2 });
    const spanMs = next === undefined ? 0 : ticker.elapsedMs() - next.elapsedMs;
    if (spanMs > keepMs + Math.min(keepMs / 10, EXPIRY_SLACK_MS_MAX)) await this.shorten(keepMs);
    else await this.#giveWay(totals, spanMs);
    return true;
  }

  /** Drops the older half. The next check sees what that has freed. */
  async #giveWay(totals: HistoryRow, spanMs: number): Promise<void> {
    const { catalog, ticker, sweeper, timers, logger, roomBytes } = this.#c;
    if (timers.nowMs() > this.#freeing.untilMs) this.#freeing.bytes = 0;
    const shortage = await this.#shortage(totals);
    if (shortage === 'none') return;
    const keepMs = Math.max(spanMs / 2, shortage === 'severe' ? 1 : HISTORY_FLOOR_MS);
    // Without any moment, deletions copy no rows. So they make room at once.
    const dropsAll = roomBytes() === 0;
    const dropped = dropsAll ? await this.#dropBefore(NEVER) : await this.shorten(keepMs);
    if (dropped === 0) return;
    if (dropsAll) ticker.changed();
    this.#gaveWayUpToMs = ticker.elapsedMs() - keepMs;
    logger.warn(
      { moments: dropped, keptSeconds: Math.floor(keepMs / 1000) },
      'history gives way: space is short',
    );
    await Promise.all([sweeper.sweepNow(), this.#c.pruner.wake()]);
    const freed = Math.max(0, totals.heldBytes - (await catalog.read()).totals.heldBytes);
    this.#freeing = { bytes: this.#freeing.bytes + freed, untilMs: timers.nowMs() + HISTORY_FREEING_MS };
  }

  async #shortage(totals: HistoryRow): Promise<Shortage> {
    const { replica, sweeper, nodes, roomBytes } = this.#c;
    const living = (await nodes()).flatMap(({ info, alive }) => (alive && info !== undefined ? [info] : []));
    const copies = (await readCluster(replica.state))?.replicas ?? 1;
    const share = Math.min(1, copies / living.length);
    return shortageOf({
      nodes: living.map((node) => ({ capacityBytes: node.capacityBytes, leftBytes: availableBytes(node) })),
      heldBytes: share * totals.heldBytes,
      freeingBytes: share * this.#freeing.bytes,
      rowBytes: sweeper.historyBytes(totals),
      roomBytes: roomBytes(),
    });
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
