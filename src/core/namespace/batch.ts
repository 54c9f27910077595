import { asFsError, ERRNO, FsError } from '../../base/errno.ts';
import { CHANGES_PER_BATCH_MAX } from '../../base/limits.ts';
import {
  type Batch,
  type Change,
  type ChangeFailure,
  type CommitResult,
  LockOutcome,
} from '../../gen/ringfs/v1/namespace.ts';
import { staleUploads } from './blocks.ts';
import { mergeChangeSets } from './change-set.ts';
import { executeOps } from './commit.ts';
import { type Ancestry, CommitContext, fail } from './context.ts';
import { DelegatedElsewhere, giveBack, holdsAll } from './delegations.ts';
import { followLinks } from './follow-links.ts';
import { type Recorder, recorderFor } from './journal/recorder.ts';
import { inodeKey } from './keys.ts';
import { LEVEL } from './level.ts';
import { extentsSentBy } from './operations.ts';
import { rejectedResult } from './outcome.ts';
import { ATTR } from './rows.ts';
import { earlierAnswer, hasApplied, recordAnswer } from './sessions.ts';
import type { ApplyOutcome, ChangeSet, LockGrant, Rows } from './types.ts';

/**
 * Applies the changes that a client has already answered under a delegation. Each change is atomic.
 * If one fails, the others are still applied, and the client reports the failed one as lost. Throws
 * RowNotLoaded.
 */
export function applyBatch(rows: Rows, index: number, batch: Batch): ApplyOutcome {
  const { session } = batch;
  const earlier = earlierAnswer(rows, index, batch);
  if (earlier !== undefined) return { ...earlier, value: 0, session };
  if (!hasApplied(rows, session, batch.after)) {
    return {
      result: { index, body: { $case: 'outOfOrder', value: {} } },
      value: 0,
      session,
      duplicate: false,
    };
  }
  const missing = missingBlocks(rows, batch);
  if (missing.length > 0) {
    // The client uploads the blocks, and sends the batch again under the same number. So the answer
    // is not recorded.
    const result = { index, body: { $case: 'missingBlocks' as const, value: { blockIds: missing } } };
    return { result, value: 0, session, duplicate: false };
  }
  const effects: Effects = { sets: [], grants: [], journal: recorderFor(rows, index) };
  const result = execute(rows, index, batch, effects);
  effects.journal?.write(session);
  const givenBack = giveBack(rows, session, batch.giveBackAll === true ? 'all' : batch.giveBack);
  recordAnswer(rows, index, batch, result);
  const { grants } = effects;
  const changes = mergeChangeSets(effects.sets);
  return {
    result,
    value: 0,
    session,
    duplicate: false,
    changes,
    givenBack,
    ...(grants.length > 0 && { grants }),
  };
}

/** What the changes of a batch have done. */
interface Effects {
  readonly sets: ChangeSet[];
  readonly grants: LockGrant[];
  readonly journal: Recorder | undefined;
}

function execute(rows: Rows, index: number, batch: Batch, effects: Effects): CommitResult {
  const { session, changes, reliesOn } = batch;
  if (changes.length > CHANGES_PER_BATCH_MAX) return rejectedResult(index, 'EINVAL', 'too many changes');
  if (!holdsAll(rows, session, reliesOn)) {
    return { index, body: { $case: 'batch', value: { lost: true, failures: [] } } };
  }
  const failures: ChangeFailure[] = [];
  changes.forEach((change, i) => {
    try {
      applyChange(rows, index, session, change, effects);
    } catch (error) {
      if (!(error instanceof FsError || error instanceof DelegatedElsewhere)) throw error;
      failures.push({ change: i, errno: ERRNO[asFsError(error).code], detail: error.message });
    }
  });
  return { index, body: { $case: 'batch', value: { lost: false, failures } } };
}

/** The state before the batch decides, as for a commit. */
function missingBlocks(rows: Rows, { session, changes, reliesOn }: Batch): Uint8Array[] {
  const missing = changes.flatMap(({ ops, uploadedAt = 0 }) =>
    staleUploads(rows, ops.flatMap(extentsSentBy), uploadedAt),
  );
  // Without its delegations the batch is lost, and needs no blocks.
  return missing.length > 0 && holdsAll(rows, session, reliesOn) ? missing : [];
}

/**
 * Throws FsError, also if a lock is not free: the client has answered that it was granted. Throws
 * DelegatedElsewhere if the batch does not rely on the delegation that the change needs.
 */
function applyChange(rows: Rows, index: number, session: number, change: Change, effects: Effects): void {
  const { time, ops } = change;
  if (time === undefined) throw new FsError('EINVAL', 'a change has a time');
  const ctx = new CommitContext(rows, index, time, session);
  ctx.isAnswered = true;
  ctx.ancestry = ancestryOfBatch(ctx);
  rows.begin();
  try {
    const { ok, changes } = executeOps(ctx, ops);
    const granted = ok.results.every(({ lock = LockOutcome.GRANTED }) => lock === LockOutcome.GRANTED);
    if (!granted) fail('EAGAIN', 'another client has the lock');
    followLinks(rows, { time, uid: change.uid, changes });
    effects.journal?.add(change, ok, changes);
    rows.commit();
    effects.sets.push(changes);
    effects.grants.push(...ctx.grants);
  } catch (error) {
    rows.rollback();
    throw error;
  }
}

/**
 * The client has checked its move against cycles already. An ancestor of the target may have been
 * delegated to another session since, and that must not fail the change.
 */
const ancestryOfBatch =
  (ctx: CommitContext): Ancestry =>
  (directory) => {
    const attr = ctx.level >= LEVEL.epochs ? ctx.rows.read(inodeKey(directory), ATTR) : undefined;
    return (attr ?? ctx.directory(directory)).parent;
  };
