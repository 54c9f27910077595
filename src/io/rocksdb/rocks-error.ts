import { FsError } from '../../base/errno.ts';

/** A store that cannot be opened or trusted. The message says what to do. */
export class StoreUnusableError extends Error {
  override readonly name = 'StoreUnusableError';
  /** True if the files are damaged, false if another process uses them. */
  readonly damaged: boolean;

  constructor(message: string, options: { readonly damaged: boolean; readonly cause?: unknown }) {
    super(message, { cause: options.cause });
    this.damaged = options.damaged;
  }
}

export function inUseError(directory: string, cause?: unknown): StoreUnusableError {
  return new StoreUnusableError(`data directory ${directory} is in use by another process`, {
    damaged: false,
    cause,
  });
}

const NO_SPACE = /no space left|ENOSPC|disk quota exceeded/i;
const LOCKED = /lock .*(resource temporarily unavailable|no locks available)|LOCK: already held/i;
const CORRUPT = /corruption|checksum mismatch|not an sstable|missing files|MANIFEST-\d+: no such file/i;

/** The process lacks a right or a resource. The store and its disk may be sound. */
const ENVIRONMENT =
  /permission denied|not permitted|too many open files|cannot allocate memory|out of memory/i;

/** What an error of a store says about it. Undefined if the cause lies elsewhere. */
export function storeFaultOf(error: unknown): 'damaged' | 'disk' | undefined {
  if (error instanceof StoreUnusableError) return error.damaged ? 'damaged' : undefined;
  const isOfDisk =
    error instanceof FsError ? error.code === 'EIO' : (error as NodeJS.ErrnoException).syscall !== undefined;
  return isOfDisk && !ENVIRONMENT.test((error as Error).message) ? 'disk' : undefined;
}

/** Maps an error of RocksDB by its text, because it has nothing else. */
export function mapRocksError(thrown: unknown, directory: string): Error {
  const text = thrown instanceof Error ? thrown.message : String(thrown);
  if (NO_SPACE.test(text)) return new FsError('ENOSPC', `${directory}: ${text}`, { cause: thrown });
  if (LOCKED.test(text)) return inUseError(directory, thrown);
  if (CORRUPT.test(text)) {
    return new StoreUnusableError(`data directory ${directory} is corrupt (${text}): check the disk`, {
      damaged: true,
      cause: thrown,
    });
  }
  return new FsError('EIO', `${directory}: ${text}`, { cause: thrown });
}
