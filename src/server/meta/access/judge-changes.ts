import { FsError } from '../../../base/errno.ts';
import { answerKey, dentryKey, sessionGrantsKey, sessionKey } from '../../../core/namespace/keys.ts';
import { ANSWER, DENTRY, SESSION, SESSION_GRANTS } from '../../../core/namespace/rows.ts';
import { ChangeChecks } from '../../../core/rules/permissions/changes.ts';
import { isDenial, type KeyRights } from '../../../core/rules/permissions/key-rights.ts';
import type { ClientRights, Op, Precondition } from '../../../gen/ringfs/v1/namespace.ts';
import { hotRow } from '../leader/permissions.ts';
import type { SessionContext } from '../requests/context.ts';
import { AccessError } from './access-error.ts';

/** A commit, or one change of a batch. */
export interface Judged {
  readonly ops: Op[];
  readonly preconditions?: readonly Precondition[];
}

/** The operations that the client gets, or why it gets none. */
export type Verdict = Op[] | FsError;

/**
 * Checks the permissions for each change of one command. The rows may lack earlier batches of the
 * session, so only a plain yes counts at once. Each other verdict is made again after them.
 * Throws FsError EAGAIN if the batch `after` is still missing then.
 */
export async function judgeChanges(
  ctx: SessionContext,
  rights: ClientRights,
  key: KeyRights,
  changes: readonly Judged[],
  { after, earlierBatches }: { readonly after: number; readonly earlierBatches: Promise<void> },
): Promise<Verdict[]> {
  const first = await verdicts(ctx, key, changes, false);
  if (first.every((verdict, at) => verdict === changes[at]!.ops)) return first;
  await earlierBatches;
  await ctx.replica.readBarrier();
  if (!(await hasApplied(ctx, after))) throw new FsError('EAGAIN', 'an earlier batch is missing');
  return await verdicts(ctx, (await ctx.lead.permissions.of(rights, key.tree))!, changes, true);
}

async function hasApplied(
  { replica: { state }, session }: SessionContext,
  sequence: number,
): Promise<boolean> {
  if (sequence === 0) return true;
  // In this order: an answer is deleted when it is acknowledged.
  if ((await hotRow(state, answerKey(session.id, sequence), ANSWER)) !== undefined) return true;
  const row = await hotRow(state, sessionKey(session.id), SESSION);
  return row === undefined || sequence < row.ackedBelow;
}

async function verdicts(
  { replica: { state }, session, rights }: SessionContext,
  key: KeyRights,
  changes: readonly Judged[],
  isSettled: boolean,
): Promise<Verdict[]> {
  // Before the inodes: a number stays reserved until its inode exists.
  const reserved = (await hotRow(state, sessionGrantsKey(session.id), SESSION_GRANTS))?.inos ?? [];
  const checks = new ChangeChecks(key, {
    isSettled,
    isReserved: (ino) => reserved.some(({ next, end }) => next <= ino && ino < end),
    async lookup({ parent, name }) {
      const entry = await hotRow(state, dentryKey(parent, name), DENTRY);
      return entry && (await key.tree.find(entry.ino));
    },
  });
  const found: Verdict[] = [];
  for (const { ops, preconditions } of changes) {
    try {
      found.push(await checks.allowed(ops, preconditions));
    } catch (error) {
      if (isDenial(error)) {
        found.push(new AccessError(error.code, `client ${rights?.name} lacks a permission: ${error.reason}`));
      } else if (error instanceof FsError && error.code === 'ESTALE') found.push(error);
      else throw error;
    }
  }
  return found;
}
