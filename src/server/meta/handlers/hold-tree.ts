import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { msOfInstant } from '../../../base/instant.ts';
import type { LastBackup } from '../../../gen/ringfs/v1/last_backups.ts';
import type { HoldTree, HoldTreeReply } from '../../../gen/ringfs/v1/versions.ts';
import { AccessError } from '../access/access-error.ts';
import { proposeOrFail } from '../replica/propose.ts';
import type { SessionContext } from '../requests/context.ts';

/** Throws AccessError for a client that may only read, and what SessionSnapshots throws. */
export async function holdTree(
  ctx: SessionContext,
  { request, ino, path, setMilestone, noteBackup }: HoldTree,
): Promise<HoldTreeReply> {
  const { lead, rights, session } = ctx;
  if (rights?.readOnly === true) throw new AccessError('EROFS', `client ${rights.name} may only read`);
  if (setMilestone === true) {
    return { snapshot: undefined, descent: await lead.timeline.descent({ setMilestone }) };
  }
  if (noteBackup !== undefined) {
    await note(ctx, noteBackup);
    return { snapshot: undefined };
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

/** A client can speak only for its own directory. A time in the future would silence alerts. */
async function note(ctx: SessionContext, backup: LastBackup): Promise<void> {
  const names = `${ctx.rights?.subtree?.path ?? ''}/${backup.path}`.split('/').filter((name) => name !== '');
  const timeMs = Math.min(backup.timeMs, msOfInstant(ctx.timers.wallTime()));
  const value = { ...backup, path: `/${names.join('/')}`, timeMs };
  await proposeOrFail(ctx.replica, { $case: 'noteBackup', value });
}
