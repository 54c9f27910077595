import { forEachLimited } from '../base/async.ts';
import type { BlockId } from '../base/ids.ts';
import { isDirectory } from '../base/posix.ts';
import type { BackupPage } from '../gen/ringfs/v1/backup.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import { DamageError } from './backup-error.ts';
import { BLOCKS_IN_FLIGHT_MAX } from './limits.ts';
import { idOf, type Repository } from './repository.ts';

export interface Reach {
  /** Of content and of pages. */
  readonly blocks: ReadonlySet<BlockId>;
  /** Pages that could not be read. What is below them is unknown. */
  readonly lostPages: ReadonlySet<BlockId>;
  /**
   * The files that may have several names. An entry that was taken over from an earlier backup
   * does not know of a later link, but the entry of that link does.
   */
  readonly linked: ReadonlySet<number>;
}

/** All that is below these pages. It reads each page once. Throws ObjectStoreError. */
export async function reachOf(
  repository: Repository,
  tops: readonly Uint8Array[],
  signal?: AbortSignal,
  onExtent?: (extent: Extent) => void,
): Promise<Reach> {
  const blocks = new Set<BlockId>();
  const lostPages = new Set<BlockId>();
  const linked = new Set<number>();
  // A file may have the bytes of a page as its content, so `blocks` does not tell what was read.
  const pages = new Set(tops.map(idOf));
  const todo = [...pages];
  const note = ({ entries, extents }: BackupPage): void => {
    for (const extent of extents) {
      if (extent.blockId.length > 0) blocks.add(idOf(extent.blockId));
      onExtent?.(extent);
    }
    for (const entry of entries) {
      if (!isDirectory(entry.attr!) && entry.attr!.nlink > 1) linked.add(entry.attr!.ino);
      if (entry.last !== undefined) note({ ...entry.last, entries: [] });
      for (const id of entry.pages.map(idOf)) {
        if (!pages.has(id)) todo.push(id);
        pages.add(id);
      }
    }
  };
  while (todo.length > 0) {
    await forEachLimited(todo.splice(0), BLOCKS_IN_FLIGHT_MAX, async (id) => {
      signal?.throwIfAborted();
      blocks.add(id);
      await repository.page(id).then(note, (error: unknown) => {
        if (!(error instanceof DamageError)) throw error;
        lostPages.add(id);
      });
    });
  }
  return { blocks, lostPages, linked };
}
