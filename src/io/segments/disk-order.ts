import type { DiskCursor } from '../../gen/ringfs/v1/block.ts';
import type { DiskPage } from '../../ports/block-store.ts';
import type { BlockIndex, IndexEntry } from './block-index.ts';
import { type SegmentFiles, withSegment } from './files.ts';
import {
  decodeRecordHeader,
  hasContent,
  RECORD_HEADER_BYTES,
  recordSize,
  SEGMENT_HEADER_BYTES,
} from './format.ts';
import { type ScannedRecord, scanSegment } from './scan.ts';
import { PAUSE_ENTRIES, type SegmentUsage } from './segment-usage.ts';
import type { SegmentWriter } from './segment-writer.ts';
import { isOfProcess } from './store-error.ts';

/** Hidden blocks of one segment in one pass. A node remembers no more bad copies. */
const HIDDEN_BLOCKS_MAX = 65_536;

interface DiskOrderComponents {
  readonly files: SegmentFiles;
  readonly index: BlockIndex;
  readonly writer: SegmentWriter;
  readonly usage: SegmentUsage;
  readonly storeId: Uint8Array;
  /** Gives the event loop a turn. Rejects when the store closes. */
  readonly pause: () => Promise<void>;
  /** Called at the end of each segment. */
  readonly onListed: (segment: number) => void;
}

type Listed = DiskPage['blocks'][number];

/**
 * Lists the blocks of a store in the order of its files, from the headers of their records. A block
 * is hidden if its header is damaged. So the cursor counts the blocks of a segment, and the index
 * is searched if some are missing at its end.
 */
export class DiskOrder {
  readonly #c: DiskOrderComponents;

  constructor(components: DiskOrderComponents) {
    this.#c = components;
  }

  /** See `BlockStore.listInDiskOrder`. The live blocks of all segments must have been counted. */
  async page(cursor: DiskCursor | undefined, limit: number): Promise<DiskPage> {
    const { writer, usage, index } = this.#c;
    const at = this.#withBlocks(cursor ?? startOf(0, writer.lastSegment));
    if (at === undefined) return { blocks: [], next: undefined };
    const { segment, lastSegment } = at;
    const { records, end, more } = await this.#records(at, limit);
    const entries = await index.getMany(records.map(({ id }) => id));
    const blocks: Listed[] = records
      .filter(({ offset }, i) => entries[i]?.segment === segment && entries[i].offset === offset)
      .map(({ id, length }) => ({ id, length }));
    const found = at.found + blocks.length;
    if (more) return { blocks, next: { ...at, offset: end, found } };
    this.#c.onListed(segment);
    const hidden = found < usage.blocksIn(segment) ? await this.#hidden(segment, end) : [];
    return { blocks: blocks.concat(hidden), next: startOf(segment + 1, lastSegment) };
  }

  #withBlocks(cursor: DiskCursor): DiskCursor | undefined {
    for (let { segment } = cursor; segment <= cursor.lastSegment; segment++) {
      if (this.#c.usage.blocksIn(segment) === 0) continue;
      return segment === cursor.segment ? cursor : startOf(segment, cursor.lastSegment);
    }
    return undefined;
  }

  /** The next records with content, and the end of the last record that was read. */
  async #records(
    { segment, offset }: DiskCursor,
    limit: number,
  ): Promise<{ records: ScannedRecord[]; end: number; more: boolean }> {
    const { files, storeId } = this.#c;
    const scanned: ScannedRecord[] = [];
    const options = { storeId, segment, from: offset, verifyContent: false, recordsMax: limit };
    try {
      await withSegment(files, segment, (file) =>
        scanSegment(file, options, async (record) => void scanned.push(record)),
      );
    } catch (error) {
      // A bad sector hides the rest of its segment, and a missing file all of it.
      if (isOfProcess(error)) throw error;
    }
    const last = scanned.at(-1);
    return {
      records: scanned.filter(({ type }) => hasContent(type)),
      end: last === undefined ? offset : last.offset + recordSize(last.type, last),
      more: scanned.length === limit,
    };
  }

  /** The blocks of the segment that a scan up to `end` has not shown. */
  async #hidden(segment: number, end: number): Promise<Listed[]> {
    const hidden: Listed[] = [];
    let count = 0;
    for await (const entry of this.#c.index.entries()) {
      if (++count % PAUSE_ENTRIES === 0) await this.#c.pause();
      if (entry.segment !== segment || (entry.offset < end && (await this.#hasHeader(entry)))) continue;
      if (hidden.push({ id: entry.id, length: entry.length }) >= HIDDEN_BLOCKS_MAX) break;
    }
    return hidden;
  }

  async #hasHeader(entry: IndexEntry): Promise<boolean> {
    const { files, storeId } = this.#c;
    const bytes = new Uint8Array(RECORD_HEADER_BYTES);
    // After a failed read, the bytes are no header.
    await withSegment(files, entry.segment, (file) => file.read(bytes, entry.offset)).catch(() => 0);
    return decodeRecordHeader(storeId, entry, bytes) !== undefined;
  }
}

function startOf(segment: number, lastSegment: number): DiskCursor {
  return { segment, offset: SEGMENT_HEADER_BYTES, found: 0, lastSegment };
}
