import { deadPartMin, reclaimableBytes } from '../../core/space/dead-space.ts';
import { type SegmentFiles, withSegment } from './files.ts';
import { SEGMENT_HEADER_BYTES } from './format.ts';
import { scanSegment } from './scan.ts';
import type { SegmentUsage } from './segment-usage.ts';
import type { SegmentWriter } from './segment-writer.ts';

/** At most this dead part stays in a segment if a pass is eager. */
export const DEAD_MIN_EAGER = 0.1;
/** The active segment is sealed only if its dead bytes are at least this part of a full segment. */
const ACTIVE_DEAD_MIN = 0.25;
const ACTIVE_DEAD_MIN_EAGER = 1 / 64;
/** Padding is less than two pages for each record of 1 MiB or more. */
const PADDING_PART_MAX = 1 / 64;

interface DeadSegmentsComponents {
  readonly files: SegmentFiles;
  readonly storeId: Uint8Array;
  readonly writer: SegmentWriter;
  readonly usage: SegmentUsage;
  /** True if the segment is damaged and will be set aside. */
  readonly damaged: (segment: number) => boolean;
}

export interface Choice {
  /** The segment with the largest dead part, of those whose live records fit. */
  readonly worst: number | undefined;
  /** The live bytes of all segments that are worth a rewrite. */
  readonly liveBytes: number;
}

/** Chooses the segments that compaction rewrites, and knows how much that can free. */
export class DeadSegments {
  readonly #c: DeadSegmentsComponents;
  readonly #segmentSizeBytesMax: number;
  /** Segments with unreadable records, and their live bytes. Skipped until these change. */
  readonly unreadable = new Map<number, number>();
  /** As of the last choice: the largest dead part of a sound segment. */
  #worstPart = 0;
  /** As of the last choice: the dead bytes of the segments that cannot be rewritten. */
  #stuckBytes = 0;

  constructor(components: DeadSegmentsComponents, segmentSizeBytesMax: number) {
    this.#c = components;
    this.#segmentSizeBytesMax = segmentSizeBytesMax;
  }

  /** Of all segments. 0 until the live bytes have been counted. */
  get deadBytes(): number {
    const { writer, usage } = this.#c;
    const headerBytes = writer.sizes.size * SEGMENT_HEADER_BYTES;
    return usage.complete ? Math.max(0, writer.fileBytes - headerBytes - usage.liveBytes) : 0;
  }

  get reclaimableBytes(): number {
    const { writer, usage } = this.#c;
    const inActive = writer.active === undefined ? 0 : this.deadIn(writer.active);
    const unsealed = Math.min(inActive, ACTIVE_DEAD_MIN_EAGER * this.#segmentSizeBytesMax);
    return reclaimableBytes(this.deadBytes - this.#stuckBytes - unsealed, usage.liveBytes);
  }

  deadIn(segment: number): number {
    return (this.#c.writer.sizes.get(segment) ?? 0) - SEGMENT_HEADER_BYTES - this.#c.usage.live(segment);
  }

  /** The index does not tell padding from dead records. The headers in the file do. */
  async hasDeadRecord(segment: number): Promise<boolean> {
    const { files, writer } = this.#c;
    const [dead, size] = [this.deadIn(segment), writer.sizes.get(segment) ?? 0];
    if (dead <= 0 || dead > size * PADDING_PART_MAX) return dead > 0;
    const options = {
      storeId: this.#c.storeId,
      segment,
      from: SEGMENT_HEADER_BYTES,
      verifyContent: false,
    };
    try {
      const scanned = await withSegment(files, segment, (file) => scanSegment(file, options, async () => {}));
      return scanned.paddingBytes !== dead || scanned.goodEnd !== size;
    } catch {
      return writer.sizes.has(segment); // the rewrite reports the error
    }
  }

  /** True if the last choice has seen a segment that is worth a rewrite with this little room. */
  hasWork(freePart: number): boolean {
    return this.#worstPart >= deadPartMin(freePart);
  }

  isWorthSealing(active: number, deadMin: number): boolean {
    const dead = this.deadIn(active);
    const part = deadMin <= DEAD_MIN_EAGER ? ACTIVE_DEAD_MIN_EAGER : ACTIVE_DEAD_MIN;
    return dead >= part * this.#segmentSizeBytesMax && dead >= deadMin * this.#c.writer.sizes.get(active)!;
  }

  /** `space`: bytes that compaction may write. */
  choose(deadMin: number, space: number): Choice {
    const { writer, usage } = this.#c;
    let worst: number | undefined;
    let [chosenPart, liveBytes] = [deadMin, 0];
    [this.#worstPart, this.#stuckBytes] = [0, 0];
    for (const [segment, size] of writer.sizes) {
      const dead = this.deadIn(segment);
      if (dead <= 0 || writer.inUse(segment)) continue;
      const isSound = this.#isSound(segment);
      if (isSound && usage.live(segment) === 0) continue;
      if (isSound) this.#worstPart = Math.max(this.#worstPart, dead / size);
      if (!this.mayRewrite(segment, space)) this.#stuckBytes += dead;
      else if (dead / size >= deadMin) {
        liveBytes += usage.live(segment);
        if (dead / size >= chosenPart) [worst, chosenPart] = [segment, dead / size];
      }
    }
    return { worst, liveBytes };
  }

  mayRewrite(segment: number, space: number): boolean {
    const live = this.#c.usage.live(segment);
    if (!this.#isSound(segment) || this.#c.writer.inUse(segment)) return false;
    return live > 0 && live + SEGMENT_HEADER_BYTES <= space;
  }

  #isSound(segment: number): boolean {
    return !this.#c.damaged(segment) && this.unreadable.get(segment) !== this.#c.usage.live(segment);
  }
}
