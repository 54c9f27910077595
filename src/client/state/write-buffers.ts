import { crc32 } from 'node:zlib';
import { assert } from '../../base/assert.ts';
import type { RecordedBuffers } from '../../content/write-memory.ts';
import { damaged } from './head.ts';
import type { Segment } from './segment.ts';
import type { SegmentPool } from './segment-pool.ts';

/** Buffers begin at multiples of a cache line. None is at 0, so their segment looks empty. */
const ALIGNMENT_BYTES = 64;

/** A segment from which buffers are cut, one after another. */
interface Arena {
  readonly segment: Segment;
  end: number;
  /** The buffers that are not released, and the records that refer to them. */
  users: number;
}

/**
 * Buffers for written data in the segments of a log. A record refers to its bytes there, in place
 * of a copy. These bytes must not change afterwards.
 */
export class WriteBuffers implements RecordedBuffers {
  readonly #pool: SegmentPool;
  readonly #arenas = new Map<ArrayBufferLike, Arena>();
  #current: Arena | undefined;

  constructor(pool: SegmentPool) {
    this.#pool = pool;
  }

  /** The buffer may have old content. Undefined: the log has no room to spare. */
  take(bytes: number): Uint8Array | undefined {
    const arena = this.#arenaFor(bytes);
    if (arena === undefined) return undefined;
    const at = arena.end;
    arena.end += Math.ceil(bytes / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
    arena.users++;
    if (arena.end < (this.#current?.end ?? Number.POSITIVE_INFINITY)) this.#current = arena;
    return arena.segment.bytes.subarray(at, at + bytes);
  }

  has(view: Uint8Array): boolean {
    return this.#arenas.has(view.buffer);
  }

  /** `view` stays valid until one more `release`. */
  hold(view: Uint8Array): void {
    this.#arenas.get(view.buffer)!.users++;
  }

  release(view: Uint8Array): void {
    const arena = this.#arenas.get(view.buffer);
    assert(arena !== undefined, 'a buffer is released once');
    if (--arena.users > 0) return;
    this.#arenas.delete(view.buffer);
    if (this.#current === arena) this.#current = undefined;
    this.#pool.give(arena.segment);
  }

  /** Holds `view`, and returns what a record stores in its place. */
  refer(view: Uint8Array): Uint8Array {
    const arena = this.#arenas.get(view.buffer)!;
    const { number, bytes } = arena.segment;
    arena.users++;
    const words = Uint32Array.of(number!, view.byteOffset - bytes.byteOffset, view.length, crc32(view));
    return new Uint8Array(words.buffer);
  }

  /** Holds and returns the bytes of an earlier worker's `refer`. Throws TakeoverError. */
  resolve(reference: Uint8Array, segments: readonly Segment[]): Uint8Array {
    const [number, at = 0, length = 0, checksum] = new Uint32Array(reference.slice().buffer);
    const segment = segments.find((each) => each.number === number);
    const view = segment?.bytes.subarray(at, at + length);
    if (segment?.records.length !== 0 || view?.length !== length || crc32(view) !== checksum) {
      throw damaged(`written bytes in segment ${number} are missing or have changed`);
    }
    if (!this.has(view)) this.#add(segment, segment.bytes.length);
    this.hold(view);
    return view;
  }

  #arenaFor(bytes: number): Arena | undefined {
    const { segmentBytes } = this.#pool;
    if (this.#current !== undefined && this.#current.end + bytes <= segmentBytes) return this.#current;
    // One segment stays for the records that cannot wait.
    if (ALIGNMENT_BYTES + bytes > segmentBytes || !this.#pool.hasEmpty(2)) return undefined;
    return this.#add(this.#pool.take(0)!, ALIGNMENT_BYTES);
  }

  #add(segment: Segment, end: number): Arena {
    const arena = { segment, end, users: 0 };
    this.#arenas.set(segment.bytes.buffer, arena);
    return arena;
  }
}
