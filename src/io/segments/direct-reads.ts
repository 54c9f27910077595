import type { FileHandle } from 'node:fs/promises';
import { defined } from '../../base/assert.ts';
import { Semaphore } from '../../base/async.ts';
import { MIB } from '../../base/limits.ts';
import { ALIGNMENT_BYTES, alignedBuffer } from '../os/aligned-buffer.ts';

/** Bytes of one read. A block of 1 MiB with its header fits, and one of 4 MiB needs four. */
const PIECE_BYTES = 1 * MIB + ALIGNMENT_BYTES;
/** Both ends of a piece are widened to the alignment. */
const SLOT_BYTES = PIECE_BYTES + ALIGNMENT_BYTES;
/** Reads at the same time. Each occupies a thread of the pool. */
const SLOTS = 8;

/**
 * Reads any range of files that were opened with O_DIRECT, through a few aligned buffers. The
 * kernel then needs no new page for each 4 KiB, and a block is not cached twice on one machine.
 */
export class DirectReads {
  readonly #turns = new Semaphore(SLOTS);
  readonly #slots: Uint8Array[];

  /** Undefined if there is no aligned memory. */
  static make(): DirectReads | undefined {
    const memory = alignedBuffer(SLOTS * SLOT_BYTES);
    return memory && new DirectReads(memory);
  }

  private constructor(memory: Uint8Array) {
    this.#slots = Array.from({ length: SLOTS }, (_, i) =>
      memory.subarray(i * SLOT_BYTES, (i + 1) * SLOT_BYTES),
    );
  }

  /** Fills `into` from `offset` on. Resolves with fewer bytes if a read was short. */
  async read(file: Pick<FileHandle, 'read'>, into: Uint8Array, offset: number): Promise<number> {
    if (into.length <= PIECE_BYTES) return await this.#piece(file, into, offset);
    const pieces: Promise<number>[] = [];
    for (let at = 0; at < into.length; at += PIECE_BYTES) {
      pieces.push(this.#piece(file, into.subarray(at, at + PIECE_BYTES), offset + at));
    }
    // No piece may be in progress when the caller closes the file.
    await Promise.allSettled(pieces);
    const lengths = await Promise.all(pieces);
    const last = lengths.findIndex((length, i) => length < PIECE_BYTES || i === lengths.length - 1);
    return last * PIECE_BYTES + lengths[last]!;
  }

  async #piece(file: Pick<FileHandle, 'read'>, into: Uint8Array, offset: number): Promise<number> {
    if (!this.#turns.tryAcquire(1)) await this.#turns.acquire(1);
    const slot = defined(this.#slots.pop(), 'a free slot');
    try {
      const skip = offset % ALIGNMENT_BYTES;
      const length = Math.ceil((skip + into.length) / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
      const { bytesRead } = await file.read(slot, 0, length, offset - skip);
      const content = slot.subarray(skip, Math.min(bytesRead, skip + into.length));
      into.set(content);
      return content.length;
    } finally {
      this.#slots.push(slot);
      this.#turns.release(1);
    }
  }
}
