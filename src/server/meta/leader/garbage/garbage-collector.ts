import { forEachLimited } from '../../../../base/async.ts';
import { toBinary } from '../../../../base/bytes.ts';
import { GC_PACE_MS_MAX } from '../../../../base/limits.ts';
import { idsByNode, Neighbours } from '../../../../content/ring/neighbours.ts';
import {
  type Condemned,
  listCondemned,
  markedAmong,
  readReclaim,
  unknownBlocks,
} from '../../../../core/namespace/read-reclaim.ts';
import type { GarbageOfCluster, GraceStatus } from '../../../../gen/ringfs/v1/admin.ts';
import type { BlockNodeState } from '../../../../gen/ringfs/v1/meta.ts';
import type { BlockCopy } from '../../../../gen/ringfs/v1/namespace.ts';
import { Chore } from '../../../../ports/chore.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import type { GarbageGrace } from '../../grace/garbage-grace.ts';
import { IndexHistory } from '../../grace/index-history.ts';
import {
  GC_BATCH_BLOCKS,
  GC_BATCHES_MAX,
  GC_DELETE_WAIT_MS,
  GC_DELETES_IN_FLIGHT_MAX,
  GC_GRACE_FULL_MS,
  GC_NEARLY_FULL_PART,
  GC_ROUND_INTERVAL_MS,
  GC_SETTLE_MS,
  GC_UNREFERENCED_GRACES,
} from '../../limits.ts';
import { proposeCommand } from '../../replica/propose.ts';
import { NotLeaderError, type Replica } from '../../replica/replica.ts';
import { GarbageBrake } from './garbage-brake.ts';

/**
 * Tells the block node at `address` to delete copies with an upload index below `before`. Throws if
 * the node does not answer.
 */
export type DeleteCopies = (
  address: string,
  blockIds: readonly Uint8Array[],
  before: number,
  signal: AbortSignal,
) => Promise<void>;

export interface GarbageCollectorComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly nodes: () => Promise<readonly BlockNodeState[]>;
  readonly deleteCopies: DeleteCopies;
  /** Called in each round, with the log index up to which sparse packs may be rewritten. */
  readonly onRound?: (due: number) => void;
  /** The rows may be those of an old disk. They say nothing about which blocks are in use then. */
  readonly isFenced?: () => boolean;
}

export interface GarbageCollectorOptions {
  /** The grace period unless an operator has chosen one. */
  readonly graceMs: number;
  /** Absent: no period is chosen, and each leader begins the grace period anew. */
  readonly grace?: Pick<GarbageGrace, 'history' | 'chosenMs' | 'known' | 'releasedIndex'>;
}

/** Blocks that one command has marked. */
interface Batch {
  readonly markedAt: number;
  /** By their ids. */
  readonly blocks: Map<string, Condemned>;
  /** The time at which this leader marked the blocks, or found them marked. */
  readonly sinceMs: number;
  /** Nodes that have deleted their copies. */
  readonly deletedBy: Set<string>;
}

/** Undefined: the node need not be told. */
type IdsOfNode = (node: BlockNodeState) => readonly Uint8Array[] | undefined;

/**
 * Deletes blocks without references, in the order of their condemnation:
 *
 * 1. After the grace period, a command marks the blocks.
 * 2. The living nodes delete their copies. In a large ring, only those near a block are told.
 * 3. A command drops the rows.
 *
 * The rows have the whole state, so a new leader continues with the marked blocks. Some copies are
 * missed, because their node is down or repair restores them. The reconciliation of the nodes finds
 * and condemns these copies later. docs/internals/garbage.md proves that no block in use is lost.
 */
export class GarbageCollector extends Chore {
  readonly brake: GarbageBrake;
  readonly #c: GarbageCollectorComponents;
  readonly #options: GarbageCollectorOptions;
  readonly #history: IndexHistory;
  readonly #batches = new Map<number, Batch>();
  readonly #neighbours = new Neighbours();
  /** All condemned rows up to this one are marked and in `#batches`, or dropped. */
  #after: Condemned | undefined;
  /** Copies without a row that `reconcile` has condemned in this term. */
  #unreferenced = { blocks: 0, bytes: 0 };
  /** `deleteNow` has ended the grace period of the blocks that were condemned up to this index. */
  #releasedIndex = -1;

  constructor(components: GarbageCollectorComponents, options: GarbageCollectorOptions) {
    const failure = 'a round of garbage collection failed';
    super(components, { intervalMs: GC_ROUND_INTERVAL_MS, failure, run: () => this.#collect() });
    this.#c = components;
    this.brake = new GarbageBrake(components);
    this.#options = options;
    this.#history = options.grace?.history ?? new IndexHistory();
  }

  get graceMs(): number {
    return this.#options.grace?.chosenMs ?? this.#options.graceMs;
  }

  /** The grace period in force. A nearly full node shortens only a period that is not chosen. */
  async grace(): Promise<GraceStatus> {
    const nearlyFull = (await this.#c.nodes()).flatMap(({ info, alive }) => {
      if (!alive || info === undefined) return [];
      const left = info.availableBytes ?? info.capacityBytes - info.usedBytes;
      return left < GC_NEARLY_FULL_PART * info.capacityBytes ? [info.id] : [];
    });
    const chosen = this.#options.grace?.chosenMs !== undefined;
    const shortened = !chosen && nearlyFull.length > 0;
    return {
      graceMs: shortened ? Math.min(this.graceMs, GC_GRACE_FULL_MS) : this.graceMs,
      chosen,
      nearlyFull,
    };
  }

  close(): void {
    void this.stop(new NotLeaderError(undefined));
  }

  /**
   * Ends the grace period of all condemned blocks, once the reads that use them have had their
   * time. Resolves when each living node was told to delete them. Rejects if a round fails.
   */
  async deleteNow(): Promise<void> {
    const { replica, timers } = this.#c;
    const index = replica.appliedIndex();
    await timers.sleep(Math.min(this.graceMs, GC_GRACE_FULL_MS), this.signal);
    this.#releasedIndex = Math.max(this.#releasedIndex, index);
    // Repair may have brought a copy back.
    await this.idle();
    for (const batch of this.#batches.values()) batch.deletedBy.clear();
    for (;;) {
      await this.runNow();
      const [next] = await listCondemned(replica.state, this.#after, 1);
      if (next === undefined || next.condemnedAt > index) return;
      await timers.sleep(GC_ROUND_INTERVAL_MS, this.signal);
    }
  }

  /**
   * Condemns the copies that have no row, if their upload is GC_UNREFERENCED_GRACES grace periods
   * ago, each of at most GC_PACE_MS_MAX, or if their upload index is at most `upTo`. Returns the
   * number of blocks. Throws what propose throws.
   */
  async reconcile(copies: readonly BlockCopy[], upTo?: number): Promise<number> {
    const { replica, timers } = this.#c;
    const age = Math.min(this.graceMs, GC_PACE_MS_MAX) * GC_UNREFERENCED_GRACES;
    const old = upTo ?? this.#history.before(timers.nowMs() - age);
    if (old === undefined || this.#c.isFenced?.()) return 0;
    await replica.readBarrier();
    const unknown = await unknownBlocks(
      replica.state,
      copies.map((copy) => copy.blockId),
    );
    this.signal.throwIfAborted();
    const rowless = copies.filter((_, i) => unknown[i]);
    if (rowless.length === 0 || !(await this.brake.allows(rowless, copies.length, old))) return 0;
    const garbage = rowless.filter((copy) => copy.uploadedAt <= old);
    if (garbage.length === 0) return 0;
    // The command skips blocks that have a row by the time it is applied.
    const { outcome } = await proposeCommand(replica, {
      $case: 'condemnBlocks',
      value: { copies: garbage },
    });
    this.#unreferenced.blocks += outcome.value;
    this.#unreferenced.bytes += garbage.reduce((sum, copy) => sum + copy.length, 0);
    this.#c.logger.info({ blocks: outcome.value }, 'condemned copies of blocks without references');
    return outcome.value;
  }

  /** Counts condemned blocks by their state. It reads all condemned rows. */
  async summary(): Promise<GarbageOfCluster> {
    const { state } = this.#c.replica;
    const { graceMs, chosen } = await this.grace();
    const due = this.#dueIndex(graceMs);
    const sums = { grace: [0, 0], due: [0, 0], deleting: [0, 0] } satisfies Record<string, [number, number]>;
    for (let after: Condemned | undefined; ; ) {
      const page = await listCondemned(state, after, 8 * GC_BATCH_BLOCKS);
      this.signal.throwIfAborted();
      for (const block of page) {
        const sum = block.markedAt > 0 ? sums.deleting : block.condemnedAt <= due ? sums.due : sums.grace;
        sum[0]! += 1;
        sum[1]! += block.length;
      }
      after = page.at(-1);
      if (after === undefined) break;
    }
    const { droppedBlocks, droppedBytes } = await readReclaim(state);
    return {
      graceMs,
      graceChosen: chosen,
      inGraceBlocks: sums.grace[0],
      inGraceBytes: sums.grace[1],
      dueBlocks: sums.due[0],
      dueBytes: sums.due[1],
      deletingBlocks: sums.deleting[0],
      deletingBytes: sums.deleting[1],
      unreferencedBlocks: this.#unreferenced.blocks,
      unreferencedBytes: this.#unreferenced.bytes,
      reclaimedBlocks: droppedBlocks,
      reclaimedBytes: droppedBytes,
      held: (await this.brake.load()).found > 0,
    };
  }

  async #collect(): Promise<void> {
    const { replica, timers } = this.#c;
    await this.brake.load();
    this.#history.note(timers.nowMs(), replica.appliedIndex());
    const { graceMs } = await this.grace();
    const due = this.#dueIndex(graceMs);
    // A pack that is rewritten gets the whole grace period afterwards.
    this.#c.onRound?.(this.#dueIndex(Math.min(graceMs, GC_PACE_MS_MAX)));
    try {
      await this.#takeBatches(due);
    } catch (error) {
      // Some of the listed blocks may not be marked, so the next round reads all rows again.
      this.#after = undefined;
      throw error;
    }
    await this.#deleteCopies();
    await this.#dropSettled();
  }

  /** The grace period is over for blocks that were condemned up to this index. -1: for none. */
  #dueIndex(graceMs: number): number {
    const { known = true, releasedIndex = -1 } = this.#options.grace ?? {};
    const due = known ? this.#history.before(this.#c.timers.nowMs() - graceMs) : undefined;
    return Math.max(due ?? -1, releasedIndex, this.#releasedIndex);
  }

  /** Marks blocks that are due, and adds marked ones, until there are GC_BATCHES_MAX batches. */
  async #takeBatches(due: number): Promise<void> {
    const { replica } = this.#c;
    while (this.#batches.size < GC_BATCHES_MAX) {
      const page = await listCondemned(replica.state, this.#after, GC_BATCH_BLOCKS);
      this.signal.throwIfAborted();
      const end = page.findIndex((block) => block.markedAt === 0 && block.condemnedAt > due);
      const taken = end < 0 ? page : page.slice(0, end);
      if (taken.length === 0) return;
      for (const block of taken) if (block.markedAt > 0) this.#add(block);
      const unmarked = taken.filter((block) => block.markedAt === 0);
      if (unmarked.length > 0) await this.#mark(unmarked);
      this.#after = taken.at(-1);
      if (end >= 0) return;
    }
  }

  async #mark(blocks: readonly Condemned[]): Promise<void> {
    const { replica } = this.#c;
    const { index } = await proposeCommand(replica, { $case: 'markBlocks', value: { blocks: [...blocks] } });
    // A block that got a new reference before the command was applied is not marked.
    const marked = await markedAmong(replica.state, blocks);
    this.signal.throwIfAborted();
    for (const block of marked) if (block.markedAt === index) this.#add(block);
  }

  #add(block: Condemned): void {
    const { markedAt } = block;
    let batch = this.#batches.get(markedAt);
    if (batch === undefined) {
      batch = { markedAt, blocks: new Map(), sinceMs: this.#c.timers.nowMs(), deletedBy: new Set() };
      this.#batches.set(markedAt, batch);
    }
    // The block may be in the batch already, because a failure makes the next round read all rows.
    batch.blocks.set(toBinary(block.blockId), block);
  }

  /** Tells the living nodes to delete their copies of all batches. */
  async #deleteCopies(): Promise<void> {
    const { nodes, deleteCopies, logger } = this.#c;
    const { signal } = this;
    const alive = (await nodes()).filter((node) => node.alive && node.info !== undefined);
    const work = [...this.#batches.values()]
      .filter(({ deletedBy }) => alive.some(({ info }) => !deletedBy.has(info!.id)))
      .map((batch) => ({ batch, idsOf: this.#idsOfNodes(batch, alive) }));
    await forEachLimited(alive, GC_DELETES_IN_FLIGHT_MAX, async (node) => {
      const { id, address } = node.info!;
      for (const { batch, idsOf } of work) {
        if (signal.aborted || batch.deletedBy.has(id)) continue;
        try {
          const ids = idsOf(node);
          if (ids !== undefined) await deleteCopies(address, ids, batch.markedAt, signal);
          batch.deletedBy.add(id);
        } catch (error) {
          logger.debug({ node: id, err: error }, 'a block node did not delete its copies');
          return;
        }
      }
    });
    signal.throwIfAborted();
  }

  /** Only the neighbours of a block are told, unless `deleteNow` waits for it. */
  #idsOfNodes(batch: Batch, alive: readonly BlockNodeState[]): IdsOfNode {
    const blocks = [...batch.blocks.values()];
    const ids = blocks.map(({ blockId }) => blockId);
    if (blocks.some(({ condemnedAt }) => condemnedAt <= this.#releasedIndex)) return () => ids;
    const byNode = idsByNode(ids, this.#neighbours.among(alive));
    return (node) => byNode.get(node);
  }

  /**
   * Drops the rows of a batch once all living nodes have deleted their copies. After
   * GC_DELETE_WAIT_MS it does not wait for nodes that have not answered.
   */
  async #dropSettled(): Promise<void> {
    const { replica, timers, nodes } = this.#c;
    const alive = (await nodes()).filter((node) => node.alive);
    for (const batch of [...this.#batches.values()]) {
      this.signal.throwIfAborted();
      const age = timers.nowMs() - batch.sinceMs;
      if (age < Math.min(this.graceMs, GC_SETTLE_MS) || alive.length === 0) continue;
      const all = alive.every(({ info }) => info === undefined || batch.deletedBy.has(info.id));
      if (!all && age < GC_DELETE_WAIT_MS) continue;
      const { markedAt } = batch;
      const blocks = [...batch.blocks.values()].map(({ blockId }) => ({ blockId, markedAt }));
      await proposeCommand(replica, { $case: 'dropBlocks', value: { blocks } });
      this.#batches.delete(markedAt);
    }
  }
}
