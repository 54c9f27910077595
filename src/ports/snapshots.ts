import { FsError } from '../base/errno.ts';
import type { Ino } from '../base/ids.ts';
import type { GuardReply, TimeSpan } from '../gen/ringfs/v1/meta.ts';
import type { Snapshot } from '../gen/ringfs/v1/namespace.ts';
import type { MetaService } from './meta-service.ts';

/** A name is that of no snapshot, and of no moment. */
export class NoSuchSnapshot extends FsError {
  constructor(reason: string, path?: string) {
    super('ENOENT', reason, path === undefined ? {} : { path });
  }

  override at(path: string): FsError {
    return new NoSuchSnapshot(this.reason, path);
  }
}

/**
 * A snapshot as a tree. Commits throw EROFS, and reads throw ESTALE once the snapshot is deleted.
 * Its inode numbers are those that the cluster had.
 */
export interface PastService extends MetaService {
  /**
   * The later changes that close an inode, or a part of it. `withAncestors`: changes of the rights
   * of the directories above it count too.
   */
  guardOf(ino: Ino, withAncestors: boolean, signal?: AbortSignal): Promise<GuardReply>;
  /** Frees the memory of its cache. */
  dropCache(): void;
}

export interface SnapshotFilter {
  /** Also a time or `@INDEX`, which gives that moment of history, or throws ENOENT. */
  readonly name?: string | undefined;
  /** Only snapshots that have this inode of the present. */
  readonly ino?: Ino | undefined;
  /** If a restore has made `ino`, also those that have the directory that had its path. */
  readonly byPath?: boolean | undefined;
  /** Allows a cached answer. That has each acknowledged change, and is at most a second old. */
  readonly wantsLease?: boolean | undefined;
}

export interface FoundSnapshot extends Snapshot {
  /** With `name` and `byPath`: the directory that stands for `ino`, if that is another one. */
  readonly predecessor?: number;
}

export interface PastOfDirectory {
  readonly snapshots: readonly Snapshot[];
  /** The times that history has. Undefined: the cluster keeps none. */
  readonly kept?: TimeSpan | undefined;
}

/** The snapshots that a client may read. Every method throws FsError. */
export interface SnapshotService {
  /** By name. */
  list(filter?: SnapshotFilter, signal?: AbortSignal): Promise<readonly FoundSnapshot[]>;
  pastOf(directory: Ino, signal?: AbortSignal, wantsLease?: boolean): Promise<PastOfDirectory>;
  /** By its name, or by a time or `@INDEX`. Throws ENOENT. */
  find(name: string, signal?: AbortSignal): Promise<Snapshot>;
  open(snapshot: Snapshot): PastService;
  /** The number that an inode of the present has in snapshots. */
  numberOf(ino: Ino): Ino;
}
