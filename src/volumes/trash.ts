import { posix } from 'node:path';
import { FsError, unless } from '../base/errno.ts';
import type { Files } from '../library/index.ts';
import { folderOf, handleOf, noVolume, parseStamped, stamped, type VolumeRecord } from './layout.ts';
import { hasFolder, type OnUnreadable, readRecord, skipping, subdirectories } from './records.ts';
import { invalid, VolumeError } from './volume-error.ts';

/** The time for which a deleted volume can be brought back. */
export const KEPT_MS = 24 * 3_600_000;

const UNFINISHED = '.new';
const DELETED = '.deleted';
const DOOMED = '.removing';

export interface DeletedVolume {
  readonly record: VolumeRecord;
  readonly directory: string;
  readonly deletedMs: number;
}

/**
 * Deleted and unfinished volumes. Files are removed only in DOOMED, and nothing returns from
 * there. So any number of processes may sweep and undelete, and no volume comes back in part.
 */
export class Trash {
  readonly #tree: Files;
  readonly #root: string;
  readonly #nowMs: () => number;

  constructor(tree: Files, root: string, nowMs: () => number) {
    this.#tree = tree;
    this.#root = root;
    this.#nowMs = nowMs;
  }

  #path(...names: string[]): string {
    return posix.join(this.#root, ...names);
  }

  async #prepare(): Promise<void> {
    for (const name of [UNFINISHED, DELETED, DOOMED]) {
      if (await hasFolder(this.#tree, this.#path(name))) continue;
      await this.#tree.mkdir(this.#path(name), { parents: true, mode: 0o700 });
      // Another user may be faster than mkdir, so its result is checked too.
      if (!(await hasFolder(this.#tree, this.#path(name)))) throw new FsError('ENOENT');
    }
  }

  /** Makes the directory in which a volume is built. A sweep removes it if its builder dies. */
  async workspace(record: VolumeRecord): Promise<string> {
    // A full cluster could not make the folders that a deletion needs.
    await this.#prepare();
    const directory = this.#path(UNFINISHED, stamped(record, this.#nowMs()));
    await this.#tree.mkdir(directory, { mode: 0o700 });
    return directory;
  }

  async put(record: VolumeRecord): Promise<void> {
    await this.#prepare();
    const target = this.#path(DELETED, stamped(record, this.#nowMs()));
    await this.#tree
      .rename(this.#path(folderOf(record.name)), target, { noReplace: true })
      .catch(unless('ENOENT'));
  }

  async list(onUnreadable: OnUnreadable = () => {}): Promise<DeletedVolume[]> {
    const found: DeletedVolume[] = [];
    for (const { directory, stamp } of await this.#entries(DELETED)) {
      const record = await readRecord(this.#tree, directory).catch(skipping(onUnreadable));
      if (record !== undefined) found.push({ record, directory, deletedMs: stamp });
    }
    return found.sort((a, b) => a.deletedMs - b.deletedMs);
  }

  /** By name, handle or claim. Throws VolumeError unless exactly one volume fits. */
  async find(wanted: string): Promise<DeletedVolume> {
    const found = (await this.list()).filter(({ record }) =>
      [record.name, handleOf(record), record.claim].includes(wanted),
    );
    if (found.length === 0) throw noVolume(`${wanted} among the deleted ones`);
    if (found.length === 1) return found[0]!;
    const handles = found.map(({ record }) => handleOf(record)).join(', ');
    throw invalid(
      `${found.length} deleted volumes are called ${wanted}`,
      `name one of these, oldest first: ${handles}`,
    );
  }

  /** The volume keeps its handle and its quota. */
  async undelete({ record, directory }: DeletedVolume, { dryRun = false } = {}): Promise<void> {
    const target = this.#path(folderOf(record.name));
    if (await this.#tree.exists(target)) {
      const advice = `delete that first, or copy the old files from ${directory}`;
      throw new VolumeError('ALREADY_EXISTS', `a newer volume is called ${record.name}`, advice);
    }
    if (!dryRun) await this.#tree.rename(directory, target, { noReplace: true });
  }

  /** Removes the directory of a deleted or unfinished volume. */
  async discard(directory: string): Promise<void> {
    await this.#prepare();
    const doomed = this.#path(DOOMED, posix.basename(directory));
    await this.#tree.rename(directory, doomed);
    await this.#remove(doomed);
  }

  /** Removes all that has been out of use for KEPT_MS, and returns its paths. */
  async sweep(): Promise<string[]> {
    const limitMs = this.#nowMs() - KEPT_MS;
    const removed: string[] = [];
    for (const { directory, stamp } of [
      ...(await this.#entries(DELETED)),
      ...(await this.#entries(UNFINISHED)),
    ]) {
      if (stamp > limitMs || (await this.#hasChanged(directory, limitMs).catch(unless('ENOENT'))) !== false) {
        continue;
      }
      await this.discard(directory).then(() => removed.push(directory), unless('ENOENT'));
    }
    for (const { directory } of await this.#entries(DOOMED)) await this.#remove(directory);
    return removed;
  }

  /** A container on another machine follows the rename, and may still write. */
  async #hasChanged(directory: string, sinceMs: number): Promise<boolean> {
    if ((await this.#tree.stat(directory)).changed.getTime() > sinceMs) return true;
    for await (const { changed } of this.#tree.walk(directory)) if (changed.getTime() > sinceMs) return true;
    return false;
  }

  async #remove(directory: string): Promise<void> {
    await this.#tree.remove(directory, { recursive: true }).catch(unless('ENOENT'));
  }

  /** Entries with other names are not ours, and stay. */
  async #entries(folder: string): Promise<{ readonly directory: string; readonly stamp: number }[]> {
    return (await subdirectories(this.#tree, this.#path(folder))).flatMap((name) => {
      const stamp = parseStamped(name)?.stamp;
      return stamp === undefined ? [] : [{ directory: this.#path(folder, name), stamp }];
    });
  }
}
