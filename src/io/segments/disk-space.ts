import { diskBudget } from '../../core/space/budget.ts';
import type { Clock } from '../../ports/clock.ts';
import type { SegmentFiles } from './files.ts';

/** The disk is asked for its free space again after this time, or if this little is left. */
const SPACE_TTL_MS = 1000;
const SPACE_LOW_BYTES = 256 * 1024 * 1024;

interface DiskSpaceComponents {
  readonly files: SegmentFiles;
  readonly clock: Clock;
  readonly fileBytes: () => number;
}

export interface DiskSpaceOptions {
  /** Bytes that all segments together may take. Default: the size of the disk. */
  readonly capacityBytes?: number | undefined;
  /** Bytes to leave free on the disk, for the index and for others. Default: by its size. */
  readonly reserveBytes?: number | undefined;
  /** Free bytes that puts must leave, if that is more. Another store on this disk needs them. */
  readonly keptBytes?: (() => number) | undefined;
  /** Bytes of the capacity that other files of the node take. */
  readonly otherBytes?: (() => number) | undefined;
  /** More free bytes, which only deletes and compaction may use. So a full store can make room. */
  readonly headroomBytes: number;
}

/** Estimates how many bytes may still be written. */
export class DiskSpace {
  readonly #components: DiskSpaceComponents;
  readonly #options: DiskSpaceOptions;
  #last = { totalBytes: 0, availableBytes: 0, fileBytes: 0, atMs: Number.NEGATIVE_INFINITY };

  constructor(components: DiskSpaceComponents, options: DiskSpaceOptions) {
    this.#components = components;
    this.#options = options;
  }

  get capacityBytes(): number {
    return Math.min(this.#options.capacityBytes ?? this.#last.totalBytes, this.#last.totalBytes);
  }

  /** Call after a failed write. The disk is asked again then. */
  invalidate(): void {
    this.#last.atMs = Number.NEGATIVE_INFINITY;
  }

  /**
   * Bytes that puts may write. Asks the disk again if its last answer is old or close to `needed`.
   * Throws errors of the disk.
   */
  async available(needed: number): Promise<number> {
    await this.#refresh(needed);
    return Math.max(0, this.#forPuts());
  }

  /** Like `available` after its last call, but without regard to the capacity. */
  get availableOnDisk(): number {
    return Math.max(0, this.#onDisk(this.#putsLeave()) - this.#options.headroomBytes);
  }

  /** The part of the capacity that puts may write, as last measured. */
  get freePart(): number {
    return Math.max(0, this.#forPuts()) / Math.max(1, this.capacityBytes);
  }

  /** After `available`: the bytes by which other files have grown into what puts must leave. */
  get lacking(): number {
    return Math.max(0, -this.#forPuts());
  }

  /** Bytes that compaction may write. */
  async forCompaction(): Promise<number> {
    await this.#refresh(0);
    // Compaction frees more than it writes, so it may use most of what puts leave.
    const reserveBytes = this.#options.reserveBytes ?? diskBudget(this.#last.totalBytes).workingBytes / 2;
    return Math.max(0, this.#estimate(reserveBytes));
  }

  async #refresh(needed: number): Promise<void> {
    const { files, clock, fileBytes } = this.#components;
    const now = clock.nowMs();
    const old = now - this.#last.atMs > SPACE_TTL_MS;
    if (old || this.#forPuts() < needed + SPACE_LOW_BYTES) {
      const bytes = fileBytes();
      this.#last = { ...(await files.space()), fileBytes: bytes, atMs: now };
    }
  }

  #forPuts(): number {
    return this.#estimate(this.#putsLeave()) - this.#options.headroomBytes;
  }

  #putsLeave(): number {
    const { workingBytes, spareBytes } = diskBudget(this.#last.totalBytes);
    const { reserveBytes = workingBytes + spareBytes, keptBytes } = this.#options;
    return Math.max(reserveBytes, keptBytes?.() ?? 0);
  }

  #estimate(reserveBytes: number): number {
    const { capacityBytes, otherBytes } = this.#options;
    const onDisk = this.#onDisk(reserveBytes);
    return capacityBytes === undefined
      ? onDisk
      : Math.min(onDisk, capacityBytes - this.#components.fileBytes() - (otherBytes?.() ?? 0));
  }

  #onDisk(reserveBytes: number): number {
    return this.#last.availableBytes - (this.#components.fileBytes() - this.#last.fileBytes) - reserveBytes;
  }
}
