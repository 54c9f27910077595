import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { FileHandle } from '../../../ports/file-system.ts';
import type { RecordedTenure } from '../../state/kinds.ts';

/** The time in which a process has, or believes that it has, an exclusive lock in one file. */
export interface Tenure {
  readonly file: { readonly ino: Ino; readonly attr: Attr; adopt(attr: Attr): void };
  readonly directory: number;
  readonly pid: number;
  /** Its handles are those through which the process has locked. */
  readonly owner: { readonly handles: readonly FileHandle[] };
  isLost: boolean;
}

export const NO_TENURES: readonly Tenure[] = [];

export const recordOf = ({ file, directory, pid, owner }: Tenure): RecordedTenure => ({
  ino: file.ino,
  directory,
  pid,
  handles: [...owner.handles],
});

export const isLost = (tenure: Tenure): boolean => tenure.isLost;

/** A change relies on a lock that was lost. It has had no effect, and must not be stored. */
export class LockLost extends FsError {
  constructor() {
    super('EIO', 'the process has lost a lock in this directory');
  }
}
