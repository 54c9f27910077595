import type { HttpRequest } from '../../../ports/http.ts';
import { S3Error } from '../errors.ts';
import {
  type Algorithm,
  algorithmNamed,
  base64Digest,
  type ChecksumType,
  isAlgorithm,
  newChecksum,
} from '../request/checksums.ts';
import { combineCrcs, isCrc } from './combine-crcs.ts';
import type { TextXattrs } from './text-xattrs.ts';

/** Extended attribute of an upload, such as `crc32 COMPOSITE`. */
export const UPLOAD_CHECKSUM = 'user.s3.checksum';

/**
 * The checksum of an object that is made of parts. A composite one is the checksum of the parts'
 * checksums. One of the full object equals that of an upload in one piece, and must be a CRC.
 */
export interface UploadChecksum {
  readonly algorithm: Algorithm;
  readonly type: ChecksumType;
}

/** Throws InvalidRequest if the type does not fit the algorithm. */
export function uploadChecksum(algorithm: Algorithm, named: string | undefined): UploadChecksum {
  const type = named?.toUpperCase() ?? (algorithm === 'crc64nvme' ? 'FULL_OBJECT' : 'COMPOSITE');
  if (type === 'FULL_OBJECT' ? isCrc(algorithm) : type === 'COMPOSITE' && algorithm !== 'crc64nvme') {
    return { algorithm, type: type as ChecksumType };
  }
  throw new S3Error('InvalidRequest', `the checksum type ${type} cannot be used with ${algorithm}`);
}

/** What CreateMultipartUpload asks for. Throws InvalidRequest, NotImplemented. */
export function askedChecksum(headers: HttpRequest['headers']): UploadChecksum | undefined {
  const { 'x-amz-checksum-algorithm': algorithm, 'x-amz-checksum-type': type } = headers;
  if (algorithm !== undefined) return uploadChecksum(algorithmNamed(algorithm), type);
  if (type === undefined) return undefined;
  throw new S3Error('InvalidRequest', 'x-amz-checksum-type needs x-amz-checksum-algorithm');
}

export const checksumXattr = (checksum: UploadChecksum | undefined): TextXattrs =>
  checksum === undefined ? {} : { [UPLOAD_CHECKSUM]: `${checksum.algorithm} ${checksum.type}` };

export function checksumIn(xattr: string | undefined): UploadChecksum | undefined {
  const [algorithm = '', type] = xattr?.split(' ') ?? [];
  return isAlgorithm(algorithm) ? uploadChecksum(algorithm, type) : undefined;
}

/** The elements of answers that describe an upload. */
export const uploadChecksumElements = (checksum: UploadChecksum | undefined): object =>
  checksum === undefined
    ? {}
    : { ChecksumAlgorithm: checksum.algorithm.toUpperCase(), ChecksumType: checksum.type };

/** The checksum of the object, from those of its parts. */
export async function objectChecksum(
  { algorithm, type }: UploadChecksum,
  parts: readonly { readonly size: number; readonly checksum: string }[],
): Promise<string> {
  if (type === 'FULL_OBJECT') return combineCrcs(algorithm, parts);
  const composite = newChecksum(algorithm);
  for (const { checksum } of parts) composite.update(Buffer.from(checksum, 'base64'));
  return `${await base64Digest(composite)}-${parts.length}`;
}
