import { LruMap } from '../../../base/lru-map.ts';
import type { Caller } from '../../../ports/file-system.ts';

/** Only the makers of the newest directories are known. */
const DIRECTORIES_MAX = 16_384;

/**
 * The threads that have made directories. `cp -r` knows that its own directory has no `.snapshots`,
 * so it fails at EEXIST. The lookup before its mkdir(2) must not find the name.
 */
export class DirectoryMakers {
  readonly #threads = new LruMap<number, number>(DIRECTORIES_MAX);
  readonly #isMakingName: (thread: number) => Promise<boolean>;

  constructor(isMakingName: (thread: number) => Promise<boolean>) {
    this.#isMakingName = isMakingName;
  }

  made({ pid }: Caller, directory: number): void {
    this.#threads.set(directory, pid);
  }

  /** Whether this lookup of `.snapshots` belongs to a call that makes a real one. */
  async makesList({ pid }: Caller, directory: number): Promise<boolean> {
    if (this.#threads.get(directory) !== pid) return false;
    if (await this.#isMakingName(pid)) return true;
    // The thread sees the name now, so its later calls may make names below it.
    this.#threads.delete(directory);
    return false;
  }
}
