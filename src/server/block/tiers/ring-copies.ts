import { fromHex } from '../../../base/bytes.ts';
import type { BlockId } from '../../../base/ids.ts';
import { putRequest, storedContent } from '../../../content/compressed-block.ts';
import { toPosition } from '../../../core/chord/identifiers.ts';
import type { Member } from '../../../core/chord/types.ts';
import { BlockErrorCode, type GetBlock, type GetReply } from '../../../gen/ringfs/v1/block.ts';
import type { HashedBlock } from '../../../ports/block-store.ts';
import { PeerCopies, type PeerCopiesComponents } from '../peer-copies.ts';
import type { RingDriver } from '../ring-driver.ts';
import { BlockRequestError } from '../wire.ts';

export interface RingCopiesComponents extends PeerCopiesComponents {
  readonly nodeId: string;
  readonly replicas: number;
  readonly ring: RingDriver;
  readonly signal: AbortSignal;
}

/** What tiers need of the copies of a block, on its owners. Methods throw if no ring is known. */
export class RingCopies extends PeerCopies {
  readonly #c: RingCopiesComponents;

  constructor(components: RingCopiesComponents) {
    super(components, components.signal);
    this.#c = components;
  }

  async owners(id: BlockId): Promise<readonly Member[]> {
    return (await this.#c.ring.lookup(toPosition(id), this.#c.replicas)).owners;
  }

  /** The first owner is the cache of a block in a bucket. Undefined: this node is, or it fails. */
  async forward(id: BlockId, request: GetBlock): Promise<GetReply | undefined> {
    const { nodeId, pool } = this.#c;
    const owners = await this.owners(id).catch(() => []);
    const first = owners.find((owner) => owner.nodeId === nodeId || !pool.down(owner.address));
    if (first === undefined || first.nodeId === nodeId) return undefined;
    const value = { ...request, place: undefined, forwarded: true };
    const reply = await this.call(first, { $case: 'get', value }, { lane: 'data' });
    return reply?.$case === 'get' ? reply.value : undefined;
  }

  /** Undefined: the node does not answer. */
  async has(member: Member, id: BlockId): Promise<boolean | undefined> {
    return (await this.presence(member, [id]))?.get(id);
  }

  /** A good copy from an owner. */
  async fetch(id: BlockId): Promise<HashedBlock | undefined> {
    return (await this.firstCopy(id, await this.owners(id)))?.block;
  }

  /**
   * Resolves when a majority of the owners has copies with this upload index. Throws
   * BlockRequestError.
   */
  async store(block: HashedBlock, uploadedAt: number): Promise<void> {
    const request = putRequest(storedContent(block), {
      blockId: fromHex(block.id),
      replicate: true,
      asCopies: true,
      uploadedAt,
    });
    let reason = 'no owner answers';
    for (const owner of await this.owners(block.id)) {
      const reply = await this.call(owner, request, { lane: 'data' });
      if (reply?.$case === 'put') return;
      if (reply?.$case === 'error') reason = reply.value.message;
    }
    throw new BlockRequestError(
      BlockErrorCode.NO_QUORUM,
      `a block could not go back into the ring: ${reason}`,
    );
  }
}
