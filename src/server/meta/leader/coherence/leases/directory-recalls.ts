import { SetMap } from '../../../../../base/set-map.ts';
import type { Timers } from '../../../../../ports/clock.ts';
import type { LeaseTable } from './leases.ts';

/**
 * Files of one recall. Each takes some microseconds at the leader and at its client. Many more at
 * once would keep both from their pings, and all clients would lose their leases.
 */
export const RECALLED_FILES_MAX = 4096;

export interface DirectoryRecallsComponents {
  readonly timers: Timers;
  readonly leases: Pick<LeaseTable, 'mayBeCachedByOthers' | 'sharedFiles' | 'recallUnchanged' | 'settled'>;
  /** The session to which a file is delegated. */
  readonly holderOf: (file: number) => number | undefined;
}

const NO_INODES: Readonly<Record<'directories' | 'files', readonly number[]>> = {
  directories: [],
  files: [],
};

/** Ends the leases in directories that one session gets for itself. */
export class DirectoryRecalls {
  readonly #c: DirectoryRecallsComponents;
  readonly #filesMax: number;

  constructor(components: DirectoryRecallsComponents, filesMax = RECALLED_FILES_MAX) {
    this.#c = components;
    this.#filesMax = filesMax;
  }

  /** Whether `recall` has something to do for the file, or to wait for. */
  isShared(file: number, session: number): boolean {
    const { leases, holderOf } = this.#c;
    return leases.mayBeCachedByOthers(file, session) || (holderOf(file) ?? session) !== session;
  }

  /** Up to `most` files of the directory that are shared. */
  sharedFiles(directory: number, session: number, most = Infinity): number[] {
    return this.#c.leases.sharedFiles(directory, session, (file) => this.isShared(file, session), most);
  }

  /**
   * Recalls directories and the files in them from all other sessions. Resolves when those use none
   * of their present leases any more. Undefined: they have none. A delegated file counts as a
   * directory without files. The inodes of `single` are recalled without any others.
   */
  recall(directories: readonly number[], session: number, single = NO_INODES): Promise<unknown> | undefined {
    const files = directories
      .flatMap((directory) => this.sharedFiles(directory, session))
      .concat(single.files);
    const first = this.#recallPart(
      [...directories, ...single.directories],
      files.splice(0, this.#filesMax),
      session,
    );
    return files.length === 0 ? first : Promise.resolve(first).then(() => this.#recallRest(files, session));
  }

  async #recallRest(files: number[], session: number): Promise<void> {
    while (files.length > 0) {
      // No confirmation is awaited from a client whose lease time is over.
      await this.#c.timers.sleep(0);
      await this.#recallPart([], files.splice(0, this.#filesMax), session);
    }
  }

  /** A third session keeps the lease of a file that it holds: its cache has its pending changes. */
  #recallPart(
    directories: readonly number[],
    files: readonly number[],
    session: number,
  ): Promise<unknown> | undefined {
    const { leases, holderOf } = this.#c;
    const inos = [...directories];
    const foreign = new SetMap<number, number>();
    for (const file of files) {
      const holder = holderOf(file) ?? session;
      if (holder === session) inos.push(file);
      else foreign.add(holder, file);
    }
    for (const [holder, [...held]] of foreign) leases.recallUnchanged(held, holder);
    leases.recallUnchanged(inos, session);
    return leases.settled(inos, session);
  }
}
