import type { HttpMethod, HttpReply, HttpRequest } from '../../ports/http.ts';
import type { S3Call } from './call.ts';
import { S3Error } from './errors.ts';
import { LEGACY_PARAMETERS } from './request/legacy-link.ts';
import {
  bucketLocation,
  bucketVersioning,
  createBucket,
  deleteBucket,
  headBucket,
  listBuckets,
} from './routes/buckets.ts';
import { completeMultipart } from './routes/complete-upload.ts';
import { copyObject } from './routes/copy-object.ts';
import { deleteObject, deleteObjects } from './routes/delete-objects.ts';
import { getObject } from './routes/get-object.ts';
import { listObjects, listObjectsV2, listVersions } from './routes/list-objects.ts';
import { listUploadParts, listUploads } from './routes/list-uploads.ts';
import { abortMultipart, createMultipart, uploadPart } from './routes/multipart.ts';
import { objectAttributes } from './routes/object-attributes.ts';
import { putObject } from './routes/put-object.ts';
import { deleteTagging, getTagging, putTagging } from './routes/tagging.ts';

/** What the path of a request names. */
type Target = 'service' | 'bucket' | 'object';

export interface Operation {
  readonly method: HttpMethod;
  readonly target: Target;
  /** Parameters that distinguish this operation from others with the same method and target. */
  readonly marks: readonly string[];
  /** Further parameters. Any other one stands for an operation that does not exist here. */
  readonly allows: readonly string[];
  readonly writes: boolean;
  readonly handle: (call: S3Call) => Promise<HttpReply>;
}

const operation = (
  route: `${HttpMethod} ${Target}`,
  marks: readonly string[],
  allows: readonly string[],
  handle: Operation['handle'],
): Operation => {
  const [method, target] = route.split(' ') as [HttpMethod, Target];
  return { method, target, marks, allows, writes: method !== 'GET' && method !== 'HEAD', handle };
};

const LISTING = ['prefix', 'delimiter', 'max-keys', 'encoding-type'];
const READING = [
  'versionId',
  'partNumber',
  'response-content-type',
  'response-content-language',
  'response-expires',
  'response-cache-control',
  'response-content-disposition',
  'response-content-encoding',
];

/** An operation with marks comes before the one without. */
const OPERATIONS: readonly Operation[] = [
  operation('GET service', [], ['max-buckets', 'continuation-token', 'prefix', 'bucket-region'], listBuckets),
  operation('GET bucket', ['tagging'], [], getTagging),
  operation('PUT bucket', ['tagging'], [], putTagging),
  operation('DELETE bucket', ['tagging'], [], deleteTagging),
  operation('GET object', ['tagging'], ['versionId'], getTagging),
  operation('PUT object', ['tagging'], ['versionId'], putTagging),
  operation('DELETE object', ['tagging'], ['versionId'], deleteTagging),
  operation('GET object', ['attributes'], ['versionId'], objectAttributes),
  operation('HEAD bucket', [], [], headBucket),
  operation('PUT bucket', [], [], createBucket),
  operation('DELETE bucket', [], [], deleteBucket),
  operation('GET bucket', ['location'], [], bucketLocation),
  operation('GET bucket', ['versioning'], [], bucketVersioning),
  operation(
    'GET bucket',
    ['uploads'],
    [...LISTING, 'key-marker', 'upload-id-marker', 'max-uploads'],
    listUploads,
  ),
  operation(
    'GET bucket',
    ['list-type'],
    [...LISTING, 'start-after', 'continuation-token', 'fetch-owner'],
    listObjectsV2,
  ),
  operation('GET bucket', ['versions'], [...LISTING, 'key-marker', 'version-id-marker'], listVersions),
  operation('GET bucket', [], [...LISTING, 'marker'], listObjects),
  operation('POST bucket', ['delete'], [], deleteObjects),
  operation('GET object', ['uploadId'], ['max-parts', 'part-number-marker'], listUploadParts),
  operation('GET object', [], READING, getObject),
  operation('HEAD object', [], READING, getObject),
  operation('PUT object', ['partNumber', 'uploadId'], [], uploadPart),
  operation('PUT object', [], [], (call) =>
    call.http.headers['x-amz-copy-source'] === undefined ? putObject(call) : copyObject(call),
  ),
  operation('POST object', ['uploads'], [], createMultipart),
  operation('POST object', ['uploadId'], [], completeMultipart),
  operation('DELETE object', ['uploadId'], [], abortMultipart),
  operation('DELETE object', [], ['versionId'], deleteObject),
];

/** Signatures, headers that a link carries, and the name of the operation that some SDKs add. */
const isGeneral = (name: string): boolean =>
  name === 'x-id' || LEGACY_PARAMETERS.includes(name) || name.toLowerCase().startsWith('x-amz-');

/**
 * Demands that this gateway cannot meet. A client must not believe that its object is locked or
 * encrypted, that it was deleted on a condition, or that its old content is still there.
 */
const UNMET_DEMANDS =
  /^x-amz-((bucket-)?object-lock-|(copy-source-)?server-side-encryption|if-match-|write-offset-bytes$)/;

function checkDemands({ headers }: HttpRequest): void {
  for (const [name, value] of Object.entries(headers)) {
    if (value === undefined || value === 'false' || !UNMET_DEMANDS.test(name)) continue;
    throw new S3Error('NotImplemented', `${name} is not supported; see docs/reference/s3.md`);
  }
}

/** Throws NotImplemented, so that no client takes one operation for another. */
export function operationOf({ http, bucketName, key }: S3Call): Operation {
  checkDemands(http);
  const target = bucketName === '' ? 'service' : key === '' ? 'bucket' : 'object';
  const names = Object.keys(http.query).filter((name) => !isGeneral(name));
  const found = OPERATIONS.find(
    (candidate) =>
      candidate.method === http.method &&
      candidate.target === target &&
      candidate.marks.every((name) => names.includes(name)) &&
      names.every((name) => candidate.marks.includes(name) || candidate.allows.includes(name)),
  );
  if (found !== undefined && (http.query['versionId'] ?? 'null') === 'null') return found;
  const what = names.length === 0 ? '' : ` with ${names.join(', ')}`;
  throw new S3Error(
    'NotImplemented',
    `${http.method}${what} on a ${target} is not supported; see docs/reference/s3.md`,
  );
}
