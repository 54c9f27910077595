import { createHash } from 'node:crypto';
import { S3Error } from '../errors.ts';
import { S3_CHUNK_LINE_BYTES_MAX, S3_TRAILER_LINES_MAX } from '../limits.ts';
import { BodyReader } from './body-reader.ts';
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
    const line = await reader.line(S3_CHUNK_LINE_BYTES_MAX);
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
    if ((await reader.line(S3_CHUNK_LINE_BYTES_MAX)) !== '') malformed('a chunk of the body is too long');
  }
  if (trailer !== undefined) await readTrailer(reader, signer, previous, trailer);
  await reader.end();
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
    const line = await reader.line(S3_CHUNK_LINE_BYTES_MAX);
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
