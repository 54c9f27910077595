import type { HttpRequest } from '../../../ports/http.ts';
import { S3Error } from '../errors.ts';
import { isHeader } from '../objects/description.ts';
import { base64Digest, CHECKSUM_PREFIX, isAlgorithm, newChecksum } from './checksums.ts';
import { queryBytes } from './query-bytes.ts';

const OF_SIGNATURE = /^x-amz-(algorithm|credential|date|expires|signedheaders|signature|security-token)$/;

/**
 * Presigners move `x-amz-*` headers into the query, where the signature covers them. This moves
 * them back. Throws InvalidArgument.
 */
export async function withLinkHeaders(request: HttpRequest): Promise<HttpRequest> {
  const moved: Record<string, string> = {};
  for (const [key, bytes] of queryBytes(request.search)) {
    const [name, value] = [key.toString('latin1').toLowerCase(), bytes.toString('latin1')];
    if (!name.startsWith('x-amz-') || OF_SIGNATURE.test(name) || (await isOfNoBody(name, value))) continue;
    if (name === 'x-amz-content-sha256' && value === 'UNSIGNED-PAYLOAD') continue;
    if (!isHeader(name, value)) {
      throw new S3Error('InvalidArgument', `the parameter ${JSON.stringify(name)} cannot be a header`);
    }
    moved[name] ??= value;
  }
  return { ...request, headers: { ...request.headers, ...moved } };
}

/** The SDK for JavaScript makes a link before the body exists, and adds the checksum of nothing. */
async function isOfNoBody(name: string, value: string): Promise<boolean> {
  const algorithm = name.slice(CHECKSUM_PREFIX.length);
  if (!name.startsWith(CHECKSUM_PREFIX) || !isAlgorithm(algorithm)) return false;
  return value === (await base64Digest(newChecksum(algorithm)));
}
