import type { BlockId } from '../../base/ids.ts';
import {
  RECONCILE_BLOCKS_PER_SECOND,
  RECONCILE_PAGE_BLOCKS,
  RECONCILE_PAGE_PAUSE_MS,
} from '../../base/limits.ts';
import type { BlockCopy } from '../../gen/ringfs/v1/namespace.ts';
import type { BlockStore } from '../../ports/block-store.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { Sleeper } from './sleeper.ts';
import { blockIdToWire } from './wire.ts';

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
export class Reconcile {
  readonly #components: ReconcileComponents;
  readonly #options: ReconcileOptions;
  readonly #abort = new AbortController();
  #running: Promise<void> | undefined;
  readonly #sleeper: Sleeper;

  constructor(components: ReconcileComponents, options: ReconcileOptions) {
    this.#components = components;
    this.#options = options;
    this.#sleeper = new Sleeper(components.timers);
  }

  start(): void {
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    this.#sleeper.wake();
    await this.#running;
  }

  /** Begins a walk now if none is under way. */
  kick(): void {
    this.#sleeper.wake();
  }

  async #run(): Promise<void> {
    const { logger } = this.#components;
    const { signal } = this.#abort;
    while (!signal.aborted) {
      await this.#sleeper.sleep(this.#options.intervalMs);
      if (signal.aborted) return;
      try {
        await this.#walk();
      } catch (error) {
        if (!signal.aborted) {
          logger.debug({ err: error }, 'the walk over unreferenced copies was interrupted');
        }
      }
    }
  }

  async #walk(): Promise<void> {
    const { store, report, nodes, timers, logger } = this.#components;
    let after: BlockId | undefined;
    let unreferenced = 0;
    for (;;) {
      const page = await store.list(after, undefined, RECONCILE_PAGE_BLOCKS);
      if (page.length === 0) break;
      after = page.at(-1)!.id;
      unreferenced += await report(
        page.map(({ id, length, uploadedAt }) => ({ blockId: blockIdToWire(id), length, uploadedAt })),
      );
      const sharedMs = (1000 * page.length * nodes()) / RECONCILE_BLOCKS_PER_SECOND;
      await timers.sleep(Math.max(RECONCILE_PAGE_PAUSE_MS, sharedMs), this.#abort.signal);
    }
    if (unreferenced > 0) logger.info({ unreferenced }, 'found copies that no file refers to');
  }
}
