import { fromHex } from '../../base/bytes.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import type { BlockId } from '../../base/ids.ts';
import { pagesOf } from '../../content/id-ranges.ts';
import type { Member } from '../../core/chord/types.ts';
import { takesBlocks } from '../../core/namespace/block-nodes.ts';
import type { RepairProgress } from '../../gen/ringfs/v1/block.ts';
import type { BlockEntry } from '../../ports/block-store.ts';
import { Chore } from '../../ports/chore.ts';
import type { ClientWaits } from '../../ports/client-waits.ts';
import type { Timers } from '../../ports/clock.ts';
import {
  EXCESS_DROP_PAUSE_BUSY_MS,
  EXCESS_DROP_PAUSE_MS,
  EXCESS_INTERVAL_MS,
  EXCESS_PAGE_BLOCKS,
  EXCESS_PAGE_BYTES,
  EXCESS_PAGE_PAUSE_MS,
  EXCESS_REGISTRY_WAIT_MS,
  RING_TICK_MS,
} from './limits.ts';
import type { LocalBlocks } from './local-blocks.ts';
import { type OwnedRange, OwnersInOrder } from './owners-in-order.ts';
import { PeerCopies, type PeerCopiesComponents } from './peer-copies.ts';
import type { RegistryView } from './registry-view.ts';
import type { RingDriver } from './ring-driver.ts';
import { pauseAfterWalkMs } from './walk.ts';

export interface ExcessReplicasComponents extends PeerCopiesComponents {
  readonly ring: RingDriver;
  readonly registry: RegistryView;
  readonly local: LocalBlocks;
  readonly waits: ClientWaits;
  readonly timers: Timers;
}

export interface ExcessReplicasOptions {
  readonly nodeId: string;
  readonly replicas: number;
  /** Drops begin when the ring and the placement have been unchanged for this long. */
  readonly graceMs: number;
}

/** A block that this node has and does not own. */
interface Candidate {
  readonly id: BlockId;
  readonly owners: readonly Member[];
}

/** The blocks about which one owner is asked. */
interface Question {
  readonly member: Member;
  readonly entries: BlockEntry[];
  /** For each block, whether this owner reads and hashes its copy first. */
  readonly read: boolean[];
}

/** A walk cannot go on, because this node's view of the owners has changed or may be old. */
class Interrupted extends Error {
  override readonly name = 'Interrupted';
}

/**
 * Drops copies of blocks that this node does not own, once all R owners have confirmed theirs.
 * docs/internals/garbage.md proves that R copies stay. The proof rests on the order of the steps in
 * #dropPage.
 */
export class ExcessReplicas extends Chore {
  readonly #c: ExcessReplicasComponents;
  readonly #options: ExcessReplicasOptions;
  readonly #peers: PeerCopies;
  #changedAtMs: number;
  #placementChanges = 0;
  #registryUpdates = 0;
  #dropped = { blocks: 0, bytes: 0 };
  /** Excess replicas that the last complete walk kept. */
  #left = 0;

  constructor(components: ExcessReplicasComponents, options: ExcessReplicasOptions) {
    const failure = (error: unknown): number => this.#interrupted(error);
    super(components, { intervalMs: options.graceMs, failure, run: () => this.#walk() });
    this.#c = components;
    this.#options = options;
    this.#peers = new PeerCopies(components, this.signal);
    this.#changedAtMs = components.timers.nowMs();
  }

  progress(): Pick<RepairProgress, 'droppedBlocks' | 'droppedBytes' | 'excessReplicas'> {
    return {
      droppedBlocks: this.#dropped.blocks,
      droppedBytes: this.#dropped.bytes,
      excessReplicas: this.#left,
    };
  }

  /** Blocks may have new owners. */
  ringChanged(): void {
    this.#changedAtMs = this.#c.timers.nowMs();
    this.runAfter(this.#options.graceMs);
  }

  /** The registry has answered a report. The next one is sent only after this call. */
  registryUpdated(placementChanged: boolean): void {
    this.#registryUpdates++;
    if (!placementChanged) return;
    this.#placementChanges++;
    this.ringChanged();
  }

  #interrupted(error: unknown): number {
    const { logger } = this.#c;
    if (error instanceof Interrupted) logger.debug({ reason: error.message }, 'excess replicas stay for now');
    else logger.warn({ err: error }, 'the walk over excess replicas was interrupted');
    return EXCESS_INTERVAL_MS / 4;
  }

  /** Resolves with the pause before the next walk. */
  async #walk(): Promise<number> {
    const { waits, timers, logger } = this.#c;
    const view = this.#view;
    const walkStartMs = timers.nowMs();
    let dropped = 0;
    let left = 0;
    let droppingMs = 0;
    for await (const candidates of this.#candidates()) {
      const startMs = timers.nowMs();
      // A drop sends no blocks. The pauses below are its pace.
      waits.jobWorks();
      const gone = await this.#dropPage(candidates, view);
      dropped += gone;
      left += candidates.length - gone;
      const pauseMs = waits.share < 1 ? EXCESS_DROP_PAUSE_BUSY_MS : EXCESS_DROP_PAUSE_MS;
      await timers.sleep(pauseMs, this.signal);
      if (gone > 0) droppingMs += timers.nowMs() - startMs;
    }
    this.#left = left;
    if (dropped > 0) logger.info({ dropped, left }, 'dropped copies of blocks that other nodes own');
    return pauseAfterWalkMs(timers.nowMs() - walkStartMs - droppingMs, EXCESS_INTERVAL_MS);
  }

  /** All excess replicas of this node, in pages of limited size. Throws Interrupted. */
  async *#candidates(): AsyncGenerator<readonly Candidate[], void> {
    const { ring, local, timers } = this.#c;
    const owners = new OwnersInOrder(ring, this.#options.replicas);
    let page: Candidate[] = [];
    let bytes = 0;
    this.#checkStable();
    for await (const range of owners.heldRanges(local.store)) {
      if (!this.#isExcess(range)) continue;
      for await (const entries of pagesOf(local.store, EXCESS_PAGE_BLOCKS, range)) {
        for (const { id, length } of entries) {
          page.push({ id, owners: range.owners });
          bytes += length;
          if (page.length < EXCESS_PAGE_BLOCKS && bytes < EXCESS_PAGE_BYTES) continue;
          yield page;
          page = [];
          bytes = 0;
        }
        await timers.sleep(EXCESS_PAGE_PAUSE_MS, this.signal);
        this.#checkStable();
      }
    }
    this.#checkStable();
    if (page.length > 0) yield page;
  }

  #isExcess({ owners }: OwnedRange): boolean {
    const { nodeId, replicas } = this.#options;
    return owners.length === replicas && owners.every((member) => member.nodeId !== nodeId);
  }

  /** Throws Interrupted unless this node's view of the owners is stable enough for drops. */
  #checkStable(): void {
    const { ring, registry, timers } = this.#c;
    if (this.signal.aborted) throw new Interrupted('this node stops');
    if (!ring.joined || !ring.core.settled) throw new Interrupted('the ring is not settled');
    if (timers.nowMs() - this.#changedAtMs < this.#options.graceMs) {
      throw new Interrupted('the ring has changed');
    }
    // An operator may take a drained or removed node back, together with its copies.
    const { own } = registry;
    if (own === undefined || !takesBlocks(own)) throw new Interrupted('this node owns nothing');
  }

  /** A number that changes with this node's view of the owners. */
  get #view(): number {
    return this.#c.ring.version + this.#placementChanges;
  }

  /**
   * Drops the candidates that all R owners confirm. The order of the steps makes this safe:
   *
   * 1. The drops begin. From now on, this node confirms none of these copies itself. A put, or an
   *    answer that the copy is here, ends the drop.
   * 2. The registry answers a report that was sent after step 1. An operator may have removed an
   *    owner because this node had reported its copies. The answer shows that.
   * 3. The owners are asked.
   * 4. The view of the owners must still be `view`, by which the candidates were chosen. Then the
   *    deletes start synchronously.
   *
   * Resolves with the number of dropped copies. Throws Interrupted.
   */
  async #dropPage(candidates: readonly Candidate[], view: number): Promise<number> {
    const { local } = this.#c;
    const ids = candidates.map(({ id }) => id);
    try {
      await local.drops.begin(ids);
      await this.#awaitRegistry();
      const entries = await local.store.stat(ids);
      const confirmed = await this.#askOwners(candidates, entries);
      if (this.#view !== view) throw new Interrupted('the ring has changed');
      this.#checkStable();
      const drops = candidates.flatMap(({ id, owners }, i) => {
        const entry = entries[i];
        const confirming = owners.filter(({ nodeId }) => confirmed.get(nodeId)?.has(id) === true);
        const nodes = new Set(confirming.map(({ nodeId }) => nodeId));
        return entry !== undefined && nodes.size === this.#options.replicas ? [this.#drop(entry)] : [];
      });
      const outcomes = await Promise.allSettled(drops);
      const failed = outcomes.find((outcome) => outcome.status === 'rejected');
      if (failed !== undefined) throw failed.reason;
      return outcomes.filter((outcome) => outcome.status === 'fulfilled' && outcome.value).length;
    } finally {
      local.drops.end(ids);
    }
  }

  async #drop(entry: BlockEntry): Promise<boolean> {
    const gone = await this.#c.local.drop(entry);
    if (gone) this.#dropped = { blocks: this.#dropped.blocks + 1, bytes: this.#dropped.bytes + entry.length };
    return gone;
  }

  /**
   * Waits until the registry has answered a report that was sent after this call. The next answer
   * may belong to an earlier report, so it takes two answers. Throws Interrupted.
   */
  async #awaitRegistry(): Promise<void> {
    const { timers } = this.#c;
    const wanted = this.#registryUpdates + 2;
    const endMs = timers.nowMs() + EXCESS_REGISTRY_WAIT_MS;
    while (this.#registryUpdates < wanted) {
      if (timers.nowMs() >= endMs) throw new Interrupted('the registry does not answer');
      await timers.sleep(RING_TICK_MS, this.signal);
    }
  }

  /** Resolves with the blocks that each owner confirms, by node. */
  async #askOwners(
    candidates: readonly Candidate[],
    entries: readonly (BlockEntry | undefined)[],
  ): Promise<ReadonlyMap<string, ReadonlySet<BlockId>>> {
    const questions = new Map<string, Question>();
    candidates.forEach(({ owners }, i) => {
      const entry = entries[i];
      if (entry === undefined || !owners.every(({ nodeId }) => this.#c.registry.serves(nodeId))) return;
      owners.forEach((member, k) => {
        const question = getOrInsert(questions, member.nodeId, () => ({ member, entries: [], read: [] }));
        question.entries.push(entry);
        // One owner of each block reads its copy, each owner in its turn.
        question.read.push(k === i % owners.length);
      });
    });
    const answers = [...questions].map(
      async ([id, question]) => [id, await this.#askOwner(question)] as const,
    );
    return new Map(await Promise.all(answers));
  }

  /** Resolves with the blocks that this owner confirms: none if it does not answer. */
  async #askOwner({ member, entries, read }: Question): Promise<ReadonlySet<BlockId>> {
    const value = {
      blockIds: entries.map(({ id }) => fromHex(id)),
      uploadedAt: entries.map(({ uploadedAt }) => uploadedAt),
      read,
    };
    const reply = await this.#peers.call(member, { $case: 'confirm', value });
    // Another node may have taken over the address. Its answer does not count.
    const isOwner = this.#c.pool.nodeAt(member.address) === member.nodeId;
    if (reply?.$case !== 'confirm' || !isOwner || reply.value.confirmed.length !== entries.length) {
      return new Set();
    }
    return new Set(entries.filter((_, i) => reply.value.confirmed[i]).map(({ id }) => id));
  }
}
