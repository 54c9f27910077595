import { assert } from '../../../base/assert.ts';
import { getOrInsert } from '../../../base/get-or-insert.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { ChangeBatch } from '../write-behind/log/change-batch.ts';
import { BatchRecords } from './batch-records.ts';

/** The records of the batches of a change log. */
export class PendingRecords {
  readonly #log: IntentLog;
  readonly #byBatch = new WeakMap<ChangeBatch, BatchRecords>();
  #lastBatch = 0;

  constructor(log: IntentLog) {
    this.#log = log;
  }

  /** The first calls must come in the order of the batches. */
  of(batch: ChangeBatch): BatchRecords {
    return getOrInsert(this.#byBatch, batch, () => new BatchRecords(this.#log, ++this.#lastBatch));
  }

  inherit(batch: ChangeBatch, records: BatchRecords): void {
    assert(records.batch > this.#lastBatch, 'inherited batches come first, and in their order');
    this.#lastBatch = records.batch;
    this.#byBatch.set(batch, records);
  }

  /** Before a reintegration. A successor must begin its conflict copies with the same content. */
  completeBases(batches: readonly ChangeBatch[]): void {
    for (const batch of batches) {
      for (const [index, change] of batch.changes.entries()) {
        if (change.footprint?.bases.some(({ chunks }) => chunks.length > 0)) {
          this.of(batch).update(index, change);
        }
      }
    }
  }

  free(batches: readonly ChangeBatch[]): void {
    this.#log.atomically(() => {
      for (const batch of batches) this.#byBatch.get(batch)?.free();
    });
  }
}
