import path from 'node:path';
import { deferred, raceAbort } from '../../base/async.ts';
import { FolderWatcher } from '../../io/folder/folder-watcher.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { isIgnoredIn } from '../../sync/ignore-file.ts';
import { RemoteTree } from '../../sync/remote-tree.ts';
import type { Scan } from '../../sync/scan-types.ts';
import { type Watched, type WatchListener, WatchLoop } from '../../sync/watch-loop.ts';
import type { FolderResult, SyncedFolder } from './synced-folder.ts';

/** Interval of looks at the mount table, which sends no events. */
const MOUNTS_POLL_MS = 2_000;

/**
 * Syncs now and after each change on either side, until `signal` is aborted. No error ends it.
 */
export async function watchFolder(
  folder: SyncedFolder,
  signal: AbortSignal,
  listener: WatchListener<FolderResult>,
): Promise<void> {
  const timers = new SystemTimers();
  const watched = new WatchedFolder(folder, timers, listener.onWarning);
  const loop = new WatchLoop(watched, timers, listener);
  const polling = watched.pollMounts(signal, () => loop.changed());
  try {
    await loop.run(signal);
  } finally {
    await watched.close();
    await polling;
  }
}

class WatchedFolder implements Watched<FolderResult> {
  readonly #folder: SyncedFolder;
  readonly #remote: RemoteTree;
  readonly #timers: SystemTimers;
  readonly #onWarning: (message: string) => void;
  readonly #closed = new AbortController();
  readonly #synced = deferred();
  #watcher: FolderWatcher | undefined;
  /** What the watcher should see, by the last scan, and what it was made for. */
  #wanted: { readonly rules: Scan['rules']; readonly view: string } | undefined;
  #view: string | undefined;
  #mountChanges = 0;
  #blind = false;

  constructor(folder: SyncedFolder, timers: SystemTimers, onWarning: (message: string) => void) {
    this.#folder = folder;
    this.#remote = new RemoteTree(folder.files, folder.directory, timers);
    this.#timers = timers;
    this.#onWarning = onWarning;
  }

  async sync(): Promise<FolderResult> {
    return await this.#folder.run(({ rules, patterns, skipped, overtaken }) => {
      if (overtaken && this.#wanted !== undefined) return;
      const view = JSON.stringify([this.#mountChanges, patterns, skipped.map((name) => name.path)]);
      this.#wanted = { rules, view };
    }, this.#remote);
  }

  async *remoteChanges(signal: AbortSignal): AsyncGenerator<{ readonly complete: boolean }, void> {
    // Before the first sync, the directory may be missing.
    await raceAbort(this.#synced.promise, signal, () => new Error('the watch was ended'));
    yield* this.#remote.watch(signal);
  }

  /** Watches end with their disk, and there are none in ignored or unreadable directories. */
  async watchLocal(onChange: () => void): Promise<{ readonly complete: boolean }> {
    this.#synced.resolve();
    const wanted = this.#wanted;
    if (wanted === undefined || wanted.view === this.#view) return { complete: !this.#blind };
    await this.#watcher?.close();
    this.#view = wanted.view;
    this.#blind = false;
    const { folder } = this.#folder;
    const ignored = (file: string, directory: boolean): boolean =>
      file.startsWith(path.join(folder, '/')) &&
      isIgnoredIn(wanted.rules, path.relative(folder, file), directory);
    const onError = ({ message }: Error): void => {
      if (!this.#blind) {
        this.#onWarning(`cannot watch all of ${folder}, so it is scanned from time to time: ${message}`);
      }
      if (!this.#blind) onChange();
      this.#blind = true;
    };
    this.#watcher = new FolderWatcher(folder, ignored, { onChange, onError });
    await this.#watcher.ready();
    // Nothing was watched since the scan.
    onChange();
    return { complete: !this.#blind };
  }

  async pollMounts(signal: AbortSignal, onChange: () => void): Promise<void> {
    const ended = AbortSignal.any([signal, this.#closed.signal]);
    for (let known = this.#folder.mounts(); !ended.aborted; ) {
      await this.#timers.sleep(MOUNTS_POLL_MS, ended).catch(() => undefined);
      const mounts = this.#folder.mounts();
      if (mounts === known) continue;
      known = mounts;
      this.#mountChanges++;
      onChange();
    }
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.#watcher?.close();
  }
}
