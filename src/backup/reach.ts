import { TaskGroup } from '../base/async.ts';
import { isDirectory } from '../base/posix.ts';
import type { BackupPage } from '../gen/ringfs/v1/backup.ts';
import type { Attr, Extent } from '../gen/ringfs/v1/namespace.ts';
import { DamageError } from './backup-error.ts';
import type { BlockSet } from './block-set.ts';
import { BLOCKS_IN_FLIGHT_MAX } from './limits.ts';
import type { Repository } from './repository.ts';
import { Words } from './scratch/scratch.ts';

export interface Reach {
  /** Of content and of pages. */
  readonly blocks: BlockSet;
  /** Pages that could not be read. What is below them is unknown. */
  readonly lostPages: BlockSet;
}

export interface ReachListeners {
  readonly onExtent?: ((extent: Extent) => void) | undefined;
  /**
   * Gets the files that may have several names. An entry that was taken over from an earlier backup
   * does not know of a later link, but the entry of that link does.
   */
  readonly onLinked?: (attr: Attr) => void;
}

/** All that is below these pages. It reads each page once. Throws ObjectStoreError. */
export async function reachOf(
  repository: Repository,
  tops: readonly Uint8Array[],
  signal?: AbortSignal,
  { onExtent, onLinked }: ReachListeners = {},
): Promise<Reach> {
  const { index } = repository;
  const { listings } = index;
  // A file may have the bytes of a page as its content, so `blocks` does not tell what was read.
  const [blocks, pages, lostPages] = [index.newSet(), index.newSet(), index.newSet()];
  /** The numbers of `pages`, in the order in which they were found. */
  const queue = new Words(listings.scratch);
  const notePage = (id: Uint8Array): void => {
    const number = listings.numberFor(id);
    if (pages.numbers.add(number)) queue.set(pages.size - 1, number);
  };
  const note = ({ entries, extents }: BackupPage): void => {
    for (const extent of extents) {
      if (extent.blockId.length > 0) blocks.add(extent.blockId);
      onExtent?.(extent);
    }
    for (const entry of entries) {
      if (!isDirectory(entry.attr!) && entry.attr!.nlink > 1) onLinked?.(entry.attr!);
      if (entry.last !== undefined) note({ ...entry.last, entries: [] });
      entry.pages.forEach(notePage);
    }
  };
  const read = async (number: number): Promise<void> => {
    signal?.throwIfAborted();
    blocks.numbers.add(number);
    await repository.page(listings.idAt(number)).then(note, (error: unknown) => {
      if (!(error instanceof DamageError)) throw error;
      lostPages.numbers.add(number);
    });
  };
  tops.forEach(notePage);
  const reads = new TaskGroup(BLOCKS_IN_FLIGHT_MAX);
  for (let at = 0; at < pages.size; ) {
    const mine = at++;
    await reads.start(() => read(queue.get(mine)));
    if (at === pages.size) await reads.finish();
  }
  return { blocks, lostPages };
}
