import { toHex, totalLength } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { getOrInsert } from '../../../base/get-or-insert.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import { DirtyBuffer } from '../../../content/dirty-buffer.ts';
import { WriteMemory } from '../../../content/write-memory.ts';
import { extentsSentBy } from '../../../core/namespace/operations.ts';
import type { Extent, Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { SliceRecords } from '../../../ports/intents.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { SliceWrites, WriteIntent } from '../../state/kinds.ts';
import type { Inherited, IntentTable } from '../../state/table.ts';

/**
 * The written bytes that an earlier worker has left, for the commits and changes that name them.
 */
export class InheritedWrites {
  readonly #table: IntentTable<WriteIntent>;
  readonly #byId: ReadonlyMap<number, Inherited<WriteIntent>>;

  constructor(log: IntentLog) {
    this.#table = log.table('WRITE');
    this.#byId = new Map(this.#table.inherited().map((write) => [write.record.id, write]));
  }

  /** A slice that was dropped during its commit has no records any more. */
  recordsOf({ records, op }: SliceWrites): SliceRecords {
    return { records: records.flatMap((id) => this.#byId.get(id)?.record ?? []), op };
  }

  /** The content of the blocks that `ops` name. Throws ENODATA if a slice was dropped. */
  blocksOf(ops: readonly Op[], slices: readonly SliceWrites[]): Uint8Array[] {
    return slices.flatMap(({ records, op }) => {
      const written = this.#bufferOf(records);
      const byBlock = new Map<string, Extent[]>();
      for (const extent of extentsSentBy(ops[op!]!)) {
        getOrInsert(byBlock, toHex(extent.blockId), () => []).push(extent);
      }
      return [...byBlock.values()].map((extents) => blockOf(extents, written));
    });
  }

  #bufferOf(ids: readonly number[]): DirtyBuffer {
    const buffer = new DirtyBuffer(BLOCK_SIZE_BYTES_MAX, new WriteMemory());
    const writes = ids
      .flatMap((id) => this.#byId.get(id) ?? [])
      .sort((a, b) => a.value.order - b.value.order);
    for (const { record, value } of writes) {
      buffer.write(value.offset ?? buffer.end, this.#table.payloadOf(record));
    }
    return buffer;
  }
}

/** The extents of a new block cover all of it. */
function blockOf(extents: readonly Extent[], written: DirtyBuffer): Uint8Array {
  const block = new Uint8Array(Math.max(...extents.map(({ blockOffset, length }) => blockOffset + length)));
  for (const { offset, length, blockOffset } of extents) {
    const pieces = written.pieces(offset, offset + length);
    if (totalLength(pieces.map(({ data }) => data)) < length) {
      throw new FsError('ENODATA', 'the intent log lacks the bytes of a change');
    }
    for (const piece of pieces) block.set(piece.data, blockOffset + piece.offset - offset);
  }
  return block;
}
