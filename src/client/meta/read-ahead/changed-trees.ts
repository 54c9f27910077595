import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { DELEGATIONS_WANTED_MAX } from '../../../base/limits.ts';
import { isDirectory, S_IFDIR } from '../../../base/posix.ts';
import { coveringDirectory } from '../../../core/namespace/delegations.ts';
import { withHome, withoutName } from '../../../core/namespace/names.ts';
import { entriesNamedBy, operationOf } from '../../../core/namespace/operations.ts';
import type { Attr, Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaCache } from '../cache/meta-cache.ts';
import { Guesses } from './guesses.ts';
import { Traversal } from './traversal.ts';
import type { TreeOrder } from './tree-order.ts';

/**
 * A run ends if no further directory is changed for this long. A directory counts once in this
 * time, and a guess is not repeated. After it, a second program may have come to a directory that
 * was given back.
 */
export const RUN_PAUSE_MS = 1_000;
/** A right guess pays for so many others. Many directories of a tree have no files. */
const DIRECTORIES_PER_USE = 4;
/** Extra directories to request after each miss. They cost less than another commit and grant. */
export const DIRECTORIES_PER_MISS = 12;
/** Requests lead the program by at most so many directories. */
const DIRECTORIES_AHEAD_MAX = 2 * DELEGATIONS_WANTED_MAX;
/** A request for fewer directories waits for more, unless the program is so close to the first. */
const DIRECTORIES_PER_REQUEST_MIN = 24;
/** Entries of a directory whose hard links are looked at. The others mostly have the same homes. */
const LINKED_ENTRIES_MAX = 8;
/** After so many setbacks in a row, another client works in the same directories. */
const SETBACKS_MAX = 2;

export interface Delegations {
  holds(directory: number): boolean;
  /** Asks for the directories that follow `from`. The grant comes later, or not at all. */
  wantTree(from: number, directories: number[]): void;
  /** Further directories to give back with recalled ones. */
  yieldedWith: (recalled: readonly number[]) => readonly number[];
}

export interface ChangedTreesComponents {
  readonly cache: MetaCache;
  readonly nowMs: () => number;
  readonly directories: TreeOrder;
  readonly delegations: Delegations;
  /** Lists the directories that follow `from`. Only listed ones tell of their subdirectories. */
  readonly listAfter: (from: Attr, top: number, isMiss: boolean) => void;
}

/**
 * Leads programs that change a whole tree, such as `rm -r`, `chown -R`, `rsync` and `mv *`. It
 * asks for the directories that follow in the cached tree, before the program gets there. Each
 * would otherwise cost a commit and a grant. A wrong guess costs time, and never correctness.
 */
export class ChangedTrees {
  readonly #c: ChangedTreesComponents;
  readonly #guesses: Guesses;
  readonly #changes: Traversal;
  /** Directories that the run may still ask for. */
  #earned = 0;
  /** Whether it has removed a name of a file that has names in several directories. */
  #hasLinks = false;
  /** Number of consecutive setbacks: misses after a recall, in directories changed before. */
  #setbacks = 0;
  /** The recalls of the cache at the last miss. */
  #recalls = 0;

  constructor(components: ChangedTreesComponents) {
    this.#c = components;
    this.#changes = new Traversal(components, RUN_PAUSE_MS);
    this.#guesses = new Guesses(components);
    components.delegations.yieldedWith = (recalled) => this.#guesses.recalled(recalled);
  }

  /** A program is about to commit `op`. */
  changing(op: Op): void {
    this.#reach(this.#placeOf(op), op, 'tree');
    this.#reach(this.#subdirectoryOf(op), op, 'siblings');
  }

  #reach(place: number, op: Op, guess: 'tree' | 'siblings'): void {
    const { cache, delegations, directories, listAfter } = this.#c;
    const isMiss = this.#guesses.askedMs(place) === undefined;
    if (isMiss && (place === 0 || delegations.holds(place))) return;
    // A directory has many changes of its entries, but is itself renamed or removed only once.
    const isTree = guess === 'tree';
    if (isMiss && isTree && this.#changes.isRecent(place)) return;
    this.#earned += this.#guesses.reach(place);
    const directory = isTree ? cache.attr(place) : cache.newestAttr(place);
    if (directory === undefined) return;
    if (isMiss && isTree) this.#missed(place);
    const { previous, top } = this.#changes.use(place, op.body?.$case);
    if (previous === undefined) this.#begin();
    this.#hasLinks ||= this.#removesLink(op);
    const earned = isMiss ? DIRECTORIES_PER_MISS : DIRECTORIES_PER_USE;
    this.#earned = Math.min(this.#earned + earned, DELEGATIONS_WANTED_MAX);
    if (top === undefined || this.#setbacks >= SETBACKS_MAX) return;
    directories.reach(directory, top);
    if (isTree) {
      this.#ask(directory, this.#following(directory, top));
      listAfter(directory, this.shareOf(place, top), isMiss);
    } else this.#ask(directory, this.#siblings(directory), isMiss ? DIRECTORIES_PER_MISS : this.#earned);
  }

  /**
   * The part of `top` that may be guessed from `directory`. Clients that change one tree together
   * divide the subdirectories of its top. So beside a rival, it is only the present one of these.
   */
  shareOf(directory: number, top: number): number {
    if (!this.#guesses.hasRival) return top;
    const path = this.#changes.pathOf(directory);
    return path[path.indexOf(top) - 1] ?? top;
  }

  #missed(directory: number): void {
    const { recalls } = this.#c.cache;
    const isSetback = recalls !== this.#recalls && this.#changes.wasUsed(directory);
    this.#setbacks = isSetback ? this.#setbacks + 1 : 0;
    this.#recalls = recalls;
  }

  #begin(): void {
    this.#setbacks = 0;
    this.#earned = 0;
    this.#hasLinks = false;
    this.#guesses.clear();
  }

  /** The directory that the program has reached. 0: it is not known. */
  #placeOf(op: Op): number {
    const { body } = op;
    const operation = body && operationOf(body);
    if (body === undefined || operation === undefined || operation.subject === 'locks') return 0;
    // `cp -l` walks through the originals, and makes the directories of the links.
    if (operation.subject === 'names' && body.$case !== 'link') return entriesNamedBy(op)[0]?.parent ?? 0;
    const ino = body.$case === 'link' ? body.value.ino : (operation.changes(body.value)[0] ?? 0);
    const attr = this.#c.cache.newestAttr(ino);
    return attr === undefined ? 0 : coveringDirectory(attr);
  }

  /** The directory that `op` renames or removes, whose delegation it needs too. 0: none. */
  #subdirectoryOf(op: Op): number {
    if (op.body?.$case !== 'rename' && op.body?.$case !== 'removeDir') return 0;
    const { parent, name } = entriesNamedBy(op)[0]!;
    const entry = this.#c.cache.entry(parent, name);
    return entry?.type === S_IFDIR ? entry.ino : 0;
  }

  #removesLink({ body }: Op): boolean {
    const { cache } = this.#c;
    const entry = body?.$case === 'unlink' ? cache.entry(body.value.parent, body.value.name) : undefined;
    return !!entry && cache.attr(entry.ino)?.parent === 0;
  }

  #ask(from: Attr, following: Iterable<number>, countMax = this.#earned): void {
    const { delegations } = this.#c;
    const nowMs = this.#c.nowMs();
    const wanted = new Set<number>();
    let [passed, isClose] = [0, false];
    for (const ino of following) {
      if (++passed > DIRECTORIES_AHEAD_MAX || wanted.size >= countMax) break;
      const askedMs = this.#guesses.askedMs(ino) ?? Number.NEGATIVE_INFINITY;
      if (nowMs - askedMs < RUN_PAUSE_MS || delegations.holds(ino)) continue;
      wanted.add(ino);
      isClose ||= passed <= DIRECTORIES_PER_REQUEST_MIN;
    }
    if (!isClose && wanted.size < DIRECTORIES_PER_REQUEST_MIN) return;
    this.#earned -= wanted.size;
    for (const ino of wanted) if (ino !== from.ino) this.#guesses.add(ino, nowMs);
    delegations.wantTree(from.ino, [...wanted]);
  }

  /** `mv *` and `rmdir *` need nothing below the directories that they name. */
  *#siblings(from: Attr): Generator<number, void> {
    for (const { ino, parent } of this.#c.directories.after(from, undefined)) {
      if (parent === from.parent && !this.#c.delegations.holds(ino)) yield ino;
    }
  }

  /** `rm -r` and `chown -R` change a directory after its entries. So those above come too. */
  *#following(from: Attr, top: number): Generator<number, void> {
    if (this.#hasLinks) yield* this.#homesIn(from);
    const path = this.#changes.pathOf(from.ino);
    yield* path.slice(0, Math.max(1, path.indexOf(top)));
    for (const directory of this.#c.directories.after(from, this.shareOf(from.ino, top))) {
      if (this.#changes.isRecent(directory.ino)) continue;
      yield directory.ino;
      if (this.#hasLinks) yield* this.#homesIn(directory);
    }
  }

  /** The homes that files of the directory have before and after they lose their names in it. */
  #homesIn({ ino }: Attr): Set<number> {
    const { cache } = this.#c;
    const homes = new Set<number>();
    for (const entry of cache.page(ino, EMPTY_BYTES, LINKED_ENTRIES_MAX, false)?.entries ?? []) {
      const file = cache.attr(entry.ino);
      if (file === undefined || isDirectory(file) || file.parent !== 0) continue;
      for (const names of [file.names, withHome(file, withoutName(file, ino))]) {
        if (names?.home !== undefined && names.home !== ino) homes.add(names.home);
      }
    }
    return homes;
  }
}
