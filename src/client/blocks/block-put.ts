import { assert } from '../../base/assert.ts';
import { Backoff } from '../../base/backoff.ts';
import { fromHex } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import type { BlockId } from '../../base/ids.ts';
import { CALL_SILENCE_MS } from '../../base/limits.ts';
import type { Random } from '../../base/random.ts';
import { putRequest, storedContent, withCompressed } from '../../content/compressed-block.ts';
import type { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import { BlockErrorCode } from '../../gen/ringfs/v1/block.ts';
import type { EncodedBlock } from '../../ports/block-workers.ts';
import type { Logger } from '../../ports/logger.ts';
import { RpcError } from '../../ports/rpc.ts';
import type { Deadline } from '../deadline.ts';
import { CLIENT_BACKOFF_MS_MAX, CLIENT_BACKOFF_MS_MIN } from '../limits.ts';
import type { RingCache } from './ring-cache.ts';

export interface BlockPutComponents {
  readonly pool: BlockNodePool;
  readonly ring: RingCache;
  readonly random: Random;
  readonly logger: Logger;
  /** See `MetaService.seenIndex`. */
  readonly seenIndex: () => number;
}

/** `moved`: the node does not own the block any more. */
type Attempt =
  | { readonly type: 'stored' }
  | { readonly type: 'moved' | 'full' | 'failed'; readonly cause: unknown };

/**
 * The block of one put. An attempt may give its bytes to a worker. The next one encodes it again.
 */
export class OutgoingBlock {
  readonly id: BlockId;
  readonly #encode: () => Promise<EncodedBlock>;
  #block: EncodedBlock;

  constructor(block: EncodedBlock, encode: () => Promise<EncodedBlock>) {
    this.id = block.id;
    this.#block = block;
    this.#encode = encode;
  }

  async forAttempt(): Promise<EncodedBlock> {
    const isGivenAway = this.#block.bytes.length === 0 && this.#block.length > 0;
    if (isGivenAway) this.#block = await this.#encode();
    assert(this.#block.id === this.id, 'the content of a put does not change');
    const block = this.#block;
    // After a failure, the connection of this attempt may still be sending the bytes.
    this.#block = { ...block, ownsBytes: false };
    return block;
  }
}

/** Stores blocks. One owner takes the block and forwards it to the others. */
export class BlockPut {
  readonly #c: BlockPutComponents;
  retries = 0;

  constructor(components: BlockPutComponents) {
    this.#c = components;
  }

  /**
   * Resolves when a majority of the owners has the block durably. Throws FsError ENOSPC, EIO,
   * EINTR, ETIMEDOUT.
   */
  async store(block: OutgoingBlock, deadline: Deadline): Promise<void> {
    const { id } = block;
    const backoff = new Backoff(this.#c.random, {
      minMs: CLIENT_BACKOFF_MS_MIN,
      maxMs: CLIENT_BACKOFF_MS_MAX,
    });
    // Ends at the deadline.
    for (;;) {
      const attempt = await this.#storeAtOwners(block, deadline);
      if (attempt.type === 'stored') return;
      if (attempt.type === 'full') {
        throw new FsError('ENOSPC', 'block nodes are full', { cause: attempt.cause });
      }
      this.retries++;
      this.#c.ring.forget(id);
      this.#c.logger.debug({ block: id, err: attempt.cause, outcome: attempt.type }, 'block not stored yet');
      await deadline.sleep(backoff.nextMs(), attempt.cause);
    }
  }

  /** Sends a copy to one node that lacks it or has a bad one. Throws RpcError, FsError. */
  async repair(address: string, key: Uint8Array, data: Uint8Array): Promise<void> {
    // A file refers to the block now. With the current index, the copy survives all deletions that
    // were decided before.
    const rest = { blockId: key, replicate: false, uploadedAt: this.#c.seenIndex() };
    const reply = await this.#c.pool.call(address, putRequest(storedContent(withCompressed(data)), rest));
    if (reply.$case === 'put') return;
    throw new FsError('EIO', reply.$case === 'error' ? reply.value.message : `answered with ${reply.$case}`);
  }

  /**
   * Tries the owners in turn, the living ones first. Returns `full` only if all owners are full.
   */
  async #storeAtOwners(block: OutgoingBlock, deadline: Deadline): Promise<Attempt> {
    const key = fromHex(block.id);
    let owners: readonly string[];
    try {
      owners = await this.#c.ring.owners(block.id, key, deadline);
    } catch (error) {
      if (error instanceof RpcError) return { type: 'failed', cause: error };
      throw error;
    }
    const up = owners.filter((o) => !this.#c.pool.down(o));
    const down = owners.filter((o) => this.#c.pool.down(o));
    let last: Attempt = { type: 'failed', cause: undefined };
    let full: Attempt | undefined;
    for (const owner of [...up, ...down]) {
      deadline.check(last.cause);
      const attempt = await this.#storeAt(owner, key, await block.forAttempt(), deadline);
      if (attempt.type === 'stored' || attempt.type === 'moved') return attempt;
      if (attempt.type === 'full') full = attempt;
      else last = attempt;
    }
    return last.cause === undefined && full !== undefined ? full : last;
  }

  async #storeAt(owner: string, key: Uint8Array, block: EncodedBlock, deadline: Deadline): Promise<Attempt> {
    const rest = { blockId: key, replicate: true, uploadedAt: this.#c.seenIndex() };
    try {
      const reply = await this.#c.pool.call(owner, putRequest(block, rest), {
        ...deadline.callOptions(CALL_SILENCE_MS),
        blockBytes: block.bytes.length,
        givesBuffer: block.ownsBytes,
      });
      if (reply.$case === 'put') return { type: 'stored' };
      if (reply.$case !== 'error') throw new FsError('EIO', `a put answered with ${reply.$case}`);
      return refusal(owner, reply.value.code, reply.value.message);
    } catch (error) {
      if (deadline.signal?.aborted) throw deadline.interrupted();
      if (error instanceof RpcError && error.code === 'protocol') {
        throw new FsError('EIO', 'the block could not be sent', { cause: error });
      }
      if (error instanceof RpcError) return { type: 'failed', cause: error };
      throw error;
    }
  }
}

function refusal(owner: string, code: BlockErrorCode, message: string): Attempt {
  const cause = new Error(`${owner}: ${message}`);
  switch (code) {
    case BlockErrorCode.NO_SPACE:
      return { type: 'full', cause };
    case BlockErrorCode.NOT_OWNER:
      return { type: 'moved', cause };
    case BlockErrorCode.INVALID:
    case BlockErrorCode.WRONG_CLUSTER:
      throw new FsError('EIO', 'a block node refuses the block', { cause });
    default:
      return { type: 'failed', cause };
  }
}
