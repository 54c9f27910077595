import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { wholeFileRequests } from '../../../core/namespace/locks/releases.ts';
import { hasSameContent } from '../../../core/rules/same-file.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { FileHandle } from '../../../ports/file-system.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { RecordedTenure } from '../../state/kinds.ts';

/** The time in which a process has, or believes that it has, an exclusive lock in one file. */
export interface Tenure {
  readonly file: { readonly ino: Ino; readonly attr: Attr; readonly stale: boolean; adopt(attr: Attr): void };
  readonly directory: number;
  readonly pid: number;
  /** Its handles are those through which the process has locked. */
  readonly owner: { readonly handles: readonly FileHandle[] };
  /** The locked file as this mount knew it when the lock was lost, with its own changes since. */
  atLoss?: Attr;
  /** Another program has used the locked file since the loss. */
  isTakenOver: boolean;
}

export const NO_TENURES: readonly Tenure[] = [];

export const recordOf = ({ file, directory, pid, owner }: Tenure): RecordedTenure => ({
  ino: file.ino,
  directory,
  pid,
  handles: [...owner.handles],
});

export const isLost = ({ atLoss }: Tenure): boolean => atLoss !== undefined;
export const isTakenOver = (tenure: Tenure): boolean => tenure.isTakenOver;

/** A change relies on a lock that another program has taken over. It must not be stored. */
export class LockTakenOver extends FsError {
  constructor() {
    super('EIO', 'the process has lost a lock in this directory to another program');
  }
}

/** Locks were lost while a commit waited. It had no effect, and needs a new check. */
export class LocksInDoubt extends FsError {
  constructor() {
    super('EIO', 'locks were lost while the commit waited');
  }
}

/** Whether another mount has written, removed or locked the file of a lost lock. Throws FsError. */
export async function hasSuccessor(
  meta: MetaService,
  tenure: Tenure,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const { file, atLoss } = tenure;
  if (atLoss === undefined) return false;
  // No other program can open a file that this mount has removed.
  if (atLoss.nlink === 0) return file.stale;
  try {
    // The locks come first. A holder that is gone by then has left its changes.
    for (const wanted of wholeFileRequests(file.ino)) {
      if ((await meta.getLock(wanted, signal))?.ownSession === false) return true;
    }
    const now = await meta.getattr(file.ino, signal);
    // A commit of this mount may have changed the file during these reads.
    const own = tenure.atLoss ?? atLoss;
    if (own !== atLoss && own.version >= now.version) return file.stale;
    return file.stale || now.nlink === 0 || !hasSameContent(now, own);
  } catch (error) {
    if (error instanceof FsError && (error.code === 'ESTALE' || error.code === 'ENOENT')) return true;
    throw error;
  }
}
