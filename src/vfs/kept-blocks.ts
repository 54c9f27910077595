import type { BlockService } from '../ports/block-service.ts';
import type { KeptBlocks, MetaService } from '../ports/meta-service.ts';

/** Blocks that were put for a commit, and whose `contents` are still in memory. */
export function keptBlocks(
  { meta, blocks }: { readonly meta: Pick<MetaService, 'seenIndex'>; readonly blocks: BlockService },
  bytes: number,
  contents: () => readonly Uint8Array[],
): KeptBlocks {
  const uploadAgain = async (): Promise<number> => {
    const seen = meta.seenIndex();
    for (const data of contents()) await blocks.put(data);
    return seen;
  };
  return { bytes, contents, uploadAgain };
}
