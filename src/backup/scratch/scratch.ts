import { KIB } from '../../base/limits.ts';
import { LruMap } from '../../base/lru-map.ts';
import type { PageFile } from '../../ports/page-file.ts';
import { BackupError } from '../backup-error.ts';

const PAGE_BYTES = 4 * KIB;
export const PAGE_WORDS = PAGE_BYTES / Uint32Array.BYTES_PER_ELEMENT;
/** So many steps of a long loop take some milliseconds. */
const STEPS_PER_PAUSE = 4_096;
const NO_PAGE = -1;

/** The memory of one cached page. It gets another page when it is the least recently used one. */
interface Frame {
  page: number;
  isDirty: boolean;
  readonly words: Uint32Array;
  readonly bytes: Uint8Array;
}

export interface ScratchComponents {
  readonly file: PageFile;
  /** Lets timers and signals run. It may throw, to end the command. */
  readonly pause: () => Promise<void>;
}

/**
 * The memory for all that grows with the blocks or files of a place. Pages beyond `cacheBytes` go
 * to a file, so a small place needs none. Each access throws BackupError if that file has failed.
 */
export class Scratch {
  hasSpilled = false;
  readonly #c: ScratchComponents;
  readonly #framesMax: number;
  readonly #frames = new LruMap<number, Frame>();
  #pages = 0;
  #steps = 0;
  #failure: BackupError | undefined;

  constructor(components: ScratchComponents, cacheBytes: number) {
    this.#c = components;
    this.#framesMax = Math.max(1, Math.floor(cacheBytes / PAGE_BYTES));
  }

  /** Returns the first of `count` new pages of zeros. They take no room until they are written. */
  reserve(count: number): number {
    this.#pages += count;
    return this.#pages - count;
  }

  frameOf(page: number): Frame {
    if (this.#failure !== undefined) throw this.#failure;
    return this.#frames.get(page) ?? this.#load(page);
  }

  /** Long loops await it in each step. Otherwise the lock and the session would expire. */
  step(): Promise<void> | undefined {
    return ++this.#steps % STEPS_PER_PAUSE === 0 ? this.#c.pause() : undefined;
  }

  /** Frees memory and file. Whatever was built in it must not be used again. */
  clear(): void {
    for (const page of this.#frames.keys()) this.#frames.peek(page)!.page = NO_PAGE;
    this.#frames.clear();
    this.#c.file.clear();
    this.hasSpilled = false;
  }

  #load(page: number): Frame {
    const { file } = this.#c;
    const frame = this.#frames.size < this.#framesMax ? newFrame() : this.#frames.takeOldest()!;
    const before = frame.page;
    frame.page = NO_PAGE;
    try {
      if (frame.isDirty) file.write(frame.bytes, before * PAGE_BYTES);
      this.hasSpilled ||= frame.isDirty;
      file.read(frame.bytes, page * PAGE_BYTES);
    } catch (error) {
      // A page may be lost, so no later answer would be sure.
      this.#failure = new BackupError(
        (error as Error).message,
        'name a directory with room for 100 bytes for each block of the place with --scratch',
      );
      throw this.#failure;
    }
    frame.page = page;
    frame.isDirty = false;
    this.#frames.set(page, frame);
    return frame;
  }
}

function newFrame(): Frame {
  const words = new Uint32Array(PAGE_WORDS);
  return { page: NO_PAGE, isDirty: false, words, bytes: new Uint8Array(words.buffer) };
}

/** An endless array of unsigned 32-bit numbers, which are 0 at first. */
export class Words {
  readonly #scratch: Scratch;
  /** Run `k` has 2^k pages in a row. So a pass reads the file in its order. */
  readonly #runs: number[] = [];
  /** The page of the last access: its number in this array, and in the scratch. */
  #own = NO_PAGE;
  #page = NO_PAGE;
  #frame: Frame | undefined;

  constructor(scratch: Scratch) {
    this.#scratch = scratch;
  }

  get(at: number): number {
    const own = Math.floor(at / PAGE_WORDS);
    return this.#frameOf(own).words[at - own * PAGE_WORDS]!;
  }

  set(at: number, value: number): void {
    const own = Math.floor(at / PAGE_WORDS);
    const frame = this.#frameOf(own);
    frame.words[at - own * PAGE_WORDS] = value;
    frame.isDirty = true;
  }

  #frameOf(own: number): Frame {
    if (own === this.#own && this.#frame?.page === this.#page) return this.#frame;
    const run = 31 - Math.clz32(own + 1);
    this.#runs[run] ??= this.#scratch.reserve(1 << run);
    const page = this.#runs[run] + own + 1 - (1 << run);
    this.#frame = this.#scratch.frameOf(page);
    this.#own = own;
    this.#page = page;
    return this.#frame;
  }
}

/** A set of numbers below 2^32, with one bit for each. */
export class Bits {
  size = 0;
  readonly #words: Words;
  #wordsUsed = 0;

  constructor(scratch: Scratch) {
    this.#words = new Words(scratch);
  }

  has(number: number): boolean {
    const at = number >>> 5;
    return at < this.#wordsUsed && (this.#words.get(at) & (1 << (number & 31))) !== 0;
  }

  /** False if the set had it. */
  add(number: number): boolean {
    if (this.has(number)) return false;
    const at = number >>> 5;
    this.#words.set(at, this.#words.get(at) | (1 << (number & 31)));
    this.#wordsUsed = Math.max(this.#wordsUsed, at + 1);
    this.size++;
    return true;
  }

  /** In ascending order. */
  *[Symbol.iterator](): Generator<number, void> {
    for (let at = 0; at < this.#wordsUsed; at++) {
      for (let word = this.#words.get(at); word !== 0; word &= word - 1) {
        yield at * 32 + 31 - Math.clz32(word & -word);
      }
    }
  }
}
