import type { Ino } from '../../../src/base/ids.ts';
import { MIB } from '../../../src/base/limits.ts';
import { O_ACCMODE, O_RDONLY } from '../../../src/base/posix.ts';
import { DurableMap, inheritedOf } from '../../../src/client/state/durable.ts';
import type { IntentLog } from '../../../src/client/state/intent-log.ts';
import type { FileHandle } from '../../../src/ports/file-system.ts';
import { type SharedMemory, TakeoverError } from '../../../src/ports/shared-memory.ts';

/** Their records fit into a segment of the log. */
const PINNED_MAX = 32_768;

export interface InheritedFile {
  readonly ino: Ino;
  readonly handle: FileHandle;
  readonly isWritable: boolean;
}

/**
 * The inodes that the kernel has got from earlier workers, and those that it gets for later ones.
 * Lookup counts cannot pass, because a count and its reply do not change in one step.
 */
export class InheritedInodes {
  /** The files that were open at the takeover. */
  readonly files: readonly InheritedFile[];
  readonly #open: Set<number>;
  readonly #shared: InodeFilter;
  /** Undefined in the first worker. */
  readonly #inherited: InodeFilter | undefined;
  readonly #pinned: DurableMap<'PINNED'>;

  /** Throws TakeoverError. */
  constructor({ shared, intents }: { readonly shared: SharedMemory; readonly intents: IntentLog }) {
    this.#shared = intents.isInherited ? InodeFilter.open(shared) : InodeFilter.create(shared);
    this.#inherited = intents.isInherited ? this.#shared.copy() : undefined;
    this.#pinned = new DurableMap(intents, 'PINNED', 'ino');
    this.files = inheritedOf(intents, 'HANDLE').flatMap(({ ino, handle, flags }) =>
      flags === undefined ? [] : { ino: ino as Ino, handle, isWritable: (flags & O_ACCMODE) !== O_RDONLY },
    );
    this.#open = new Set(this.files.map(({ ino }) => ino));
  }

  /** Whether the kernel has the inode from an earlier worker. Certain if open or pinned. */
  has(ino: number): boolean {
    if (this.#inherited === undefined) return false;
    return this.#inherited.has(ino) || this.#open.has(ino) || this.#pinned.has(ino);
  }

  /** A reply has the inode. */
  told(ino: number): void {
    this.#shared.add(ino);
  }

  /** The kernel uses the inode without a name, as for a working directory or a bind mount. */
  pin(ino: number): void {
    if (!this.#pinned.has(ino) && this.#pinned.size < PINNED_MAX) this.#pinned.set(ino);
  }

  isPinned(ino: number): boolean {
    return this.#pinned.has(ino);
  }

  /** The inodes that the kernel may use without a lookup in this worker, then `counted`. */
  *before(counted: Iterable<Ino>): Generator<Ino, void> {
    yield* this.#open as Set<Ino>;
    for (const { ino } of this.#pinned.values()) yield ino as Ino;
    yield* counted;
  }

  /** The kernel has sent a FORGET. */
  forgotten(ino: number): void {
    this.#shared.delete(ino);
    this.#inherited?.delete(ino);
    this.#pinned.delete(ino);
  }
}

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
