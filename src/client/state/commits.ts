import type { FsError } from '../../base/errno.ts';
import type { CommitResult } from '../../gen/ringfs/v1/namespace.ts';
import type { CommitPurpose, IntentRecord } from '../../ports/intents.ts';
import type { IntentLog } from './intent-log.ts';
import type { NumberedBatch } from './kinds.ts';
import { recordResult } from './steps.ts';
import { TABLES } from './table.ts';
import { type InheritedWrites, writesOf } from './writes.ts';

/**
 * How a commit has left its sequence number. Empty: it had no effect, and may get another number.
 */
export interface CommitEnding {
  readonly result?: CommitResult | undefined;
  readonly error?: FsError;
  readonly maybeApplied?: boolean;
}

/**
 * Follows a commit, and keeps it in the intent log. Both methods are called before the next message
 * is sent. That message may let the cluster forget the answer.
 */
export interface CommitRecorder {
  numbered(numbers: NumberedBatch): void;
  ended(ending: CommitEnding): void;
}

/** Takes the ending of a step of a reintegration, in the transaction that frees its record. */
type OnReplayed = (ending: CommitEnding) => void;

/**
 * Keeps a commit that the cluster decides in the log, from its sequence number until its outcome.
 * The record lacks the operations, because a successor withdraws the commit and never repeats it.
 */
export function commitRecorder(
  log: IntentLog,
  purpose: CommitPurpose = {},
  replayed?: OnReplayed,
  inherited?: IntentRecord,
): CommitRecorder {
  const { call, step = '', slices = [], sizeBefore = 0 } = purpose;
  const table = log[TABLES].of('COMMIT');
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
      for (const { records } of slices) table.freeAll(records.splice(0));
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

/** A commit whose outcome an earlier worker has not learned. */
export interface RecordedCommit {
  /** 0: its answer is lost for good. */
  readonly sequence: number;
  readonly isReplayed: boolean;
  readonly purpose: CommitPurpose;
  /** Goes on with its record. */
  recorder(replayed?: OnReplayed): CommitRecorder;
}

export function inheritedCommits(log: IntentLog, writes: InheritedWrites): RecordedCommit[] {
  const inherited = log[TABLES].of('COMMIT').inherited();
  return inherited.map(({ record, value: { sequence, isReplayed, call, step, sizeBefore, slices } }) => {
    const purpose = {
      call: call === undefined ? undefined : log.calls.inherit(call),
      step,
      sizeBefore,
      slices: slices.map((slice) => writes.recordsOf(slice)),
      ...(sequence === 0 && { doubt: record }),
    };
    return {
      sequence,
      isReplayed,
      purpose,
      recorder: (replayed) => commitRecorder(log, purpose, replayed, record),
    };
  });
}

/** The caller has decided about the slices of a commit whose outcome stays unknown. */
export function freeDoubt(log: IntentLog | undefined, purpose: CommitPurpose | undefined): void {
  log?.[TABLES].of('COMMIT').free(purpose?.doubt);
}
