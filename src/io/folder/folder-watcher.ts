import { type FSWatcher, watch } from 'chokidar';

/** Calls `onChange` when something in a local folder may have changed. */
export class FolderWatcher {
  readonly #watcher: FSWatcher;
  readonly #ready: Promise<void>;

  /**
   * `onError` gets a failure to watch some directories, mostly because the system has no watches
   * left (inotify(7), max_user_watches).
   */
  constructor(
    folder: string,
    ignored: (path: string, directory: boolean) => boolean,
    { onChange, onError }: { readonly onChange: () => void; readonly onError: (error: Error) => void },
  ) {
    this.#watcher = watch(folder, {
      // The library asks once before it knows the type.
      ignored: (path, stats) =>
        stats === undefined
          ? ignored(path, false) && ignored(path, true)
          : ignored(path, stats.isDirectory()),
      ignoreInitial: true,
      followSymlinks: false,
      // The scan names what cannot be read.
      ignorePermissionErrors: true,
      // Otherwise, names such as `notes~` cause no event.
      atomic: false,
    });
    this.#watcher.on('all', onChange);
    this.#watcher.on('error', (error) => onError(error as Error));
    this.#ready = new Promise((resolve) => this.#watcher.once('ready', resolve));
  }

  /** Resolves when all directories are watched. */
  ready(): Promise<void> {
    return this.#ready;
  }

  async close(): Promise<void> {
    await this.#watcher.close();
  }
}
