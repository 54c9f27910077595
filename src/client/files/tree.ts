import { type Ino, ROOT_INO } from '../../base/ids.ts';
import type { Identity } from '../../core/access/person.ts';
import type { ConditionalFileSystem, OpContext } from '../../ports/file-system.ts';
import type { LoadSink, LoadUser } from '../../ports/load.ts';
import type { MetaService } from '../../ports/meta-service.ts';
import type { PastService } from '../../ports/snapshots.ts';
import type { WholeFiles } from '../../ports/whole-files.ts';

/** The metadata as front ends see it. They cannot change it but through the VFS. */
export type TreeMeta = Pick<
  MetaService,
  | 'root'
  | 'isPast'
  | 'besideCommits'
  | 'lookup'
  | 'getattr'
  | 'readdir'
  | 'getChunks'
  | 'nextChunk'
  | 'getxattr'
  | 'getxattrs'
  | 'listxattr'
  | 'usage'
  | 'settings'
  | 'stale'
  | 'stamp'
  | 'now'
  | 'onChange'
  | 'watches'
  | 'readChanges'
> &
  Partial<Pick<PastService, 'guardOf'>>;

/** Only a kernel makes these calls. */
type KernelCalls =
  | 'access'
  | 'ask'
  | 'lookup'
  | 'tryLookup'
  | 'lookupInode'
  | 'readlink'
  | 'mknod'
  | 'create'
  | 'firstPages'
  | 'tryWrite'
  | 'seek'
  | 'fallocate'
  | 'opendir'
  | 'readdir'
  | 'releasedir'
  | 'fsyncdir'
  | 'lacksXattr'
  | 'mayKeepNames'
  | 'isExclusive'
  | 'isLeased'
  | 'isWatched'
  | 'onInvalidate'
  | 'useKernel'
  | 'close';

/** The VFS as front ends see it. */
export type TreeFiles = Omit<ConditionalFileSystem, KernelCalls> & WholeFiles & { readonly load?: LoadSink };

/**
 * The tree of a cluster. Metadata is read directly, so it does not show data that this process has
 * written and not flushed. All other requests go through the VFS.
 */
export interface Tree {
  readonly meta: TreeMeta;
  readonly files: TreeFiles;
  /** Set by `asPerson`. These `meta` and `files` make no checks. */
  readonly person?: (Pick<Tree, 'meta' | 'files'> & { readonly user: Identity }) | undefined;
  /** The key of the client is that of a person or a machine. */
  readonly identity?: Identity | undefined;
  /** Direct reads of metadata count as the load of this user. Without one, they do not count. */
  readonly user?: LoadUser;
  /** The directory at which paths begin. Default: the root of the client. */
  readonly root?: Ino;
  /** If false, no path leads through a symbolic link. Default: true. */
  readonly followLinks?: boolean;
  /** If set, files that are opened for writing are in it until they are closed. */
  readonly writers?: Set<{ close(): Promise<void> }>;
}

/** A tree, and the caller that works in it. */
export interface Work {
  readonly tree: Tree;
  readonly ctx: OpContext;
}

/** The top directory of a client. If its key has a path, that is not the root of the cluster. */
export const clientRoot = ({ root }: Pick<TreeMeta, 'root'>): Ino => root ?? ROOT_INO;

/** Counts a read of metadata in `place`, which the VFS does not see. */
export function countRead({ files, user }: Partial<Pick<Tree, 'files' | 'user'>>, place: number): void {
  if (user !== undefined) files?.load?.operation(user, place);
}
