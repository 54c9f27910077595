import type { CommitOk } from '../../../gen/ringfs/v1/namespace.ts';
import type { CommitPurpose, IntentRecord, SliceRecords } from '../../../ports/intents.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { SliceWrites } from '../../state/kinds.ts';
import type { CommitEnding, CommitRecorder } from '../commits/commit-entry.ts';

/**
 * Keeps a commit that the cluster decides in the log, from its sequence number until its outcome.
 * The record lacks the operations, because a successor withdraws the commit and never repeats it.
 * A step of a reintegration has `replayed`, which runs in the transaction that frees the record.
 */
export function commitRecorder(
  log: IntentLog,
  purpose: CommitPurpose = {},
  {
    inherited,
    replayed,
  }: { inherited?: IntentRecord | undefined; replayed?: (ending: CommitEnding) => void } = {},
): CommitRecorder {
  const { call, step = '', slices = [], sizeBefore = 0 } = purpose;
  const table = log.table('COMMIT');
  const add = (sequence: number): IntentRecord => {
    const isReplayed = replayed !== undefined;
    return table.add({
      sequence,
      call: call?.number,
      step,
      slices: slices.map(writesOf),
      sizeBefore,
      isReplayed,
    });
  };
  const decided = ({ result, maybeApplied }: CommitEnding): void => {
    if (result?.body?.$case === 'ok') {
      recordResult(purpose, result.body.value);
      for (const { records } of slices) log.free(records.splice(0));
    } else if (maybeApplied === true) {
      recordResult(purpose, undefined);
      if (slices.some(({ records }) => records.length > 0)) purpose.doubt = add(0);
    }
  };
  let record = inherited;
  return {
    numbered: ({ sequence }) => {
      record = add(sequence);
    },
    ended: (ending) =>
      log.atomically(() => {
        table.free(record);
        (replayed ?? decided)(ending);
      }),
  };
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
