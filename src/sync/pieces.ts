import { createHash } from 'node:crypto';
import { Hole, type Part, type Parts } from '../base/parts.ts';
import type { BlockPart } from './blocks.ts';
import { ContentHash } from './content-hash.ts';
import { PIECE_BYTES_MAX, PIECE_BYTES_MIN, PIECED_FILE_BYTES_MIN } from './limits.ts';

/** A piece of a file, as the index stores it. */
export interface Piece {
  readonly offset: number;
  readonly length: number;
  /** The first 16 bytes of the SHA-256, in binary. `HOLE_ID` for a hole. */
  readonly id: string;
}

const ID_BYTES = 16;
const ROW_BYTES = ID_BYTES + 4;
const ROW_LENGTH_MAX = 2 ** 32 - 1;
export const HOLE_ID = '\0'.repeat(ID_BYTES);

/**
 * Fixed pseudo-random numbers, one for each byte value (a linear congruential generator with the
 * constants of Numerical Recipes). Other numbers would cut at other places.
 */
const GEAR = (() => {
  const table = new Int32Array(256);
  let state = 1;
  const next = (): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state >>> 16;
  };
  for (let i = 0; i < table.length; i++) table[i] = (next() << 16) | next();
  return table;
})();

/** A cut needs 18 zero bits, so pieces have 256 KiB more than the smallest one on average. */
const CUT_BITS = 18;
/** The hash depends on this many bytes, since each step shifts it by one bit. */
const WINDOW_BYTES = 32;

/**
 * Length of the first piece of `data`. The end depends on the bytes before it alone. So after an
 * insertion, the pieces of the old content are found again ("gear" hash of FastCDC, Xia et al.,
 * USENIX ATC 2016).
 */
export function pieceLength(data: Uint8Array, length = data.length): number {
  const end = Math.min(length, PIECE_BYTES_MAX);
  let hash = 0;
  for (let i = PIECE_BYTES_MIN - WINDOW_BYTES; i < end; i++) {
    hash = ((hash << 1) + GEAR[data[i]!]!) | 0;
    if (hash >>> (32 - CUT_BITS) === 0 && i + 1 >= PIECE_BYTES_MIN) return i + 1;
  }
  return end;
}

/** Cuts content into pieces. A hole ends one. A piece is valid until the next one is requested. */
async function* cutIntoPieces(content: Parts): AsyncGenerator<Part, void> {
  const buffer = new Uint8Array(2 * PIECE_BYTES_MAX);
  let length = 0;
  function* rest(): Generator<Uint8Array, void> {
    for (let start = 0; start < length; ) {
      const cut = pieceLength(buffer.subarray(start, length));
      yield buffer.subarray(start, start + cut);
      start += cut;
    }
    length = 0;
  }
  for await (const data of content) {
    if (data instanceof Hole) {
      yield* rest();
      yield data;
      continue;
    }
    for (let at = 0; at < data.length; ) {
      const part = data.subarray(at, at + buffer.length - length);
      buffer.set(part, length);
      length += part.length;
      at += part.length;
      while (length >= PIECE_BYTES_MAX) {
        const cut = pieceLength(buffer, length);
        yield buffer.subarray(0, cut);
        buffer.copyWithin(0, cut, length);
        length -= cut;
      }
    }
  }
  yield* rest();
}

/** What the index stores of the content of a file. */
export interface ContentDigest {
  /** See `ContentHash`. */
  readonly hash: string;
  /** Of a large file, see `encodePieces`. */
  readonly pieces?: string;
  /** Of a large file: where the cluster has this content. */
  readonly blocks?: readonly BlockPart[];
}

/** Hashes content while it passes through. */
export class Digester {
  readonly #hash = new ContentHash();
  readonly #pieces: Piece[] = [];
  readonly #large: boolean;
  readonly #startBytes: number | undefined;
  #offset = 0;
  /** The hash of the first `startBytes`, once they have passed. */
  startHash: string | undefined;

  constructor(size: number, startBytes?: number) {
    this.#large = size >= PIECED_FILE_BYTES_MIN;
    this.#startBytes = startBytes;
    if (startBytes === 0) this.startHash = this.#hash.digest();
  }

  #update(data: Part): void {
    const left = (this.#startBytes ?? 0) - this.#offset;
    if (left <= 0 || left > data.length) this.#hash.update(data);
    else {
      const isHole = data instanceof Hole;
      this.#hash.update(isHole ? new Hole(left) : data.subarray(0, left));
      this.startHash = this.#hash.digest();
      this.#hash.update(isHole ? new Hole(data.length - left) : data.subarray(left));
    }
  }

  async *through(content: Parts): AsyncGenerator<Part, void> {
    for await (const { data } of this.pieces(content)) yield data;
  }

  /** The pieces of a large file. The data of each is valid until the next one is requested. */
  async *pieces(content: Parts): AsyncGenerator<{ readonly piece: Piece; readonly data: Part }, void> {
    for await (const data of this.#large ? cutIntoPieces(content) : content) {
      this.#update(data);
      const id = !this.#large ? '' : data instanceof Hole ? HOLE_ID : pieceId(data);
      const piece = { offset: this.#offset, length: data.length, id };
      if (this.#large) this.#keep(piece);
      this.#offset += data.length;
      yield { piece, data };
    }
  }

  /** Holes that touch become one, and are cut so that their lengths fit into rows. */
  #keep(piece: Piece): void {
    const continues = piece.id === HOLE_ID && this.#pieces.at(-1)?.id === HOLE_ID;
    const end = piece.offset + piece.length;
    for (let { offset } = continues ? this.#pieces.pop()! : piece; offset < end; offset += ROW_LENGTH_MAX) {
      this.#pieces.push({ offset, length: Math.min(end - offset, ROW_LENGTH_MAX), id: piece.id });
    }
  }

  /** Call it once, after the end of the content. */
  result(): ContentDigest {
    const hash = this.#hash.digest();
    return this.#large ? { hash, pieces: encodePieces(this.#pieces) } : { hash };
  }
}

export const pieceId = (data: Uint8Array): string =>
  createHash('sha256').update(data).digest().toString('latin1', 0, ID_BYTES);

/** The identifiers and lengths as one text, since an index has many. */
export function encodePieces(pieces: readonly Piece[]): string {
  const rows = Buffer.alloc(pieces.length * ROW_BYTES);
  pieces.forEach(({ id, length }, i) => {
    rows.write(id, i * ROW_BYTES, 'latin1');
    rows.writeUInt32LE(length, i * ROW_BYTES + ID_BYTES);
  });
  return rows.toString('base64');
}

export function decodePieces(text: string): Piece[] {
  const rows = Buffer.from(text, 'base64');
  const pieces: Piece[] = [];
  let offset = 0;
  for (let at = 0; at < rows.length; at += ROW_BYTES) {
    const length = rows.readUInt32LE(at + ID_BYTES);
    pieces.push({ offset, length, id: rows.toString('latin1', at, at + ID_BYTES) });
    offset += length;
  }
  return pieces;
}
