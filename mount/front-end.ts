/** Whether a mount acknowledges changes before the cluster has them. */
export interface WriteMode {
  readonly name: 'write-behind' | 'synchronous';
  /** A clause for people. */
  readonly reason: string;
  /** The kernel passes sync(2) and syncfs(2) on to the mount. */
  readonly hearsSync: boolean;
}

/** Flags that mount(8) has for every file system. */
export interface MountFlags {
  readonly readOnly?: boolean;
  /** Ignore setuid and setgid bits. */
  readonly noSuid?: boolean;
  /** Device files cannot be opened. */
  readonly noDev?: boolean;
  /** Programs cannot be executed. */
  readonly noExec?: boolean;
  /** Reads move no access time. The kernel only shows the flag; see `sparesAccessTimes`. */
  readonly noAtime?: boolean;
}

/**
 * Whether a mount has the type fuseblk, for which the kernel passes on sync(2) and the unmount.
 * `auto`: if that is safe (devfuse/fuseblk.ts), and the source can stay as it is.
 */
export type FuseblkChoice = 'on' | 'off' | 'auto';

export interface StopOptions {
  /** Detach at once, even if files are open. These keep working until they are closed. */
  readonly lazy?: boolean;
  /** Detach at once and fail all open files. For a cluster that does not answer. */
  readonly force?: boolean;
}

/**
 * Makes a FileSystem visible as a directory. Implemented by mount/devfuse and mount/fuse-native.
 */
export interface FrontEnd {
  /**
   * Resolves once the directory is mounted and answers. Throws MountError. Start and stop at most
   * once.
   */
  start(): Promise<void>;
  /** The mount point without symbolic links. Known after `start`. */
  readonly directory: string;
  /** Other users than the one who mounted have access. Known after `start`. */
  readonly allowOther: boolean;
  /** The kernel has offered FUSE_HAS_SYNCFS. Known after `start`. */
  readonly hasSyncfs?: boolean;
  /**
   * Unmounts. Throws MountError `busy` if files are open and neither `lazy` nor `force` is set; the
   * mount then stays. devfuse also throws it if another program has detached such a mount.
   */
  stop(options?: StopOptions): Promise<void>;
  /** Mount points that still show the file system. `stop` ends only one of them. */
  mountPoints(): Promise<readonly string[]>;
  /** Whether no further request can come. Then `unmounted` follows. */
  hasEnded(): Promise<boolean>;
  /**
   * Resolves once the file system is unmounted, by `stop` or by umount(8), and no request is
   * pending.
   */
  readonly unmounted: Promise<void>;
}
