/**
 * A new mount ends the sessions of the dead mounts of its machine. So its programs need not wait
 * for their locks and delegations to expire.
 */
import {
  type DeadSession,
  deadSessions,
  SessionRecord,
  sessionFolder,
} from '../../../mount/session-records.ts';
import { isOfSameCluster, type SessionTicket } from '../../client/meta/connection/session.ts';
import { MetaClient } from '../../client/meta/meta-client.ts';
import type { MetaClientComponents, MetaClientOptions } from '../../client/meta/options.ts';
import type { Logger } from '../../ports/logger.ts';

/** Records of other clusters wait for a mount of theirs, which may never come. */
const FOREIGN_RECORDS_MAX = 256;

/** The hook `onSession` for the client of a mount. `kept` is the folder of its keeper. */
export function recordingSessions(
  logger: Logger,
  kept?: string,
): (ticket: SessionTicket | undefined) => void {
  const record = new SessionRecord(kept);
  return (ticket) => {
    try {
      record.set(ticket, sessionFolder());
    } catch (error) {
      logger.warn({ err: error }, 'the session is not recorded; if this mount dies, its locks stay for 90 s');
    }
  };
}

/** `own` is the session of this mount. Never rejects: what is not ended here expires by itself. */
export async function endDeadSessions(
  components: MetaClientComponents,
  { own, ...options }: MetaClientOptions & { readonly own: SessionTicket },
  signal?: AbortSignal,
): Promise<void> {
  const isOwn = ({ ticket }: DeadSession): boolean => isOfSameCluster(ticket, own);
  try {
    const all = deadSessions(sessionFolder()).sort((a, b) => b.startTicks - a.startTicks);
    for (const surplus of all.filter((dead) => !isOwn(dead)).slice(FOREIGN_RECORDS_MAX)) surplus.forget();
    for (const { pid, ticket, forget } of all.filter(isOwn)) {
      const logger = components.logger.child({ deadPid: pid });
      await new MetaClient(
        { ...components, logger },
        { ...options, clusterId: own.clusterId, resumes: ticket },
      ).endSession(signal);
      forget();
      logger.info({ session: ticket.id }, 'the session of a dead mount has ended');
    }
  } catch (error) {
    components.logger.warn({ err: error }, 'locks of a dead mount may stay for up to 90 s');
  }
}
