import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import { assert } from '../../base/assert.ts';
import { FsError } from '../../base/errno.ts';
import { type DiskUse, diskBudget, roomBytes } from '../../core/space/budget.ts';
import { KvDamagedError, type KvStore } from '../../ports/kv-store.ts';
import type { LogKv, MetaStorage, ScratchFile } from '../../ports/meta-storage.ts';
import { fileError, fileSystemSpace, folderBytes } from '../os/disk-usage.ts';
import { openScratchFile } from '../os/scratch-file.ts';
import { writeStateFile } from '../os/state-file.ts';
import { syncDirectory } from '../os/sync-directory.ts';
import { ifGone } from '../os/system-errors.ts';
import { LogFolder } from '../wal/log-folder.ts';
import { finishInterruptedCloses } from './interrupted-close.ts';
import { openLogIn } from './log-in-files.ts';
import { Reclaimer } from './reclaimer.ts';
import { openRocksKv, type RocksKvOptions, type RocksStore } from './rocks-kv.ts';
import { SET_ASIDE_FOLDER } from './store-renewal.ts';

/** With more room than this, the files are not counted. A large state has thousands. */
const COUNTED_BELOW_BYTES = 2 ** 30;
const LOG = 'log';
const LOG_FILES = 'wal';
const SCRATCH = 'scratch';
const STATE_NAME = /^state-\d+$/;
/** Folder names. `rows-<n>` has a checksum in each row, the older `state-<n>` has none. */
const SEALED = 'rows-';
const UNSEALED = 'state-';
const FOLDER_NAME = new RegExp(`^(${SEALED}|${UNSEALED})\\d+$`);

export interface MetaStorageOptions {
  /** Called when a read of a state finds a row that differs from what was written. */
  readonly onDamaged?: (error: KvDamagedError) => void;
  /** Called when a file of the open log has been deleted, or its disk was unmounted. */
  readonly onLost?: (reason: string) => void;
  /** A log of RingFS 0.1.0 stays in its database, so that a check or a dump changes nothing. */
  readonly keepsLog?: boolean;
}

/**
 * Opens the metadata of a server. `<directory>/log` and `<directory>/rows-<n>` are RocksDB
 * databases. The log is in `<directory>/wal`. `<directory>/CURRENT` holds the name of the live
 * state's folder. The folder of an older version, `state-<n>`, is used as it is.
 */
export async function openMetaStorage(
  directory: string,
  options: MetaStorageOptions = {},
): Promise<MetaStorage> {
  try {
    const made = await mkdir(directory, { recursive: true });
    if (made !== undefined) await syncDirectory(dirname(made));
    await finishInterruptedCloses(directory);
    const { totalBytes } = await fileSystemSpace(directory);
    return new RocksMetaStorage(directory, options, diskBudget(totalBytes).writeBufferBytes);
  } catch (error) {
    throw fileError(error);
  }
}

const COMPACTION_THREADS_MAX = 4;

interface OpenStore {
  readonly store: RocksStore;
  readonly reclaimer: Reclaimer;
}

class RocksMetaStorage implements MetaStorage {
  readonly location: string;
  readonly #options: MetaStorageOptions;
  readonly #writeBufferBytes: number;
  /** By the name of the folder. */
  readonly #open = new Map<string, OpenStore>();
  #hasDroppedSetAside = false;
  #logFolder: LogFolder | undefined;

  constructor(directory: string, options: MetaStorageOptions, writeBufferBytes: number) {
    this.#writeBufferBytes = writeBufferBytes;
    this.location = directory;
    this.#options = options;
  }

  async openLog(): Promise<LogKv> {
    const change = (await this.states()).length === 0 ? 'create' : 'move';
    const database = await this.#openStore(LOG, { openFilesMax: 64, compression: false });
    // The spare files then fit into the space that the budget has for the database.
    const segmentBytes = Math.floor(this.#writeBufferBytes / 4);
    this.#logFolder = new LogFolder(join(this.location, LOG_FILES), this.#options.onLost);
    const place = { database, files: this.#logFolder, segmentBytes };
    return await openLogIn(place, this.#options.keepsLog === true ? 'keep' : change);
  }

  async openState(name: string): Promise<KvStore> {
    const folder = await this.#folder(name);
    return await this.#openStore(folder, {
      // A table that is opened again reads its index again. 50 GB of rows are about 800 tables.
      openFilesMax: 0,
      threads: Math.min(COMPACTION_THREADS_MAX, Math.ceil(availableParallelism() / 4)),
      sealed: folder.startsWith(SEALED),
      ...this.#options,
    });
  }

  async #openStore(folder: string, options: RocksKvOptions): Promise<KvStore> {
    const store = await openRocksKv(join(this.location, folder), {
      ...options,
      writeBufferBytes: this.#writeBufferBytes,
      onClosing: () => void this.#open.delete(folder),
    });
    this.#open.set(folder, { store, reclaimer: new Reclaimer(store, () => performance.now()) });
    return store;
  }

  openScratch(): Promise<ScratchFile> {
    return openScratchFile(join(this.location, SCRATCH));
  }

  use(): Promise<DiskUse> {
    this.#logFolder?.expected.check();
    return this.#files(async () => {
      const { totalBytes, availableBytes } = await fileSystemSpace(this.location);
      // While a snapshot is installed, the smaller state is the second copy.
      const states = [...this.#open].filter(([folder]) => folder !== LOG);
      const stateBytes = Math.max(0, ...states.map(([, { store }]) => store.sizes().bytes));
      const rough = { totalBytes, freeBytes: availableBytes, folderBytes: stateBytes, stateBytes };
      if (roomBytes(rough) > COUNTED_BELOW_BYTES) return rough;
      const counted = await folderBytes(this.location);
      // A file that was deleted before it was counted shows in the second answer.
      const freeBytes = Math.max(availableBytes, (await fileSystemSpace(this.location)).availableBytes);
      return { ...rough, freeBytes, folderBytes: counted };
    });
  }

  async reclaim(urgent: boolean): Promise<void> {
    if (urgent && !this.#hasDroppedSetAside) await this.#dropSetAside();
    const freeBytes = async (): Promise<number> => (await fileSystemSpace(this.location)).availableBytes;
    await Promise.all([...this.#open.values()].map(({ reclaimer }) => reclaimer.consider(urgent, freeBytes)));
  }

  #dropSetAside(): Promise<void> {
    this.#hasDroppedSetAside = true;
    return this.#files(() => rm(join(this.location, SET_ASIDE_FOLDER), { recursive: true, force: true }));
  }

  async erase(): Promise<void> {
    await this.#dropSetAside();
    for (const { store } of [...this.#open.values()]) {
      if (store.sizes().bytes > (await fileSystemSpace(this.location)).availableBytes) {
        throw new FsError('ENOSPC', 'the disk has no room for a second copy of the metadata');
      }
      await store.erase();
    }
  }

  async states(): Promise<readonly string[]> {
    const names = await this.#files(() => readdir(this.location));
    return names
      .filter((name) => FOLDER_NAME.test(name))
      .map(nameOf)
      .sort();
  }

  async current(): Promise<string | undefined> {
    const file = join(this.location, 'CURRENT');
    const text = await this.#files(() => readFile(file, 'utf8').catch(ifGone(undefined)));
    if (text === undefined) return undefined;
    const folder = text.trim();
    if (!FOLDER_NAME.test(folder)) throw new KvDamagedError(`${file} does not name a state`);
    return nameOf(folder);
  }

  async switchTo(name: string): Promise<void> {
    await this.#files(async () => {
      const folder = await this.#folder(name);
      await writeStateFile(join(this.location, 'CURRENT'), `${folder}\n`, 0o644);
    });
  }

  async removeState(name: string): Promise<void> {
    assert((await this.current()) !== name, 'the live state is not removed');
    await this.#files(async () => {
      // After a failed sync, a power failure could bring back the CURRENT that names this state.
      await syncDirectory(this.location);
      await rm(join(this.location, await this.#folder(name)), { recursive: true, force: true });
    });
  }

  async #folder(name: string): Promise<string> {
    assert(STATE_NAME.test(name), 'a state is called state-<n>');
    const names = await this.#files(() => readdir(this.location));
    return names.includes(name) ? name : name.replace(UNSEALED, SEALED);
  }

  async #files<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      throw fileError(error);
    }
  }
}

/** The name of the state in a folder. Both kinds of folders have the same names. */
const nameOf = (folder: string): string => folder.replace(SEALED, UNSEALED);
