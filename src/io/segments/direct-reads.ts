import type { FileHandle } from 'node:fs/promises';
import { Semaphore } from '../../base/async.ts';
import { KIB } from '../../base/limits.ts';
import { ALIGNMENT_BYTES } from '../os/aligned-buffer.ts';
import { type AddressOf, ownAddresses } from '../os/own-functions.ts';
import { PolledReads } from '../os/polled-reads.ts';

/** Up to two leaves with the header of their block, widened to the alignment. */
const SHORT_BYTES_MAX = 136 * KIB;
/** Reads at the same time. Each may occupy a thread of the pool. */
const READS_MAX = 8;

type DirectFile = Pick<FileHandle, 'fd' | 'read'>;

/**
 * Reads any range of files that were opened with O_DIRECT. The kernel then needs no new page for
 * each 4 KiB, and a block is not cached twice on one machine.
 *
 * A long range is not copied. A short one is, because its padding would take much of the cache.
 */
export class DirectReads {
  readonly #addressOf: AddressOf;
  readonly #turns = new Semaphore(READS_MAX);
  readonly #polled = new PolledReads(READS_MAX);
  /** Free buffers for short reads. */
  readonly #slots: Uint8Array[] = [];

  /** Undefined if memory cannot be aligned. */
  static make(): DirectReads | undefined {
    const addressOf = ownAddresses();
    return addressOf && new DirectReads(addressOf);
  }

  private constructor(addressOf: AddressOf) {
    this.#addressOf = addressOf;
  }

  /** The bytes have a buffer of their own. They are fewer if the read was short. */
  async read(file: DirectFile, offset: number, length: number): Promise<Uint8Array> {
    const skip = offset % ALIGNMENT_BYTES;
    const span = Math.ceil((skip + length) / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
    const isShort = span <= SHORT_BYTES_MAX;
    if (!this.#turns.tryAcquire(1)) await this.#turns.acquire(1);
    try {
      const into = isShort ? (this.#slots.pop() ?? this.#aligned(SHORT_BYTES_MAX)) : this.#aligned(span);
      const read = { fd: file.fd, into, length: span, offset: offset - skip };
      // A polled read may also end early because the rest would have to wait.
      const isRead = isShort && (await this.#polled.read(read)) === span;
      const bytes = isRead ? span : (await file.read(into, 0, span, read.offset)).bytesRead;
      const content = into.subarray(skip, Math.min(bytes, skip + length));
      if (!isShort) return content;
      const copy = Buffer.allocUnsafeSlow(content.length);
      copy.set(content);
      this.#slots.push(into);
      return copy;
    } finally {
      this.#turns.release(1);
    }
  }

  #aligned(length: number): Uint8Array {
    const memory = Buffer.allocUnsafeSlow(length + ALIGNMENT_BYTES);
    const start = ALIGNMENT_BYTES - Number(this.#addressOf(memory) % BigInt(ALIGNMENT_BYTES));
    return memory.subarray(start, start + length);
  }
}
