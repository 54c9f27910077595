import type { Ino } from '../../base/ids.ts';
import { O_ACCMODE, O_APPEND, O_NOATIME, O_RDONLY, O_RDWR, O_WRONLY } from '../../base/posix.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { LoadUser } from '../../ports/load.ts';
import type { Durable } from '../state/durable.ts';
import type { DirectoryPositions } from './directory-positions.ts';
import type { InodeState } from './inode-state.ts';
import { OpenHandle } from './open-handle.ts';
import type { ReadAhead } from './read-ahead.ts';
import { type DirectorySource, DirectoryStream } from './readdir.ts';

export class OpenFile extends OpenHandle {
  readonly state: InodeState;
  readonly append: boolean;
  readonly writable: boolean;
  /** It is open for reading and writing, as a map needs it that changes the file. */
  readonly mappable: boolean;
  readonly readAhead: ReadAhead;
  /** What the log has told of its pages beyond a quota. */
  overQuota: 'accepted' | 'lost' | undefined;
  /** Its load counts for this user. The kernel names none for a release or a mapped page. */
  opener: LoadUser;
  /** The directory in which it was made. A file without a name has no other. */
  madeIn: number | undefined;

  constructor(saved: Durable<'HANDLE'>, state: InodeState, readAhead: ReadAhead) {
    super(saved);
    const { flags = 0 } = saved;
    this.state = state;
    this.opener = { uid: saved.uid };
    this.append = (flags & O_APPEND) !== 0;
    this.writable = (flags & O_ACCMODE) !== O_RDONLY;
    this.mappable = (flags & O_ACCMODE) === O_RDWR;
    this.readAhead = readAhead;
  }

  /** Whether it moves the access time. */
  get countsAsUse(): boolean {
    const { flags = 0 } = this.saved;
    return (flags & O_ACCMODE) !== O_WRONLY && (flags & O_NOATIME) === 0 && !this.state.stale;
  }

  /** Where its load counts. */
  get place(): number {
    return this.state.attr.parent || (this.madeIn ?? this.state.ino);
  }
}

/** Its error is the loss of a change in the directory, which fsync(2) reports. */
export class OpenDirectory extends OpenHandle {
  readonly ino: Ino;
  readonly stream: DirectoryStream;
  readonly positions: DirectoryPositions;
  /** The directory at its open. Undefined: a listing does not move its access time. */
  usedAttr: Attr | undefined;

  constructor(saved: Durable<'HANDLE'>, source: DirectorySource, positions: DirectoryPositions) {
    super(saved);
    this.ino = saved.ino as Ino;
    this.stream = new DirectoryStream(source, this.ino, positions);
    this.positions = positions;
  }
}
