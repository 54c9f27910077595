import { EMPTY_BYTES } from '../../../base/bytes.ts';
import type { HoldTree, HoldTreeReply } from '../../../gen/ringfs/v1/versions.ts';
import { AccessError } from '../access-error.ts';
import type { SessionContext } from '../context.ts';

/** Throws AccessError for a client that may only read, and what SessionSnapshots throws. */
export async function holdTree(
  { lead, rights, session }: SessionContext,
  { request, ino, path, setMilestone }: HoldTree,
): Promise<HoldTreeReply> {
  if (rights?.readOnly === true) throw new AccessError('EROFS', `client ${rights.name} may only read`);
  if (setMilestone === true) {
    return { snapshot: undefined, descent: await lead.timeline.descent({ setMilestone }) };
  }
  const { ofSessions } = lead.past;
  if (ino === 0) {
    await ofSessions.release(session.id, request);
    return { snapshot: undefined };
  }
  // A client with a path reads only snapshots that have its whole directory.
  const { subtree } = rights ?? {};
  const snapshot = await ofSessions.take(session.id, request, subtree ?? { ino, path });
  const shown = { ...snapshot, request: EMPTY_BYTES };
  return { snapshot: subtree === undefined ? shown : { ...shown, path: '/', silentClients: [] } };
}
