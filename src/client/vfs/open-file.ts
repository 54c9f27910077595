import type { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { DirectoryPositions } from './directory-positions.ts';
import type { InodeState } from './inode-state.ts';
import type { ReadAhead } from './read-ahead.ts';
import type { DirectoryStream } from './readdir.ts';

export interface OpenFile {
  readonly state: InodeState;
  readonly append: boolean;
  readonly writable: boolean;
  /** The user that has opened it. Unless that is root, writes clear the setuid and setgid bits. */
  readonly uid: number;
  /** The thread that has opened it. */
  readonly opener: number;
  /** It is open for reading and writing, as a map needs it that changes the file. */
  readonly mappable: boolean;
  /** One of its descriptors was closed. The kernel does not tell whether that was the last one. */
  wasClosed: boolean;
  readonly readAhead: ReadAhead;
  /** The inode's `errorSequence` at the last report through this handle. */
  errorSeen: number;
  /**
   * Locks that were taken through this handle were lost without being released. All further writes
   * through it fail.
   */
  locksLost: boolean;
  /** What the log has told of its pages beyond a quota. */
  overQuota?: 'accepted' | 'lost';
}

export interface OpenDirectory {
  readonly ino: Ino;
  readonly stream: DirectoryStream;
  readonly positions: DirectoryPositions;
  /** Of a change in the directory, until fsync(2) of this handle has reported it. */
  loss?: FsError | undefined;
}
