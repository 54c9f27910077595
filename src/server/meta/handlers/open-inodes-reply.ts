import type { OpenInodesReply } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../requests/context.ts';

/** The client has told which of the unlinked inodes of a query it has open. */
export function openInodesReply({ lead, session }: SessionContext, reply: OpenInodesReply): void {
  lead.reaper.onReply(session, reply.queryId, reply.open);
}
