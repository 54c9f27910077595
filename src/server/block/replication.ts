import { Semaphore, type Wait } from '../../base/async.ts';
import type { BlockId } from '../../base/ids.ts';
import { putRequest, storedContent } from '../../content/compressed-block.ts';
import type { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import { toPosition } from '../../core/chord/identifiers.ts';
import type { Member } from '../../core/chord/types.ts';
import { BlockErrorCode } from '../../gen/ringfs/v1/block.ts';
import { BlockStoreError, type HashedBlock } from '../../ports/block-store.ts';
import type { Logger } from '../../ports/logger.ts';
import { BLOCK_PUT_BYTES_IN_FLIGHT_MAX, BLOCK_PUT_QUEUE } from './limits.ts';
import type { LocalBlocks } from './local-blocks.ts';
import type { RegistryView } from './registry-view.ts';
import type { RingDriver } from './ring-driver.ts';
import { BlockRequestError, blockIdToWire } from './wire.ts';

export interface ReplicationComponents {
  readonly ring: RingDriver;
  readonly registry: RegistryView;
  readonly pool: BlockNodePool;
  readonly local: LocalBlocks;
  readonly logger: Logger;
  /** Called when an owner has no copy after a put, and another one has. */
  readonly onMissingCopy: (id: BlockId) => void;
}

export interface ReplicationOptions {
  readonly nodeId: string;
  readonly replicas: number;
  /**
   * Refuse puts until the registry has been received. Without it, a node that is cut off would take
   * itself for the whole ring and acknowledge alone.
   */
  readonly awaitRegistry: boolean;
}

export interface PutResult {
  readonly durableCopies: number;
  readonly existed: boolean;
}

export interface Upload {
  readonly block: HashedBlock;
  /** Upload index, see PutBlock.uploaded_at. A copy that counts has at least this one. */
  readonly uploadedAt: number;
  /** Called while a copy is on its way to another node and makes progress. */
  readonly progress: (() => void) | undefined;
  /** Called when every copy is durable. After a failed copy, a connection may still send it. */
  readonly onAllDurable: () => void;
}

type CopyOutcome = 'durable' | 'no-space' | 'failed';

/** Lookups of the owners for one put: owners can turn out to be dead. */
const ROUNDS_MAX = 3;

/** Stores blocks on their owners. A put ends when a majority of them has the block durably. */
export class Replication {
  readonly #components: ReplicationComponents;
  readonly #options: ReplicationOptions;
  readonly #budget = new Semaphore(BLOCK_PUT_BYTES_IN_FLIGHT_MAX, BLOCK_PUT_QUEUE);

  constructor(components: ReplicationComponents, options: ReplicationOptions) {
    this.#components = components;
    this.#options = options;
  }

  /** Throws BlockRequestError, BlockStoreError, QueueFullError, and what `wait` throws. */
  async put(upload: Upload, wait?: Wait): Promise<PutResult> {
    const { id, data } = upload.block;
    await this.#budget.acquire(data.length, wait);
    const copies = new CopySet();
    try {
      return await this.#replicate(upload, copies);
    } finally {
      // The reply needs only a majority, but the content is in memory until the last copy ends.
      void copies.allSettled().then(() => {
        this.#budget.release(data.length);
        if (copies.count('failed') + copies.count('no-space') === 0) upload.onAllDurable();
        // A put without any copy has failed. Repair would take its block for a lost one.
        else if (copies.count('durable') > 0) this.#components.onMissingCopy(id);
      });
    }
  }

  async #replicate(upload: Upload, copies: CopySet): Promise<PutResult> {
    const { id } = upload.block;
    const { ring } = this.#components;
    const { nodeId, replicas } = this.#options;
    let existed = false;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const { owners } = await ring.settledOwners(toPosition(id), replicas);
      const own = owners.find((m) => m.nodeId === nodeId);
      if (own === undefined) {
        throw new BlockRequestError(BlockErrorCode.NOT_OWNER, `${nodeId} does not own this block`);
      }
      const quorum = this.#quorum(owners.length);
      if (round > 0 && owners.every((m) => copies.has(m.nodeId))) break;
      if (round === 0) existed = (await this.#components.local.store.has([id]))[0] === true;
      for (const owner of owners) {
        if (copies.has(owner.nodeId)) continue;
        copies.add(
          owner.nodeId,
          owner === own ? this.#storeHere(upload) : this.#send(owner, upload, existed),
        );
      }
      const nodes = owners.map((m) => m.nodeId);
      const durable = await copies.quorum(nodes, quorum);
      if (durable >= quorum) return { durableCopies: durable, existed };
    }
    if (copies.count('no-space') > 0) {
      throw new BlockRequestError(BlockErrorCode.NO_SPACE, 'the owners of this block are full');
    }
    const count = copies.count('durable');
    throw new BlockRequestError(BlockErrorCode.NO_QUORUM, `only ${count} owners could store this block`);
  }

  /**
   * Copies that must be durable: a majority of the owners in this node's ring, and also of the
   * owners that a whole ring has by the registry. A node that is cut off sees a smaller ring, so
   * the second rule stops it. Throws NO_QUORUM before anything is stored if there are too few
   * owners.
   */
  #quorum(owners: number): number {
    const { registry } = this.#components;
    if (this.#options.awaitRegistry && !registry.known) {
      throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, 'this node has not received the registry yet');
    }
    const quorum = Math.floor(Math.max(owners, registry.ownersExpected) / 2) + 1;
    if (owners < quorum) {
      const problem = `this node sees ${owners} owners in its ring, and a put needs ${quorum}`;
      throw new BlockRequestError(BlockErrorCode.NO_QUORUM, problem);
    }
    return quorum;
  }

  async #storeHere({ block, uploadedAt }: Upload): Promise<CopyOutcome> {
    try {
      await this.#components.local.put(block, uploadedAt);
      return 'durable';
    } catch (error) {
      if (error instanceof BlockStoreError && error.code === 'no-space') return 'no-space';
      this.#components.logger.error({ err: error, block: block.id }, 'storing a block failed');
      return 'failed';
    }
  }

  /** Never rejects. `mayExist`: ask the owner first, because this node had the block already. */
  async #send(owner: Member, upload: Upload, mayExist: boolean): Promise<CopyOutcome> {
    const { uploadedAt, progress } = upload;
    const { id } = upload.block;
    const { pool, logger } = this.#components;
    const blockId = blockIdToWire(id);
    try {
      if (mayExist) {
        const reply = await pool.call(owner.address, {
          $case: 'has',
          value: { blockIds: [blockId], uploadedAt },
        });
        if (reply.$case === 'has' && reply.value.present[0] === true) return 'durable';
      }
      const put = putRequest(storedContent(upload.block), { blockId, replicate: false, uploadedAt });
      const options = progress === undefined ? {} : { onProgress: progress };
      const reply = await pool.call(owner.address, put, {
        lane: 'data',
        blockBytes: upload.block.data.length,
        ...options,
      });
      if (reply.$case === 'put') return 'durable';
      if (reply.$case === 'error' && reply.value.code === BlockErrorCode.NO_SPACE) return 'no-space';
      logger.warn({ block: id, to: owner.nodeId, reply: reply.$case }, 'an owner did not store a block');
    } catch (error) {
      logger.debug({ err: error, block: id, to: owner.nodeId }, 'an owner did not answer a put');
    }
    return 'failed';
  }
}

/** The copies of one put, by node. */
class CopySet {
  readonly #copies = new Map<string, Promise<CopyOutcome>>();
  readonly #outcomes = new Map<string, CopyOutcome>();

  has(nodeId: string): boolean {
    return this.#copies.has(nodeId);
  }

  add(nodeId: string, copy: Promise<CopyOutcome>): void {
    const recorded = copy.then((outcome) => {
      this.#outcomes.set(nodeId, outcome);
      return outcome;
    });
    this.#copies.set(nodeId, recorded);
  }

  count(outcome: CopyOutcome): number {
    return [...this.#outcomes.values()].filter((o) => o === outcome).length;
  }

  /** Resolves with the number of durable copies once it is clear whether they reach `needed`. */
  async quorum(nodes: readonly string[], needed: number): Promise<number> {
    return new Promise((resolve) => {
      let durable = 0;
      let open = nodes.length;
      for (const nodeId of nodes) {
        void this.#copies.get(nodeId)!.then((outcome) => {
          open--;
          if (outcome === 'durable') durable++;
          if (durable >= needed || durable + open < needed) resolve(durable);
        });
      }
    });
  }

  async allSettled(): Promise<void> {
    await Promise.all(this.#copies.values());
  }
}
