import { fromHex, toHex } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import {
  RECONCILE_BLOCKS_PER_SECOND,
  RECONCILE_PAGE_BLOCKS,
  RECONCILE_PAGE_PAUSE_MS,
  RECONCILE_RUN_BLOCKS,
} from '../../base/limits.ts';
import { pagesOf } from '../../content/id-ranges.ts';
import type { BlockCopy } from '../../gen/ringfs/v1/namespace.ts';
import type { BlockStore } from '../../ports/block-store.ts';
import { Chore } from '../../ports/chore.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { StoredPosition } from '../../ports/long-job.ts';

export interface ReconcileComponents {
  readonly store: BlockStore;
  /**
   * Reports copies to the metadata leader. Resolves with how many of them no file refers to.
   * Rejects if there is no leader.
   */
  readonly report: (copies: readonly BlockCopy[]) => Promise<number>;
  /** The number of nodes that walk. */
  readonly nodes: () => number;
  readonly timers: Timers;
  readonly logger: Logger;
}

export interface ReconcileOptions {
  /** Pause before each run. */
  readonly intervalMs: number;
}

/**
 * Finds copies that no file will ever refer to: uploads that were never committed, and copies on a
 * node that was away while their block was deleted. For that, it reports the copies of this node to
 * the metadata leader, which answers with DeleteBlocks later.
 *
 * Each run goes on where the last one has stopped. Identifiers are hashes, so its copies are a
 * random sample. A run ends early if the sample has no garbage, and otherwise covers all copies.
 */
export class Reconcile extends Chore {
  readonly #components: ReconcileComponents;
  /** The last block that a run has reported. */
  readonly #position: StoredPosition<BlockId>;
  /** The present or the next run does not end early. */
  #isWhole = false;

  constructor(components: ReconcileComponents, { intervalMs }: ReconcileOptions) {
    const { store, timers, logger } = components;
    super(components, {
      intervalMs,
      failure: (err) => logger.debug({ err }, 'the walk over unreferenced copies was interrupted'),
      run: () => this.#walk(),
    });
    this.#components = components;
    this.#position = new StoredPosition({ positions: store, timers, logger }, 'reconcile', {
      encode: (id: BlockId) => ({ finish: (): Uint8Array => fromHex(id) }),
      decode: (bytes: Uint8Array): BlockId => toHex(bytes) as BlockId,
    });
  }

  /** Covers all copies, from now on. */
  kick(): void {
    this.#isWhole = true;
    if (!this.isRunning) void this.wake();
  }

  async #walk(): Promise<void> {
    const { store, report, nodes, timers, logger } = this.#components;
    const start = await this.#position.load();
    let [reported, unreferenced] = [0, 0];
    for (const range of start === undefined ? [{}] : [{ after: start }, { until: start }]) {
      for await (const page of pagesOf(store, RECONCILE_PAGE_BLOCKS, range)) {
        unreferenced += await report(
          page.map(({ id, length, uploadedAt }) => ({ blockId: fromHex(id), length, uploadedAt })),
        );
        reported += page.length;
        if (reported >= RECONCILE_RUN_BLOCKS && unreferenced === 0 && !this.#isWhole) {
          return await this.#position.save(page.at(-1)!.id);
        }
        const sharedMs = (1000 * page.length * nodes()) / RECONCILE_BLOCKS_PER_SECOND;
        await timers.sleep(Math.max(RECONCILE_PAGE_PAUSE_MS, sharedMs), this.signal);
      }
    }
    this.#isWhole = false;
    if (unreferenced > 0) logger.info({ unreferenced }, 'found copies that no file refers to');
  }
}
