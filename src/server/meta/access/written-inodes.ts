import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import { isCreated } from '../../../core/namespace/change-set.ts';
import { directoriesOf } from '../../../core/namespace/names.ts';
import type { ApplyOutcome } from '../../../core/namespace/types.ts';
import type { KeyRights } from '../../../core/rules/permissions/key-rights.ts';
import type { Attr, ClientRights } from '../../../gen/ringfs/v1/namespace.ts';
import type { SessionContext } from '../context.ts';
import type { Session } from '../leader/sessions/sessions.ts';
import { FORMER_RIGHTS_MS, LATE_BATCH_MS, WRITTEN_INODES_MAX } from '../limits.ts';
import { isSquashed } from './permissions.ts';

interface UsedRights {
  readonly rights: ClientRights;
  readonly atMs: number;
}

/**
 * The inodes that one session was last allowed to write. They stay within its reach when a
 * directory above them is closed, as through a descriptor. Their own rights still count.
 */
export class WrittenInodes {
  /** The time at which a path last led to each. */
  readonly #reachedAtMs = new LruMap<number, number>(WRITTEN_INODES_MAX);

  #used: UsedRights | undefined;
  #former: UsedRights | undefined;

  /** Notes the rights of a change. Returns those that they have only just replaced. */
  formerRights(rights: ClientRights, nowMs: number): ClientRights | undefined {
    if (this.#used?.rights !== rights) this.#former = this.#used;
    this.#used = { rights, atMs: nowMs };
    return this.#former && nowMs - this.#former.atMs < FORMER_RIGHTS_MS ? this.#former.rights : undefined;
  }

  note(ino: number, nowMs: number): void {
    this.#reachedAtMs.set(ino, nowMs);
  }

  /** A program may have the file open. */
  hasFile(attr: Attr): boolean {
    return isRegular(attr) && this.#reachedAtMs.get(attr.ino) !== undefined;
  }

  /** The mount may have acknowledged a change of the inode before it learned of the closing. */
  mayBePending(attr: Attr, nowMs: number): boolean {
    const directories = isDirectory(attr) ? [attr, { ino: attr.parent }] : directoriesOf(attr);
    return directories.some(({ ino }) => nowMs - (this.#reachedAtMs.peek(ino) ?? -Infinity) < LATE_BATCH_MS);
  }
}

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
