import { settlesWithin } from '../../base/async.ts';
import { PARTIAL_FETCH_COST_BYTES } from '../../base/limits.ts';
import { nameOf } from '../../content/extents.ts';
import type { Extent } from '../../gen/ringfs/v1/namespace.ts';
import type { BlockName } from '../../ports/block-service.ts';
import type { FileStart } from '../../ports/whole-files.ts';
import type { VfsComponents } from './components.ts';

/** Prefetch for callers that tell what they will read. The other kinds have to guess that. */

/** A silent client may hold one of the files. Readers of the others wait no longer than this. */
const LAYOUTS_WAIT_MS = 1_000;
/** The part of the room for prefetched blocks that one call may fill. Four are under way. */
const ROOM_PART_MAX = 1 / 8;

/**
 * The blocks that are better fetched whole for a reader of all `extents`, with their lengths. Its
 * reads of their parts would cost at least half as much.
 */
export function blocksWorthFetching(extents: readonly Extent[]): Map<BlockName, number> {
  const costs = new Map<BlockName, number>();
  const worth = new Map<BlockName, number>();
  for (const extent of extents) {
    const id = nameOf(extent);
    if (id === undefined) continue;
    const cost = (costs.get(id) ?? 0) + extent.length + PARTIAL_FETCH_COST_BYTES;
    costs.set(id, cost);
    if (2 * cost >= extent.blockLength) worth.set(id, extent.blockLength);
  }
  return worth;
}

/** See `WholeFiles.prefetch`. */
export async function prefetchFiles(
  { meta, blocks, timers, logger }: Pick<VfsComponents, 'meta' | 'blocks' | 'timers' | 'logger'>,
  files: readonly FileStart[],
): Promise<void> {
  if (files.length === 0) return;
  const end = Math.max(...files.map(({ bytes }) => bytes));
  const fetch = async (): Promise<void> => {
    const extents = (await meta.firstChunks(files)).flatMap((chunk) => chunk.extents);
    let roomBytes = blocks.prefetchBytesMax * ROOM_PART_MAX;
    const ids: BlockName[] = [];
    for (const [id, length] of blocksWorthFetching(extents.filter(({ offset }) => offset < end))) {
      roomBytes -= length;
      if (roomBytes >= 0) ids.push(id);
    }
    blocks.expect(ids);
    for (const id of ids) void blocks.prefetch(id, true);
  };
  const fetched = fetch().catch((error: unknown) => logger.debug({ err: error }, 'prefetching files failed'));
  await settlesWithin(fetched, LAYOUTS_WAIT_MS, timers);
}
