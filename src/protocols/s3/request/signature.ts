import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { Sha256 } from '@aws-sdk/checksums/sha';
import { getCanonicalHeaders, getSigningKey } from '@smithy/signature-v4';
import type { HttpRequest } from '../../../ports/http.ts';
import { encodeName } from '../../http/path.ts';
import type { S3Access, S3Keys } from '../access.ts';
import { S3Error } from '../errors.ts';
import { S3_CLOCK_SKEW_MS_MAX, S3_LINK_SECONDS_MAX } from '../limits.ts';
import { percentDecoded, queryBytes } from './query-bytes.ts';

/** Signature Version 4, as a client has sent it in a header or in a presigned link. */
interface Claim {
  readonly accessKey: string;
  /** `YYYYMMDD/REGION/s3/aws4_request`. */
  readonly scope: string;
  readonly signedHeaders: readonly string[];
  readonly signature: string;
  /** `YYYYMMDDTHHMMSSZ`. */
  readonly date: string;
  /** Seconds from `date` on. Only of a presigned link. */
  readonly lifetime: number | undefined;
}

/** What the signatures of the chunks of a body continue from. */
export interface ChunkSigner {
  readonly signature: string;
  sign(...lines: readonly string[]): Promise<string>;
}

export interface Signed {
  readonly access: S3Access;
  readonly signer: ChunkSigner;
}

const ALGORITHM = 'AWS4-HMAC-SHA256';
export const UNSIGNED_PAYLOAD = 'UNSIGNED-PAYLOAD';

export const sha256Hex = (text: string): string => createHash('sha256').update(text).digest('hex');

function malformed(message: string): never {
  throw new S3Error('AuthorizationHeaderMalformed', message);
}

/** Whether the request has a signature of any kind. */
export const isSigned = ({ headers, query }: Pick<HttpRequest, 'headers' | 'query'>): boolean =>
  headers['authorization'] !== undefined ||
  query['X-Amz-Algorithm'] !== undefined ||
  query['AWSAccessKeyId'] !== undefined;

/** Throws S3Error if the request is not signed with a known key. */
export async function verifySignature(request: HttpRequest, keys: S3Keys, nowMs: number): Promise<Signed> {
  const claim = claimOf(request);
  checkTime(claim, nowMs);
  checkAllSigned(request, claim);
  const access = await findKey(keys, claim.accessKey);
  const hash = sha256Hex(canonicalRequest(request, claim));
  for (const secret of secretsOf(access)) {
    const sign = await signerWith(secret, claim);
    if (!isEqual(claim.signature, await sign(ALGORITHM, hash))) continue;
    const signChunk = (kind = '', ...lines: readonly string[]): Promise<string> =>
      sign(`${ALGORITHM}-${kind}`, ...lines);
    return { access, signer: { signature: claim.signature, sign: signChunk } };
  }
  throw mismatch();
}

export const secretsOf = ({ secret, furtherSecrets = [] }: S3Access): string[] => [secret, ...furtherSecrets];

async function signerWith(
  secretAccessKey: string,
  claim: Claim,
): Promise<(kind: string, ...lines: readonly string[]) => Promise<string>> {
  const [day = '', region = '', service = ''] = claim.scope.split('/');
  const credentials = { accessKeyId: claim.accessKey, secretAccessKey };
  const key = await getSigningKey(Sha256, credentials, day, region, service);
  return (kind, ...lines) => {
    const text = [kind, claim.date, claim.scope, ...lines].join('\n');
    return Promise.resolve(createHmac('sha256', key).update(text).digest('hex'));
  };
}

/** Throws InvalidAccessKeyId. */
export async function findKey(keys: S3Keys, accessKey: string): Promise<S3Access> {
  const access = await keys.find(accessKey);
  if (access !== undefined) return access;
  throw new S3Error('InvalidAccessKeyId', `there is no access key ${JSON.stringify(accessKey)}`);
}

/** Throws SignatureDoesNotMatch unless `signature` is one of `wanted`. */
export function checkEqual(signature: string, ...wanted: readonly string[]): void {
  if (!wanted.some((each) => isEqual(signature, each))) throw mismatch();
}

/** Takes the same time for every wrong signature. */
function isEqual(signature: string, wanted: string): boolean {
  const [a, b] = [Buffer.from(signature), Buffer.from(wanted)];
  return a.length === b.length && timingSafeEqual(a, b);
}

const mismatch = (): S3Error =>
  new S3Error(
    'SignatureDoesNotMatch',
    'the signature does not fit the request; check the secret key, and that no proxy changes the path, the query or the Host header',
  );

function claimOf({ headers, query }: HttpRequest): Claim {
  const { authorization } = headers;
  if (authorization === undefined) {
    if (query['X-Amz-Algorithm'] !== ALGORITHM) malformed(`only ${ALGORITHM} is supported`);
    const lifetime = lifetimeOf(query['X-Amz-Expires']);
    return claimFrom((name) => query[`X-Amz-${name}`], query['X-Amz-Date'], lifetime);
  }
  const [algorithm, ...rest] = authorization.trim().split(/\s+/);
  if (algorithm !== ALGORITHM) malformed(`sign with ${ALGORITHM}, which is Signature Version 4`);
  const fields = new Map(
    rest
      .join('')
      .split(',')
      .map((field): [string, string] => {
        const at = field.indexOf('=');
        return [field.slice(0, at), field.slice(at + 1)];
      }),
  );
  return claimFrom((name) => fields.get(name), headers['x-amz-date']);
}

function claimFrom(field: (name: string) => string | undefined, date = '', lifetime?: number): Claim {
  const parsed = /^(.+)\/(\d{8}\/[^/]+\/s3\/aws4_request)$/.exec(field('Credential') ?? '');
  if (parsed === null) malformed('write the credential as KEY/YYYYMMDD/REGION/s3/aws4_request');
  const [, accessKey = '', scope = ''] = parsed;
  const signedHeaders = field('SignedHeaders')?.split(';');
  const signature = field('Signature');
  if (signedHeaders === undefined || signature === undefined) {
    malformed('SignedHeaders or Signature is missing');
  }
  if (!/^\d{8}T\d{6}Z$/.test(date)) malformed('X-Amz-Date must be YYYYMMDDTHHMMSSZ');
  if (date.slice(0, 8) !== scope.slice(0, 8)) malformed('the date of the credential differs from X-Amz-Date');
  return { accessKey, scope, signedHeaders, signature, date, lifetime };
}

function lifetimeOf(text: string | undefined): number {
  const seconds = /^\d+$/.test(text ?? '') ? Number(text) : 0;
  if (seconds < 1 || seconds > S3_LINK_SECONDS_MAX) {
    throw new S3Error('AccessDenied', `X-Amz-Expires must be from 1 to ${S3_LINK_SECONDS_MAX} seconds`);
  }
  return seconds;
}

function checkTime({ date, lifetime }: Claim, nowMs: number): void {
  const signedMs = Date.parse(date.replace(/^(....)(..)(..)T(..)(..)(..)Z$/, '$1-$2-$3T$4:$5:$6Z'));
  // An invalid date is NaN, which fails every comparison.
  const early = signedMs - nowMs <= S3_CLOCK_SKEW_MS_MAX;
  if (lifetime !== undefined && early) {
    if (nowMs <= signedMs + lifetime * 1000) return;
    throw new S3Error('AccessDenied', 'the link has expired');
  }
  if (early && nowMs - signedMs <= S3_CLOCK_SKEW_MS_MAX) return;
  throw new S3Error(
    'RequestTimeTooSkewed',
    'the clocks of client and gateway differ by more than 15 minutes',
  );
}

/**
 * Throws AccessDenied if a header that changes the meaning of the request is not signed. Otherwise
 * the holder of a presigned link could add one.
 */
function checkAllSigned({ headers }: HttpRequest, { signedHeaders, lifetime }: Claim): void {
  if (!signedHeaders.includes('host')) malformed('the header Host must be signed');
  for (const name of Object.keys(headers)) {
    if (!name.startsWith('x-amz-') || signedHeaders.includes(name)) continue;
    // A link allows any content.
    if (name === 'x-amz-content-sha256' && lifetime !== undefined) continue;
    throw new S3Error('AccessDenied', `the header ${name} is not signed`);
  }
}

function canonicalRequest(request: HttpRequest, { signedHeaders, lifetime }: Claim): string {
  const signed = Object.fromEntries(
    // Node decodes headers as Latin-1. Clients sign them as UTF-8.
    signedHeaders.map((name) => [name, Buffer.from(request.headers[name] ?? '', 'latin1').toString()]),
  );
  const headers = getCanonicalHeaders({ headers: signed } as never, undefined, new Set(signedHeaders));
  const payload = request.headers['x-amz-content-sha256'];
  const linked = request.query['X-Amz-Content-Sha256'] ?? UNSIGNED_PAYLOAD;
  const presigned = lifetime !== undefined && !signedHeaders.includes('x-amz-content-sha256');
  return [
    request.method,
    canonicalPath(request.rest),
    canonicalQuery(request.search),
    ...signedHeaders.map((name) => `${name}:${headers[name] ?? ''}`),
    '',
    signedHeaders.join(';'),
    presigned ? linked : (payload ?? ''),
  ].join('\n');
}

/** Clients differ in which characters they encode in a URL, but not in the path that they sign. */
const canonicalPath = (rest: string): string =>
  `/${rest
    .split('/')
    .map((part) => encodeName(percentDecoded(part)))
    .join('/')}`;

const canonicalQuery = (search: string): string =>
  queryBytes(search)
    .map(([name, value]) => [encodeName(name), encodeName(value)] as const)
    .filter(([name]) => name !== 'X-Amz-Signature')
    .sort(([a, x], [b, y]) => (a === b ? Number(x > y) - Number(x < y) : Number(a > b) - Number(a < b)))
    .map(([name, value]) => `${name}=${value}`)
    .join('&');
