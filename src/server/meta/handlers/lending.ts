import { FsError } from '../../../base/errno.ts';
import type { LendingReply, Looked, Reclaim } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../requests/context.ts';

/** The holder of delegations has answered a flush callback. */
export function looked({ lead, session }: SessionContext, request: Looked): Promise<LendingReply> {
  lead.coherence.downgrades.of(session.id)?.flushed(request);
  return Promise.resolve({});
}

/** The holder does not need the rest of its time slice. */
export function paused({ lead, session }: SessionContext): Promise<LendingReply> {
  lead.coherence.downgrades.of(session.id)?.paused();
  return Promise.resolve({});
}

/** An upgrade. Its outcome is a push, in order with the flush callbacks. Throws FsError EINVAL. */
export async function reclaim(
  { lead, session }: SessionContext,
  { inos, files }: Reclaim,
): Promise<LendingReply> {
  const access = lead.coherence.downgrades.open(session.id);
  if (access === undefined) throw new FsError('EINVAL', 'this client does not lend');
  await access.requestUpgrade(inos, files?.inos);
  return {};
}
