import { Semaphore } from '../../base/async.ts';
import type { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { isBefore } from '../../base/instant.ts';
import { withoutSuidSgid } from '../../base/posix.ts';
import { DirtyBuffer } from '../../content/dirty-buffer.ts';
import type { Piece } from '../../content/extents.ts';
import type { WriteMemory } from '../../content/write-memory.ts';
import { atimeOf } from '../../core/namespace/access-times.ts';
import { reservation } from '../../core/namespace/reservations.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Instant } from '../../ports/clock.ts';
import type { IntentRecord } from '../../ports/intents.ts';
import { KeyRefused } from '../../ports/key-refused.ts';
import { freeDoubt } from '../state/commits.ts';
import { type Durable, durable } from '../state/durable.ts';
import type { IntentLog } from '../state/intent-log.ts';
import type { WriteIntent } from '../state/kinds.ts';
import { type RecordedWrite, WriteRecords } from '../state/writes.ts';
import {
  VFS_DIRTY_RUNS_MAX,
  VFS_RUNS_PER_SLICE_MAX,
  VFS_STREAM_BYTES_MIN,
  VFS_STREAM_LOOKS_MAX,
} from './limits.ts';
import { NO_TENURES, recordOf } from './locks/tenure.ts';
import type { OpenHandle } from './open-handle.ts';
import { overlay, type Range, sizeWithLayers } from './overlay.ts';
import type { DoubtfulCommit, OpenSlice, WriteSlice } from './write-slice.ts';

/**
 * State of one inode that is open on this mount or has unflushed data. All its handles share it.
 * The current content is the committed content, overwritten by `slices`, oldest first, and then by
 * `open`.
 */
export class InodeState {
  readonly ino: Ino;
  /** The committed attributes with the highest version seen. */
  attr: Attr;
  readonly saved: Durable<'INODE'>;
  readonly files = new Set<OpenHandle>();
  /** Number of `files`, and of calls that hold the inode as a handle would. */
  handles = 0;
  /** The user that has last changed the content here. The journal names it for the next commit. */
  writer: number | undefined;
  /** The unflushed data may have pages of a map. Each write records it. */
  hasPages = false;
  /** The file was open or dirty during a recovery of the cluster. Handles can only be closed. */
  stale = false;
  /**
   * Number of lock owners on this mount with an exclusive lock in this inode. If such a lock is
   * lost, unflushed writes are displaced.
   */
  exclusiveLocks = 0;
  /** Number of such locks that were lost. */
  lockLosses = 0;
  /** A reintegration has made this file as a conflict copy. Its data needs no further one. */
  isCopy = false;
  /** The locks in `directory` under which the unflushed data was written. */
  tenures = NO_TENURES;
  readonly slices: WriteSlice[] = [];
  open: OpenSlice | undefined;
  /** Serializes the commits of this inode, because a later one may overwrite an earlier one. */
  readonly commitLock = new Semaphore(1);
  readonly putSlots: Semaphore;
  /**
   * Set while an append is being committed. Content of a later data version than this may already
   * include it.
   */
  appending: { readonly dataVersion: number; readonly settled: Promise<void> } | undefined;
  /** While it is set, no slice is committed. */
  doubt: DoubtfulCommit | undefined;
  lastError: FsError | undefined;
  failedAttempts = 0;
  /** The failed attempts that ended with EIO. */
  ioErrorAttempts = 0;
  /** The failed attempts without an open handle, in which the servers answered. */
  closedAttempts = 0;
  retryAtMs = 0;
  /** A background flush is running. */
  flushing = false;
  /**
   * Number of commits refused because a chunk had too many extents. A commit that succeeds lowers
   * it to 1, which keeps commits small, or to 0 if no data is unflushed.
   */
  fullChunkAttempts = 0;
  /** Number of bytes written so far, and at the last call of `checkStreaming`. */
  #written = 0;
  #writtenBefore = 0;
  /** Number of times that `checkStreaming` has spared the block after this slice. */
  #spared = { sequence: 0, count: 0 };
  /** End of the last write. If the next write starts there, it is sequential. */
  #writeEnd = -1;
  /** Bytes of the sequential writes up to `#writeEnd`, since the last `freezeAll`. */
  #sequentialBytes = 0;
  #sequence = 0;
  readonly #blockSizeBytes: number;
  readonly #memory: WriteMemory;
  readonly #log: IntentLog | undefined;
  /** Made at its first use. */
  #records: WriteRecords | undefined;

  constructor(
    ino: Ino,
    attr: Attr,
    blockSizeBytes: number,
    putSlots: number,
    memory: WriteMemory,
    log?: IntentLog,
    saved: Durable<'INODE'> = durable(log, 'INODE', { ino }),
  ) {
    this.#log = log;
    this.#memory = memory;
    this.ino = ino;
    this.attr = attr;
    this.saved = saved;
    this.#blockSizeBytes = blockSizeBytes;
    this.putSlots = new Semaphore(putSlots);
  }

  /** The last known directory of all its names, also after their removal. 0: none. */
  get directory(): number {
    return this.attr.parent || this.saved.lastDirectory;
  }

  get dirty(): boolean {
    return this.open !== undefined || this.slices.length > 0;
  }

  /** Number of unflushed bytes. */
  get dirtyBytes(): number {
    return this.slices.reduce((sum, { bytes }) => sum + bytes, this.open?.buffer.bytes ?? 0);
  }

  /** The inode has no name: it was unlinked, or created with O_TMPFILE. */
  get unnamed(): boolean {
    return this.attr.nlink === 0;
  }

  /** The last flush has failed although the servers answered, as it does on full disks. */
  get isRefused(): boolean {
    return this.failedAttempts > 0 && this.lastError?.code !== 'ETIMEDOUT';
  }

  /** The leader has refused the last data for lack of a permission. */
  get isDenied(): boolean {
    return this.lastError?.code === 'EACCES' && !(this.lastError instanceof KeyRefused);
  }

  /** Sequence number of the newest slice. */
  get lastSequence(): number {
    return this.#sequence;
  }

  /** The uncommitted writes, oldest first. */
  layers(): (WriteSlice | OpenSlice)[] {
    return this.open ? [...this.slices, this.open] : this.slices.slice();
  }

  /** Size of the file with unflushed writes. */
  size(): number {
    return this.dirty ? sizeWithLayers(this.layers(), this.attr.size) : this.attr.size;
  }

  /** Where the first uncommitted append is shown. Its commit may move it. Infinity: none. */
  appendsFrom(): number {
    if (!this.dirty) return Number.POSITIVE_INFINITY;
    const layers = this.layers();
    const first = layers.findIndex(({ kind }) => kind === 'append');
    return first < 0 ? Number.POSITIVE_INFINITY : sizeWithLayers(layers.slice(0, first), this.attr.size);
  }

  adopt(attr: Attr): void {
    // A read moves the access time within a version, and only forwards.
    if (attr.version === this.attr.version && isBefore(atimeOf(this.attr), atimeOf(attr))) {
      this.attr = { ...this.attr, atimeSec: attr.atimeSec, atimeNsec: attr.atimeNsec };
    }
    if (attr.version <= this.attr.version) return;
    if (attr.parent === 0) this.saved.lastDirectory = this.directory;
    this.attr = attr;
  }

  /** The next attributes are adopted, even if their version is lower. */
  forgetVersion(): void {
    this.attr = { ...this.attr, version: 0 };
  }

  /** The committed attributes, with the unflushed writes applied. */
  view(): Attr {
    if (!this.dirty) return this.attr;
    const layers = this.layers();
    const newest = layers.at(-1)!;
    const { mtime, writtenAt } = newest;
    const [{ reserved }, { dirtyBytes }] = [this.attr, this];
    const changedAt = { sec: this.attr.ctimeSec, nsec: this.attr.ctimeNsec };
    const ctime = isBefore(writtenAt, changedAt) ? changedAt : writtenAt;
    return {
      ...this.attr,
      mode: layers.some((l) => l.clearSuidSgid) ? withoutSuidSgid(this.attr.mode) : this.attr.mode,
      size: sizeWithLayers(layers, this.attr.size),
      allocatedBytes: this.attr.allocatedBytes + dirtyBytes,
      // Until their commit, the bytes are taken to lie in the reserved ranges.
      reserved: reserved && reservation(reserved.ranges, reserved.bytes - dirtyBytes),
      mtimeSec: mtime.sec,
      mtimeNsec: mtime.nsec,
      ctimeSec: ctime.sec,
      ctimeNsec: ctime.nsec,
    };
  }

  /**
   * The uncommitted writes get this mtime, and do not clear setuid bits if `setsMode`. So a change
   * of the attributes can be committed before them. Returns a function that undoes this, in case
   * the change fails.
   */
  precedeWrites(
    { mtime, setsMode }: { mtime: Instant | undefined; setsMode: boolean },
    inherited?: RecordedWrite,
  ): () => void {
    const layers = this.layers();
    const records = layers.length > 0 && (setsMode || mtime !== undefined) ? this.#writeRecords() : undefined;
    const effects = inherited ?? records?.addEffects(this.#intent(undefined, mtime, !setsMode));
    if (effects !== undefined) this.#keepEffects(effects);
    const before = layers.map((layer) => ({ layer, mtime: layer.mtime, clear: layer.clearSuidSgid }));
    const [ofOpen, lastSequence] = [this.open && before.at(-1), this.#sequence];
    for (const layer of layers) {
      if (mtime !== undefined) layer.mtime = mtime;
      if (setsMode) layer.clearSuidSgid = false;
    }
    return () => {
      if (effects !== undefined) this.#writeRecords()?.free([effects.record]);
      // Slices that were frozen meanwhile have copied the change from the open one.
      const copies = this.slices.flatMap((layer) =>
        ofOpen && layer.sequence > lastSequence ? { ...ofOpen, layer } : [],
      );
      for (const { layer, mtime: earlier, clear } of [...before, ...copies]) {
        if (layer.mtime === mtime) layer.mtime = earlier;
        layer.clearSuidSgid ||= clear;
      }
    };
  }

  overlay(from: number, to: number): { pieces: Piece[]; gaps: Range[] } {
    if (!this.dirty) return { pieces: [], gaps: from < to ? [{ from, to }] : [] };
    return overlay(this.layers(), this.attr.size, from, to);
  }

  /** Copies `data` into the open slice. Returns by how many bytes the unflushed data has grown. */
  write(
    offset: number,
    data: Uint8Array,
    mtime: Instant,
    clearSuidSgid: boolean,
    inherited?: RecordedWrite,
  ): number {
    const open = this.#openSlice('write', mtime, clearSuidSgid);
    const sequential = offset === this.#writeEnd;
    this.#sequentialBytes = (sequential ? this.#sequentialBytes : 0) + data.length;
    // A stream gets memory for a whole block, and the budget counts only what is written.
    const streaming =
      sequential && offset >= this.#blockSizeBytes && this.#sequentialBytes >= this.#blockSizeBytes / 4;
    this.#writeEnd = offset + data.length;
    this.#written += data.length;
    const grown = this.#copyIn(open, offset, data, streaming);
    this.#record(open, offset, data, inherited);
    if (open.buffer.hasFullWindows) this.#freeze(open, open.buffer.takeFullWindows());
    if (open.buffer.empty) this.open = undefined;
    else if (open.buffer.runCount > VFS_DIRTY_RUNS_MAX) this.freezeAll();
    return grown;
  }

  /**
   * Whether the last block should not be flushed yet, because a sequential writer will soon fill
   * it. Must be called once per write-back delay, since it measures the bytes written since the
   * last call.
   */
  checkStreaming(looksMax: number = VFS_STREAM_LOOKS_MAX): boolean {
    const grown = this.#written - this.#writtenBefore;
    this.#writtenBefore = this.#written;
    if (this.#spared.sequence !== this.#sequence) this.#spared = { sequence: this.#sequence, count: 0 };
    const sequential = this.open !== undefined && this.isSequential;
    return sequential && grown >= VFS_STREAM_BYTES_MIN && this.#spared.count++ < looksMax;
  }

  get writtenBytes(): number {
    return this.#written;
  }

  /** No block is being written, or it has no gap. */
  get isSequential(): boolean {
    return this.open === undefined || (this.open.kind === 'write' && this.open.buffer.runCount === 1);
  }

  /**
   * Copies `data` to the end of the file. Slices end between two writes, so the bytes of one write
   * stay together.
   */
  append(data: Uint8Array, mtime: Instant, clearSuidSgid: boolean, inherited?: RecordedWrite): void {
    const open = this.#openSlice('append', mtime, clearSuidSgid);
    this.#copyIn(open, open.buffer.end, data, open.buffer.end >= this.#blockSizeBytes / 4);
    this.#record(open, undefined, data, inherited);
    if (open.buffer.bytes >= this.#blockSizeBytes) this.freezeAll();
  }

  /** Repeats a write of an earlier worker, which keeps its record. */
  restore(write: RecordedWrite, data: Uint8Array): void {
    const { offset, mtime, clearSuidSgid } = write.value;
    if (data.length === 0) this.precedeWrites({ mtime, setsMode: !clearSuidSgid }, write);
    else if (offset === undefined) this.append(data, mtime!, clearSuidSgid, write);
    else this.write(offset, data, mtime!, clearSuidSgid, write);
  }

  /** Adds a slice that an earlier worker has frozen. Undefined: `writes` have no bytes. */
  restoreSlice(
    buffer: DirtyBuffer,
    writes: readonly RecordedWrite[],
    records: IntentRecord[],
  ): WriteSlice | undefined {
    let layer: OpenSlice | undefined;
    for (const { value, length } of writes) {
      const { offset, mtime, clearSuidSgid } = value;
      if (length > 0) {
        const kind = offset === undefined ? 'append' : 'write';
        const clears = clearSuidSgid || layer?.clearSuidSgid === true;
        layer = { kind, buffer, mtime: mtime!, writtenAt: mtime!, clearSuidSgid: clears };
      } else if (layer !== undefined) {
        layer.mtime = mtime ?? layer.mtime;
        layer.clearSuidSgid &&= clearSuidSgid;
      }
    }
    if (layer === undefined) return undefined;
    this.#memory.dirtyRuns += buffer.runCount;
    this.#memory.dirtyBytes += buffer.bytes;
    this.#freeze(layer, buffer, records);
    return this.slices.at(-1)!;
  }

  #writeRecords(): WriteRecords | undefined {
    this.#records ??= this.#log && new WriteRecords(this.#log, this.#blockSizeBytes);
    return this.#records;
  }

  #record(
    { buffer, mtime, clearSuidSgid }: OpenSlice,
    offset: number | undefined,
    data: Uint8Array,
    inherited: RecordedWrite | undefined,
  ): void {
    const records = this.#writeRecords();
    if (inherited !== undefined) records?.keep(inherited);
    else records?.add(this.#intent(offset, mtime, clearSuidSgid), data, buffer);
  }

  #intent(offset: number | undefined, mtime: Instant | undefined, clearSuidSgid: boolean): WriteIntent {
    const { ino, writer: uid, hasPages } = this;
    const tenures = this.tenures.map(recordOf);
    return { ino, order: this.#log!.nextId, offset, mtime, clearSuidSgid, uid, hasPages, tenures };
  }

  /** The record lasts as long as the newest of the writes that it changes. */
  #keepEffects(effects: RecordedWrite): void {
    if (this.open !== undefined) this.#writeRecords()?.keep(effects);
    else if (this.slices.length > 0) this.slices.at(-1)!.records.push(effects.record);
    else this.#writeRecords()?.free([effects.record]);
  }

  #copyIn({ buffer }: OpenSlice, offset: number, data: Uint8Array, streaming: boolean): number {
    const runs = buffer.runCount;
    const grown = buffer.write(offset, data, streaming);
    this.#memory.dirtyRuns += buffer.runCount - runs;
    this.#memory.dirtyBytes += grown;
    return grown;
  }

  /** Freezes everything written so far into slices. Later writes go into a new slice. */
  freezeAll(): void {
    this.#sequentialBytes = 0;
    const open = this.open;
    if (!open) return;
    this.open = undefined;
    if (open.kind === 'append') {
      this.#freeze(open, open.buffer);
      return;
    }
    while (open.buffer.runCount > VFS_RUNS_PER_SLICE_MAX) {
      this.#freeze(open, open.buffer.takeFirst(VFS_RUNS_PER_SLICE_MAX));
    }
    if (!open.buffer.empty) this.#freeze(open, open.buffer);
  }

  #openSlice(kind: 'write' | 'append', mtime: Instant, clearSuidSgid: boolean): OpenSlice {
    if (this.open && this.open.kind !== kind) this.freezeAll();
    this.open ??= {
      kind,
      buffer: new DirtyBuffer(this.#blockSizeBytes, this.#memory),
      mtime,
      writtenAt: mtime,
      clearSuidSgid,
    };
    this.open.mtime = mtime;
    this.open.writtenAt = mtime;
    this.open.clearSuidSgid ||= clearSuidSgid;
    return this.open;
  }

  #freeze(open: OpenSlice, buffer: DirtyBuffer, inherited?: IntentRecord[]): void {
    const isLast = buffer === open.buffer || open.buffer.empty;
    const records = inherited ?? (isLast ? this.#records?.takeAll() : this.#records?.take(buffer)) ?? [];
    this.slices.push({
      records,
      kind: open.kind,
      buffer,
      sequence: ++this.#sequence,
      mtime: open.mtime,
      writtenAt: open.writtenAt,
      clearSuidSgid: open.clearSuidSgid,
      bytes: buffer.bytes,
      storage: { state: 'waiting' },
    });
  }

  /** Removes slices. Returns the number of their bytes. */
  removeSlices(gone: ReadonlySet<WriteSlice>): number {
    let bytes = 0;
    const kept = this.slices.filter((slice) => {
      if (!gone.has(slice)) return true;
      bytes += slice.bytes;
      this.#memory.dirtyRuns -= slice.buffer.runCount;
      slice.buffer.release();
      return false;
    });
    this.slices.splice(0, this.slices.length, ...kept);
    this.#memory.dirtyBytes -= bytes;
    if (gone.size > 0) this.#writeRecords()?.free([...gone].flatMap(({ records }) => records.splice(0)));
    if (this.saved.isDisplaced && !this.dirty) this.saved.update({ isDisplaced: false, copy: 0 });
    return bytes;
  }

  /** Drops all unflushed data. Returns the number of its bytes. */
  dropAll(): number {
    if (this.open) this.#freeze(this.open, this.open.buffer);
    this.open = undefined;
    const bytes = this.removeSlices(new Set(this.slices));
    this.endDoubt();
    this.resetAttempts();
    return bytes;
  }

  endDoubt(): void {
    freeDoubt(this.#log, this.doubt?.purpose);
    this.doubt = undefined;
  }

  /** Earlier failures do not count against the data that is flushed next. */
  resetAttempts(): void {
    this.failedAttempts = 0;
    this.ioErrorAttempts = 0;
    this.closedAttempts = 0;
    this.retryAtMs = 0;
  }

  recordError(error: FsError): void {
    this.lastError = error;
    for (const file of this.files) file.fail(error);
  }
}
