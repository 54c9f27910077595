import type { Random } from '../../../src/base/random.ts';
import type { LogFile, LogFiles } from '../../../src/io/wal/files.ts';

/** Small, so that short records are torn too. */
const SECTOR_BYTES = 32;

interface DiskFile {
  /** What a process reads. */
  cached: Uint8Array;
  durable: Uint8Array;
  isNameDurable: boolean;
}

/**
 * The files of a log on a disk that fails. A write that does not succeed leaves any subset of its
 * sectors on the disk, and all or nothing in the page cache. Removed files may come back.
 */
export class CrashLogFiles {
  readonly #random: Random;
  readonly files = new Map<number, DiskFile>();
  readonly #removed = new Map<number, DiskFile>();
  #life = 0;
  /** Changes of the disk until the process dies. */
  stepsLeft = Number.POSITIVE_INFINITY;
  /** Probability that a change fails with ENOSPC. */
  fullChance = 0;
  readonly counts = { writes: 0, creates: 0 };

  constructor(random: Random) {
    this.#random = random;
  }

  /** Kills the process. */
  kill(): void {
    this.#life++;
    this.stepsLeft = Number.POSITIVE_INFINITY;
  }

  losePower(): void {
    this.kill();
    for (const [number, file] of this.#removed) {
      if (!this.files.has(number) && this.#random.below(2) === 0) this.files.set(number, file);
    }
    this.#removed.clear();
    for (const [number, file] of this.files) {
      file.cached = file.durable.slice();
      if (!file.isNameDurable) this.files.delete(number);
    }
  }

  /** The files for a process that starts now. */
  open(): LogFiles {
    const life = this.#life;
    /** Returns the failure of a change, which then takes effect in part. */
    const step = async (): Promise<Error | undefined> => {
      await Promise.resolve();
      if (life !== this.#life || this.stepsLeft < 0) throw new Error('the process is dead');
      if (--this.stepsLeft < 0) return new Error('the process is dead');
      if (this.#random.next() >= this.fullChance) return undefined;
      return Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    };
    return {
      location: 'the fake disk',
      list: async () => [...this.files.keys()],
      read: async (number) => this.files.get(number)!.cached.slice(),
      create: async (number, bytes) => {
        const failure = await step();
        const cached = new Uint8Array(failure ? this.#random.below(bytes + 1) : bytes);
        this.files.set(number, { cached, durable: cached.slice(), isNameDurable: !failure });
        if (failure) throw failure;
        this.#removed.clear();
        this.counts.creates++;
      },
      open: async (number) => this.#handle(this.files.get(number)!, step),
      remove: async (number) => {
        const failure = await step();
        if (failure) throw failure;
        const file = this.files.get(number);
        if (file !== undefined) this.#removed.set(number, file);
        this.files.delete(number);
      },
    };
  }

  #handle(file: DiskFile, step: () => Promise<Error | undefined>): LogFile {
    return {
      write: async (bytes, offset) => {
        const failure = await step();
        if (failure === undefined) {
          file.cached = written(file.cached, bytes, offset);
          file.durable = written(file.durable, bytes, offset);
          this.counts.writes++;
          return;
        }
        const share = this.#random.below(3) / 2;
        if (share > 0 || this.#random.below(2) === 0) file.cached = written(file.cached, bytes, offset);
        for (let at = 0; at < bytes.length; ) {
          const end = at + SECTOR_BYTES - ((offset + at) % SECTOR_BYTES);
          if (this.#random.next() < share) {
            file.durable = written(file.durable, bytes.subarray(at, end), offset + at);
          }
          at = end;
        }
        throw failure;
      },
      close: async () => {},
    };
  }
}

function written(content: Uint8Array, bytes: Uint8Array, offset: number): Uint8Array {
  const fits = offset + bytes.length <= content.length;
  const out = fits ? content : new Uint8Array(offset + bytes.length);
  if (!fits) out.set(content);
  out.set(bytes, offset);
  return out;
}
