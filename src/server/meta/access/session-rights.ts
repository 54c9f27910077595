import { isRegular } from '../../../base/posix.ts';
import { isCreated } from '../../../core/namespace/change-set.ts';
import type { ApplyOutcome } from '../../../core/namespace/types.ts';
import type { KeyRights } from '../../../core/rules/permissions/key-rights.ts';
import { isSquashed } from '../leader/permissions.ts';
import type { Session } from '../leader/sessions/sessions.ts';
import { WrittenInodes } from '../leader/sessions/written-inodes.ts';
import type { SessionContext } from '../requests/context.ts';

/**
 * The checks for a request of a session. Undefined: nothing is checked. Only a batch has `onLate`,
 * which is called if the batch changes a directory that has left the reach of the key.
 */
export function rightsOfSession(
  { lead, rights, session, timers }: SessionContext,
  onLate?: () => void,
): Promise<KeyRights | undefined> {
  return lead.permissions.of(rights, {
    noteWritable: ({ ino }) => writtenBy(session).note(ino, timers.nowMs()),
    keeps(attr) {
      if (session.written?.hasFile(attr) === true) return true;
      const isLate = onLate !== undefined && session.written?.mayBePending(attr, timers.nowMs()) === true;
      if (isLate) onLate();
      return isLate;
    },
  });
}

/** A new file is open, also before its first write. */
export function noteCreated({ rights, session, timers }: SessionContext, { changes }: ApplyOutcome): void {
  if (!isSquashed(rights)) return;
  for (const { attr } of changes?.inodes.filter(isCreated) ?? []) {
    if (isRegular(attr)) writtenBy(session).note(attr.ino, timers.nowMs());
  }
}

export const writtenBy = (session: Session): WrittenInodes => (session.written ??= new WrittenInodes());
