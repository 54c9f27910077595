import { isUtf8 } from 'node:buffer';
import { buffer } from 'node:stream/consumers';
import { configure, Uint8ArrayReader, ZipWriter } from '@zip.js/zip.js/lib/zip-core-custom.js';
import { assert } from '../../base/assert.ts';
import { concatBytes, fromBinary, toBinary, totalLength } from '../../base/bytes.ts';
import { KIB } from '../../base/limits.ts';

/**
 * Writes ZIP files without compression. The library is large, so load this module with import().
 *
 * A reader of a stream, such as Java's, must find the end of each member. So a small member has its
 * size and checksum in its header, and a large one is in the blocks of deflate.
 */

export interface ZipMember {
  /** That of a directory ends with a slash. */
  readonly name: Uint8Array;
  /** With the type, as st_mode. */
  readonly mode: number;
  readonly modified: Date;
  /** The target, for a symbolic link. A directory has none. */
  readonly content?: Uint8Array | { readonly size: number; readonly pieces: AsyncIterable<Uint8Array> };
}

/** A member of up to this size is held in memory. */
const SMALL_BYTES_MAX = 256 * KIB;
/** The library keeps 3 KB for each member. The finished directory has about 150 bytes for each. */
const MEMBERS_PER_WRITER_MAX = 500;
const BLOCK_BYTES_MAX = 0xffff;
const DEFLATE = 8;

/** Deflate with stored blocks only (RFC 1951, 3.2.4). Unlike zlib, it copies no byte. */
class StoredBlocks extends TransformStream<Uint8Array, Uint8Array> {
  constructor() {
    const header = (isLast: number, length: number): Uint8Array =>
      Uint8Array.of(isLast, length, length >> 8, ~length, ~length >> 8);
    super({
      transform: (data, output) => {
        for (let at = 0; at < data.length; at += BLOCK_BYTES_MAX) {
          const block = data.subarray(at, at + BLOCK_BYTES_MAX);
          output.enqueue(header(0, block.length));
          output.enqueue(block);
        }
      },
      flush: (output) => output.enqueue(header(1, 0)),
    });
  }
}

// With a limit on workers, the slow readers of some archives would stop all others.
configure({
  useWebWorkers: false,
  maxWorkers: Number.MAX_SAFE_INTEGER,
  CompressionStreamFallback: StoredBlocks,
});

/** The archive. It takes the next member when it has read the last, and always ends `members`. */
export async function* zipOf(
  members: AsyncIterable<ZipMember> | Iterable<ZipMember>,
): AsyncGenerator<Uint8Array, void> {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const output = writable.getWriter();
  const writing = writeAll(members, output).then(
    () => output.close(),
    (thrown: unknown) => output.abort(thrown),
  );
  try {
    yield* readable;
  } finally {
    // A reader that has left makes the writes fail. Other failures have reached it.
    await writing.catch(() => undefined);
  }
}

async function writeAll(
  members: AsyncIterable<ZipMember> | Iterable<ZipMember>,
  output: WritableStreamDefaultWriter<Uint8Array>,
): Promise<void> {
  const directory: Uint8Array[] = [];
  let offset = 0;
  let count = 0;
  const send = (data: Uint8Array): Promise<void> => {
    offset += data.length;
    return output.write(data);
  };
  let part = new Part(0, send);
  for await (const member of members) {
    await part.add(member);
    if (++count % MEMBERS_PER_WRITER_MAX !== 0) continue;
    directory.push(await part.finish());
    part = new Part(offset, send);
  }
  directory.push(await part.finish());
  const end = endRecords(count, totalLength(directory), offset);
  for (const data of [...directory, end]) await output.write(data);
}

/** Consecutive members of an archive, from `offset` on. */
class Part {
  readonly #writer: ZipWriter<unknown>;
  #write: (data: Uint8Array) => unknown;

  constructor(offset: number, send: (data: Uint8Array) => Promise<void>) {
    this.#write = send;
    const sink = new WritableStream<Uint8Array>({ write: async (data) => void (await this.#write(data)) });
    // Names are bytes, so they pass the library as binary strings.
    this.#writer = new ZipWriter(sink, { offset, level: 0, ntfsTimestamp: true, encodeText: fromBinary });
  }

  async add({ name, mode, modified, content }: ZipMember): Promise<void> {
    const text = toBinary(name);
    const options = { unixMode: mode, lastModDate: modified, useUnicodeFileNames: isUtf8(name) };
    if (content === undefined) {
      await this.#writer.add(text, undefined, { ...options, directory: true });
    } else if (content instanceof Uint8Array || content.size <= SMALL_BYTES_MAX) {
      const whole = content instanceof Uint8Array ? content : await buffer(content.pieces);
      await this.#writer.add(text, new Uint8ArrayReader(whole), { ...options, dataDescriptor: false });
    } else {
      const large = { ...options, compressionMethod: DEFLATE, uncompressedSize: content.size };
      await this.#writer.add(text, ReadableStream.from(content.pieces), large);
    }
  }

  /** The records of its members for the central directory. */
  async finish(): Promise<Uint8Array> {
    const pieces: Uint8Array[] = [];
    this.#write = (data) => pieces.push(data);
    await this.#writer.close(undefined, { zip64: true });
    const written = Buffer.from(concatBytes(pieces));
    const end = written.length - END_BYTES;
    assert(written.readUInt32LE(end) === ZIP64_END, 'the end records follow the directory');
    return written.subarray(0, end);
  }
}

const ZIP64_END = 0x06064b50;
const ZIP64_LOCATOR = 0x07064b50;
const END = 0x06054b50;
/** The three records have 56, 20 and 22 bytes. */
const END_BYTES = 98;

/** What follows a central directory (APPNOTE 4.3.14 to 4.3.16), with ZIP64 only if it is needed. */
function endRecords(count: number, size: number, offset: number): Uint8Array {
  const records = Buffer.alloc(END_BYTES);
  records.writeUInt32LE(ZIP64_END, 0);
  records.writeBigUInt64LE(44n, 4);
  for (const at of [12, 14]) records.writeUInt16LE(45, at);
  [count, count, size, offset].forEach((value, index) => {
    records.writeBigUInt64LE(BigInt(value), 24 + 8 * index);
  });
  records.writeUInt32LE(ZIP64_LOCATOR, 56);
  records.writeBigUInt64LE(BigInt(offset + size), 64);
  records.writeUInt32LE(1, 72);
  records.writeUInt32LE(END, 76);
  for (const at of [84, 86]) records.writeUInt16LE(Math.min(count, 0xffff), at);
  records.writeUInt32LE(Math.min(size, 0xffffffff), 88);
  records.writeUInt32LE(Math.min(offset, 0xffffffff), 92);
  return count >= 0xffff || Math.max(size, offset) >= 0xffffffff ? records : records.subarray(76);
}
