import { LruMap } from '../../../base/lru-map.ts';
import { isRegular } from '../../../base/posix.ts';
import { type AnsweredChangeSet, isCreated, loneFile } from '../../../core/namespace/change-set.ts';
import { FILES_HELD_MAX } from './held-files.ts';

/** A file that another client has wanted pays for so many early returns. */
export const RETURNS_PER_WANT = 16;
/** The last files that are compared. Programs side by side have several unfinished ones. */
const COMPARED_FILES = 16;
/** A file with more changes is a log or a database, and no longer new. */
const CHANGES_MAX = 8;

/**
 * Guesses when a file that was delegated with its creation is finished. While other clients want
 * such files, each goes back with the batch of its last change. A reader then needs no look, and a
 * removal no recall. After a wrong guess, the cluster decides the further changes.
 */
export class NewFiles {
  /** The number of changes of each file, in the order of creation. New names do not count. */
  readonly #files = new LruMap<number, { changes: number }>(FILES_HELD_MAX);
  #returnsLeft = 0;
  /** Whether the cluster has renamed or linked a new file since the last one was finished. */
  #wasMoved = false;
  readonly #beforeMove: number[] = [];

  /** The cluster has applied a commit of this client. */
  applied(changes: AnsweredChangeSet): void {
    this.#count(changes);
    this.#wasMoved ||=
      changes.edits?.entries.some(({ after }) => after && this.#files.has(after.ino)) === true;
    for (const inode of changes.inodes) {
      if (isCreated(inode) && isRegular(inode.attr)) this.#files.set(inode.attr.ino, { changes: 0 });
    }
  }

  /** A change was answered ahead. Returns the file to give back now. `isSynced`: it is sent now. */
  answered(changes: AnsweredChangeSet, isSynced: boolean): number | undefined {
    const ino = this.#count(changes);
    if (ino === undefined || this.#returnsLeft === 0 || !this.isFinished(ino)) return undefined;
    this.#returnsLeft--;
    const awaitsMove = this.#wasMoved && !isSynced;
    this.#wasMoved = false;
    if (awaitsMove) this.#beforeMove.push(ino);
    return awaitsMove ? undefined : ino;
  }

  /** The files to give back with a commit. Their batch then shares its write to the log. */
  takeForCommit(): number[] {
    return this.#beforeMove.splice(0);
  }

  /** A look or a recall names these inodes. Returns whether a new file is among them. */
  wanted(inos: readonly number[]): boolean {
    if (!inos.some((ino) => this.#files.has(ino))) return false;
    this.#returnsLeft = RETURNS_PER_WANT;
    return true;
  }

  #count(changes: AnsweredChangeSet): number | undefined {
    const ino = loneFile(changes) ?? 0;
    const file = this.#files.peek(ino);
    if (file === undefined) return undefined;
    if (++file.changes > CHANGES_MAX) this.#files.delete(ino);
    return ino;
  }

  /** A program treats its files alike. A file with more changes than the others stays in use. */
  isFinished(ino: number): boolean {
    if (!this.#files.has(ino)) return false;
    const changesOf = (file: number): number => this.#files.peek(file)!.changes;
    const others = [...this.#files.keys()].filter((other) => other !== ino).slice(-COMPARED_FILES);
    return changesOf(ino) === Math.max(...others.map(changesOf));
  }
}
