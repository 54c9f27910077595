import { concatBytes, fromHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { PACKED_FILE_BYTES_MAX } from '../base/limits.ts';
import { PACK_BYTES_MAX } from '../client/limits.ts';
import { hashBlock } from '../content/block-hash.ts';
import { usesWholeBlock } from '../content/used-ranges.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import type { HashedBlock } from '../ports/block-store.ts';

/**
 * The backup of a part of the tree has a block for each small file. A restore joins these blocks to
 * packs again, because a put costs a sync on each owner. See docs/internals/packs.md.
 */

/** Whether the block of these extents of one file is all of a small file, and may join a pack. */
export const isLoose = (extents: readonly Extent[]): boolean =>
  extents[0]!.blockLength <= PACKED_FILE_BYTES_MAX &&
  extents.every(({ packable }) => packable === true) &&
  usesWholeBlock(extents);

export interface Packs {
  readonly blocks: HashedBlock[];
  /** Where each of the loose blocks begins. */
  readonly places: Map<BlockId, Pick<Extent, 'blockId' | 'blockOffset' | 'blockLength'>>;
}

export function packsOf(loose: readonly HashedBlock[]): Packs {
  const packs: Packs = { blocks: [], places: new Map() };
  let [members, bytes] = [[] as HashedBlock[], 0];
  const close = (): void => {
    const pack = hashBlock(concatBytes(members.map(({ data }) => data)));
    const blockId = fromHex(pack.id);
    let blockOffset = 0;
    for (const { id, data } of members) {
      packs.places.set(id, { blockId, blockOffset, blockLength: bytes });
      blockOffset += data.length;
    }
    packs.blocks.push(pack);
    [members, bytes] = [[], 0];
  };
  for (const block of loose) {
    if (bytes + block.data.length > PACK_BYTES_MAX) close();
    members.push(block);
    bytes += block.data.length;
  }
  if (members.length > 0) close();
  return packs;
}
