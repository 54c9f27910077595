import { mkdirSync } from 'node:fs';
import { hostname } from 'node:os';
import path from 'node:path';
import { ChangeSignal } from '../files/change-signal.ts';
import { DiskFolder } from '../io/folder/disk-folder.ts';
import { FileMap } from '../io/folder/file-map.ts';
import { FolderWatcher } from '../io/folder/folder-watcher.ts';
import { lockFile } from '../io/folder/lock-file.ts';
import { SystemTimers } from '../io/os/system-timers.ts';
import type { SyncedEntry } from '../sync/entries.ts';
import { STATE_DIRECTORY } from '../sync/ignore-file.ts';
import { FolderSync, type SyncOptions, type SyncResult, TooManyDeletions } from '../sync/sync.ts';
import type { RingFs } from './index.ts';
import { SyncPartner, WrongPartner } from './sync-partner.ts';

export interface SyncedFolderOptions extends Omit<SyncOptions, 'root' | 'host' | 'beforeSteps'> {
  /** The cluster was restored, so this sync deletes and replaces nothing. */
  readonly onRecovery?: () => void;
  /** Only `compare` will be called. Then nothing is written, and no lock is needed. */
  readonly readOnly?: boolean;
}

/** Delay of a new try after a failure, and of a look at what cannot be watched. */
const RETRY_MS = 10_000;
/** A watcher may miss changes, as on network disks. This finds them. */
const LOOK_AGAIN_MS = 3_600_000;
/** Changes often come in groups. The sync begins when there was none for this long. */
const QUIET_MS = 300;

/** A recovery of the cluster has come between the beginning of a sync and its steps. */
class EpochEnded extends Error {}

/**
 * A local folder that is kept in step with a directory of the cluster. The state of the last sync
 * is in the folder itself, in `.ringfs-sync`. So it moves with the folder, and a backup has files
 * and state of the same time.
 */
export class SyncedFolder {
  readonly #clock = new SystemTimers();
  readonly #files: RingFs;
  readonly #folder: string;
  readonly #directory: string;
  readonly #partner: SyncPartner;
  readonly #onRecovery: (() => void) | undefined;
  readonly #index: FileMap<SyncedEntry>;
  readonly #sync: FolderSync;
  readonly #unlock: (() => void) | undefined;

  /** Throws WrongPartner, LockHeld, DamagedMap. */
  constructor(files: RingFs, folder: string, directory: string, options: SyncedFolderOptions = {}) {
    const root = path.posix.join('/', directory).replace(/\/$/, '');
    this.#files = files;
    this.#folder = path.resolve(folder);
    this.#directory = root;
    this.#onRecovery = options.onRecovery;
    const wanted = { clusterId: files.clusterId, directory: root };
    this.#partner = new SyncPartner(this.#state('partner.json'), this.#folder, wanted);
    const continues = this.#partner.continuesIn(files.stamp);
    if (options.readOnly !== true) {
      mkdirSync(this.#state(''), { recursive: true });
      this.#unlock = lockFile(this.#state('lock'));
      if (!this.#partner.exists) this.#partner.record(files.stamp);
    }
    this.#index = new FileMap(this.#state('index'));
    if (options.readOnly === true && !continues) this.#index.entries.clear();
    const clock = this.#clock;
    const local = new DiskFolder(this.#folder, this.#state('incoming'), clock);
    const host = hostname().split('.')[0] ?? '';
    const beforeSteps = (): void => {
      if (!this.#partner.continuesIn(files.stamp)) throw new EpochEnded();
    };
    this.#sync = new FolderSync(
      { files, local, index: this.#index, clock },
      { ...options, root, host, beforeSteps },
    );
  }

  #state(name: string): string {
    return path.join(this.#folder, STATE_DIRECTORY, name);
  }

  /** See FolderSync.compare. */
  compare(): ReturnType<FolderSync['compare']> {
    return this.#sync.compare();
  }

  /** See FolderSync.run. Creates the directory of the cluster if it is missing. */
  async run(): Promise<SyncResult> {
    // The disk of the folder may have been unmounted. Its files must not look deleted.
    if (!this.#partner.exists) {
      throw new WrongPartner(`${this.#folder} has lost ${STATE_DIRECTORY}; is its disk mounted?`);
    }
    if (this.#directory !== '') await this.#files.mkdir(this.#directory, { parents: true });
    await this.#followRecovery();
    try {
      return await this.#sync.run();
    } catch (thrown) {
      if (!(thrown instanceof EpochEnded)) throw thrown;
    } finally {
      const { stamp } = this.#files;
      if (this.#partner.exists && this.#partner.continuesIn(stamp)) this.#partner.record(stamp);
    }
    return await this.run();
  }

  /** Without an index, a sync keeps both sides, like the first one. */
  async #followRecovery(): Promise<void> {
    const { stamp } = this.#files;
    if (this.#partner.continuesIn(stamp)) return;
    // The index goes first. After a crash in between, the recovery is found again.
    await this.#index.clear();
    this.#partner.record(stamp);
    this.#onRecovery?.();
  }

  /**
   * Syncs now and after each change on either side, until `signal` is aborted. Goes on after errors
   * that may pass.
   */
  async watch(
    signal: AbortSignal,
    {
      onResult,
      onError,
    }: { readonly onResult: (result: SyncResult) => void; readonly onError: (error: Error) => void },
  ): Promise<void> {
    const changes = new Changes(this.#clock);
    const state = this.#state('');
    const watcher = new FolderWatcher(this.#folder, (file) => `${file}/`.startsWith(state), {
      onChange: () => changes.tell(),
      onError,
    });
    const remote = this.#watchRemote(signal, changes);
    try {
      await watcher.ready();
      while (!signal.aborted) {
        const seen = changes.count;
        let retry = false;
        try {
          const result = await this.run();
          retry = result.problems.length > 0;
          onResult(result);
        } catch (thrown) {
          if (thrown instanceof TooManyDeletions || thrown instanceof WrongPartner) throw thrown;
          onError(thrown as Error);
          retry = true;
        }
        await changes.after(seen, retry ? RETRY_MS : LOOK_AGAIN_MS, signal);
      }
    } finally {
      await watcher.close();
      await remote;
    }
  }

  async #watchRemote(signal: AbortSignal, changes: Changes): Promise<void> {
    while (!signal.aborted) {
      try {
        for await (const { complete } of this.#files.watch(this.#directory, { signal })) {
          changes.tell();
          if (!complete) await this.#clock.sleep(RETRY_MS, signal);
        }
      } catch {
        // The directory does not exist yet, or no server answers. The sync itself reports that.
        await this.#clock.sleep(RETRY_MS, signal).catch(() => undefined);
      }
    }
  }

  close(): void {
    this.#index.close();
    this.#unlock?.();
  }
}

/** The changes of both sides. */
class Changes extends ChangeSignal {
  readonly #timers: SystemTimers;

  constructor(timers: SystemTimers) {
    super();
    this.#timers = timers;
  }

  /**
   * Resolves after the next change and a quiet moment, after `limitMs`, or when `signal` is
   * aborted.
   */
  async after(count: number, limitMs: number, signal: AbortSignal): Promise<void> {
    if (this.count === count) await this.#changeWithin(limitMs, signal);
    while (!signal.aborted && (await this.#changeWithin(QUIET_MS, signal)));
  }

  async #changeWithin(ms: number, signal: AbortSignal): Promise<boolean> {
    const stop = new AbortController();
    const ended = AbortSignal.any([signal, stop.signal]);
    const late = this.#timers.sleep(ms, ended).then(
      () => false,
      () => false,
    );
    const changed = await Promise.race([this.next.then(() => true), late]);
    stop.abort();
    return changed;
  }
}
