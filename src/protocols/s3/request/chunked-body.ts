import { createHash } from 'node:crypto';
import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { GatewayError } from '../../http/errors.ts';
import { S3Error } from '../errors.ts';
import { S3_CHUNK_LINE_BYTES_MAX, S3_TRAILER_LINES_MAX } from '../limits.ts';
import { type ChunkSigner, checkEqual, sha256Hex } from './signature.ts';

const NOTHING = sha256Hex('');

const malformed = (message: string): never => {
  throw new S3Error('InvalidRequest', message);
};

/**
 * Decodes a body in chunks (`aws-chunked`). With a `signer`, each chunk has a signature, which
 * covers those before it. Bytes of a chunk come before its signature is checked, so they must not
 * be used before the end. `trailer` gets the headers that follow the last chunk.
 *
 * Throws SignatureDoesNotMatch, InvalidRequest.
 */
export async function* decodeChunks(
  source: AsyncIterable<Uint8Array>,
  signer: ChunkSigner | undefined,
  trailer: Map<string, string> | undefined,
): AsyncGenerator<Uint8Array, void> {
  const reader = new BodyReader(source);
  let previous = signer?.signature ?? '';
  for (let last = false; !last; ) {
    const line = await reader.line();
    const [, digits = '', signature] =
      /^([0-9a-fA-F]{1,12})(?:;chunk-signature=([0-9a-f]{64}))?$/.exec(line) ?? [];
    if (digits === '') malformed('a chunk of the body has no length');
    const length = Number.parseInt(digits, 16);
    const hash = signer && createHash('sha256');
    for await (const data of reader.bytes(length)) {
      hash?.update(data);
      yield data;
    }
    if (signer !== undefined && hash !== undefined) {
      const wanted = await signer.sign('PAYLOAD', previous, NOTHING, hash.digest('hex'));
      checkEqual(signature ?? '', wanted);
      previous = wanted;
    }
    last = length === 0;
    if (last && trailer !== undefined) break;
    if ((await reader.line()) !== '') malformed('a chunk of the body is too long');
  }
  if (trailer !== undefined) await readTrailer(reader, signer, previous, trailer);
  if (!(await reader.hasEnded())) {
    throw new GatewayError('BAD_REQUEST', 'the body goes on after its last chunk');
  }
}

async function readTrailer(
  reader: BodyReader,
  signer: ChunkSigner | undefined,
  previous: string,
  trailer: Map<string, string>,
): Promise<void> {
  let text = '';
  let signature: string | undefined;
  // An empty line need not be the end: a checksum may have a line feed before its CR LF.
  for (let lines = 0; !(await reader.hasEnded()); lines++) {
    if (lines === S3_TRAILER_LINES_MAX) malformed('the trailer of the body is too long');
    const line = await reader.line();
    if (line === '') continue;
    const at = line.indexOf(':');
    if (at < 0) malformed('the trailer of the body is malformed');
    const [name, value] = [line.slice(0, at).toLowerCase(), line.slice(at + 1).trim()];
    if (name === 'x-amz-trailer-signature') {
      signature = value;
    } else {
      trailer.set(name, value);
      text += `${name}:${value}\n`;
    }
  }
  if (signer === undefined) return;
  checkEqual(signature ?? '', await signer.sign('TRAILER', previous, sha256Hex(text)));
}

const NEWLINE = 0x0a;

/** Reads a stream that alternates text lines and data of known length. */
class BodyReader {
  readonly #parts: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = EMPTY_BYTES;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#parts = source[Symbol.asyncIterator]();
  }

  /** Whether the stream has ended. Otherwise, `#rest` has a byte. */
  async hasEnded(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#parts.next();
      if (next.done === true) return true;
      this.#rest = next.value;
    }
    return false;
  }

  /** Throws INCOMPLETE at the end of the stream. */
  async #fill(): Promise<void> {
    if (await this.hasEnded()) throw new GatewayError('INCOMPLETE', 'the body ends before its last chunk');
  }

  /** A line without its CR LF. Throws BAD_REQUEST if it is too long. */
  async line(): Promise<string> {
    const parts: Uint8Array[] = [];
    for (let length = 0; length <= S3_CHUNK_LINE_BYTES_MAX; ) {
      await this.#fill();
      const end = this.#rest.indexOf(NEWLINE);
      const part = this.#rest.subarray(0, end < 0 ? undefined : end);
      this.#rest = this.#rest.subarray(end < 0 ? this.#rest.length : end + 1);
      parts.push(part);
      length += part.length;
      if (end >= 0 && length <= S3_CHUNK_LINE_BYTES_MAX) {
        return Buffer.concat(parts).toString('latin1').replace(/\r$/, '');
      }
    }
    throw new GatewayError('BAD_REQUEST', 'a line between the chunks of the body is too long');
  }

  /** The next `count` bytes, in pieces. */
  async *bytes(count: number): AsyncGenerator<Uint8Array, void> {
    for (let left = count; left > 0; ) {
      await this.#fill();
      const piece = this.#rest.subarray(0, left);
      this.#rest = this.#rest.subarray(piece.length);
      left -= piece.length;
      yield piece;
    }
  }
}
