import { type KernelRead, type KernelReads, linuxKernelReads } from './kernel-reads.ts';

/** A process with a queue in the kernel is slower to exit. So its first reads use the pool. */
const READS_BEFORE_START = 32;
/** The event loop does not sleep for so long after a read has begun. Then it polls by a timer. */
const POLL_MS = 1;
/** The pauses grow to this length while a disk hangs. */
const SLEEP_MS_MAX = 100;
/** After so many slow or failed reads in a row, so many use the pool. */
const MISSES_MAX = 4;
const READS_AFTER_MISSES = 256;

interface Pending {
  /** Keeps the memory allocated. */
  readonly read: KernelRead;
  readonly startMs: number;
  readonly resolve: (bytes: number | undefined) => void;
}

/**
 * Short reads of a fast disk, for whose end the event loop polls. The thread pool would cost two
 * wake-ups, which take longer than the read. The loop does its other work meanwhile.
 */
export class PolledReads {
  readonly #open: () => KernelReads | undefined;
  /** Null: not opened yet. */
  #kernel: KernelReads | undefined | null = null;
  readonly #pending = new Map<number, Pending>();
  #tag = 0;
  #lastStartMs = 0;
  #isSleeping = false;
  #misses = 0;
  #readsToSkip = READS_BEFORE_START;

  constructor(readsMax: number, open: typeof linuxKernelReads = linuxKernelReads) {
    this.#open = () => open(readsMax);
  }

  /** The bytes that were read. Undefined, also after an error: the caller must read by itself. */
  read(read: KernelRead): Promise<number | undefined> | undefined {
    if (this.#readsToSkip > 0) {
      this.#readsToSkip--;
      return undefined;
    }
    // A timer would be late for this read.
    if (this.#isSleeping) return undefined;
    if (this.#kernel === null) this.#kernel = this.#open();
    this.#tag = (this.#tag + 1) >>> 0;
    const startMs = performance.now();
    if (this.#kernel?.submit(this.#tag, read) !== true) return void this.#count(false);
    this.#lastStartMs = startMs;
    if (this.#pending.size === 0) setImmediate(this.#poll);
    return new Promise((resolve) => this.#pending.set(this.#tag, { read, startMs, resolve }));
  }

  readonly #poll = (): void => {
    this.#kernel?.collect(this.#end);
    const waitedMs = performance.now() - this.#lastStartMs;
    this.#isSleeping = this.#pending.size > 0 && waitedMs >= POLL_MS;
    if (this.#isSleeping) setTimeout(this.#poll, Math.min(Math.ceil(waitedMs / 8), SLEEP_MS_MAX));
    else if (this.#pending.size > 0) setImmediate(this.#poll);
  };

  readonly #end = (tag: number, result: number): void => {
    const { startMs, resolve } = this.#pending.get(tag)!;
    this.#pending.delete(tag);
    this.#count(result >= 0 && performance.now() - startMs < POLL_MS);
    resolve(result < 0 ? undefined : result);
  };

  #count(isPrompt: boolean): void {
    this.#misses = isPrompt ? 0 : this.#misses + 1;
    if (this.#misses >= MISSES_MAX) this.#readsToSkip = READS_AFTER_MISSES;
  }
}
