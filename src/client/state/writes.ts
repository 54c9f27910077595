import { assert } from '../../base/assert.ts';
import { EMPTY_BYTES, toHex, totalLength } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../../base/limits.ts';
import { DirtyBuffer } from '../../content/dirty-buffer.ts';
import { WriteMemory } from '../../content/write-memory.ts';
import { extentsSentBy } from '../../core/namespace/operations.ts';
import type { Extent, Op } from '../../gen/ringfs/v1/namespace.ts';
import type { IntentRecord, SliceRecords } from '../../ports/intents.ts';
import type { IntentLog } from './intent-log.ts';
import type { SliceWrites, WriteIntent } from './kinds.ts';
import { type Inherited, type IntentTable, TABLES } from './table.ts';

/** Stands for the records that only the last slice of the open writes may take. */
const NO_WINDOW = -1;

export interface RecordedWrite extends Inherited<WriteIntent> {
  /** 0: it only changes the attributes that earlier writes set. */
  readonly length: number;
}

/**
 * The records of the writes to one inode that are in no slice yet. A slice takes exactly those of
 * its bytes. So a successor never writes bytes again that a commit has stored.
 */
export class WriteRecords {
  readonly #log: IntentLog;
  readonly #table: IntentTable<WriteIntent>;
  readonly #windowBytes: number;
  readonly #windows = new Map<number, RecordedWrite[]>();
  /** The write whose time is the mtime of all these bytes. */
  #newest: RecordedWrite | undefined;

  constructor(log: IntentLog, windowBytes: number) {
    this.#log = log;
    this.#table = log[TABLES].of('WRITE');
    this.#windowBytes = windowBytes;
  }

  /** The caller has a transaction open, and has just written `data` to `buffer`. */
  add(write: WriteIntent, data: Uint8Array, buffer: DirtyBuffer): void {
    const { offset } = write;
    const room = offset === undefined ? data.length : this.#windowBytes - (offset % this.#windowBytes);
    const written = buffer.written(offset ?? buffer.end - data.length, Math.min(room, data.length));
    this.keep(this.#record(write, written ?? data));
    if (data.length > room) this.add({ ...write, offset: offset! + room }, data.subarray(room), buffer);
  }

  /** A change of the attributes that earlier writes set. The caller keeps the record. */
  addEffects(effects: WriteIntent): RecordedWrite {
    return this.#record(effects, EMPTY_BYTES);
  }

  free(records: readonly IntentRecord[]): void {
    this.#table.freeAll(records);
  }

  takeAll(): IntentRecord[] {
    const taken: IntentRecord[] = [];
    for (const window of this.#windows.values()) for (const { record } of window) taken.push(record);
    this.#windows.clear();
    this.#newest = undefined;
    return taken;
  }

  /** The records of `part`, which has whole windows and perhaps the beginning of one more. */
  take(part: DirtyBuffer): IntentRecord[] {
    const taken: IntentRecord[] = [];
    for (const index of part.windowIndexes) {
      const window = this.#windows.get(index) ?? [];
      this.#windows.delete(index);
      for (const write of window.flatMap((each) => this.#divide(each, part.end))) {
        if (write.value.offset! < part.end) taken.push(write.record);
        else this.keep(write);
      }
    }
    if (this.#newest !== undefined && taken.includes(this.#newest.record)) this.#keepTime(this.#newest.value);
    return taken;
  }

  /** The older bytes are committed last, and must not set the mtime back to their own. */
  #keepTime(newest: WriteIntent): void {
    this.#newest = undefined;
    this.keep(this.addEffects({ ...newest, offset: undefined, clearSuidSgid: true }));
  }

  #divide(write: RecordedWrite, border: number): RecordedWrite[] {
    const { record, value, length } = write;
    const at = border - value.offset!;
    if (at <= 0 || at >= length) return [write];
    const data = this.#table.payloadOf(record).slice();
    return this.#log.atomically(() => {
      this.#table.free(record);
      return [
        this.#record(value, data.subarray(0, at)),
        this.#record({ ...value, offset: border }, data.subarray(at)),
      ];
    });
  }

  #record(value: WriteIntent, data: Uint8Array): RecordedWrite {
    return { record: this.#table.add(value, data), value, length: data.length };
  }

  /** Like `add`, for a write that has its record. */
  keep(write: RecordedWrite): void {
    const { offset, order } = write.value;
    if (write.length > 0 && order >= (this.#newest?.value.order ?? 0)) this.#newest = write;
    const index = offset === undefined ? NO_WINDOW : Math.floor(offset / this.#windowBytes);
    getOrInsert(this.#windows, index, () => []).push(write);
  }
}

export const writesOf = ({ records, op }: SliceRecords): SliceWrites => ({
  records: records.map(({ id }) => id),
  op,
});

/** The writes that an earlier worker has left. Commits and changes name some of them. */
export class InheritedWrites {
  readonly #log: IntentLog;
  readonly #table: IntentTable<WriteIntent>;
  readonly #byId = new Map<number, RecordedWrite>();

  /** `without` has the identifiers of writes to leave out. */
  constructor(log: IntentLog, without?: ReadonlySet<number>) {
    this.#log = log;
    this.#table = log[TABLES].of('WRITE');
    for (const { record, value } of this.#table.inherited()) {
      if (without?.has(record.id) === true) continue;
      this.#byId.set(record.id, { record, value, length: this.#table.payloadOf(record).length });
    }
  }

  /** A slice that was dropped during its commit has no records any more. */
  recordsOf({ records, op }: SliceWrites): SliceRecords {
    return { records: records.flatMap((id) => this.#byId.get(id)?.record ?? []), op };
  }

  /** The content of the blocks that `ops` name. Throws ENODATA if a slice was dropped. */
  blocksOf(ops: readonly Op[], slices: readonly SliceWrites[]): Uint8Array[] {
    return slices.flatMap(({ records, op }) => {
      const written = new DirtyBuffer(BLOCK_SIZE_BYTES_MAX, new WriteMemory());
      this.#copy(records, written);
      const byBlock = new Map<string, Extent[]>();
      for (const extent of extentsSentBy(ops[op!]!)) {
        getOrInsert(byBlock, toHex(extent.blockId), () => []).push(extent);
      }
      return [...byBlock.values()].map((extents) => blockOf(extents, written));
    });
  }

  /** Repeats the writes of a slice in `buffer`, and returns them in their order. */
  take(records: readonly IntentRecord[], buffer: DirtyBuffer): RecordedWrite[] {
    const ids = records.map(({ id }) => id);
    const writes = this.#copy(ids, buffer);
    for (const id of ids) assert(this.#byId.delete(id), 'a write belongs to one commit');
    return writes;
  }

  #copy(ids: readonly number[], buffer: DirtyBuffer): RecordedWrite[] {
    const writes = ids.flatMap((id) => this.#byId.get(id) ?? []).sort(byOrder);
    for (const { record, value, length } of writes) {
      if (length > 0) buffer.write(value.offset ?? buffer.end, this.#table.payloadOf(record));
    }
    return writes;
  }

  /** The writes that were not taken, in their order and with their bytes. */
  *rest(): Generator<[RecordedWrite, Uint8Array]> {
    for (const write of [...this.#byId.values()].sort(byOrder)) {
      // A copy, because the log may move the record meanwhile. It never moves a write buffer.
      const payload = this.#table.payloadOf(write.record);
      yield [write, this.#log.buffers.has(payload) ? payload : payload.slice()];
    }
  }
}

const byOrder = (a: RecordedWrite, b: RecordedWrite): number => a.value.order - b.value.order;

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
