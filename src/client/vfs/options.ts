import type { Ino } from '../../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX, EXTENTS_PER_WINDOW_MAX, INLINE_BYTES_MAX } from '../../base/limits.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import {
  VFS_CLOSE_TIMEOUT_MS,
  VFS_COMMIT_BYTES_MIN,
  VFS_DIRTY_BYTES_MAX,
  VFS_INLINE_BYTES_PER_CHUNK_MAX,
  VFS_PUTS_PER_INODE_MAX,
  VFS_READ_AHEAD_BLOCKS_MAX,
  VFS_RETRY_DELAY_MS_MIN,
  VFS_WRITE_BACK_DELAY_MS,
} from './limits.ts';

/** Tuning of a mount. Tests set small sizes, so that every boundary is reached. */
export interface VfsOptions {
  /** The directory that ROOT_INO stands for. Default: the root of the metadata service. */
  readonly root?: Ino | undefined;
  /** Owner of all new files. This only saves programs an error: the leader refuses others. */
  readonly owner?:
    | { readonly uid: number; readonly gid: number; readonly groups?: readonly number[] | undefined }
    | undefined;
  /** The present rights of the key of a mount. With them, refused data gets a conflict copy. */
  readonly mountRights?: (() => ClientRights | undefined) | undefined;
  /** As in MetaClientOptions. */
  readonly isHard?: (() => boolean) | undefined;
  /** While it returns true, written data is flushed without the write-back delay. */
  readonly isPrompt?: (() => boolean) | undefined;
  /** Beyond so many inodes, the kernel is asked to forget the oldest. Default: no limit. */
  readonly kernelInodesMax?: number | undefined;
  /** Whether reads move access times now. Each batch asks it. Default: they never do. */
  readonly notesReads?: (() => boolean) | undefined;
  /** Largest block. Also the width of the windows that compaction rewrites. */
  readonly blockSizeBytes: number;
  readonly inlineBytesMax: number;
  readonly inlineBytesPerChunkMax: number;
  readonly extentsPerWindowMax: number;
  /** Default: what the level of the cluster allows, less VFS_ROW_SPARE_EXTENTS. */
  readonly extentsPerRowMax?: number | undefined;
  readonly dirtyBytesMax: number;
  readonly commitBytesMin: number;
  readonly putsPerInodeMax: number;
  readonly readAheadBlocksMax: number;
  readonly writeBackDelayMs: number;
  readonly retryDelayMs: number;
  readonly closeTimeoutMs: number;
}

export const DEFAULT_VFS_OPTIONS: VfsOptions = {
  blockSizeBytes: BLOCK_SIZE_BYTES_MAX,
  inlineBytesMax: INLINE_BYTES_MAX,
  inlineBytesPerChunkMax: VFS_INLINE_BYTES_PER_CHUNK_MAX,
  extentsPerWindowMax: EXTENTS_PER_WINDOW_MAX,
  dirtyBytesMax: VFS_DIRTY_BYTES_MAX,
  commitBytesMin: VFS_COMMIT_BYTES_MIN,
  putsPerInodeMax: VFS_PUTS_PER_INODE_MAX,
  readAheadBlocksMax: VFS_READ_AHEAD_BLOCKS_MAX,
  writeBackDelayMs: VFS_WRITE_BACK_DELAY_MS,
  retryDelayMs: VFS_RETRY_DELAY_MS_MIN,
  closeTimeoutMs: VFS_CLOSE_TIMEOUT_MS,
};
