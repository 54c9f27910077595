import assert from 'node:assert/strict';
import { FsError } from '../../../src/base/errno.ts';
import type { Random } from '../../../src/base/random.ts';
import { Files } from '../../../src/client/files/files.ts';
import type { LocalFolder } from '../../../src/ports/local-folder.ts';
import type { PersistentMap } from '../../../src/ports/persistent-map.ts';
import type { Bookmark, BookmarkStore } from '../../../src/sync/bookmark.ts';
import type { SyncedEntry } from '../../../src/sync/entries.ts';
import { BadIgnoreFile } from '../../../src/sync/ignore-file.ts';
import { RemoteTree } from '../../../src/sync/remote-tree.ts';
import { FolderSync, type SyncResult } from '../../../src/sync/sync.ts';
import type { Cluster } from '../../support/mount/vfs-fixture.ts';
import { MemoryFolder } from '../../support/sync/memory-folder.ts';
import { carelessBookmark, carelessFiles, carelessFolder, type Mistake } from './mistakes.ts';

export const ROOT_PATH = '/shared';

/** The cluster as it is now. A restore replaces it, and begins another epoch. */
export interface Servers {
  cluster: Cluster;
  epoch: number;
  /** The cluster has a journal. */
  readonly watched: boolean;
  /** A connection that outlives the runs. */
  files?: Files;
  /** The process behind each client. */
  readonly processes: Map<unknown, Process>;
}

export interface RunOptions {
  /** The process dies at this call. */
  readonly crashAt: number;
  /** Called before each call that could crash. */
  readonly meanwhile: () => Promise<void>;
  readonly mistake: Mistake | undefined;
  /** A new process begins at the bookmark. Otherwise, a watch goes on with its listings. */
  readonly once: boolean;
}

/** A machine with a local folder. Each run of the sync is a process that may crash. */
export class Machine {
  readonly folder = new MemoryFolder();
  readonly name: string;
  index = new Map<string, SyncedEntry>();
  readonly #servers: Servers;
  readonly #random: Random;
  /** The epoch that the index describes. */
  #epoch = 0;
  #kept: RemoteTree | undefined;
  #bookmark: Bookmark | undefined;
  /** Runs that have found a bookmark. */
  resumed = 0;

  constructor(name: string, servers: Servers, random: Random) {
    this.name = name;
    this.#servers = servers;
    this.#random = random;
  }

  /** Reads the journal once, as a sync does all the time beside its runs. */
  async listen(): Promise<void> {
    await this.#kept?.hasChanged(new AbortController().signal);
  }

  #bookmarks(process: Process, mistake: Mistake | undefined): BookmarkStore {
    return {
      read: () => {
        if (this.#bookmark !== undefined) this.resumed++;
        return this.#bookmark && carelessBookmark(this.#bookmark, this.index, mistake);
      },
      write: (bookmark) => {
        process.check();
        this.#bookmark = structuredClone(bookmark);
      },
    };
  }

  #remoteTree(bookmarks?: BookmarkStore): RemoteTree {
    const servers = this.#servers;
    const files = {
      get changes() {
        return servers.files!.changes;
      },
      watch: () => assert.fail('the scene decides when to sync'),
    };
    return new RemoteTree(files, ROOT_PATH, { wallTime: () => ({ sec: 0, nsec: 0 }) }, bookmarks);
  }

  async sync(options: RunOptions): Promise<SyncResult | 'crashed' | 'refused'> {
    const { cluster, epoch, processes } = this.#servers;
    const { meta, vfs, timers } = cluster.mount();
    const process = new Process(options);
    processes.set(meta, process);
    const index = new CrashingMap(this.index, process);
    const history = {
      continues: () => this.#epoch === epoch || options.mistake === 'misses-restores',
      record: () => {
        process.check();
        this.#epoch = epoch;
      },
    };
    const files = carelessFiles(new Files({ meta, files: vfs }, { uid: 0, gid: 0 }), options.mistake);
    if (options.once) this.#kept = undefined;
    else if (this.#servers.watched) this.#kept ??= this.#remoteTree();
    const kept = options.once ? this.#remoteTree(this.#bookmarks(process, options.mistake)) : this.#kept;
    const sync = new FolderSync(
      { files, local: process.guard(this.folder), index, history, kept, clock: timers },
      { root: ROOT_PATH, host: this.name, deleteMany: true },
    );
    try {
      return await sync.run();
    } catch (thrown) {
      if (process.dead) return 'crashed';
      if (thrown instanceof BadIgnoreFile) return 'refused';
      throw thrown;
    } finally {
      if (process.dead) {
        await settle();
        this.#kept = undefined;
        this.index = index.afterCrash(this.#random);
      } else await vfs.close();
      // Without a crash, the kernel writes all names in time.
      this.folder.powerFailure(() => process.dead && this.#random.below(2) === 0);
      await meta.close();
      processes.delete(meta);
    }
  }
}

/** Steps that other tasks of a dead process still try. All of them fail. */
async function settle(): Promise<void> {
  for (let i = 0; i < 5; i++) await new Promise((resolve) => setImmediate(resolve));
}

/** A process that can die between any two calls to a folder, its index or the cluster. */
export class Process {
  dead = false;
  readonly #options: RunOptions;
  #calls = 0;

  constructor(options: RunOptions) {
    this.#options = options;
  }

  check(): void {
    if (++this.#calls === this.#options.crashAt) this.dead = true;
    if (this.dead) throw new FsError('EIO', 'the process is dead');
  }

  async step(): Promise<void> {
    this.check();
    await this.#options.meanwhile();
    this.check();
  }

  /** The folder as this process sees it. */
  guard(folder: MemoryFolder): LocalFolder {
    const careless = carelessFolder(folder, this.#options.mistake);
    const before = async (): Promise<void> => await this.step();
    return new Proxy<LocalFolder>(folder, {
      get: (_, name: keyof LocalFolder) => {
        const method = (careless[name] ?? folder[name]) as (...args: unknown[]) => unknown;
        if (name === 'isSettled') return method.bind(folder);
        if (name === 'read') {
          return async function* (...args: unknown[]) {
            await before();
            yield* method.apply(folder, args) as AsyncIterable<Uint8Array>;
            await before();
          };
        }
        return async (...args: unknown[]) => {
          await before();
          return await method.apply(folder, args);
        };
      },
    });
  }
}

/** Loses some of its last changes in a crash. */
class CrashingMap implements PersistentMap<SyncedEntry> {
  readonly entries: Map<string, SyncedEntry>;
  #before: ReadonlyMap<string, SyncedEntry>;
  readonly #process: Process;
  readonly #changes: [key: string, value: SyncedEntry | undefined][] = [];

  constructor(entries: Map<string, SyncedEntry>, process: Process) {
    this.entries = entries;
    this.#before = new Map(entries);
    this.#process = process;
  }

  set(key: string, value: SyncedEntry): void {
    this.#process.check();
    this.#changes.push([key, value]);
    this.entries.set(key, value);
  }

  delete(key: string): void {
    this.#process.check();
    this.#changes.push([key, undefined]);
    this.entries.delete(key);
  }

  async clear(): Promise<void> {
    await this.#process.step();
    this.entries.clear();
    this.#durable();
  }

  #durable(): void {
    this.#before = new Map(this.entries);
    this.#changes.length = 0;
  }

  async flush(): Promise<void> {
    await this.#process.step();
    this.#durable();
  }

  afterCrash(random: Random): Map<string, SyncedEntry> {
    const kept = new Map(this.#before);
    for (const [key, value] of this.#changes.slice(0, random.below(this.#changes.length + 1))) {
      if (value === undefined) kept.delete(key);
      else kept.set(key, value);
    }
    return kept;
  }
}
