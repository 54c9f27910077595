import type { Ino } from '../base/ids.ts';
import type { ConditionalFileSystem } from '../ports/file-system.ts';
import type { MetaService } from '../ports/meta-service.ts';

/**
 * The tree of a cluster. Metadata is read directly, so it does not show data that this process has
 * written and not flushed. All other requests go through the VFS.
 */
export interface Tree {
  readonly meta: MetaService;
  readonly files: ConditionalFileSystem;
  /** The directory at which paths begin. Default: the root of the client. */
  readonly root?: Ino;
  /** If false, no path leads through a symbolic link. Default: true. */
  readonly followLinks?: boolean;
}
