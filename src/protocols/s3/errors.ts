import { FsError } from '../../base/errno.ts';
import { type Failure, failureOf, type GatewayCode, GatewayError } from '../http/errors.ts';

/** The codes of the S3 API that this gateway answers, with their status. */
const STATUS_BY_CODE = {
  AccessDenied: 403,
  AuthorizationHeaderMalformed: 400,
  BadDigest: 400,
  BucketAlreadyOwnedByYou: 409,
  BucketNotEmpty: 409,
  EntityTooLarge: 400,
  EntityTooSmall: 400,
  /** An object cannot have the name of a directory that has entries. MinIO and versitygw, too. */
  ExistingObjectIsDirectory: 409,
  ExpiredToken: 400,
  IncompleteBody: 400,
  InternalError: 500,
  InvalidAccessKeyId: 403,
  InvalidArgument: 400,
  InvalidBucketName: 400,
  InvalidDigest: 400,
  InvalidPart: 400,
  InvalidPartOrder: 400,
  InvalidRange: 416,
  InvalidRequest: 400,
  InvalidTag: 400,
  KeyTooLongError: 400,
  MalformedXML: 400,
  MethodNotAllowed: 405,
  NoSuchBucket: 404,
  NoSuchKey: 404,
  NoSuchTagSet: 404,
  NoSuchUpload: 404,
  NoSuchVersion: 404,
  NotImplemented: 501,
  /** A part of the key in front of a slash is an object. */
  ObjectParentIsFile: 409,
  OperationAborted: 409,
  PreconditionFailed: 412,
  /** As the gateway of Ceph answers. Clients do not repeat the request. */
  QuotaExceeded: 403,
  RequestTimeTooSkewed: 403,
  SignatureDoesNotMatch: 403,
  SlowDown: 503,
  XAmzContentSHA256Mismatch: 400,
} as const;

export type S3Code = keyof typeof STATUS_BY_CODE;

/** A refused request. */
export class S3Error extends Error {
  override readonly name = 'S3Error';
  readonly code: S3Code;

  constructor(code: S3Code, message: string) {
    super(message);
    this.code = code;
  }
}

const BY_GATEWAY_CODE: Readonly<Record<GatewayCode, S3Code>> = {
  BAD_REQUEST: 'InvalidArgument',
  BAD_PATH: 'InvalidArgument',
  BAD_DIGEST: 'BadDigest',
  INCOMPLETE: 'IncompleteBody',
  UNAUTHENTICATED: 'AccessDenied',
  FORBIDDEN: 'AccessDenied',
  NOT_FOUND: 'NoSuchKey',
  METHOD_NOT_ALLOWED: 'MethodNotAllowed',
  CURSOR_EXPIRED: 'InvalidArgument',
  PRECONDITION_FAILED: 'PreconditionFailed',
  TOO_LARGE: 'EntityTooLarge',
  BAD_RANGE: 'InvalidRange',
  BUSY: 'SlowDown',
  // Only WebDAV has these.
  CONFLICT: 'InvalidArgument',
  UNSUPPORTED_BODY: 'InvalidArgument',
  LOCKED: 'InvalidArgument',
  TOO_MANY: 'SlowDown',
  OTHER_SERVER: 'InvalidArgument',
  NO_DIRECTORY: 'SlowDown',
};

function codeOf(thrown: unknown, status: number): S3Code {
  if (thrown instanceof GatewayError) return BY_GATEWAY_CODE[thrown.code];
  const errno = thrown instanceof FsError ? thrown.code : 'EIO';
  if (errno === 'ENOENT' || errno === 'ESTALE') return 'NoSuchKey';
  if (errno === 'ENOTDIR') return 'ObjectParentIsFile';
  if (errno === 'EISDIR') return 'ExistingObjectIsDirectory';
  if (errno === 'ENOTEMPTY') return 'BucketNotEmpty';
  if (errno === 'ENAMETOOLONG') return 'KeyTooLongError';
  if (errno === 'EDQUOT') return 'QuotaExceeded';
  if (errno === 'EFBIG') return 'EntityTooLarge';
  if (errno === 'EINVAL') return 'InvalidArgument';
  if (status === 403) return 'AccessDenied';
  if (status === 409) return 'OperationAborted';
  if (status === 501) return 'NotImplemented';
  // Clients repeat a request after SlowDown.
  return status === 503 || status === 504 ? 'SlowDown' : 'InternalError';
}

/** The answer to the client for any thrown value. */
export function s3FailureOf(thrown: unknown): Failure {
  if (thrown instanceof S3Error) {
    const { code, message } = thrown;
    return { status: STATUS_BY_CODE[code], code, message, headers: {} };
  }
  const { status, message, headers } = failureOf(thrown);
  const code = codeOf(thrown, status);
  return { status: STATUS_BY_CODE[code], code, message, headers };
}
