import { createHash, type Hash } from 'node:crypto';
import { GatewayError } from './errors.ts';

/** The secure algorithms of RFC 9530. */
const ALGORITHMS: ReadonlyMap<string, string> = new Map([
  ['sha-256', 'sha256'],
  ['sha-512', 'sha512'],
]);

/** Compares a body with its Content-Digest. */
export class DigestCheck {
  readonly #wanted: readonly { readonly name: string; readonly hash: Hash; readonly digest: Buffer }[];

  /** `header` is Content-Digest. Throws BAD_DIGEST if it has no known algorithm. */
  constructor(header: string | undefined) {
    this.#wanted = header === undefined ? [] : parse(header);
  }

  update(data: Uint8Array): void {
    for (const { hash } of this.#wanted) hash.update(data);
  }

  /** Called after the body. Throws BAD_DIGEST. */
  check(): void {
    for (const { name, hash, digest } of this.#wanted) {
      if (!hash.digest().equals(digest)) {
        throw new GatewayError('BAD_DIGEST', `the ${name} of the body differs from Content-Digest`);
      }
    }
  }
}

/** `sha-256=:BASE64:, sha-512=:BASE64:` (a dictionary of RFC 8941). */
function parse(header: string): { name: string; hash: Hash; digest: Buffer }[] {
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
