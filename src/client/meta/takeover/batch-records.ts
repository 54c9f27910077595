import { getOrInsert } from '../../../base/get-or-insert.ts';
import { extentsSentBy } from '../../../core/namespace/operations.ts';
import type { Delegation, Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { UnsentBase } from '../../../gen/ringfs/v1/unsent.ts';
import type { CommitPurpose, IntentRecord, SliceRecords } from '../../../ports/intents.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { BatchIntent, ChangeIntent, NumberedBatch, SliceWrites } from '../../state/kinds.ts';
import type { IntentTable } from '../../state/table.ts';
import type { BatchRecorder, CommitEnding } from '../commits/commit-entry.ts';
import { toMessage } from '../replay/unsent.ts';
import type { PendingChange } from '../write-behind/log/change-batch.ts';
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
  readonly changes: readonly ChangeIntent[];
}

interface RecordedChange {
  record: IntentRecord;
  readonly reliesOn: Delegation[];
  readonly slices: SliceWrites[];
}

/** The records of one batch: its changes, the content of their blocks, and how far it has come. */
export class BatchRecords implements BatchRecorder {
  inherited: BatchIntent['state'];
  readonly #log: IntentLog;
  readonly #changeTable: IntentTable<ChangeIntent>;
  readonly #stateTable: IntentTable<BatchIntent>;
  readonly #batch: number;
  readonly #changes: RecordedChange[] = [];
  readonly #writes: IntentRecord[] = [];
  #state: IntentRecord | undefined;

  constructor(log: IntentLog, batch: number) {
    this.#log = log;
    this.#batch = batch;
    this.#changeTable = log.table('CHANGE');
    this.#stateTable = log.table('BATCH');
  }

  /** In their order. */
  static inherit(log: IntentLog, writes: InheritedWrites): InheritedBatch[] {
    const batches = new Map<number, { records: BatchRecords; changes: ChangeIntent[] }>();
    const batchOf = ({ batch }: { batch: number }): { records: BatchRecords; changes: ChangeIntent[] } =>
      getOrInsert(batches, batch, () => ({ records: new BatchRecords(log, batch), changes: [] }));
    for (const { record, value } of log.table('CHANGE').inherited()) {
      const { records, changes } = batchOf(value);
      const { index, reliesOn, slices } = value;
      changes[index] = value;
      records.#changes[index] = { record, reliesOn, slices };
      for (const slice of slices) records.#keep(writes.recordsOf(slice));
    }
    for (const { record, value } of log.table('BATCH').inherited()) {
      const { records } = batchOf(value);
      records.#state = record;
      records.inherited = value.state;
    }
    return [...batches.values()].sort((a, b) => a.records.#batch - b.records.#batch);
  }

  get batch(): number {
    return this.#batch;
  }

  /** One transaction has the change, the result of its call, and the end of its unflushed data. */
  append(change: PendingChange, reliesOn: readonly Delegation[], purpose: CommitPurpose = {}): void {
    const { slices = [] } = purpose;
    const inBlocks = slices.filter(({ op }) => op !== undefined && hasBlocks(change.ops[op]!));
    const kept = { reliesOn: [...new Set(reliesOn)], slices: inBlocks.map(writesOf) };
    const message = toMessage(change);
    message.bases = message.bases.map(withoutLargeRows);
    this.#log.atomically(() => {
      const index = this.#changes.length;
      const record = this.#changeTable.add({ batch: this.#batch, index, change: message, ...kept });
      this.#changes.push({ record, ...kept });
      recordResult(purpose, change.footprint?.ok);
      for (const slice of inBlocks) this.#keep(slice);
      for (const { records } of slices) this.#log.free(records.splice(0));
    });
  }

  #keep({ records }: SliceRecords): void {
    for (const record of records.splice(0)) this.#writes.push(record);
  }

  /** Records a change as it is now, with its whole bases. */
  update(index: number, change: PendingChange): void {
    const known = this.#changes[index];
    if (known === undefined) return;
    const intent = { ...known, batch: this.#batch, index, change: toMessage(change) };
    known.record = this.#changeTable.replace(known.record, intent);
  }

  numbered({ sequence, after }: NumberedBatch): void {
    this.#setState({ $case: 'numbered', value: { sequence, after } });
  }

  ended({ result, maybeApplied = false }: CommitEnding): void {
    this.#setState(
      result ? { $case: 'answered', value: result } : { $case: 'sessionEnded', value: maybeApplied },
    );
  }

  #setState(state: BatchIntent['state']): void {
    this.#state = this.#stateTable.replace(this.#state, { batch: this.#batch, state });
  }

  /** The cluster has the changes, or their loss is recorded. */
  free(): void {
    const records = this.#changes.splice(0).map(({ record }) => record);
    this.#log.free(records.concat(this.#writes.splice(0), this.#state ?? []));
  }
}

const hasBlocks = (op: Op): boolean => extentsSentBy(op).some(({ blockId }) => blockId.length > 0);

function withoutLargeRows(base: UnsentBase): UnsentBase {
  const extents = base.chunks.reduce((sum, chunk) => sum + chunk.extents.length, 0);
  return extents <= BASE_EXTENTS_MAX ? base : { attr: base.attr, chunks: [], complete: false };
}
