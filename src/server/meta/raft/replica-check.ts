import type { CheckReplicaReply } from '../../../gen/ringfs/v1/admin.ts';
import { STATE_AUDIT_PAGE_ROWS } from '../limits.ts';
import type { Applied } from '../replica/replica.ts';
import { auditFinding, wrongDiskError } from './state-audit.ts';
import { CHECK_STATE, type StateChecks } from './state-checks.ts';
import type { StateStore } from './state-store.ts';
import type { StorageFaults } from './storage-faults.ts';

export interface ReplicaCheckComponents {
  readonly state: StateStore;
  readonly applier: { readonly index: number };
  readonly checks: StateChecks;
  readonly faults: StorageFaults;
  readonly propose: (command: Uint8Array) => Promise<Applied>;
}

interface Reading {
  /** The reading began after this entry was applied. */
  readonly index: number;
  result: CheckReplicaReply['result'];
}

/** The part of `ringfs fsck` in a replica: one reading of all rows at a time, at full speed. */
export class ReplicaCheck {
  readonly #c: ReplicaCheckComponents;
  #reading: Reading | undefined;
  #rows = 0;

  constructor(components: ReplicaCheckComponents) {
    this.#c = components;
  }

  /** See CheckReplicaRequest. Throws NotLeaderError for the index 0. */
  async answer(asked: number): Promise<CheckReplicaReply> {
    const { applier, checks, propose } = this.#c;
    const index = asked > 0 ? asked : (await propose(CHECK_STATE)).index;
    if (applier.index < index) return { index, progress: applier.index, result: undefined };
    const last = this.#reading;
    if (last === undefined || (last.index < index && last.result !== undefined)) {
      this.#reading = { index, result: undefined };
      void this.#read(this.#reading);
    }
    const result = last !== undefined && last.index >= index ? last.result : undefined;
    return { index, hash: checks.hashAt(index), progress: index + this.#rows, result };
  }

  async #read(reading: Reading): Promise<void> {
    const { state, faults } = this.#c;
    try {
      const audit = await state.hashRows(async () => {
        this.#rows += STATE_AUDIT_PAGE_ROWS;
      });
      const finding = auditFinding(audit);
      reading.result =
        finding === undefined
          ? { $case: 'soundRows', value: audit.rows }
          : { $case: 'damaged', value: finding };
      if (finding !== undefined) faults.fail(wrongDiskError(finding));
    } catch (error) {
      // The store reports damage by itself. A snapshot or a stop may also have closed it.
      reading.result = { $case: 'unavailable', value: (error as Error).message };
    }
  }
}
