import { Semaphore, settlesWithin } from '../../base/async.ts';
import { followed } from '../../core/namespace/identity.ts';
import type { BlockNodeReport } from '../../gen/ringfs/v1/meta.ts';
import type { ClusterStamp, KnownCluster } from '../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';

/** The index alone is stored at most this often, because each save syncs a file and its folder. */
const INDEX_SAVE_INTERVAL_MS = 10_000;
/** A node goes on after this time, as it does if the save fails. */
const SAVE_WAIT_MS = 1_000;

/** Where a block node keeps what it knows of its cluster, beside its blocks. */
export interface PinStore {
  /** As of the start. Undefined if the node has never been accepted by a cluster. */
  readonly stored: KnownCluster | undefined;
  /** Durable when it resolves. */
  save(known: KnownCluster): Promise<void>;
}

export interface ClusterPinComponents {
  readonly store: PinStore;
  readonly timers: Timers;
  readonly logger: Logger;
}

/**
 * The cluster and epoch that the blocks of this node belong to. The node sends them with each
 * report, and a leader of another cluster or history refuses it. See docs/internals/identity.md.
 */
export class ClusterPin {
  readonly #c: ClusterPinComponents;
  readonly #hadBlocks: boolean;
  #known: KnownCluster | undefined;
  #saved: KnownCluster | undefined;
  #savedMs = Number.NEGATIVE_INFINITY;
  readonly #saving = new Semaphore(1);
  #saveFailed = false;
  #problem: string | undefined;

  /** `blocks`: the number of blocks that the node has at its start. */
  constructor(components: ClusterPinComponents, { blocks }: { readonly blocks: number }) {
    this.#hadBlocks = blocks > 0;
    this.#c = components;
    this.#known = components.store.stored;
    this.#saved = components.store.stored;
  }

  /**
   * The fields of a report, for a node that has `blocks` now. A new node may get blocks from the
   * ring before its first report is accepted. These do not make it a node of another cluster.
   */
  claim(blocks: number): Pick<BlockNodeReport, 'known' | 'holdsBlocks'> {
    const known = this.#known;
    return { known, holdsBlocks: blocks > 0 && (known !== undefined || this.#hadBlocks) };
  }

  /** Undefined if no leader has ever accepted this node. */
  get known(): KnownCluster | undefined {
    return this.#known;
  }

  /** Why this node does not follow the leader that has answered last. Undefined if it does. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /**
   * What a leader must continue before it may judge the blocks of this node. Throws while the node
   * is refused.
   */
  expected(): KnownCluster | undefined {
    if (this.#problem !== undefined) throw new Error(this.#problem);
    return this.#known;
  }

  /** The leader has refused the report. */
  refused(problem: string): void {
    if (problem !== this.#problem) this.#c.logger.error({}, problem);
    this.#problem = problem;
  }

  /** The leader has accepted the report, with `stamp` in its reply. */
  async accepted(stamp: ClusterStamp): Promise<void> {
    this.#problem = undefined;
    this.#known = followed(this.#known, stamp);
    const saved = this.#saved;
    const onlyIndex =
      saved?.identity === stamp.identity && saved.epoch === stamp.epoch && saved.level === stamp.level;
    const isDue = !onlyIndex || this.#c.timers.nowMs() - this.#savedMs >= INDEX_SAVE_INTERVAL_MS;
    // The next report must not wait for a hung disk.
    if (isDue && this.#saving.used === 0) await settlesWithin(this.save(), SAVE_WAIT_MS, this.#c.timers);
  }

  /** Never rejects: a node with a full disk must go on, so that it can delete. */
  save(): Promise<void> {
    return this.#saving.run(() => this.#save());
  }

  async #save(): Promise<void> {
    const known = this.#known;
    if (known === undefined || JSON.stringify(known) === JSON.stringify(this.#saved)) return;
    this.#savedMs = this.#c.timers.nowMs();
    try {
      await this.#c.store.save(known);
      this.#saved = known;
      this.#saveFailed = false;
    } catch (error) {
      if (!this.#saveFailed) {
        this.#c.logger.warn({ err: error }, 'could not store which cluster the blocks belong to');
      }
      this.#saveFailed = true;
    }
  }
}
