import { getOrInsert } from '../../base/get-or-insert.ts';
import { extentsSentBy } from '../../core/namespace/operations.ts';
import type { Delegation, Op } from '../../gen/ringfs/v1/namespace.ts';
import type { UnsentBase, UnsentChange } from '../../gen/ringfs/v1/unsent.ts';
import type { CommitPurpose, IntentRecord, SliceRecords } from '../../ports/intents.ts';
import type { IntentLog } from './intent-log.ts';
import type { BatchIntent, ChangeIntent } from './kinds.ts';
import { recordResult } from './steps.ts';
import { type Inherited, type IntentTable, TABLES } from './table.ts';
import { type InheritedWrites, writesOf } from './writes.ts';

/**
 * A larger base is recorded only for a reintegration. A database would otherwise encode thousands
 * of extents for each fsync.
 */
const BASE_EXTENTS_MAX = 16;

/** The records of one batch: its changes, the content of their blocks, and how far it has come. */
export class BatchRecords {
  /** Higher for later batches. */
  readonly batch: number;
  readonly changes: Inherited<ChangeIntent>[] = [];
  /** How far an earlier worker has brought the batch. */
  inherited: BatchIntent['state'];
  readonly writes: IntentRecord[] = [];
  readonly #log: IntentLog;
  readonly #changeTable: IntentTable<ChangeIntent>;
  #progress: IntentRecord | undefined;

  constructor(log: IntentLog, batch: number) {
    this.#log = log;
    this.batch = batch;
    this.#changeTable = log[TABLES].of('CHANGE');
  }

  /** In their order. */
  static inherit(log: IntentLog, writes: InheritedWrites): BatchRecords[] {
    const batches = new Map<number, BatchRecords>();
    const recordsOf = (batch: number): BatchRecords =>
      getOrInsert(batches, batch, () => new BatchRecords(log, batch));
    for (const { record, value } of log[TABLES].of('CHANGE').inherited()) {
      const records = recordsOf(value.batch);
      records.changes[value.index] = { record, value };
      for (const slice of value.slices) records.#keep(writes.recordsOf(slice));
    }
    for (const { record, value } of log[TABLES].of('BATCH').inherited()) {
      recordsOf(value.batch).#progress = record;
      recordsOf(value.batch).inherited = value.state;
    }
    return [...batches.values()].sort((a, b) => a.batch - b.batch);
  }

  /** One transaction has the change, the result of its call, and the end of its unflushed data. */
  append(change: UnsentChange, reliesOn: readonly Delegation[], purpose: CommitPurpose = {}): void {
    const { slices = [] } = purpose;
    const inBlocks = slices.filter(({ op }) => op !== undefined && hasBlocks(change.ops[op]!));
    const value = {
      batch: this.batch,
      index: this.changes.length,
      change: change.bases.some(isLarge) ? { ...change, bases: change.bases.map(withoutLargeRows) } : change,
      reliesOn: [...new Set(reliesOn)],
      slices: inBlocks.map(writesOf),
    };
    this.#log.atomically(() => {
      this.changes.push({ record: this.#changeTable.add(value), value });
      recordResult(purpose, change.ok);
      for (const slice of inBlocks) this.#keep(slice);
      for (const { records } of slices) this.#changeTable.freeAll(records.splice(0));
    });
  }

  #keep({ records }: SliceRecords): void {
    for (const record of records.splice(0)) this.writes.push(record);
  }

  /** Records a change as it is now, with its whole bases. */
  update(index: number, change: UnsentChange): void {
    const known = this.changes[index];
    if (known === undefined) return;
    const value = { ...known.value, change };
    this.changes[index] = { record: this.#changeTable.replace(known.record, value), value };
  }

  setProgress(state: BatchIntent['state']): void {
    this.#progress = this.#log[TABLES].of('BATCH').replace(this.#progress, { batch: this.batch, state });
  }

  /** The cluster has the changes, or their loss is recorded. */
  free(): void {
    const records = this.changes.splice(0).map(({ record }) => record);
    this.#changeTable.freeAll(records.concat(this.writes.splice(0), this.#progress ?? []));
  }
}

const hasBlocks = (op: Op): boolean => extentsSentBy(op).some(({ blockId }) => blockId.length > 0);

const isLarge = ({ chunks }: UnsentBase): boolean =>
  chunks.reduce((sum, chunk) => sum + chunk.extents.length, 0) > BASE_EXTENTS_MAX;

export const withoutLargeRows = (base: UnsentBase): UnsentBase =>
  isLarge(base) ? { attr: base.attr, chunks: [], complete: false } : base;
