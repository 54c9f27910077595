import { mkdirSync, realpathSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import path from 'node:path';
import { DiskFolder } from '../../io/folder/disk-folder.ts';
import { FileMap } from '../../io/folder/file-map.ts';
import { holdsLock, lockFile } from '../../io/folder/lock-file.ts';
import { Trash, type TrashedFile } from '../../io/folder/trash.ts';
import { localModeWithoutList } from '../../io/os/local-rights.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { RingFs } from '../../library/index.ts';
import { STATE_DIRECTORY } from '../../ports/local-folder.ts';
import type { SyncedEntry } from '../../sync/entries.ts';
import { SyncRefused } from '../../sync/failures.ts';
import { TRASH_DAYS } from '../../sync/limits.ts';
import { modeToFill } from '../../sync/plan.ts';
import { RemoteTree } from '../../sync/remote-tree.ts';
import type { Scan } from '../../sync/scan-types.ts';
import { FolderSync, type SyncOptions, type SyncResult } from '../../sync/sync.ts';
import { BookmarkFile } from './bookmark-file.ts';
import { SyncPartner } from './sync-partner.ts';

export interface SyncedFolderOptions extends Omit<SyncOptions, 'root' | 'host' | 'onScan'> {
  /** Only `compare` will be called. Then nothing is written, and no lock is needed. */
  readonly readOnly?: boolean;
  /** Days for which the trash keeps what is removed or replaced here. 0: there is no trash. */
  readonly trashDays?: number;
  /** The mode of the cluster's directory, if that exists. A new folder gets it. */
  readonly directoryMode?: number | undefined;
  /** The absolute paths of the mounts of this machine. */
  readonly mountPoints: () => readonly string[];
}

/** A new top has the mode of the other side. A disk without modes shows 0777, which is too open. */
const modeOfTop = (other: number): number => modeToFill(other & 0o775);

export interface FolderResult extends SyncResult {
  readonly trashed: readonly TrashedFile[];
}

/** The files of the folder may be out of reach. They must not look deleted. */
export class DiskMissing extends SyncRefused {
  override readonly name = 'DiskMissing';
}

/**
 * A local folder that is kept in step with a directory of the cluster. The state of the last sync
 * is in the folder itself, in `.ringfs-sync`. So it moves with the folder, and a backup has files
 * and state of the same time. Between two runs no file is open, so its disk can be unmounted.
 */
export class SyncedFolder {
  readonly files: RingFs;
  /** Absolute, and without links. */
  readonly folder: string;
  /** Of the cluster. Empty for its root. */
  readonly directory: string;
  readonly #clock = new SystemTimers();
  readonly #options: SyncedFolderOptions;
  readonly #partner: SyncPartner;
  #unlock: (() => void) | undefined;

  /** Throws WrongPartner, LockHeld. */
  constructor(files: RingFs, folder: string, directory: string, options: SyncedFolderOptions) {
    if (options.readOnly !== true) {
      mkdirSync(path.dirname(folder), { recursive: true });
      mkdirSync(folder, { recursive: true, mode: modeOfTop(options.directoryMode ?? 0o777) });
    }
    this.files = files;
    this.folder = realpathSync(folder);
    this.directory = path.posix.join('/', directory).replace(/\/$/, '');
    this.#options = options;
    const wanted = { clusterId: files.clusterId, directory: this.directory };
    this.#partner = new SyncPartner(this.#state('partner.json'), this.folder, wanted);
    this.#partner.continuesIn(files.stamp);
    if (options.readOnly === true) return;
    mkdirSync(this.#state(''), { recursive: true });
    this.#unlock = lockFile(this.#state('lock'));
    if (!this.#partner.exists) this.#partner.record(files.stamp);
  }

  #state(name: string): string {
    return path.join(this.folder, STATE_DIRECTORY, name);
  }

  /** Changes when a disk is mounted or unmounted at, above or below the folder. */
  mounts(): string {
    const within = (inner: string, outer: string): boolean => `${inner}/`.startsWith(`${outer}/`);
    const near = (point: string): boolean => within(point, this.folder) || within(this.folder, point);
    return this.#options.mountPoints().filter(near).join('\0');
  }

  /** A restored cluster may take the cursor of a bookmark for one of its own. */
  #bookmarkedTree(): RemoteTree | undefined {
    const { files, directory } = this;
    if (this.#options.readOnly === true && !this.#partner.continuesIn(files.stamp)) return undefined;
    return new RemoteTree(files, directory, this.#clock, new BookmarkFile(this.#state('bookmark.json')));
  }

  #open(onScan?: (scan: Scan) => void, kept = this.#bookmarkedTree()) {
    const { files } = this;
    const clock = this.#clock;
    const trash = new Trash(clock, this.#options.trashDays ?? TRASH_DAYS);
    const local = new DiskFolder(this.folder, { clock, trash, mountPoints: this.#options.mountPoints() });
    const index = new FileMap<SyncedEntry>(this.#state('index'));
    const history = {
      continues: () => this.#partner.continuesIn(files.stamp),
      record: () => this.#partner.record(files.stamp),
    };
    const options = { ...this.#options, root: this.directory, host: hostname().split('.')[0] ?? '' };
    const sync = new FolderSync(
      { files, local, index, history, kept, clock },
      { ...options, ...(onScan && { onScan }) },
    );
    return { sync, local, index, trash };
  }

  /** See FolderSync.compare. Throws DamagedMap. */
  async compare(): ReturnType<FolderSync['compare']> {
    return await this.#open().sync.compare();
  }

  /**
   * See FolderSync.run. Creates the directory of the cluster if it is missing. Also throws
   * DamagedMap, WrongPartner and LockHeld.
   */
  async run(onScan?: (scan: Scan) => void, kept?: RemoteTree): Promise<FolderResult> {
    const mode = modeOfTop(localModeWithoutList(Buffer.from(this.folder), statSync(this.folder).mode));
    if (this.directory !== '') await this.files.mkdir(this.directory, { parents: true, mode });
    const mounts = this.mounts();
    this.#checkDisks(mounts);
    // The disk may have been used on another machine.
    if (!holdsLock(this.#state('lock'))) this.#unlock = lockFile(this.#state('lock'));
    const { sync, local, index, trash } = this.#open((scan) => {
      this.#checkDisks(mounts);
      onScan?.(scan);
    }, kept);
    try {
      const result = await sync.run();
      await local.purgeTrash();
      return { ...result, trashed: trash.files };
    } finally {
      index.close();
      const { stamp } = this.files;
      if (this.#partner.exists && this.#partner.continuesIn(stamp)) this.#partner.record(stamp);
    }
  }

  #checkDisks(mounts: string): void {
    if (!this.#partner.exists) {
      throw new DiskMissing(`${this.folder} has lost ${STATE_DIRECTORY}; is its disk mounted?`);
    }
    if (this.mounts() !== mounts) {
      throw new DiskMissing(`a disk was mounted or unmounted while ${this.folder} was read`);
    }
  }

  close(): void {
    this.#unlock?.();
  }
}
