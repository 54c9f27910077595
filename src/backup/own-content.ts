import { concatBytes, EMPTY_BYTES, fromHex } from '../base/bytes.ts';
import { PACKED_FILE_BYTES_MAX } from '../base/limits.ts';
import { runsOf } from '../base/runs.ts';
import type { SourceEntry } from '../client/tree/source-tree.ts';
import { fetchExtents, nameOf } from '../content/extents.ts';
import { extentsByBlock, rangeInBlock, UsedRanges, usesWholeBlock } from '../content/used-ranges.ts';
import { storedRange } from '../core/namespace/extents.ts';
import type { Chunk, Extent } from '../gen/ringfs/v1/namespace.ts';
import { BlockLost, type BlockName, type BlockReader } from '../ports/block-service.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import type { BlockSender } from './block-sender.ts';
import type { BlockSet } from './block-set.ts';
import { BLOCKS_IN_FLIGHT_MAX, GAP_BYTES_MAX } from './limits.ts';
import type { Repository } from './repository.ts';

export interface OwnContentComponents {
  readonly repository: Repository;
  readonly sender: BlockSender;
  readonly blocks: BlockReader;
  /** False: only sealed extents are copied. */
  readonly trims: boolean;
  readonly signal: AbortSignal | undefined;
}

/** A new block, and the place in it of each extent that it serves. */
interface Copy {
  readonly block: HashedBlock;
  readonly places: ReadonlyMap<Extent, number>;
}

/** Neighbours in a pack. One request brings them into the cache of blocks. */
interface Run {
  readonly id: BlockName;
  readonly offset: number;
  readonly length: number;
  cached?: Promise<void>;
}

const isJoined = ({ packable, sealed }: Extent): boolean => packable === true || sealed !== undefined;

/** Undefined if the cluster has lost a block. */
type Copying = Promise<Copy | undefined>;

/**
 * Gives the backup of a part of the tree only the bytes of its files. A pack has other files too.
 * A partly used block has removed content, or the rest of the file from which a range was copied.
 *
 * So the packable extents of a chunk become one block, and a partly used block is trimmed. A copy
 * depends only on its file. A later run thus finds it in the place, whatever the other files do.
 *
 * Sealed extents become such a block in every backup. So a cluster of any level can restore it.
 */
export class OwnContent {
  readonly #c: OwnContentComponents;
  /** For the chunk of a small file: that of the next small file of its directory. */
  readonly #next = new WeakMap<Chunk, Chunk>();
  readonly #ahead = new WeakMap<Chunk, Copying[]>();
  readonly #runs = new WeakMap<Extent, Run>();
  /** The search for a lost pack takes long, so it is not repeated for each file. */
  readonly #lost: BlockSet;

  readonly #isCopied = ({ sealed }: Extent): boolean => this.#c.trims || sealed !== undefined;

  constructor(components: OwnContentComponents) {
    this.#c = components;
    this.#lost = components.repository.index.newSet();
  }

  /** These entries will be saved in this order. Their small files are read ahead. */
  expect(entries: readonly SourceEntry[]): void {
    const small = entries.filter(({ attr }) => attr !== undefined && attr.size <= PACKED_FILE_BYTES_MAX);
    const chunks = small.flatMap(({ firstChunk }) => firstChunk ?? []);
    for (let at = 1; at < chunks.length; at++) this.#next.set(chunks[at - 1]!, chunks[at]!);
    const copied = chunks.flatMap(({ extents }) => extents).filter(this.#isCopied);
    for (const extents of extentsByBlock(copied).values()) {
      for (const { items, ...range } of runsOf(
        extents,
        (each) => rangeInBlock(storedRange(each)),
        GAP_BYTES_MAX,
      )) {
        const run = { id: nameOf(items[0]!)!, ...range };
        for (const extent of items) this.#runs.set(extent, run);
      }
    }
    if (chunks.length > 0) void this.#begin(chunks[0]!);
  }

  /** Sends the copies, and returns the extents for the backup. Undefined: a block is lost. */
  async save(chunk: Chunk): Promise<Extent[] | undefined> {
    const copying = this.#begin(chunk);
    for (let [next, left] = [this.#next.get(chunk), BLOCKS_IN_FLIGHT_MAX]; next && left > 0; left--) {
      void this.#begin(next);
      next = this.#next.get(next);
    }
    this.#ahead.delete(chunk);
    const copies = await Promise.all(copying);
    if (!copies.every((copy) => copy !== undefined)) return undefined;
    const moved = new Map<Extent, Extent>();
    for (const { block, places } of copies) {
      await this.#c.sender.made(block);
      const inCopy = { blockId: fromHex(block.id), blockLength: block.data.length, inline: EMPTY_BYTES };
      for (const [extent, blockOffset] of places) {
        // A restore joins packable blocks, which it cannot do with encrypted ones.
        const opened = extent.sealed && { sealed: undefined, packable: undefined };
        moved.set(extent, { ...extent, ...inCopy, ...opened, blockOffset });
      }
    }
    return chunk.extents.map((extent) => moved.get(extent) ?? extent);
  }

  #begin(chunk: Chunk): Copying[] {
    const begun = this.#ahead.get(chunk);
    if (begun !== undefined) return begun;
    const copied = chunk.extents.filter(this.#isCopied);
    const packable = copied.filter(isJoined);
    const others = extentsByBlock(copied.filter((extent) => !isJoined(extent)));
    const copying = [...others.values()]
      .filter((each) => !usesWholeBlock(each))
      .map((each) => this.#trim(each));
    if (packable.length > 0) copying.push(this.#join(packable));
    // `save` throws the error. The run may fail before it gets there.
    for (const each of copying) each.catch(() => undefined);
    this.#ahead.set(chunk, copying);
    return copying;
  }

  /** Inline bytes move too, because each run and each prune reads all pages. */
  async #join(extents: readonly Extent[]): Copying {
    const parts = await this.#read(extents);
    if (parts === undefined) return undefined;
    const places = new Map<Extent, number>();
    let end = 0;
    for (const extent of extents) {
      places.set(extent, end);
      end += extent.length;
    }
    const content = parts.length === 1 ? parts[0]! : concatBytes(parts);
    return { block: this.#c.repository.blockOf(content), places };
  }

  async #trim(extents: readonly Extent[]): Copying {
    const used = new UsedRanges(extents);
    const [data] = (await this.#read([{ ...extents[0]!, ...used.span }])) ?? [];
    if (data === undefined) return undefined;
    return {
      block: this.#c.repository.blockOf(used.trim(data, used.span.blockOffset)),
      places: new Map(extents.map((extent) => [extent, used.placeOf(extent)])),
    };
  }

  async #read(extents: readonly Extent[]): Promise<Uint8Array[] | undefined> {
    if (this.#lost.size > 0 && extents.some(({ blockId }) => this.#lost.has(blockId))) return undefined;
    const { blocks, signal } = this.#c;
    try {
      for (const extent of extents) {
        const run = this.#runs.get(extent);
        if (run === undefined) continue;
        run.cached ??= blocks.read(run.id, run, signal).then(() => undefined);
        await run.cached;
      }
      return (await fetchExtents(this.#c, extents, signal)).map(({ data }) => data);
    } catch (error) {
      if (!(error instanceof BlockLost)) throw error;
      this.#lost.add(error.id);
      return undefined;
    }
  }
}
