import { FsError } from '../../../base/errno.ts';
import type { LendingReply, Looked, Reclaim } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../context.ts';

/** The holder of delegations has answered a look. */
export function looked({ lead, session }: SessionContext, request: Looked): Promise<LendingReply> {
  lead.loans.looked(session.id, request);
  return Promise.resolve({});
}

/** The holder does not need the rest of its turn. */
export function paused({ lead, session }: SessionContext): Promise<LendingReply> {
  lead.loans.paused(session.id);
  return Promise.resolve({});
}

/** The outcome is a push, which keeps its place among the looks. Throws FsError EINVAL. */
export async function reclaim(
  { lead, session }: SessionContext,
  { inos, files }: Reclaim,
): Promise<LendingReply> {
  if (!(await lead.loans.reclaim(session.id, inos, files?.inos))) {
    throw new FsError('EINVAL', 'this client does not lend');
  }
  return {};
}
