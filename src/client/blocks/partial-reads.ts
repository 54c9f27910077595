import type { Buffers } from '../../base/buffer-pool.ts';
import { EMPTY_BYTES, fromHex } from '../../base/bytes.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import { BLOCK_LEAF_BYTES } from '../../base/limits.ts';
import { Pins } from '../../base/pins.ts';
import { blockWith, matchesHashes, provesBlock } from '../../content/block-hash.ts';
import type { GetReply } from '../../gen/ringfs/v1/block.ts';
import { type BlockName, type BlockRange, idOfName } from '../../ports/block-service.ts';
import type { DecodedLeaves, ReceivedLeaves } from '../../ports/block-workers.ts';
import type { BlockCache } from './block-cache.ts';
import type { Fetched } from './block-get.ts';
import { type LeafSpan, leavesOf, PartialBlock } from './partial-block.ts';
import type { CheckedLeaves, Question } from './question.ts';

export interface PartialReadsComponents {
  readonly cache: BlockCache;
  readonly buffers: Buffers;
  /** The caller holds the content. Throws FsError EIO, ETIMEDOUT. */
  readonly fetch: (name: BlockName, question: Question<CheckedLeaves>) => Promise<Fetched<CheckedLeaves>>;
  /** See `BlockWorkers.decode`. */
  readonly decode: (name: BlockName, leaves: ReceivedLeaves) => Promise<DecodedLeaves | undefined>;
  /** Called for a block of which so much is read that it should be fetched whole. */
  readonly onHot: (id: BlockName) => void;
}

interface Flight {
  readonly fetched: Promise<Fetched<CheckedLeaves>>;
  /** The last reader releases the content. */
  readers: number;
}

/** Reads parts of blocks. Fetches only the leaves that the cache lacks. */
export class PartialReads {
  readonly #c: PartialReadsComponents;
  /** Concurrent reads of the same leaves share one fetch. */
  readonly #flights = new Map<string, Flight>();

  constructor(components: PartialReadsComponents) {
    this.#c = components;
  }

  /** Undefined if the cache lacks a leaf. */
  peek(id: BlockName, range: BlockRange, pins?: Pins): Uint8Array | undefined {
    const { cache } = this.#c;
    const known = cache.partial(id);
    if (known === undefined || known.missing(leavesOf(range)) !== undefined) return undefined;
    cache.hits++;
    return this.#slice(known, range, pins);
  }

  /** For a range that `peek` lacks. Throws as `fetch` does. */
  async read(id: BlockName, range: BlockRange, pins?: Pins): Promise<Uint8Array> {
    const { cache, buffers, fetch, onHot } = this.#c;
    const known = cache.partial(id);
    const wanted = leavesOf(range);
    const span = known?.missing(wanted) ?? wanted;
    const { first, count } = span;
    const key = `${id}/${first}/${count}`;
    const flight = getOrInsert(this.#flights, key, () => ({
      readers: 0,
      fetched: fetch(id, {
        id: idOfName(id),
        request: {
          blockId: fromHex(idOfName(id)),
          leaves: { first, count, withHashes: known === undefined },
        },
        check: (reply) => this.#checked(id, span, reply, known),
      }),
    }));
    flight.readers++;
    // The cache may drop the known leaves during the fetch.
    let block = known;
    block?.hold();
    try {
      const { length, leafHashes, content } = (await flight.fetched).content;
      // Another fetch may have brought other leaves in the meantime.
      block ??= this.#heldBlock(id, length, leafHashes);
      block.add(first, content);
      if (content.length === length) cache.put(id, content);
      else cache.putPartial(id, block);
      if (--flight.readers === 0) buffers.release(content);
      if (block.isHot && !cache.has(id)) onHot(id);
      return this.#slice(block, range, pins);
    } finally {
      if (this.#flights.get(key) === flight) this.#flights.delete(key);
      block?.release();
    }
  }

  #heldBlock(id: BlockName, length: number, leafHashes: Uint8Array): PartialBlock {
    const cached = this.#c.cache.partial(id);
    cached?.hold();
    return cached ?? new PartialBlock(length, leafHashes, this.#c.buffers);
  }

  #slice(block: PartialBlock, range: BlockRange, pins: Pins | undefined): Uint8Array {
    const view = block.slice(range);
    Pins.add(pins, this.#c.buffers, view);
    return view;
  }

  /** Undefined if the answer does not have exactly these leaves of this block. */
  async #checked(
    name: BlockName,
    { first, count }: LeafSpan,
    reply: GetReply,
    known: PartialBlock | undefined,
  ): Promise<CheckedLeaves | undefined> {
    // The hashes are copied, because they share the buffer that `decode` may take away.
    const { length, leafHashes } = known ?? {
      length: reply.length ?? 0,
      leafHashes: new Uint8Array(reply.leafHashes ?? EMPTY_BYTES),
    };
    const id = idOfName(name);
    const decoded = await this.#c.decode(name, { bytes: reply.data, length: reply.data.length, first });
    if (decoded === undefined) return undefined;
    const { data, hashes, content } = decoded;
    if (length <= BLOCK_LEAF_BYTES) {
      const isWhole = blockWith(data, hashes).id === id;
      return isWhole ? { first, length: data.length, leafHashes: EMPTY_BYTES, data, content } : undefined;
    }
    if (known === undefined && !provesBlock(id, length, leafHashes)) return undefined;
    const end = Math.min(length, (first + count) * BLOCK_LEAF_BYTES);
    if (data.length !== end - first * BLOCK_LEAF_BYTES) return undefined;
    return matchesHashes(leafHashes, first, hashes)
      ? { first, length, leafHashes, data, content }
      : undefined;
  }
}
