import type { CommitOk } from '../../../gen/ringfs/v1/namespace.ts';
import type { CommitPurpose, IntentRecord, SliceRecords } from '../../../ports/intents.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { CommitIntent, SliceWrites } from '../../state/kinds.ts';
import type { Inherited, IntentTable } from '../../state/table.ts';
import type { CommitEnding, CommitRecorder } from '../commits/commit-entry.ts';

/** The commits that the cluster decides, from their sequence number until their outcome. */
export class CommitRecords {
  readonly #log: IntentLog;
  readonly #table: IntentTable<CommitIntent>;

  constructor(log: IntentLog) {
    this.#log = log;
    this.#table = log.table('COMMIT');
  }

  inherited(): Inherited<CommitIntent>[] {
    return this.#table.inherited();
  }

  /** The record lacks the operations. A successor withdraws the commit, and never repeats it. */
  recorder(purpose: CommitPurpose = {}, inherited?: IntentRecord): CommitRecorder {
    return this.#recorder(
      (sequence) => intentOf(purpose, sequence),
      (ending) => this.#ended(purpose, ending),
      inherited,
    );
  }

  /** For a step of a reintegration. `ended` runs in the transaction that frees the record. */
  replayRecorder(
    step: string,
    ended: (ending: CommitEnding) => void,
    inherited?: IntentRecord,
  ): CommitRecorder {
    return this.#recorder(
      (sequence) => ({ ...intentOf({ step }, sequence), isReplayed: true }),
      ended,
      inherited,
    );
  }

  #recorder(
    intent: (sequence: number) => CommitIntent,
    ended: (ending: CommitEnding) => void,
    inherited: IntentRecord | undefined,
  ): CommitRecorder {
    let record = inherited;
    return {
      numbered: ({ sequence }) => {
        record = this.#table.add(intent(sequence));
      },
      ended: (ending) =>
        this.#log.atomically(() => {
          this.#table.free(record);
          ended(ending);
        }),
    };
  }

  #ended(purpose: CommitPurpose, { result, maybeApplied }: CommitEnding): void {
    const { slices = [] } = purpose;
    if (result?.body?.$case === 'ok') {
      recordResult(purpose, result.body.value);
      for (const { records } of slices) this.#log.free(records.splice(0));
    } else if (maybeApplied === true) {
      recordResult(purpose, undefined);
      if (slices.some(({ records }) => records.length > 0)) {
        purpose.doubt = this.#table.add(intentOf(purpose, 0));
      }
    }
  }
}

/** Of the changed inodes, a reply has only that of the last operation. */
export function recordResult({ call, step = '', omitsAttr }: CommitPurpose, ok: CommitOk | undefined): void {
  const ino = omitsAttr === true ? 0 : ok?.results.at(-1)?.ino;
  call?.record(
    step,
    ok && { results: ok.results, touched: ok.touched.filter(({ attr }) => attr?.ino === ino) },
  );
}

export const writesOf = ({ records, op }: SliceRecords): SliceWrites => ({
  records: records.map(({ id }) => id),
  op,
});

function intentOf(
  { call, step = '', slices = [], sizeBefore = 0 }: CommitPurpose,
  sequence: number,
): CommitIntent {
  return { sequence, call: call?.number, step, slices: slices.map(writesOf), sizeBefore, isReplayed: false };
}
