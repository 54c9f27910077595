import { LruMap } from '../../../base/lru-map.ts';
import { isCreated } from '../../../core/namespace/change-set.ts';
import type { ChangeSet } from '../../../core/namespace/types.ts';
import type { Inodes } from '../../../gen/ringfs/v1/meta.ts';
import type { Clock } from '../../../ports/clock.ts';
import { DELEGATION_MEMORY_MAX } from '../limits.ts';
import type { DirectoryRecalls } from './directory-recalls.ts';

/** A reclaim of single files costs about as much as the recall of so many. */
export const FILES_PER_RECLAIM = 256;
/** A directory that is lent and reclaimed again within this time has a steady reader. */
export const STEADY_READER_MS = 2_000;
/** Such a reader asks for the files again, often one by one. So their recall costs more. */
const STEADY_READER_COST = 16;
/** Without one, a recall that costs this part of a reclaim is made at once. */
const FREE_RECLAIMS = 1 / 4;
/** Directories of one holder whose files stay lent. Each grant and each reclaim lists them. */
export const FILE_LOANS_MAX = 256;
/** A session adds files if one of so many last log entries has made an inode. */
const ADDING_ENTRIES = 3;

export interface FileLoansComponents {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly recalls: Pick<DirectoryRecalls, 'isShared' | 'recall' | 'sharedFiles'>;
  /** The directory of a leased file. */
  readonly directoryOf: (file: number) => number | undefined;
  /** Whether the session is restricted to a path. */
  readonly hasPath: (session: number) => boolean;
  /** Whether the client of the session knows `files_lent_in`. */
  readonly lendsFiles: (session: number) => boolean;
}

interface FileLoan {
  /** The delegations under which the holder may have the directory. The loan ends with the last. */
  readonly roots: Set<number>;
  /** Reclaims of single files since the directory was lent or granted. */
  steps: number;
  /** Until then, the directory counts as one with a steady reader. */
  readonly steadyUntilMs: number;
}

/**
 * Leaves other sessions their leases on the files of a directory, while its holder adds names
 * there. The holder reclaims each older file that it changes. Once that has cost as much as a
 * recall of all files, it gets all. See docs/internals/loans.md#large-directories.
 *
 * Invariant: if another session has a lease on a file that a holder could change, then the
 * directory is lent, or is among `directoriesOf` the holder.
 */
export class FileLoans {
  readonly #c: FileLoansComponents;
  readonly #filesPerReclaim: number;
  /** By holder and directory. They outlast a stream, because a grant can reach the next one. */
  readonly #loans = new Map<number, Map<number, FileLoan>>();
  /** When a reclaim has last ended the loan of each directory. */
  readonly #reclaimedMs = new LruMap<number, number>(DELEGATION_MEMORY_MAX);
  /** The log entries of each session since the last one that has made an inode. */
  readonly #sinceAdding = new LruMap<number, number>(DELEGATION_MEMORY_MAX);

  constructor(components: FileLoansComponents, filesPerReclaim = FILES_PER_RECLAIM) {
    this.#c = components;
    this.#filesPerReclaim = filesPerReclaim;
  }

  has(holder: number, directory: number): boolean {
    return this.#loans.get(holder)?.has(directory) === true;
  }

  /** The value of `files_lent_in`. */
  directoriesOf(holder: number): Inodes | undefined {
    const loans = this.#loans.get(holder);
    return loans && { inos: [...loans.keys()] };
  }

  /** The files that no other session has leased or holds at this moment. */
  unsharedAmong(holder: number, files: readonly number[]): number[] {
    const { recalls, directoryOf, hasPath } = this.#c;
    // A client with a path must not learn which files outside of it are in use.
    const own = hasPath(holder) ? files.filter((file) => this.has(holder, directoryOf(file) ?? 0)) : files;
    return own.filter((file) => !recalls.isShared(file, holder));
  }

  applied(session: number, { inodes }: ChangeSet): void {
    const before = this.#sinceAdding.peek(session) ?? ADDING_ENTRIES;
    this.#sinceAdding.set(session, inodes.some(isCreated) ? 0 : before + 1);
  }

  /**
   * `DirectoryRecalls.recall` for a grant. `delegated` has all delegated inodes. Such files are
   * always recalled, because the holder of a directory must not cache the file of another holder.
   */
  recallGranted(
    holder: number,
    inos: readonly number[],
    delegated: Iterable<number>,
  ): Promise<unknown> | undefined {
    const isAdding = (this.#sinceAdding.peek(holder) ?? ADDING_ENTRIES) < ADDING_ENTRIES;
    const kept = isAdding ? inos.filter((ino) => this.#begin(holder, ino, [ino])) : [];
    return this.#recall(holder, inos, kept, delegated);
  }

  /**
   * `DirectoryRecalls.recall` for a reclaim that names `directories` and `files`. `lent` has the
   * roots of those directories whose loan has just ended. Nothing more may be lent meanwhile.
   */
  async recallReclaimed(
    holder: number,
    directories: readonly number[],
    files: readonly number[],
    lent: ReadonlyMap<number, Iterable<number>>,
  ): Promise<void> {
    const loanOf = (ino: number): FileLoan | undefined => this.#loans.get(holder)?.get(ino);
    // The holder may name any inode, also one outside its path, or one that another session holds.
    const own = [...new Set(directories)].filter((ino) => lent.has(ino) || this.has(holder, ino));
    const kept: number[] = [];
    const ending = new Map<number, FileLoan | undefined>();
    for (const ino of own) {
      const roots = lent.get(ino);
      const staysLent = roots
        ? this.#begin(holder, ino, roots, this.#noteReclaim(ino))
        : files.length === 0 || this.#step(holder, ino);
      if (staysLent) kept.push(ino);
      else ending.set(ino, loanOf(ino));
    }
    await this.#recall(holder, own, kept, files);
    // A grant may have begun a new loan meanwhile.
    for (const [ino, loan] of ending) if (loanOf(ino) === loan) this.#end(holder, ino);
  }

  /** A delegation has ended. The leases stay until the next grant. */
  ended(holder: number, root: number): void {
    for (const [directory, { roots }] of this.#loans.get(holder) ?? []) {
      if (roots.delete(root) && roots.size === 0) this.#end(holder, directory);
    }
  }

  /** Of the files in the `kept` directories, it recalls only `files`. */
  #recall(
    holder: number,
    inos: readonly number[],
    kept: readonly number[],
    files: Iterable<number>,
  ): Promise<unknown> | undefined {
    const { recalls, directoryOf } = this.#c;
    if (kept.length === 0) return recalls.recall(inos, holder);
    const whole = inos.filter((ino) => !kept.includes(ino));
    const inside = [...files].filter((file) => kept.includes(directoryOf(file) ?? 0));
    return recalls.recall(whole, holder, { directories: kept, files: inside });
  }

  /** Returns until when the directory has a steady reader. */
  #noteReclaim(directory: number): number {
    const lastMs = this.#reclaimedMs.peek(directory) ?? Number.NEGATIVE_INFINITY;
    this.#reclaimedMs.set(directory, this.#c.clock.nowMs());
    return lastMs + STEADY_READER_MS;
  }

  /** Returns false if all files shall be recalled. */
  #begin(
    holder: number,
    directory: number,
    roots: Iterable<number>,
    steadyUntilMs = Number.NEGATIVE_INFINITY,
  ): boolean {
    const loans = this.#loans.get(holder) ?? new Map<number, FileLoan>();
    const earlier = loans.get(directory);
    if (earlier === undefined && loans.size >= FILE_LOANS_MAX) return false;
    const loan = { roots: new Set([...(earlier?.roots ?? []), ...roots]), steps: 0, steadyUntilMs };
    if (!this.#c.lendsFiles(holder) || this.#isPaid(holder, directory, loan)) return false;
    loans.set(directory, loan);
    this.#loans.set(holder, loans);
    return true;
  }

  /** Returns false if all files shall be recalled. They are counted when the steps have doubled. */
  #step(holder: number, directory: number): boolean {
    const loan = this.#loans.get(holder)!.get(directory)!;
    return !Number.isInteger(Math.log2(++loan.steps)) || !this.#isPaid(holder, directory, loan);
  }

  #isPaid(holder: number, directory: number, { steps, steadyUntilMs }: FileLoan): boolean {
    const hasSteadyReader = this.#c.clock.nowMs() < steadyUntilMs;
    const reclaims = hasSteadyReader ? steps / STEADY_READER_COST : FREE_RECLAIMS + steps;
    const paid = Math.floor(reclaims * this.#filesPerReclaim);
    return this.#c.recalls.sharedFiles(directory, holder, paid + 1).length <= paid;
  }

  #end(holder: number, directory: number): void {
    const loans = this.#loans.get(holder);
    if (loans?.delete(directory) === true && loans.size === 0) this.#loans.delete(holder);
  }
}
