import { asFsError, type ErrnoName } from '../../base/errno.ts';

/** HTTP status of each errno (RFC 9110, RFC 4918 for 507). */
export const STATUS_BY_ERRNO: Readonly<Record<ErrnoName, number>> = {
  EPERM: 403,
  ENOENT: 404,
  EINTR: 503,
  EIO: 500,
  ENXIO: 500,
  E2BIG: 413,
  EBADF: 500,
  EAGAIN: 503,
  ENOMEM: 503,
  EACCES: 403,
  EBUSY: 409,
  EEXIST: 409,
  EXDEV: 409,
  ENODEV: 500,
  ENOTDIR: 409,
  EISDIR: 409,
  EINVAL: 400,
  ENFILE: 503,
  EMFILE: 503,
  ENOTTY: 500,
  ETXTBSY: 409,
  EFBIG: 413,
  ENOSPC: 507,
  EROFS: 403,
  EMLINK: 409,
  EPIPE: 500,
  ERANGE: 400,
  EDEADLK: 503,
  ENAMETOOLONG: 400,
  ENOLCK: 503,
  ENOSYS: 501,
  ENOTEMPTY: 409,
  ELOOP: 409,
  ENODATA: 404,
  EPROTO: 502,
  EOVERFLOW: 400,
  EOPNOTSUPP: 501,
  ETIMEDOUT: 504,
  // The file was removed during the request.
  ESTALE: 404,
  EDQUOT: 507,
};

/** HTTP status of errors in the request itself. */
const STATUS_BY_CODE = {
  BAD_REQUEST: 400,
  BAD_PATH: 400,
  BAD_DIGEST: 400,
  INCOMPLETE: 400,
  UNAUTHENTICATED: 401,
  FORBIDDEN: 403,
  NOT_FOUND: 404,
  METHOD_NOT_ALLOWED: 405,
  CONFLICT: 409,
  CURSOR_EXPIRED: 410,
  PRECONDITION_FAILED: 412,
  TOO_LARGE: 413,
  UNSUPPORTED_BODY: 415,
  BAD_RANGE: 416,
  LOCKED: 423,
  TOO_MANY: 429,
  OTHER_SERVER: 502,
  NO_DIRECTORY: 503,
  BUSY: 503,
} as const;

export type GatewayCode = keyof typeof STATUS_BY_CODE;

/** A refused request. */
export class GatewayError extends Error {
  override readonly name = 'GatewayError';
  readonly code: GatewayCode;
  readonly headers: Readonly<Record<string, string>>;

  constructor(code: GatewayCode, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message);
    this.code = code;
    this.headers = headers;
  }
}

export interface Failure {
  readonly status: number;
  readonly code: string;
  readonly message: string;
  readonly headers: Readonly<Record<string, string>>;
}

/**
 * The answer to the client for any thrown value. Details of unexpected errors are only in the log.
 */
export function failureOf(thrown: unknown): Failure {
  if (thrown instanceof GatewayError) {
    const { code, message, headers } = thrown;
    return { status: STATUS_BY_CODE[code], code, message, headers };
  }
  const { code, message } = asFsError(thrown);
  const status = STATUS_BY_ERRNO[code];
  const retry = status === 503 ? { 'retry-after': '1' } : {};
  const text = code === 'EIO' ? INTERNAL : message.slice(code.length + 2);
  return { status, code, message: text, headers: retry };
}

/** Details of these failures are for operators. */
const INTERNAL = 'the file system failed; see the log of the gateway';
