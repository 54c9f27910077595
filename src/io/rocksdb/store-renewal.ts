import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { StoreLoss, StoreRenewal } from '../../ports/meta-storage.ts';
import { fileError, fileSystemSpace, folderBytes } from '../os/disk-usage.ts';
import { syncDirectory } from '../os/sync-directory.ts';
import { ifGone } from '../os/system-errors.ts';

/** While this file exists, the stores beside it count for nothing. It has the StoreLoss. */
export const RENEWAL_FILE = 'RENEWING';
/** Has the stores from before the last renewal, for analysis. */
export const SET_ASIDE_FOLDER = 'damaged';
const STORE_NAME = /^(log|wal|CURRENT(\.tmp)?|(rows|state)-\d+)$/;
/** Stores are kept only if the disk has so many times their size free, and a gibibyte. */
const ROOM_FACTOR = 3;
const ROOM_BYTES_MIN = 2 ** 30;

/** Renews the stores within their folder, which may be the mount point of a disk. */
export class FolderRenewal implements StoreRenewal {
  readonly #directory: string;
  readonly #marker: string;

  constructor(directory: string) {
    this.#directory = directory;
    this.#marker = join(directory, RENEWAL_FILE);
  }

  /** A torn or damaged marker counts as `lost`, which is the more careful case. */
  async pending(): Promise<StoreLoss | undefined> {
    const text = await readFile(this.#marker, 'utf8').catch(ifGone(undefined)).catch(throwFileError);
    if (text === undefined) return undefined;
    return text.trim() === 'damaged' ? 'damaged' : 'lost';
  }

  begin(loss: StoreLoss): Promise<void> {
    return this.#begin(loss).catch(throwFileError);
  }

  async #begin(loss: StoreLoss): Promise<void> {
    const directory = this.#directory;
    const aside = join(directory, SET_ASIDE_FOLDER);
    if ((await this.pending()) === undefined) {
      await rm(aside, { recursive: true, force: true });
      await mkdir(directory, { recursive: true });
      await syncDirectory(dirname(directory));
      await writeFile(this.#marker, `${loss}\n`, { flush: true });
      await syncDirectory(directory);
    }
    const names = (await readdir(directory)).filter((name) => STORE_NAME.test(name));
    if (names.length === 0) return;
    await mkdir(aside, { recursive: true });
    const kept = await readdir(aside);
    for (const name of names) {
      // An interrupted renewal has left the beginning of a new store.
      if (kept.includes(name)) await rm(join(directory, name), { recursive: true });
      else await rename(join(directory, name), join(aside, name));
    }
    await syncDirectory(aside);
    await syncDirectory(directory);
    const { availableBytes } = await fileSystemSpace(directory);
    const hasRoom = availableBytes >= ROOM_BYTES_MIN + ROOM_FACTOR * (await folderBytes(aside));
    if (!hasRoom) await rm(aside, { recursive: true, force: true });
  }

  async end(): Promise<void> {
    await rm(this.#marker, { force: true }).catch(throwFileError);
    await syncDirectory(this.#directory).catch(throwFileError);
  }
}

function throwFileError(error: unknown): never {
  throw fileError(error);
}
