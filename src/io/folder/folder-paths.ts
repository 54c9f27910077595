import { accessSync, type BigIntStats, chmodSync, constants, lstatSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { type InnerDisk, LocalChanged, STATE_DIRECTORY } from '../../ports/local-folder.ts';

/** A directory of the folder that was reached without a link. */
export interface Reached {
  readonly absolute: string;
  readonly stats: BigIntStats;
  readonly disk: InnerDisk | undefined;
}

export const lstatOf = (file: string): BigIntStats | undefined =>
  lstatSync(file, { bigint: true, throwIfNoEntry: false });

export const sameInode = (a: BigIntStats, b: BigIntStats | undefined): boolean =>
  a.dev === b?.dev && a.ino === b.ino;

/** Finds the directories of a folder, and the disks that they are on. */
export class FolderPaths {
  readonly #root: Reached;
  readonly #mountPoints: ReadonlySet<string>;

  /** A bind mount has the device of its source. Only `mountPoints` shows it. */
  constructor(folder: string, mountPoints: readonly string[]) {
    const absolute = realpathSync(folder);
    this.#root = { absolute, stats: lstatSync(absolute, { bigint: true }), disk: undefined };
    this.#mountPoints = new Set(mountPoints);
  }

  /** Tells this folder from another one that syncs the same inner disk. */
  get id(): string {
    return `${this.#root.stats.ino}`;
  }

  /** Throws LocalChanged if a name on the way is no directory, or if the folder was unmounted. */
  directory(relative: string): Reached {
    const stats = lstatOf(this.#root.absolute);
    if (stats === undefined || !sameInode(this.#root.stats, stats)) throw new LocalChanged('the folder');
    let reached: Reached = { ...this.#root, stats };
    for (const name of relative === '' ? [] : relative.split('/')) {
      const absolute = path.join(reached.absolute, name);
      const found = lstatOf(absolute);
      if (found?.isDirectory() !== true) throw new LocalChanged(this.#relative(absolute));
      reached = { absolute, stats: found, disk: this.diskOf(reached, absolute, found) };
    }
    return reached;
  }

  /** Where an entry is or will be. Throws like `directory`. */
  entry(relative: string): { readonly parent: Reached; readonly absolute: string } {
    const slash = relative.lastIndexOf('/');
    const parent = this.directory(relative.slice(0, Math.max(0, slash)));
    return { parent, absolute: path.join(parent.absolute, relative.slice(slash + 1)) };
  }

  diskOf(parent: Reached, absolute: string, stats: BigIntStats): InnerDisk | undefined {
    const mounted = stats.dev !== parent.stats.dev || this.#mountPoints.has(absolute);
    if (!mounted || !stats.isDirectory()) return parent.disk;
    // Device numbers change with the order in which disks are found.
    return { path: this.#relative(absolute), id: `${stats.ino}-${stats.birthtimeNs}` };
  }

  #relative(absolute: string): string {
    return path.relative(this.#root.absolute, absolute);
  }

  /**
   * The state directory from which rename(2) reaches `directory`. On an inner disk, it is in the
   * topmost directory that this user may change.
   */
  stateFor({ absolute, disk }: Reached): string {
    let top = path.join(this.#root.absolute, disk?.path ?? '');
    for (const name of disk === undefined ? [] : path.relative(top, absolute).split('/')) {
      if (isWritable(top)) break;
      top = path.join(top, name);
    }
    return path.join(top, STATE_DIRECTORY);
  }
}

function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** Runs `change` while this user's read-only directories among `directories` are writable. */
export function whileWritable<T>(directories: readonly Reached[], change: () => T): T {
  const closed = directories.filter(
    ({ absolute, stats }) =>
      (stats.mode & 0o200n) === 0n && Number(stats.uid) === process.geteuid?.() && !isWritable(absolute),
  );
  try {
    for (const { absolute, stats } of closed) chmodSync(absolute, Number(stats.mode & 0o7777n) | 0o200);
    return change();
  } finally {
    for (const { absolute, stats } of closed) chmodSync(absolute, Number(stats.mode & 0o7777n));
  }
}
