import { Semaphore } from '../../base/async.ts';
import { fromHex } from '../../base/bytes.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import type { BlockId } from '../../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../../base/limits.ts';
import { putRequest, storedContent } from '../../content/compressed-block.ts';
import { toPosition } from '../../core/chord/identifiers.ts';
import type { Member } from '../../core/chord/types.ts';
import { BlockErrorCode } from '../../gen/ringfs/v1/block.ts';
import { BlockStoreError } from '../../ports/block-store.ts';
import type { Timers } from '../../ports/clock.ts';
import type { JobPace } from '../../ports/long-job.ts';
import {
  BAD_COPIES_MAX,
  REPAIR_BYTES_IN_FLIGHT_MAX,
  REPAIR_COPY_BYTES_MIN,
  REPAIR_RETRY_MS,
} from './limits.ts';
import type { LocalBlocks } from './local-blocks.ts';
import { PeerCopies, type PeerCopiesComponents } from './peer-copies.ts';
import type { RingDriver } from './ring-driver.ts';

export interface RepairComponents extends PeerCopiesComponents {
  readonly ring: RingDriver;
  readonly local: LocalBlocks;
  readonly rateLimiter: JobPace;
  /** Those of the blocks that a tier has, and that need no copies. Never rejects. */
  readonly replaced?: ((ids: readonly BlockId[]) => Promise<ReadonlySet<BlockId>>) | undefined;
  readonly timers: Timers;
}

export interface RepairOptions {
  readonly nodeId: string;
  readonly replicas: number;
  /** Time for which blocks with two copies wait for an absent node. */
  readonly delayMs: number;
}

/** Sends and fetches single copies of blocks. `Repair` decides which ones, and when. */
export class RepairCopies extends PeerCopies {
  readonly #components: RepairComponents;
  readonly #options: RepairOptions;
  readonly #signal: AbortSignal;
  readonly #copying = new Semaphore(REPAIR_BYTES_IN_FLIGHT_MAX);
  readonly #healing = new Map<BlockId, Promise<boolean>>();
  /** Owners that have refused a copy for lack of space. They get none before this time. */
  readonly #fullUntilMs = new Map<string, number>();
  /** Owners that have taken their last copy. Only they get many small ones at a time. */
  readonly #taking = new Set<string>();
  /** Copies made since the start, on this node or on others. */
  repaired = 0;
  sent = { blocks: 0, bytes: 0 };

  constructor(components: RepairComponents, options: RepairOptions, signal: AbortSignal) {
    super(components, signal);
    this.#components = components;
    this.#options = options;
    this.#signal = signal;
  }

  /**
   * Replaces a missing or bad copy by one from another node. Resolves with whether this node has a
   * good copy now. Never rejects.
   */
  heal(id: BlockId): Promise<boolean> {
    // The scrubber finds the others again.
    if (this.#healing.size >= BAD_COPIES_MAX) return this.#healing.get(id) ?? Promise.resolve(false);
    return getOrInsert(this.#healing, id, () =>
      this.#copying
        .run(() => this.#heal(id), BLOCK_SIZE_BYTES_MAX)
        .catch((error: unknown) => {
          // The status tells of a full disk, on which the log may lie too.
          const level = error instanceof BlockStoreError && error.code === 'no-space' ? 'debug' : 'warn';
          this.#components.logger[level]({ err: error, block: id }, 'healing a block failed');
          return false;
        })
        .finally(() => this.#healing.delete(id)),
    );
  }

  /** Resolves when the present calls of `heal` have ended. */
  healed(): Promise<unknown> {
    return Promise.all(this.#healing.values());
  }

  /** Resolves with whether the owner lacks nothing now. Never rejects. */
  async copyTo(member: Member, id: BlockId, length: number): Promise<boolean> {
    try {
      const weight = this.#taking.has(member.nodeId)
        ? Math.max(REPAIR_COPY_BYTES_MIN, length)
        : BLOCK_SIZE_BYTES_MAX;
      return await this.#copying.run(() => this.#send(member, id, length), weight);
    } catch (error) {
      const { logger } = this.#components;
      logger.debug({ err: error, block: id, to: member.nodeId }, 'repair could not send a copy');
      return false;
    }
  }

  async #send(member: Member, id: BlockId, length: number): Promise<boolean> {
    const { local, pool, rateLimiter, logger, timers } = this.#components;
    const signal = this.#signal;
    if (signal.aborted) return false;
    if (timers.nowMs() < (this.#fullUntilMs.get(member.nodeId) ?? 0)) {
      return !(await local.store.has([id]))[0];
    }
    await rateLimiter.take(length, signal);
    // Another node may have sent the block while this copy waited for its turn.
    if ((await this.presence(member, [id]))?.get(id) === true) return true;
    // The new copy gets the upload index of this one.
    const [entry] = await local.store.stat([id]);
    const block = await local.getVerified(id);
    // Garbage collection has deleted the block since it was listed, so no copy is missing.
    if (block === 'missing') return true;
    if (block === 'corrupt') {
      void this.heal(id);
      return false;
    }
    const rest = { blockId: fromHex(id), replicate: false, uploadedAt: entry?.uploadedAt };
    const put = putRequest(storedContent(block), rest);
    const reply = await pool.call(member.address, put, { lane: 'data', signal });
    if (reply.$case === 'put') this.#taking.add(member.nodeId);
    else this.#taking.delete(member.nodeId);
    if (reply.$case === 'error' && reply.value.code === BlockErrorCode.NO_SPACE) {
      if (!this.#fullUntilMs.has(member.nodeId)) {
        logger.warn({ to: member.nodeId }, 'an owner is full: repair waits');
      }
      this.#fullUntilMs.set(member.nodeId, timers.nowMs() + REPAIR_RETRY_MS / 2);
      return false;
    }
    if (reply.$case !== 'put') {
      logger.warn(
        { block: id, to: member.nodeId, reply: reply.$case },
        'an owner refused a copy from repair',
      );
      return false;
    }
    this.#fullUntilMs.delete(member.nodeId);
    this.repaired++;
    this.sent = { blocks: this.sent.blocks + 1, bytes: this.sent.bytes + length };
    return true;
  }

  async #heal(id: BlockId): Promise<boolean> {
    const { local, ring, logger } = this.#components;
    if (this.#signal.aborted || local.store.refusal !== undefined) return false;
    const state = await local.verify(id);
    if (state === 'good') return true;
    const { owners } = await ring.lookup(toPosition(id), this.#options.replicas + 1);
    const others = owners.filter(({ nodeId }) => nodeId !== this.#options.nodeId);
    const copy = (await this.firstCopy(id, others)) ?? (await this.firstCopy(id, this.#otherNodes(owners)));
    if (this.#signal.aborted) return false;
    if (copy === undefined) {
      // The bad copy stays. Its disk may become readable again, and no node has a better one.
      logger.error({ block: id, state }, 'no good copy of a block was found');
      return false;
    }
    if (state === 'corrupt') await local.replace(copy.block, copy.uploadedAt);
    else await local.put(copy.block, copy.uploadedAt);
    this.repaired++;
    logger.info({ block: id, state }, 'fetched a good copy of a block');
    return true;
  }

  /**
   * All other nodes, by one member each. After a change of the ring, the last good copy may be on a
   * node that is no owner.
   */
  #otherNodes(asked: readonly Member[]): Member[] {
    const others = new Map(this.#components.ring.core.knownMembers().map((m) => [m.nodeId, m]));
    for (const { nodeId } of [...asked, this.#options]) others.delete(nodeId);
    return [...others.values()];
  }
}
