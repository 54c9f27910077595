import { forEachLimited } from '../base/async.ts';
import type { Clock } from '../ports/clock.ts';
import type { LocalFolder, SkippedName } from '../ports/local-folder.ts';
import type { PersistentMap } from '../ports/persistent-map.ts';
import { parentOf, type SyncedEntry } from './entries.ts';
import { reasonOfOne } from './failures.ts';
import { DISK_CALLS_MAX, PENDING_ROWS_MAX, PENDING_SECONDS_MAX } from './limits.ts';

export type Rows = Pick<PersistentMap<SyncedEntry>, 'entries' | 'set' | 'delete'>;

interface Components {
  readonly index: Rows;
  readonly local: Pick<LocalFolder, 'persist'>;
  readonly clock: Pick<Clock, 'wallTime'>;
}

/**
 * Changes of the index that wait until the local names are durable. If a row survived a power
 * failure and its file did not, the next run would delete the file in the cluster.
 */
export class PendingRows implements Rows {
  /** Paths whose rows were dropped, because their directory could not be synced to its disk. */
  readonly problems: SkippedName[] = [];
  readonly #c: Components;
  readonly #changes: (readonly [path: string, row: SyncedEntry | undefined])[] = [];
  #committedSec: number;
  #committing: Promise<void> = Promise.resolve();

  constructor(components: Components) {
    this.#c = components;
    this.#committedSec = components.clock.wallTime().sec;
  }

  /** Without the pending changes. */
  get entries(): Rows['entries'] {
    return this.#c.index.entries;
  }

  set(path: string, row: SyncedEntry): void {
    this.#changes.push([path, row]);
  }

  delete(path: string): void {
    this.#changes.push([path, undefined]);
  }

  async commitIfDue(): Promise<void> {
    const waited = Math.abs(this.#c.clock.wallTime().sec - this.#committedSec);
    if (this.#changes.length >= PENDING_ROWS_MAX || waited >= PENDING_SECONDS_MAX) await this.commit();
  }

  /** Passes the pending changes to the index, in their order. */
  async commit(): Promise<void> {
    this.#committedSec = this.#c.clock.wallTime().sec;
    const changes = this.#changes.splice(0);
    this.#committing = this.#committing.then(async () => {
      const failed = await this.#persist(new Set(changes.map(([path]) => parentOf(path))));
      for (const [path, row] of changes) {
        const reason = failed.get(parentOf(path));
        if (row === undefined) this.#c.index.delete(path);
        else if (reason === undefined) this.#c.index.set(path, row);
        else this.problems.push({ path, reason });
      }
    });
    await this.#committing;
  }

  /** The reasons of the directories that have failed. */
  async #persist(directories: ReadonlySet<string>): Promise<Map<string, string>> {
    const failed = new Map<string, string>();
    await forEachLimited([...directories], DISK_CALLS_MAX, async (directory) => {
      await this.#c.local.persist(directory).catch((thrown: unknown) => {
        failed.set(directory, reasonOfOne(thrown));
      });
    });
    return failed;
  }
}
