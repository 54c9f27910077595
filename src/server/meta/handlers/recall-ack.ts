import type { RecallAck } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../requests/context.ts';

/** The client has dropped the recalled inodes from its cache. */
export function recallAck({ lead, session }: SessionContext, ack: RecallAck): void {
  if (session.holder !== undefined) lead.leases.acknowledge(session.holder, ack.recallId);
}
