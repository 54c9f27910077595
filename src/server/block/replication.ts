import { settlesWithin, type Wait } from '../../base/async.ts';
import { fromHex } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import { putRequest } from '../../content/compressed-block.ts';
import type { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import type { Outcome } from '../../content/ring/peer-delay.ts';
import { PeerDelays } from '../../content/ring/peer-delays.ts';
import { PEER_REPORT_SPAN_MS, peerReport } from '../../content/ring/peer-report.ts';
import { toPosition } from '../../core/chord/identifiers.ts';
import type { Member } from '../../core/chord/types.ts';
import { BlockErrorCode } from '../../gen/ringfs/v1/block.ts';
import type { PeerHealth } from '../../gen/ringfs/v1/health.ts';
import { BlockStoreError, type StoredBlock } from '../../ports/block-store.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { ContentCheck } from './content-check.ts';
import { SLOW_OWNER_BYTES_MAX } from './limits.ts';
import type { LocalBlocks } from './local-blocks.ts';
import { PutBudget } from './put-budget.ts';
import type { RegistryView } from './registry-view.ts';
import type { RingDriver } from './ring-driver.ts';
import { BlockRequestError, wrongContent } from './wire.ts';

export interface ReplicationComponents {
  readonly ring: RingDriver;
  readonly registry: RegistryView;
  readonly pool: BlockNodePool;
  readonly local: LocalBlocks;
  readonly timers: Timers;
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
  readonly storeBytes: number;
}

export interface PutResult {
  readonly durableCopies: number;
  readonly existed: boolean;
}

export interface Upload {
  readonly block: StoredBlock;
  /** This node stores `block` only after a good verdict. */
  readonly check: ContentCheck;
  /** Upload index, see PutBlock.uploaded_at. A copy that counts has at least this one. */
  readonly uploadedAt: number;
  /** Called while a copy is on its way to another node and makes progress. */
  readonly progress: (() => void) | undefined;
  /** Called when the copies have ended. Not after a failed one: a connection may still send it. */
  readonly onUnused: () => void;
}

/** `wrong`: the content does not have its identifier, which is no fault of the owner. */
type CopyOutcome = 'durable' | 'no-space' | 'failed' | 'wrong';

const OUTCOMES: Readonly<Record<CopyOutcome, Outcome>> = {
  durable: 'done',
  failed: 'failed',
  'no-space': 'void',
  wrong: 'void',
};

/** Lookups of the owners for one put: owners can turn out to be dead. */
const ROUNDS_MAX = 3;
/** Time for a look into the index, which can only save the transfers to the other owners. */
const HAS_WAIT_MS = 200;

/**
 * Stores blocks on their owners. A put ends when a majority of them has the block durably. An owner
 * that is slow and far behind is skipped while the others make that majority. Repair sends its
 * copy.
 */
export class Replication {
  readonly #components: ReplicationComponents;
  readonly #options: ReplicationOptions;
  /** Of the copies on each owner. This node's own disk is one of them. */
  readonly #delays: PeerDelays;
  readonly #budget: PutBudget;
  /** Copies that were left to repair, because their owner was slow. */
  skippedCopies = 0;

  constructor(components: ReplicationComponents, options: ReplicationOptions) {
    this.#components = components;
    this.#options = options;
    const { timers, pool, logger } = components;
    this.#delays = new PeerDelays({
      clock: timers,
      roundTripMs: () => pool.roundTripMs,
      onSlow: (address, delayMs) =>
        logger.info({ address, delayMs: Math.round(delayMs) }, 'an owner is slow: puts do not wait for it'),
    });
    this.#budget = new PutBudget(timers, this.#delays, options.storeBytes);
  }

  /** What this node has seen of the other owners, for the leader's model of health. */
  transfers(): PeerHealth[] {
    const { pool, registry } = this.#components;
    return peerReport({
      kinds: [this.#delays.recent(PEER_REPORT_SPAN_MS)],
      unreachable: pool.unreachable(PEER_REPORT_SPAN_MS),
      idAt: (address) => {
        const id = registry.idAt(address);
        return id === this.#options.nodeId ? undefined : id;
      },
    });
  }

  /** Throws BlockRequestError, BlockStoreError, QueueFullError, and what `wait` throws. */
  async put(upload: Upload, wait?: Wait): Promise<PutResult> {
    const { id, length } = upload.block;
    await this.#budget.acquire(length, wait);
    const copies = new CopySet();
    try {
      return await this.#replicate(upload, copies);
    } finally {
      // The reply needs only a majority, but the content is in memory until the last copy ends.
      void copies.allSettled().then(() => {
        this.#budget.release(length);
        const failed = copies.count('failed') + copies.count('no-space') + copies.count('wrong');
        this.skippedCopies += copies.skipped;
        if (failed === 0) upload.onUnused();
        // A put without any copy has failed. Repair would take its block for a lost one.
        if (failed + copies.skipped > 0 && copies.count('durable') > 0) this.#components.onMissingCopy(id);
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
      if (round === 0) existed = await this.#hasAlready(id);
      // In a later round, the others have missed the majority. Then a slow owner is needed.
      const skipped = round === 0 ? this.#farBehind(owners).slice(0, owners.length - quorum) : [];
      const asked = owners.filter((owner) => !skipped.includes(owner));
      // Perhaps no other owner gets the content.
      if ((existed || quorum === 1) && !(await upload.check.decide())) throw wrongContent();
      copies.skipped = skipped.length;
      for (const owner of asked) {
        if (copies.has(owner.nodeId)) continue;
        const copy =
          owner === own
            ? this.#storeHereIfGood(own, upload)
            : this.#timed(owner, upload, () => this.#send(owner, upload, existed));
        copies.add(owner.nodeId, copy);
      }
      const nodes = asked.map((m) => m.nodeId);
      const durable = await copies.quorum(nodes, quorum);
      if (durable >= quorum) return { durableCopies: durable, existed };
      // The other owners have failed, or have refused the content.
      if (!(await upload.check.decide())) throw wrongContent();
    }
    if (copies.count('no-space') > 0) {
      throw new BlockRequestError(BlockErrorCode.NO_SPACE, 'the owners of this block are full');
    }
    const count = copies.count('durable');
    throw new BlockRequestError(BlockErrorCode.NO_QUORUM, `only ${count} owners could store this block`);
  }

  /** False if the disk does not tell in time. The other owners can make a majority without it. */
  async #hasAlready(id: BlockId): Promise<boolean> {
    const { local, timers } = this.#components;
    const asked = local.store.has([id]);
    return (await settlesWithin(asked, HAS_WAIT_MS, timers)) && (await asked)[0] === true;
  }

  #farBehind(owners: readonly Member[]): Member[] {
    const delays = this.#delays;
    return owners.filter(
      ({ address }) => delays.isSlow(address) && delays.bytesUnderWay(address) >= SLOW_OWNER_BYTES_MAX,
    );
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

  async #timed(owner: Member, { block }: Upload, copy: () => Promise<CopyOutcome>): Promise<CopyOutcome> {
    const end = this.#delays.begin(owner.address, block.length);
    const outcome = await copy();
    end(OUTCOMES[outcome], block.bytes.length);
    return outcome;
  }

  /** The wait for the verdict is no delay of this node's disk. */
  async #storeHereIfGood(own: Member, upload: Upload): Promise<CopyOutcome> {
    const isGood = await upload.check.verdict.catch(() => false);
    return isGood ? await this.#timed(own, upload, () => this.#storeHere(upload)) : 'wrong';
  }

  async #storeHere({ block, uploadedAt }: Upload): Promise<CopyOutcome> {
    try {
      await this.#components.local.put(block, uploadedAt);
      return 'durable';
    } catch (error) {
      if (error instanceof BlockStoreError && error.code === 'no-space') return 'no-space';
      // The watch on the disk has told why the store takes no blocks.
      const level = error instanceof BlockStoreError && error.code === 'closed' ? 'debug' : 'error';
      this.#components.logger[level]({ err: error, block: block.id }, 'storing a block failed');
      return 'failed';
    }
  }

  /** Never rejects. `mayExist`: ask the owner first, because this node had the block already. */
  async #send(owner: Member, upload: Upload, mayExist: boolean): Promise<CopyOutcome> {
    const { uploadedAt, progress, check } = upload;
    const { id } = upload.block;
    const { pool, logger } = this.#components;
    const blockId = fromHex(id);
    try {
      if (mayExist) {
        const reply = await pool.call(owner.address, {
          $case: 'has',
          value: { blockIds: [blockId], uploadedAt },
        });
        if (reply.$case === 'has' && reply.value.present[0] === true) return 'durable';
      }
      const put = putRequest(upload.block, { blockId, replicate: false, uploadedAt });
      const options = progress === undefined ? {} : { onProgress: progress };
      const reply = await pool.call(owner.address, put, {
        lane: 'data',
        blockBytes: upload.block.length,
        onReport: check.confirm,
        ...options,
      });
      if (reply.$case === 'put') {
        check.confirm();
        return 'durable';
      }
      if (reply.$case === 'error' && reply.value.code === BlockErrorCode.NO_SPACE) return 'no-space';
      if (!(await check.decide())) return 'wrong';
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
  /** Owners that were not asked. */
  skipped = 0;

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
