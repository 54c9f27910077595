import { createHash } from 'node:crypto';
import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import { digestedBody } from '../../http/digest.ts';
import { S3Error } from '../errors.ts';
import { type Algorithm, ChecksumCheck, type Checksums } from './checksums.ts';
import { decodeChunks } from './chunked-body.ts';
import { type ChunkSigner, UNSIGNED_PAYLOAD } from './signature.ts';

const CHUNKED_SIGNED = 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD';
const CHUNKED_UNSIGNED = 'STREAMING-UNSIGNED-PAYLOAD';
const TRAILER = '-TRAILER';

/** What is known of a body at its end. `etag` is the MD5 in hexadecimal digits. */
interface Found {
  readonly etag: string;
  readonly checksums: Checksums;
}

/**
 * The content that a request brings. All checks that the client asked for are made at the end of
 * the iteration, so nothing may be kept if it throws.
 */
export class ObjectBody implements AsyncIterable<Uint8Array> {
  readonly #request: HttpRequest;
  readonly #signer: ChunkSigner | undefined;
  readonly #md5 = createHash('md5');
  readonly #checksums: ChecksumCheck;
  #found: Found | undefined;

  /** `signer` is undefined if signatures are not checked. `also` is computed in any case. */
  constructor(request: HttpRequest, signer: ChunkSigner | undefined, also?: Algorithm) {
    this.#request = request;
    this.#signer = signer;
    this.#checksums = new ChecksumCheck(request.headers, also);
    const md5 = request.headers['content-md5'];
    if (md5 !== undefined && !/^[A-Za-z0-9+/]{22}==$/.test(md5)) {
      throw new S3Error('InvalidDigest', 'Content-MD5 must be 16 bytes in base64');
    }
    if (this.#length !== undefined && !(this.#length <= FILE_SIZE_BYTES_MAX)) {
      throw new S3Error('EntityTooLarge', `an object has at most ${FILE_SIZE_BYTES_MAX} bytes`);
    }
  }

  /** The length of the content. Undefined if the client does not tell it. */
  get #length(): number | undefined {
    const { headers } = this.#request;
    const length = headers['x-amz-decoded-content-length'] ?? headers['content-length'];
    return length === undefined ? undefined : Number(length);
  }

  /** Known after the last byte. */
  get found(): Found {
    if (this.#found === undefined) throw new Error('the body has not been read to its end');
    return this.#found;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void> {
    const { headers } = this.#request;
    const trailer = new Map<string, string>();
    const payload = headers['x-amz-content-sha256'] ?? UNSIGNED_PAYLOAD;
    const sha256 = /^[0-9a-f]{64}$/.test(payload) ? createHash('sha256') : undefined;
    let received = 0;
    for await (const data of this.#decoded(payload, trailer)) {
      received += data.length;
      this.#md5.update(data);
      sha256?.update(data);
      this.#checksums.update(data);
      yield data;
    }
    if (this.#length !== undefined && received !== this.#length) {
      throw new S3Error('IncompleteBody', `the body has ${received} bytes instead of ${this.#length}`);
    }
    if (sha256 !== undefined && sha256.digest('hex') !== payload) {
      throw new S3Error(
        'XAmzContentSHA256Mismatch',
        'the SHA-256 of the body differs from x-amz-content-sha256',
      );
    }
    const md5 = this.#md5.digest();
    const wanted = headers['content-md5'];
    if (wanted !== undefined && wanted !== md5.toString('base64')) {
      throw new S3Error('BadDigest', 'the MD5 of the body differs from Content-MD5');
    }
    this.#found = { etag: md5.toString('hex'), checksums: await this.#checksums.check(trailer) };
  }

  #decoded(payload: string, trailer: Map<string, string>): AsyncIterable<Uint8Array> {
    const raw = digestedBody(this.#request);
    if (!payload.startsWith('STREAMING-')) return raw;
    const kind = payload.replace(TRAILER, '');
    const expected = payload.endsWith(TRAILER) ? trailer : undefined;
    if (kind === CHUNKED_SIGNED) return decodeChunks(raw, this.#signer, expected);
    if (kind === CHUNKED_UNSIGNED) return decodeChunks(raw, undefined, expected);
    throw new S3Error('NotImplemented', `bodies of the kind ${payload} are not supported`);
  }
}
