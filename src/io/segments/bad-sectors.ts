import { BlockStoreError } from '../../ports/block-store.ts';
import { type SegmentFile, type SegmentFiles, withSegment } from './files.ts';

/** The kernel reads a file in pages, so a bad sector makes its whole page unreadable. */
const PAGE_BYTES = 4096;
/** With more unreadable pages, the whole disk may be failing. Then a start gives no record up. */
const BAD_PAGES_MAX = 256;
/** Reads that confirm the bad pages, at least. A disk that fails at random passes one of them. */
const CONFIRMATIONS_MIN = 16;

/** Lets a recovery go on behind the pages of segments that give EIO. */
export class BadSectors {
  /** Numbers of the unreadable pages, by segment. */
  readonly #pages = new Map<number, number[]>();
  #count = 0;

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  has(segment: number): boolean {
    return this.#pages.has(segment);
  }

  /**
   * Throws unless each unreadable page fails again, right after its disk has synced a file. So a
   * short outage does not pass for a bad sector. The index would lack the sound records there, and
   * their segment would be deleted one day.
   */
  async confirm(files: Pick<SegmentFiles, 'open'>): Promise<void> {
    const rounds = Math.ceil(CONFIRMATIONS_MIN / this.#count);
    for (const [segment, pages] of this.#pages) {
      await withSegment(files, segment, async (file) => {
        for (let round = 0; round < rounds; round++) {
          await file.sync();
          for (const page of pages) await assertUnreadable(file, segment, page);
        }
      });
    }
  }

  /** The same file, with reads that end before the first unreadable page. */
  tolerate(segment: number, file: SegmentFile): SegmentFile {
    return { ...file, read: (into, offset) => this.#read(segment, file, into, offset) };
  }

  async #read(segment: number, file: SegmentFile, into: Uint8Array, offset: number): Promise<number> {
    const known = this.#pages.get(segment) ?? [];
    const page = Math.floor(offset / PAGE_BYTES);
    const ends = known.filter((bad) => bad >= page).map((bad) => bad * PAGE_BYTES - offset);
    const length = Math.min(into.length, ...ends);
    if (length <= 0) return 0;
    try {
      return await file.read(into.subarray(0, length), offset);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EIO') throw error;
      if (offset + length > (page + 1) * PAGE_BYTES) {
        return await this.#readPages(segment, file, into.subarray(0, length), offset);
      }
      if (++this.#count > BAD_PAGES_MAX) throw error;
      this.#pages.set(segment, [...known, page]);
      return 0;
    }
  }

  async #readPages(segment: number, file: SegmentFile, into: Uint8Array, offset: number): Promise<number> {
    let done = 0;
    while (done < into.length) {
      const piece = into.subarray(done, done + PAGE_BYTES - ((offset + done) % PAGE_BYTES));
      const length = await this.#read(segment, file, piece, offset + done);
      done += length;
      if (length < piece.length) break;
    }
    return done;
  }
}

async function assertUnreadable(file: SegmentFile, segment: number, page: number): Promise<void> {
  try {
    await file.read(new Uint8Array(PAGE_BYTES), page * PAGE_BYTES);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EIO') return;
    throw error;
  }
  throw new BlockStoreError('io', `reads of segment ${segment} fail now and then: check the disk`);
}
