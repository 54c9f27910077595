import type { Ino } from '../base/ids.ts';
import type { Milestone } from '../gen/ringfs/v1/descent.ts';
import type { LastBackup } from '../gen/ringfs/v1/last_backups.ts';
import type { Snapshot } from '../gen/ringfs/v1/namespace.ts';
import type { CountLinks, FindUnchanged, PathEvent, Removal, Visitor } from '../gen/ringfs/v1/versions.ts';

type Names = readonly Uint8Array[];

/**
 * The past of paths, as far as a client may read it. proto/ringfs/v1/versions.proto has the
 * details. Every method throws FsError, EOPNOTSUPP if the servers are too old.
 */
export interface VersionService {
  /** The versions that history has, and the present one. Newest first, before a log index. */
  versions(names: Names, signal?: AbortSignal, before?: number): AsyncIterable<PathEvent>;
  /** The names that a directory has lost, in their order, after a name. */
  deleted(names: Names, signal?: AbortSignal, after?: Uint8Array): AsyncIterable<PathEvent>;
  /** The moment before the last run of removals in a directory. */
  beforeRemoval(names: Names, signal?: AbortSignal): Promise<Removal | undefined>;
  /** The number of names of each inode. Undefined if the leader is too old to tell. */
  links(question: CountLinks, signal?: AbortSignal): Promise<readonly number[] | undefined>;
  /** The directories of `from` with changes below them. Undefined: any may have some. */
  changed(
    from: number,
    to: number | undefined,
    signal?: AbortSignal,
  ): Promise<ReadonlySet<number> | undefined>;
  /**
   * Those of up to READDIR_ENTRIES_MAX directories that had no change in or below them between two
   * log indexes, however old. Undefined: the cluster cannot tell, as below level 7.
   */
  unchanged(question: FindUnchanged, signal?: AbortSignal): Promise<ReadonlySet<number> | undefined>;
  /** The same questions, with the answers that a key for a directory would get. */
  forVisitor(visitor: Visitor): VersionService;
  /** Returns the descent of the cluster, which ends with a new milestone. Empty below level 5. */
  setMilestone(signal?: AbortSignal): Promise<Milestone[]>;
  /** Tells the cluster of a complete backup. Does nothing below level 6. */
  noteBackup(backup: LastBackup, signal?: AbortSignal): Promise<void>;
  /** Runs `work` with a new snapshot of a directory, and deletes that afterwards. */
  holding<T>(
    directory: { readonly ino: Ino; readonly path: string },
    work: (snapshot: Snapshot) => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T>;
}
