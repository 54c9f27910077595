import { defined } from '../../../base/assert.ts';
import { getOrInsert } from '../../../base/get-or-insert.ts';
import { extentsSentBy } from '../../../core/namespace/operations.ts';
import type { Delegation, Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { UnsentBase, UnsentChange } from '../../../gen/ringfs/v1/unsent.ts';
import type { CommitPurpose, IntentRecord, SliceRecords } from '../../../ports/intents.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { BatchIntent, ChangeIntent } from '../../state/kinds.ts';
import type { Inherited, IntentTable } from '../../state/table.ts';
import { recordResult, writesOf } from './commit-records.ts';
import type { InheritedWrites } from './inherited-writes.ts';

/**
 * A larger base is recorded only for a reintegration. A database would otherwise encode thousands
 * of extents for each fsync.
 */
const BASE_EXTENTS_MAX = 16;

/** A batch as an earlier worker has left it. */
export interface InheritedBatch {
  readonly records: BatchRecords;
  progress: BatchIntent['state'];
  /** `contents` is absent for a change without blocks. */
  readonly changes: { readonly change: UnsentChange; readonly contents: (() => Uint8Array[]) | undefined }[];
  readonly reliesOn: Delegation[];
}

/** The records of one batch: its changes, the content of their blocks, and how far it has come. */
export class BatchRecords {
  /** Higher for later batches. */
  readonly batch: number;
  readonly writes: IntentRecord[] = [];
  readonly #log: IntentLog;
  readonly #changeTable: IntentTable<ChangeIntent>;
  readonly #changes: Inherited<ChangeIntent>[] = [];
  #progress: IntentRecord | undefined;

  constructor(log: IntentLog, batch: number) {
    this.#log = log;
    this.batch = batch;
    this.#changeTable = log.table('CHANGE');
  }

  /** In their order. */
  static inherit(log: IntentLog, writes: InheritedWrites): InheritedBatch[] {
    const batches = new Map<number, InheritedBatch>();
    const batchOf = ({ batch }: { batch: number }): InheritedBatch =>
      getOrInsert(batches, batch, () => {
        return { records: new BatchRecords(log, batch), progress: undefined, changes: [], reliesOn: [] };
      });
    for (const inherited of log.table('CHANGE').inherited()) {
      const { records, changes, reliesOn } = batchOf(inherited.value);
      const { index, slices } = inherited.value;
      const change = defined(inherited.value.change, 'the change of a record');
      const contents = (): Uint8Array[] => writes.blocksOf(change.ops, slices);
      changes[index] = {
        change,
        contents: slices.length > 0 && change.ops.length > 0 ? contents : undefined,
      };
      reliesOn.push(...inherited.value.reliesOn);
      records.#changes[index] = inherited;
      for (const slice of slices) records.#keep(writes.recordsOf(slice));
    }
    for (const { record, value } of log.table('BATCH').inherited()) {
      const batch = batchOf(value);
      batch.records.#progress = record;
      batch.progress = value.state;
    }
    return [...batches.values()].sort((a, b) => a.records.batch - b.records.batch);
  }

  /** One transaction has the change, the result of its call, and the end of its unflushed data. */
  append(change: UnsentChange, reliesOn: readonly Delegation[], purpose: CommitPurpose = {}): void {
    const { slices = [] } = purpose;
    const inBlocks = slices.filter(({ op }) => op !== undefined && hasBlocks(change.ops[op]!));
    const value = {
      batch: this.batch,
      index: this.#changes.length,
      change: change.bases.some(isLarge) ? { ...change, bases: change.bases.map(withoutLargeRows) } : change,
      reliesOn: [...new Set(reliesOn)],
      slices: inBlocks.map(writesOf),
    };
    this.#log.atomically(() => {
      this.#changes.push({ record: this.#changeTable.add(value), value });
      recordResult(purpose, change.ok);
      for (const slice of inBlocks) this.#keep(slice);
      for (const { records } of slices) this.#log.free(records.splice(0));
    });
  }

  #keep({ records }: SliceRecords): void {
    for (const record of records.splice(0)) this.writes.push(record);
  }

  /** Records a change as it is now, with its whole bases. */
  update(index: number, change: UnsentChange): void {
    const known = this.#changes[index];
    if (known === undefined) return;
    const value = { ...known.value, change };
    this.#changes[index] = { record: this.#changeTable.replace(known.record, value), value };
  }

  setProgress(state: BatchIntent['state']): void {
    this.#progress = this.#log.table('BATCH').replace(this.#progress, { batch: this.batch, state });
  }

  /** The cluster has the changes, or their loss is recorded. */
  free(): void {
    const records = this.#changes.splice(0).map(({ record }) => record);
    this.#log.free(records.concat(this.writes.splice(0), this.#progress ?? []));
  }
}

const hasBlocks = (op: Op): boolean => extentsSentBy(op).some(({ blockId }) => blockId.length > 0);

const isLarge = ({ chunks }: UnsentBase): boolean =>
  chunks.reduce((sum, chunk) => sum + chunk.extents.length, 0) > BASE_EXTENTS_MAX;

export const withoutLargeRows = (base: UnsentBase): UnsentBase =>
  isLarge(base) ? { attr: base.attr, chunks: [], complete: false } : base;
