import { SESSION_WINDOW_MAX } from '../../base/limits.ts';
import { addSaturating } from '../../base/saturate.ts';
import type { CommitResult, ExpireSessions, OpenSession } from '../../gen/ringfs/v1/namespace.ts';
import type { SessionRow } from '../../gen/ringfs/v1/rows.ts';
import { dropGrants } from './delegations.ts';
import { keepAuthor } from './journal/upkeep.ts';
import { answerKey, CLUSTER_KEY, nonceKey, sessionGrantsKey, sessionKey } from './keys.ts';
import { LEVEL, levelOf } from './level.ts';
import { dropSessionLocks } from './locks/session-locks.ts';
import { done, refused, rejectedResult } from './outcome.ts';
import { ANSWER, CLUSTER, NONCE, SESSION } from './rows.ts';
import type { ApplyOutcome, LockGrant, Rows } from './types.ts';

/**
 * Client sessions and exactly-once commits. The answer to each commit is stored, refusals included.
 * A commit that arrives again gets the stored answer and changes nothing. The answer is deleted
 * once the client has acknowledged it (`acked_below`). So stored answers have sequences in
 * [acked_below, acked_below + SESSION_WINDOW_MAX).
 */

const NONCE_BYTES = 16;

/** The fields that commits and batches share. */
export interface Sequenced {
  readonly session: number;
  readonly sequence: number;
  readonly ackedBelow: number;
}

export function openSession(rows: Rows, index: number, command: OpenSession): ApplyOutcome {
  if (command.nonce.length !== NONCE_BYTES) return refused(index, 'EINVAL', 'a nonce has 16 bytes');
  const known = rows.read(nonceKey(command.nonce), NONCE);
  if (known !== undefined) return done(index, known.session, true);
  const { keyName } = command;
  const keepsKey = keyName !== undefined && levelOf(rows.read(CLUSTER_KEY, CLUSTER)) >= LEVEL.history;
  rows.knownAbsent(sessionKey(index));
  rows.write(sessionKey(index), SESSION, {
    client: command.client,
    nonce: command.nonce.slice(),
    opened: command.time,
    ackedBelow: 1,
    nextSequence: 1,
    lockBuckets: 0,
    version: index,
    ...(keepsKey && { keyName }),
  });
  rows.write(nonceKey(command.nonce), NONCE, { session: index });
  return done(index, index);
}

/**
 * Deletes sessions with their locks and delegations. Unknown sessions are skipped, because they
 * have expired before.
 */
export function expireSessions(rows: Rows, index: number, command: ExpireSessions): ApplyOutcome {
  const grants: LockGrant[] = [];
  const givenBack: number[] = [];
  rows.require(command.sessions.flatMap((session) => [sessionKey(session), sessionGrantsKey(session)]));
  for (const session of command.sessions) {
    const row = rows.read(sessionKey(session), SESSION);
    if (row === undefined) continue;
    dropSessionLocks(rows, index, session, row.lockBuckets, grants);
    givenBack.push(...dropGrants(rows, session));
    forgetAnswers(rows, session, row.ackedBelow, row.nextSequence);
    keepAuthor(rows, session, row);
    rows.del(nonceKey(row.nonce));
    rows.del(sessionKey(session));
  }
  return { ...done(index), ...(grants.length > 0 && { grants }), givenBack };
}

/**
 * Checks a commit against its session before it is applied. Returns the answer if there is one
 * already, or if the commit is refused. Returns undefined if the commit must be applied.
 */
export function earlierAnswer(
  rows: Rows,
  index: number,
  commit: Sequenced,
): { readonly result: CommitResult; readonly duplicate: boolean } | undefined {
  const { session, sequence } = commit;
  const row = rows.read(sessionKey(session), SESSION);
  if (row === undefined) {
    return { result: { index, body: { $case: 'sessionUnknown', value: {} } }, duplicate: false };
  }
  if (sequence >= row.ackedBelow && sequence < row.nextSequence) {
    const answer = rows.read(answerKey(session, sequence), ANSWER);
    if (answer !== undefined) return { result: answer, duplicate: true };
  }
  const problem = sequenceProblem(row, commit);
  if (problem === undefined) return undefined;
  return { result: rejectedResult(index, 'EINVAL', problem), duplicate: false };
}

function sequenceProblem(row: SessionRow, commit: Sequenced): string | undefined {
  const { sequence } = commit;
  const ackedBelow = Math.max(row.ackedBelow, commit.ackedBelow);
  if (sequence < ackedBelow) return 'the client has acknowledged the answer';
  if (sequence >= ackedBelow + SESSION_WINDOW_MAX) return 'too far ahead of the oldest unanswered commit';
  return undefined;
}

/** Whether the commit or batch with this sequence was applied. The session must exist. */
export function hasApplied(rows: Rows, session: number, sequence: number): boolean {
  if (sequence === 0) return true;
  const row = rows.read(sessionKey(session), SESSION)!;
  if (sequence < row.ackedBelow) return true;
  return sequence < row.nextSequence && rows.read(answerKey(session, sequence), ANSWER) !== undefined;
}

/**
 * Stores the answer to a commit that `earlierAnswer` let through. Deletes the answers that the
 * client has acknowledged.
 */
export function recordAnswer(rows: Rows, index: number, commit: Sequenced, result: CommitResult): void {
  const key = sessionKey(commit.session);
  const row = rows.read(key, SESSION)!;
  const ackedBelow = Math.max(row.ackedBelow, commit.ackedBelow);
  forgetAnswers(rows, commit.session, row.ackedBelow, Math.min(ackedBelow, row.nextSequence));
  const answer = answerKey(commit.session, commit.sequence);
  if (commit.sequence >= row.nextSequence) rows.knownAbsent(answer);
  rows.write(answer, ANSWER, result);
  rows.write(key, SESSION, {
    ...row,
    ackedBelow,
    nextSequence: Math.max(row.nextSequence, addSaturating(commit.sequence, 1)),
    version: index,
  });
}

/**
 * Deletes at most SESSION_WINDOW_MAX rows, because every accepted sequence is within this window.
 */
function forgetAnswers(rows: Rows, session: number, from: number, to: number): void {
  for (let sequence = from; sequence < to; sequence++) rows.del(answerKey(session, sequence));
}
