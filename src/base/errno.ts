/** Linux errno numbers (errno(3), asm-generic/errno.h). */
export const ERRNO = {
  EPERM: 1,
  ENOENT: 2,
  EINTR: 4,
  EIO: 5,
  ENXIO: 6,
  E2BIG: 7,
  EBADF: 9,
  EAGAIN: 11,
  ENOMEM: 12,
  EACCES: 13,
  EBUSY: 16,
  EEXIST: 17,
  EXDEV: 18,
  ENODEV: 19,
  ENOTDIR: 20,
  EISDIR: 21,
  EINVAL: 22,
  ENFILE: 23,
  EMFILE: 24,
  ENOTTY: 25,
  ETXTBSY: 26,
  EFBIG: 27,
  ENOSPC: 28,
  EROFS: 30,
  EMLINK: 31,
  EPIPE: 32,
  ERANGE: 34,
  EDEADLK: 35,
  ENAMETOOLONG: 36,
  ENOLCK: 37,
  ENOSYS: 38,
  ENOTEMPTY: 39,
  ELOOP: 40,
  ENODATA: 61,
  EPROTO: 71,
  EOVERFLOW: 75,
  EOPNOTSUPP: 95,
  ETIMEDOUT: 110,
  ESTALE: 116,
  EDQUOT: 122,
} as const;

export type ErrnoName = keyof typeof ERRNO;

const NAME_BY_NUMBER = new Map<number, ErrnoName>(
  (Object.entries(ERRNO) as [ErrnoName, number][]).map(([name, number]) => [number, name]),
);

/** The name of an errno number. Unknown numbers are EIO, like all unknown failures. */
export function errnoName(number: number): ErrnoName {
  return NAME_BY_NUMBER.get(number) ?? 'EIO';
}

/** What each errno means, for errors without a detail. */
const MEANING: Readonly<Record<ErrnoName, string>> = {
  EPERM: 'this is not permitted',
  ENOENT: 'there is no such file or directory',
  EINTR: 'the operation was interrupted',
  EIO: 'the file system failed',
  ENXIO: 'there is no data at or after this offset',
  E2BIG: 'the value is too long',
  EBADF: 'the file is not open for this operation',
  EAGAIN: 'it is not possible at the moment; try again',
  ENOMEM: 'there is not enough memory',
  EACCES: 'permission denied',
  EBUSY: 'it is in use',
  EEXIST: 'the name exists already',
  EXDEV: 'the two places belong to different file systems',
  ENODEV: 'there is no such device',
  ENOTDIR: 'a part of the path is not a directory',
  EISDIR: 'it is a directory',
  EINVAL: 'an argument is invalid',
  ENFILE: 'too many files are open in the system',
  EMFILE: 'too many files are open in this process',
  ENOTTY: 'the file does not support this request',
  ETXTBSY: 'the program is running',
  EFBIG: 'the file would be too large; the limit is 1 PiB',
  ENOSPC: 'there is no space left',
  EROFS: 'the file system is read-only',
  EMLINK: 'the limit is 65,000 names of a file, and 64,998 subdirectories of a directory',
  EPIPE: 'the other end is closed',
  ERANGE: 'the value is out of range',
  EDEADLK: 'the lock would cause a deadlock',
  ENAMETOOLONG: 'a name is longer than 255 bytes',
  ENOLCK: 'there are too many locks',
  ENOSYS: 'the operation does not exist',
  ENOTEMPTY: 'the directory is not empty',
  ELOOP: 'too many symbolic links in the path',
  ENODATA: 'there is no such attribute',
  EPROTO: 'the answer was not understood',
  EOVERFLOW: 'the value is too large',
  EOPNOTSUPP: 'the operation is not supported',
  ETIMEDOUT: 'the cluster did not answer in time; the change may or may not have been made',
  ESTALE: 'the file was removed meanwhile',
  EDQUOT: 'the quota is used up',
};

/** Expected answers to ordinary requests. A stack trace would cost more than the request itself. */
const WITHOUT_TRACE: ReadonlySet<ErrnoName> = new Set(['ENOENT', 'ENODATA', 'EEXIST', 'EAGAIN']);

/**
 * A failure that the file system reports to the application. It has an errno, and a cause for the
 * log. Expected answers have no stack trace.
 */
export class FsError extends Error {
  override readonly name = 'FsError';
  readonly code: ErrnoName;
  /** What happened, without the code and the path. */
  readonly reason: string;
  /** The path that the failed call was given. Absent for calls without one. */
  declare readonly path?: string;

  constructor(code: ErrnoName, detail?: string, options: { cause?: unknown; path?: string } = {}) {
    const { cause, path } = options;
    const frames = Error.stackTraceLimit;
    if (WITHOUT_TRACE.has(code)) Error.stackTraceLimit = 0;
    const reason = detail ?? MEANING[code];
    const message = `${code}: ${reason}`;
    super(path === undefined ? message : `${message}, '${path}'`, cause === undefined ? {} : { cause });
    Error.stackTraceLimit = frames;
    this.code = code;
    this.reason = reason;
    if (path !== undefined) this.path = path;
  }

  /**
   * The same failure with the path of the call. Errors are shared between callers, hence a copy.
   */
  at(path: string): FsError {
    return new FsError(this.code, this.reason, { cause: this.cause, path });
  }

  get errno(): number {
    return ERRNO[this.code];
  }
}

/**
 * Converts any thrown value into an FsError. An unknown one becomes EIO, with the original as its
 * cause.
 */
export function asFsError(thrown: unknown): FsError {
  if (thrown instanceof FsError) return thrown;
  const detail = thrown instanceof Error ? thrown.message : String(thrown);
  return new FsError('EIO', detail, { cause: thrown });
}

/** A test for an FsError with one of these codes. */
export const hasCode =
  (...codes: readonly ErrnoName[]) =>
  (error: unknown): boolean =>
    error instanceof FsError && codes.includes(error.code);

/** For `catch`: these errors become undefined, and all others are thrown again. */
export const unless =
  (...codes: readonly ErrnoName[]) =>
  (error: unknown): undefined => {
    if (error instanceof FsError && codes.includes(error.code)) return undefined;
    throw error;
  };
