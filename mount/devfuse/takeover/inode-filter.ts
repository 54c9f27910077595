import { MIB } from '../../../src/base/limits.ts';
import { type SharedMemory, TakeoverError } from '../../../src/ports/shared-memory.ts';

const NAME = 'inodes';
/** Inode numbers are given out in sequence, so few of those in a kernel share one of these bits. */
const BYTES = 1 * MIB;

/** A set of inodes as one bit for each number, modulo its size. A shared bit errs both ways. */
export class InodeFilter {
  readonly #bits: Uint8Array;

  private constructor(bits: Uint8Array) {
    this.#bits = bits;
  }

  /** Throws TakeoverError. */
  static create(shared: SharedMemory): InodeFilter {
    const bits = shared.create(NAME, BYTES);
    if (bits === undefined) throw new TakeoverError('there is no room for the inbox');
    return new InodeFilter(bits);
  }

  /** Throws TakeoverError. */
  static open(shared: SharedMemory): InodeFilter {
    const bits = shared.open(NAME);
    if (bits?.length !== BYTES) throw new TakeoverError("the filter of the kernel's inodes is damaged");
    return new InodeFilter(bits);
  }

  /** In the memory of this process. */
  copy(): InodeFilter {
    return new InodeFilter(new Uint8Array(this.#bits));
  }

  has(ino: number): boolean {
    return (this.#bits[byteOf(ino)]! & maskOf(ino)) !== 0;
  }

  add(ino: number): void {
    this.#bits[byteOf(ino)]! |= maskOf(ino);
  }

  delete(ino: number): void {
    this.#bits[byteOf(ino)]! &= ~maskOf(ino);
  }
}

const byteOf = (ino: number): number => (ino >>> 3) % BYTES;
const maskOf = (ino: number): number => 1 << (ino & 7);
