import { createHash, type Hash } from 'node:crypto';
import type { HttpRequest } from '../../ports/http.ts';
import { GatewayError } from './errors.ts';
import { checkedBody } from './upload.ts';

/** The secure algorithms of RFC 9530. */
const ALGORITHMS: ReadonlyMap<string, string> = new Map([
  ['sha-256', 'sha256'],
  ['sha-512', 'sha512'],
]);

interface Wanted {
  readonly name: string;
  readonly hash: Hash;
  readonly digest: Buffer;
}

/**
 * `checkedBody`, which throws BAD_DIGEST after its end if it does not match its Content-Digest.
 * Throws BAD_DIGEST at once if that header has no known algorithm.
 */
export function digestedBody(request: HttpRequest): AsyncIterable<Uint8Array> {
  const header = request.headers['content-digest'];
  return header === undefined ? checkedBody(request) : compared(checkedBody(request), parse(header));
}

async function* compared(body: AsyncIterable<Uint8Array>, wanted: Wanted[]): AsyncIterable<Uint8Array> {
  for await (const data of body) {
    for (const { hash } of wanted) hash.update(data);
    yield data;
  }
  const wrong = wanted.find(({ hash, digest }) => !hash.digest().equals(digest));
  if (wrong === undefined) return;
  throw new GatewayError('BAD_DIGEST', `the ${wrong.name} of the body differs from Content-Digest`);
}

/** `sha-256=:BASE64:, sha-512=:BASE64:` (a dictionary of RFC 8941). */
function parse(header: string): Wanted[] {
  const found = header.split(',').flatMap((part) => {
    const match = /^\s*([a-z0-9-]+)=:([A-Za-z0-9+/]+={0,2}):\s*$/.exec(part);
    if (match === null) throw new GatewayError('BAD_DIGEST', 'write Content-Digest as sha-256=:BASE64:');
    const [, name = '', base64 = ''] = match;
    const algorithm = ALGORITHMS.get(name);
    if (algorithm === undefined) return [];
    return [{ name, hash: createHash(algorithm), digest: Buffer.from(base64, 'base64') }];
  });
  // Otherwise the client would believe that its digest was checked.
  if (found.length === 0) throw new GatewayError('BAD_DIGEST', 'use sha-256 or sha-512 in Content-Digest');
  return found;
}
