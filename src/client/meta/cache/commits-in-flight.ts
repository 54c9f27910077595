import { toBinary } from '../../../base/bytes.ts';
import { count } from '../../../base/counts.ts';
import { entriesNamedBy, operationOf } from '../../../core/namespace/operations.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { CachedEntry } from './known-entries.ts';

/** Key for all inodes. No inode has this number. */
const ALL = 0;

type EntryOf = (parent: number, name: Uint8Array) => CachedEntry | null | undefined;

interface Commit {
  /** The inodes that it may change. */
  readonly inos: number[];
  /** Directories whose cached entries have told some of these inodes. */
  readonly directories: readonly number[];
  /** The entries that it names. */
  readonly names: readonly string[];
}

/** The inodes that the unanswered commits of this client may change. */
export class CommitsInFlight {
  /** For each inode, the number of commits that may change it. */
  readonly #inos = new Map<number, number>();
  /** The same without the directories in which a commit only adds and removes names. */
  readonly #subjects = new Map<number, number>();
  /** The same for directory entries. The keys are `directory/name`. */
  readonly #names = new Map<string, number>();
  /** Commits whose inodes depend on cached entries. */
  readonly #dependent = new Set<Commit>();

  get isEmpty(): boolean {
    return this.#inos.size === 0;
  }

  mayChange(ino: number): boolean {
    return !this.isEmpty && (this.#inos.has(ino) || this.#inos.has(ALL));
  }

  /** Whether more may change than the entries of `ino`, and its times, size and links with them. */
  mayChangeItself(ino: number): boolean {
    return this.#subjects.has(ino) || this.#inos.has(ALL);
  }

  mayChangeEntry(parent: number, name: Uint8Array): boolean {
    return this.mayChangeItself(parent) || this.#names.has(`${parent}/${toBinary(name)}`);
  }

  /** Adds a commit. Returns the function that removes it. `entry` reads the cache. */
  add(ops: readonly Op[], entry: EntryOf): () => void {
    const names = ops.flatMap(entriesNamedBy).map(({ parent, name }) => `${parent}/${toBinary(name)}`);
    const directories: number[] = [];
    const subjects: number[] = [];
    const inos = changedBy(ops, subjects, (parent, name) => {
      directories.push(parent);
      // Another commit in flight may change this entry first.
      return this.#names.has(`${parent}/${toBinary(name)}`) ? undefined : entry(parent, name);
    });
    // This commit overtakes one that waits for a recall. The name may then lead to another inode.
    if (names.some((name) => this.#names.has(name))) {
      this.#widen((earlier) => earlier.names.some((name) => names.includes(name)));
    }
    const commit = { inos: [...(inos ?? [ALL])], directories, names };
    if (inos !== undefined && directories.length > 0) this.#dependent.add(commit);
    for (const ino of commit.inos) count(this.#inos, ino, 1);
    for (const ino of subjects) count(this.#subjects, ino, 1);
    for (const name of names) count(this.#names, name, 1);
    return () => {
      this.#dependent.delete(commit);
      for (const ino of commit.inos) count(this.#inos, ino, -1);
      for (const ino of subjects) count(this.#subjects, ino, -1);
      for (const name of names) count(this.#names, name, -1);
    };
  }

  /**
   * Another client may have changed these directories. A name there may lead to another inode when
   * a commit is applied. So such a commit may change any inode.
   */
  distrust(isChanged: (directory: number) => boolean): void {
    if (this.#dependent.size > 0) this.#widen(({ directories }) => directories.some(isChanged));
  }

  /** From now on, these commits may change any inode. */
  #widen(isUncertain: (commit: Commit) => boolean): void {
    for (const commit of this.#dependent) {
      if (!isUncertain(commit)) continue;
      this.#dependent.delete(commit);
      commit.inos.push(ALL);
      count(this.#inos, ALL, 1);
    }
  }
}

/**
 * Existing inodes that the operations may change. Undefined if `entry` does not know one of the
 * entries that they name: then any inode may change. `subjects` gets those that an operation does
 * not change as the directory of a name.
 */
function changedBy(ops: readonly Op[], subjects: number[], entry: EntryOf): ReadonlySet<number> | undefined {
  const inos = new Set<number>();
  for (const { body } of ops) {
    const operation = body && operationOf(body);
    if (body === undefined || operation === undefined || operation.subject === 'locks') continue;
    const entries = operation.subject === 'names' ? operation.entries(body.value) : [];
    for (const ino of operation.changes(body.value)) {
      if (entries.some(({ parent }) => parent === ino)) inos.add(ino);
      else subjects.push(ino);
    }
    if (operation.subject !== 'names' || !operation.changesTargets) continue;
    for (const { parent, name } of entries) {
      const found = entry(parent, name);
      if (found === undefined) return undefined;
      if (found !== null) subjects.push(found.ino);
    }
  }
  for (const ino of subjects) inos.add(ino);
  return inos;
}
