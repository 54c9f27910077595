import type { GoodbyeReply } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../requests/context.ts';

/**
 * Ends the session at once, instead of after SESSION_TTL_MS of silence. Then the inodes that it had
 * open can be deleted, and the next leader does not wait for its hello. Throws what propose throws.
 */
export async function goodbye({ lead, session }: SessionContext): Promise<GoodbyeReply> {
  await lead.sessions.end(session);
  return {};
}
