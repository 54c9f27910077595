import { fromHex } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import { decodeBlock } from '../../content/block-coding.ts';
import { receivedContent } from '../../content/compressed-block.ts';
import type { BlockNodePool, NodeCallOptions } from '../../content/ring/block-node-pool.ts';
import type { Member } from '../../core/chord/types.ts';
import type { RangeDigest } from '../../gen/ringfs/v1/block.ts';
import type { ReplyBody, RequestBody } from '../../ports/block-messages.ts';
import type { HashedBlock, IdRange } from '../../ports/block-store.ts';
import type { BlockWorkers } from '../../ports/block-workers.ts';
import type { Logger } from '../../ports/logger.ts';

export interface PeerCopiesComponents {
  readonly pool: BlockNodePool;
  readonly workers: BlockWorkers;
  readonly logger: Logger;
}

/** For each block, whether a node has it. Undefined if the node does not answer. */
export type Presence = ReadonlyMap<BlockId, boolean> | undefined;

/** Asks other nodes about their copies, for background work. A silent node is no error. */
export class PeerCopies {
  readonly #c: PeerCopiesComponents;
  readonly #signal: AbortSignal;

  constructor(components: PeerCopiesComponents, signal: AbortSignal) {
    this.#c = components;
    this.#signal = signal;
  }

  /** Undefined: the node does not answer. */
  call(member: Member, body: RequestBody, options?: NodeCallOptions): Promise<ReplyBody | undefined> {
    const { pool, logger } = this.#c;
    return pool.call(member.address, body, { ...options, signal: this.#signal }).catch((err: unknown) => {
      logger.debug({ err, to: member.nodeId, request: body.$case }, 'a block node did not answer');
      return undefined;
    });
  }

  async presence(member: Member, ids: readonly BlockId[]): Promise<Presence> {
    const reply = await this.call(member, { $case: 'has', value: { blockIds: ids.map(fromHex) } });
    if (reply?.$case !== 'has' || reply.value.present.length !== ids.length) return undefined;
    return new Map(ids.map((id, i) => [id, reply.value.present[i]!]));
  }

  /** Undefined if the node does not answer, or is of release 0.4. */
  async digests(member: Member, ranges: readonly IdRange[]): Promise<readonly RangeDigest[] | undefined> {
    const wire = ranges.map(({ after = '', until = '' }) => ({
      after: fromHex(after),
      until: fromHex(until),
    }));
    const reply = await this.call(member, { $case: 'digests', value: { ranges: wire } });
    return reply?.$case === 'digests' && reply.value.digests.length === ranges.length
      ? reply.value.digests
      : undefined;
  }

  /** The first good copy from one of these nodes. */
  async firstCopy(
    id: BlockId,
    nodes: readonly Member[],
  ): Promise<{ block: HashedBlock; uploadedAt: number } | undefined> {
    for (const member of nodes) {
      const value = { blockId: fromHex(id), withUploadedAt: true, compressed: true };
      const reply = await this.call(member, { $case: 'get', value }, { lane: 'data' });
      if (reply?.$case !== 'get') continue;
      const block = await decodeBlock(this.#c.workers, receivedContent(reply.value));
      if (block?.id === id) return { block, uploadedAt: reply.value.uploadedAt ?? 0 };
    }
    return undefined;
  }
}
