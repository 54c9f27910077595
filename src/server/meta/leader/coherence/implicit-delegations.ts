import { assert } from '../../../../base/assert.ts';
import { findAttrs } from '../../../../core/namespace/read.ts';
import type { RowSource } from '../../../../core/namespace/types.ts';
import type { ReservedInos } from './reserved-inos.ts';

interface Root {
  readonly holder: number;
  /** The holder has made no directory with a lower number under this delegation. */
  firstIno: number;
}

/**
 * A directory that a session makes under one of its delegations, the root, is delegated implicitly.
 * No row says so. This class infers it from inode numbers: it may name too many roots, and never
 * too few. Each query leaves out the delegations of the asking `session`.
 *
 * An implicit delegation begins only with its directory. So an existing directory that has none
 * never gets one, and that answer stays true after an await.
 */
export class ImplicitDelegations {
  readonly #rows: RowSource;
  readonly #reserved: ReservedInos;
  /** The delegated inodes, except those that are known to be files. */
  readonly #roots = new Map<number, Root>();
  /** The lowest `firstIno` of each holder. Each read needs it. Undefined after a change. */
  #lowestCache: Map<number, number> | undefined;

  constructor(rows: RowSource, reserved: ReservedInos) {
    this.#rows = rows;
    this.#reserved = reserved;
  }

  addRoot(holder: number, root: number, firstIno: number): void {
    assert(!this.#roots.has(root), 'a directory has one delegation at a time');
    this.#roots.set(root, { holder, firstIno });
    this.#lowestCache = undefined;
  }

  removeRoot(root: number): void {
    if (this.#roots.delete(root)) this.#lowestCache = undefined;
  }

  /** A directory that the holder has made under one root may now be below a younger root. */
  movedDirectory(holder: number): void {
    const lowest = this.#lowest().get(holder);
    if (lowest === undefined) return;
    for (const root of this.#roots.values()) if (root.holder === holder) root.firstIno = lowest;
  }

  /** Whether another session holds any directory. */
  hasForeignRoots(session: number): boolean {
    return this.#lowest().size > (this.#lowest().has(session) ? 1 : 0);
  }

  /** The roots under which `directory` may have been made, by its number and its ancestors. */
  async rootsOver(session: number, directory: number): Promise<number[]> {
    const roots: number[] = [];
    const passed = new Set([0]);
    // Each directory on the way up to the root is delegated implicitly too.
    for (let at = directory; !passed.has(at) && this.hasPossibleRoots(session, at); ) {
      passed.add(at);
      const [attr] = await findAttrs(this.#rows, [at]);
      // The roots are checked after the read, because the rows may show a move that adds to them.
      if (attr === undefined || attr.nlink === 0) {
        // The holder has removed a directory meanwhile, so the ancestors are not known.
        return [...roots, ...this.possibleRoots(session, directory)];
      }
      const isBelowRoot = (ino: number): boolean => this.#isPossibleRoot(session, attr.parent, ino);
      if (isBelowRoot(directory) && isBelowRoot(at)) roots.push(attr.parent);
      at = attr.parent;
    }
    return roots;
  }

  /** The roots under which `directory` may have been made, by its number alone. */
  possibleRoots(session: number, directory: number): number[] {
    return [...this.#roots.keys()].filter((root) => this.#isPossibleRoot(session, root, directory));
  }

  /** Whether there are `possibleRoots`, without a pass through all roots. */
  hasPossibleRoots(session: number, directory: number): boolean {
    for (const [holder, firstIno] of this.#lowest()) {
      if (holder !== session && this.#mayHaveMade({ holder, firstIno }, directory)) return true;
    }
    return false;
  }

  /**
   * The session that may have made the inode without having sent it yet. Another client can know
   * the number of such an inode from a file handle.
   */
  possibleCreator(session: number, ino: number): number | undefined {
    for (const holder of this.#lowest().keys()) {
      if (holder !== session && this.#reserved.includes(holder, ino)) return holder;
    }
    return undefined;
  }

  /** The roots of the `possibleCreator`. */
  rootsOfCreator(session: number, ino: number): number[] {
    const creator = this.possibleCreator(session, ino);
    return [...this.#roots].flatMap(([root, { holder }]) => (holder === creator ? root : []));
  }

  #isPossibleRoot(session: number, ino: number, directory: number): boolean {
    const root = this.#roots.get(ino);
    return root !== undefined && root.holder !== session && this.#mayHaveMade(root, directory);
  }

  #mayHaveMade({ holder, firstIno }: Root, directory: number): boolean {
    return directory >= firstIno && this.#reserved.mayHaveIncluded(holder, directory);
  }

  #lowest(): Map<number, number> {
    if (this.#lowestCache !== undefined) return this.#lowestCache;
    const lowest = new Map<number, number>();
    for (const { holder, firstIno } of this.#roots.values()) {
      lowest.set(holder, Math.min(firstIno, lowest.get(holder) ?? firstIno));
    }
    this.#lowestCache = lowest;
    return lowest;
  }
}
