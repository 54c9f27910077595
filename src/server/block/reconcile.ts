import { fromHex } from '../../base/bytes.ts';
import {
  RECONCILE_BLOCKS_PER_SECOND,
  RECONCILE_PAGE_BLOCKS,
  RECONCILE_PAGE_PAUSE_MS,
} from '../../base/limits.ts';
import type { BlockCopy } from '../../gen/ringfs/v1/namespace.ts';
import type { BlockStore } from '../../ports/block-store.ts';
import { Chore } from '../../ports/chore.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { pagesOf } from './walk.ts';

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
  /** Pause before each walk over all copies. */
  readonly intervalMs: number;
}

/**
 * Finds copies that no file will ever refer to: uploads that were never committed, and copies on a
 * node that was away while their block was deleted. For that, it reports all copies of this node to
 * the metadata leader, slowly, one walk after the other. The leader answers with DeleteBlocks
 * later.
 */
export class Reconcile extends Chore {
  readonly #components: ReconcileComponents;

  constructor(components: ReconcileComponents, { intervalMs }: ReconcileOptions) {
    const { logger } = components;
    super(components, {
      intervalMs,
      failure: (err) => logger.debug({ err }, 'the walk over unreferenced copies was interrupted'),
      run: () => this.#walk(),
    });
    this.#components = components;
  }

  /** Begins a walk now if none is under way. */
  kick(): void {
    if (!this.isRunning) void this.wake();
  }

  async #walk(): Promise<void> {
    const { store, report, nodes, timers, logger } = this.#components;
    let unreferenced = 0;
    for await (const page of pagesOf(store, RECONCILE_PAGE_BLOCKS)) {
      unreferenced += await report(
        page.map(({ id, length, uploadedAt }) => ({ blockId: fromHex(id), length, uploadedAt })),
      );
      const sharedMs = (1000 * page.length * nodes()) / RECONCILE_BLOCKS_PER_SECOND;
      await timers.sleep(Math.max(RECONCILE_PAGE_PAUSE_MS, sharedMs), this.signal);
    }
    if (unreferenced > 0) logger.info({ unreferenced }, 'found copies that no file refers to');
  }
}
