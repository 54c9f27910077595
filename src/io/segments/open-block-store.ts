import path from 'node:path';
import { sharedCalls } from '../../base/async.ts';
import type { BlockStore } from '../../ports/block-store.ts';
import { PoolShare } from '../os/pool-share.ts';
import { openDerivedKv } from '../rocksdb/derived-kv.ts';
import type { SegmentFile, SegmentFiles } from './files.ts';
import { localSegmentFiles } from './files.ts';
import { openSegmentStore, type SegmentStoreComponents, type SegmentStoreOptions } from './segment-store.ts';

export interface BlockStoreComponents
  extends Pick<
    SegmentStoreComponents,
    'timers' | 'random' | 'logger' | 'waits' | 'workers' | 'signal' | 'onRebuilt'
  > {
  /** Called when the index is damaged, or names a deleted segment. The next opening mends it. */
  readonly onIndexDamaged: (reason: string) => void;
  /** The threads of the disk. Default: a share for this store alone. */
  readonly share?: PoolShare;
}

/**
 * Opens the segments in `directory` and their index. Throws BlockStoreError, StoreUnusableError.
 */
export async function openBlockStore(
  directory: string,
  components: BlockStoreComponents,
  options: SegmentStoreOptions,
): Promise<BlockStore> {
  const first = await attempt(directory, components, options);
  if (!(first instanceof Error)) return first;
  // The index was found damaged while it was read. The second attempt begins with an empty one.
  const second = await attempt(directory, components, options);
  if (second instanceof Error) throw second;
  return second;
}

/** Resolves with an error if the index is damaged. The next attempt begins with an empty one. */
async function attempt(
  directory: string,
  { onIndexDamaged, share = new PoolShare(), ...components }: BlockStoreComponents,
  options: SegmentStoreOptions,
): Promise<BlockStore | Error> {
  let damaged = false;
  let open = false;
  const kv = await openDerivedKv(path.join(directory, 'index'), {
    logger: components.logger,
    onDamaged: (reason) => {
      damaged = true;
      if (open) onIndexDamaged(reason);
    },
  });
  try {
    const onLost = (reason: string): void => (open ? onIndexDamaged(reason) : undefined);
    const files = filesInShare(localSegmentFiles(directory, onLost), share);
    const noteDamage = (reason: string): Promise<void> => kv.noteDamage(reason);
    const store = await openSegmentStore({ ...components, files, kv, onIndexDamaged: noteDamage }, options);
    open = true;
    await kv.opened();
    // The background count of the entries may have met damage before `open` was set.
    if (damaged) onIndexDamaged('damage was found while the store was opened');
    return store;
  } catch (error) {
    await kv.close();
    if (!damaged) throw error;
    return error as Error;
  }
}

/** The same files. Those of their calls that can be many at a time wait for a thread of `share`. */
export function filesInShare(files: SegmentFiles, { reads, writes }: PoolShare): SegmentFiles {
  const inShare = (file: SegmentFile): SegmentFile => ({
    ...file,
    read: (into, offset) => reads.run(() => file.read(into, offset)),
    write: (parts, offset) => writes.run(() => file.write(parts, offset)),
  });
  return {
    ...files,
    create: async (segment) => inShare(await files.create(segment)),
    open: async (segment, mode) => inShare(await reads.run(() => files.open(segment, mode))),
    // These must not wait behind the reads of clients, because a report waits for them.
    space: sharedCalls(() => files.space()),
    quarantined: sharedCalls(() => files.quarantined()),
  };
}
