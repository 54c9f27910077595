import { FsError } from '../../base/errno.ts';
import { OPS_PER_COMMIT_MAX } from '../../base/limits.ts';
import type { Commit, CommitOk, CommitResult, Op, OpResult } from '../../gen/ringfs/v1/namespace.ts';
import { staleUploads } from './blocks.ts';
import { CommitContext, fail } from './context.ts';
import { DelegatedElsewhere, delegateNewFiles } from './delegations.ts';
import { followLinks } from './follow-links.ts';
import { recorderFor } from './journal/recorder.ts';
import { LEVEL, OPERATION_LEVEL } from './level.ts';
import { mirrorOf, readOnlyReason, takesWrites } from './mirror/row.ts';
import { extentsSentBy, hasSubject, nodeMadeBy, operationOf } from './operations.ts';
import { rejectedResult } from './outcome.ts';
import { failedPreconditions } from './preconditions.ts';
import { earlierAnswer, hasApplied, recordAnswer } from './sessions.ts';
import { checkTime } from './times.ts';
import type { ApplyOutcome, ChangeSet, Rows } from './types.ts';

/** Applies a commit at most once. Either all of its operations take effect or none. */
export function applyCommit(rows: Rows, index: number, commit: Commit): ApplyOutcome {
  const { session } = commit;
  const earlier = earlierAnswer(rows, index, commit);
  if (earlier !== undefined) return { ...earlier, value: 0, session };
  const unrecorded = (body: CommitResult['body']): ApplyOutcome => {
    return { result: { index, body }, value: 0, session, duplicate: false };
  };
  if (!hasApplied(rows, session, commit.after ?? 0)) return unrecorded({ $case: 'outOfOrder', value: {} });
  try {
    const outcome = execute(rows, index, commit);
    recordAnswer(rows, index, commit, outcome.result);
    return { value: 0, session, duplicate: false, ...outcome };
  } catch (error) {
    if (!(error instanceof DelegatedElsewhere)) throw error;
    return unrecorded({ $case: 'delegated', value: { inos: [error.ino] } });
  }
}

/** Throws DelegatedElsewhere. */
function execute(
  rows: Rows,
  index: number,
  commit: Commit,
): Pick<ApplyOutcome, 'result' | 'changes' | 'grants' | 'granted'> {
  const { time, ops } = commit;
  const invalid = (detail: string) => ({ result: rejectedResult(index, 'EINVAL', detail) });
  const resultOf = (body: CommitResult['body']) => ({ result: { index, body } });
  if (commit.refusal !== undefined) return resultOf(commit.refusal.body);
  if (time === undefined) return invalid('a commit has a time');
  if (ops.length > OPS_PER_COMMIT_MAX) return invalid('too many ops');
  const mirror = mirrorOf(rows);
  const mayWrite = takesWrites(mirror) || mirror.writer === commit.session;
  if (!mayWrite && !ops.every(({ body }) => hasSubject(body, 'locks'))) {
    return { result: rejectedResult(index, 'EROFS', readOnlyReason(mirror)) };
  }
  const ctx = new CommitContext(rows, index, time, commit.session);
  const current = failedPreconditions(ctx, commit.preconditions);
  if (current === undefined) return invalid('an empty precondition');
  if (current.length > 0) {
    return resultOf({ $case: 'rejected', value: { errno: 0, opIndex: 0, detail: 'precondition', current } });
  }
  const blockIds = staleUploads(rows, ops.flatMap(extentsSentBy), commit.uploadedAt ?? 0);
  if (blockIds.length > 0) return resultOf({ $case: 'missingBlocks', value: { blockIds } });
  try {
    const { ok, changes } = executeOps(ctx, ops);
    followLinks(rows, { time, uid: commit.uid, changes });
    const journal = recorderFor(rows, index);
    journal?.add(commit, ok, changes);
    journal?.write(commit.session, commit.login);
    const { grants } = ctx;
    const granted = commit.delegatesFiles === true && delegateNewFiles(rows, index, commit.session, changes);
    return {
      result: { index, body: { $case: 'ok', value: ok } },
      changes,
      ...(grants.length > 0 && { grants }),
      ...(granted && { granted }),
    };
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
    return { result: rejectedResult(index, error.code, error.reason, ctx.made.length) };
  }
}

/** Applies all operations or none, in order. Throws FsError and DelegatedElsewhere. */
export function executeOps(
  ctx: CommitContext,
  ops: readonly Op[],
): { readonly ok: CommitOk; readonly changes: ChangeSet } {
  const results: OpResult[] = [];
  ctx.rows.begin();
  try {
    checkTime(ctx.time);
    for (const op of ops) {
      const body = op.body ?? fail('EINVAL', 'unknown op');
      // A replica of an earlier release refuses the operation in the same way.
      const level = OPERATION_LEVEL[body.$case];
      if (level > LEVEL.base && level > ctx.level) fail('EINVAL', 'unknown op');
      ctx.sent = extentsSentBy(op);
      // A replica of an earlier release does not know the field.
      if (ctx.sent.some(({ sealed }) => sealed) && ctx.level < LEVEL.sealedPieces) {
        ctx.sent = ctx.sent.map((extent) => ({ ...extent, sealed: undefined }));
      }
      const result = operationOf(body).apply(ctx, body.value);
      results.push(result);
      ctx.made.push(nodeMadeBy(op) === undefined ? 0 : result.ino);
    }
    const changes = ctx.changeSet();
    ctx.rows.commit();
    return { ok: { results, touched: changes.inodes.slice() }, changes };
  } catch (error) {
    ctx.rows.rollback();
    throw error;
  }
}
