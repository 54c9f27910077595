import type { Ino } from '../../src/base/ids.ts';
import { LruMap } from '../../src/base/lru-map.ts';
import { SetMap } from '../../src/base/set-map.ts';
import { DurableMap } from '../../src/client/state/durable.ts';
import type { IntentLog } from '../../src/client/state/intent-log.ts';

/** Directories whose place in the kernel is remembered. */
const PLACES_MAX = 131_072;
/** Threads whose last lookup of a moved directory is remembered. */
const THREADS_MAX = 1024;
/** Ancestors that are searched for a loop. The remembered places may have one themselves. */
const DEPTH_MAX = 4096;
/** The highest numbers are those of no inode, of the present or of the past. */
const ALIASES_MAX = 2 ** 24;
const ALIAS_FIRST = 2 ** 53 - ALIASES_MAX;

/** A directory, below the node id of its parent. */
export interface Place {
  readonly ino: Ino;
  readonly parent: number;
}

/** A reply that asks the kernel to move a dentry. */
interface Attempt {
  readonly node: number;
  readonly parent: number;
  /** The system call has begun anew. It will not do so a second time. */
  hasFailed: boolean;
}

/**
 * Chooses the node ids of directories that another mount has moved to another parent.
 *
 * The kernel has one dentry for a directory, and moves it when a LOOKUP finds it elsewhere. That
 * fails with ESTALE while any rename holds the rename lock, and the system call begins anew, once.
 * A thread that repeats the LOOKUP without having used the directory has met this failure. It gets
 * an alias: a new node id for the same directory. See docs/internals/kernel-names.md.
 */
export class MovedDirectories {
  /** The parent of each directory in the kernel, by node ids. Null: it is in doubt. */
  readonly #parents = new LruMap<number, number | null>(PLACES_MAX);
  /** By node id, until the kernel forgets it. */
  readonly #aliases: DurableMap<'ALIAS'>;
  readonly #aliasesOf = new SetMap<number, number>();
  /** By thread. */
  readonly #attempts = new LruMap<number, Attempt>(THREADS_MAX);
  readonly #onAlias: (ino: Ino) => void;
  #given = 0;

  /** `onAlias` must drop what the kernel keeps of the directory. */
  constructor(onAlias: (ino: Ino) => void, intents?: IntentLog) {
    this.#onAlias = onAlias;
    this.#aliases = new DurableMap(intents, 'ALIAS', 'node');
    for (const { node, ino, parent } of this.#aliases.values().sort((a, b) => a.node - b.node)) {
      this.#aliasesOf.add(ino, node);
      this.#parents.set(ino, null);
      this.#parents.set(node, parent ?? null);
      this.#given = node - ALIAS_FIRST + 1;
    }
  }

  /**
   * Whether the kernel must keep neither attributes nor names of the directory. A change through
   * one node id would not reach the others.
   */
  hasAlias(ino: number): boolean {
    return this.#aliases.size > 0 && this.#aliasesOf.has(ino);
  }

  /** Whether a reply can name the directory by its inode number, and moves no dentry. */
  isInPlace({ ino, parent }: Place): boolean {
    if (!this.#parents.has(ino)) this.#parents.set(ino, parent);
    return this.#parents.get(ino) === parent && !this.hasAlias(ino);
  }

  /** The node id for a LOOKUP of a directory that is not in place. The reply has no validity. */
  nodeFor(place: Place, thread: number): number {
    return this.#lookedUp(this.#nodeAt(place) ?? this.#move(place, thread));
  }

  /** A node id for a LOOKUP of any inode, which the kernel does not have yet. See RenameRaces. */
  newAlias(place: Place): number {
    return this.#lookedUp(this.#addAlias(place));
  }

  #lookedUp(node: number): number {
    const alias = this.#aliases.get(node);
    if (alias !== undefined) alias.lookups++;
    return node;
  }

  /** A request has arrived. `isOfWalk`: path walks send this kind. */
  asked(thread: number, node: number, isOfWalk: boolean): void {
    const attempt = this.#attempts.size === 0 ? undefined : this.#attempts.peek(thread);
    if (attempt === undefined) return;
    const hasMoved = !attempt.hasFailed && node === attempt.node;
    // Another thread may have got an alias at this place.
    const isFree = hasMoved && this.#nodeAt({ ino: this.inoOf(node), parent: attempt.parent }) === undefined;
    if (isFree) this.#place(node, attempt.parent);
    if (hasMoved || !isOfWalk) this.#attempts.delete(thread);
  }

  /** A program here has moved an inode to the node `to`. Only a directory has a place. */
  renamed(from: Place, to: number): void {
    if (to === from.parent) return;
    const node = this.#nodeAt(from);
    const displaced = this.#nodeAt({ ino: from.ino, parent: to });
    if (displaced !== undefined) this.#place(displaced, null);
    if (node !== undefined) this.#place(node, to);
  }

  inoOf(node: number): Ino {
    return ((node < ALIAS_FIRST ? undefined : this.#aliases.get(node)?.ino) ?? node) as Ino;
  }

  /** The inode whose references a FORGET drops. */
  forgotten(node: number, lookups: number): Ino {
    const alias = node < ALIAS_FIRST ? undefined : this.#aliases.get(node);
    if (alias === undefined) return node as Ino;
    if (alias.lookups > lookups) alias.lookups -= lookups;
    else {
      this.#aliases.delete(node);
      this.#aliasesOf.remove(alias.ino, node);
      this.#parents.delete(node);
    }
    return alias.ino as Ino;
  }

  #place(node: number, parent: number | null): void {
    this.#parents.set(node, parent);
    const alias = this.#aliases.get(node);
    if (alias !== undefined) alias.parent = parent ?? undefined;
  }

  /** Oldest first. */
  #nodesOf(ino: Ino): number[] {
    return [ino, ...(this.#aliasesOf.get(ino) ?? [])];
  }

  #nodeAt({ ino, parent }: Place): number | undefined {
    return this.#nodesOf(ino).findLast((node) => this.#parents.get(node) === parent);
  }

  #move(place: Place, thread: number): number {
    const { ino, parent } = place;
    const node = this.#nodesOf(ino).at(-1)!;
    const attempt = this.#attempts.peek(thread);
    if (attempt?.node === node && attempt.parent === parent) attempt.hasFailed = true;
    if (attempt?.hasFailed === true || this.#contains(node, parent)) return this.#addAlias(place);
    this.#place(node, null);
    this.#attempts.set(thread, { node, parent, hasFailed: false });
    return node;
  }

  /** The kernel gives ELOOP, and does not try again, for a move of a dentry below itself. */
  #contains(ancestor: number, node: number): boolean {
    let at: number | null | undefined = node;
    for (let depth = 0; depth < DEPTH_MAX && typeof at === 'number'; depth++) {
      if (at === ancestor) return true;
      at = this.#parents.peek(at);
    }
    return false;
  }

  #addAlias({ ino, parent }: Place): number {
    let node: number;
    do node = ALIAS_FIRST + (this.#given++ % ALIASES_MAX);
    while (this.#aliases.has(node));
    this.#aliases.set(node, { ino, parent });
    this.#aliasesOf.add(ino, node);
    this.#parents.set(node, parent);
    this.#onAlias(ino);
    return node;
  }
}
