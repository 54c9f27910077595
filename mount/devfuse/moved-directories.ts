import type { Ino } from '../../src/base/ids.ts';
import { LruMap } from '../../src/base/lru-map.ts';
import type { LookupPurpose } from './lookup-purpose.ts';

/** Directories whose place in the kernel is remembered. */
const PLACES_MAX = 131_072;
/** A rename comes right after the lookups of its names, but other threads may ask in between. */
const RECENT_MAX = 32;
/** The highest numbers are those of no inode, of the present or of the past. */
const STAND_INS_MAX = 2 ** 24;
const STAND_IN_FIRST = 2 ** 53 - STAND_INS_MAX;

export interface Place {
  readonly ino: Ino;
  readonly parent: Ino;
}

type FindPurpose = (thread: number) => Promise<LookupPurpose | undefined>;

/**
 * Lets a program rename a directory that another mount has moved to another parent.
 *
 * The kernel has one dentry for a directory, and moves it when a LOOKUP finds it elsewhere. That
 * needs the rename lock of the mount. A rename between two directories holds this lock during its
 * last lookups, and would fail with ESTALE. So it gets a stand-in: a new node id for the same
 * directory. See docs/internals/kernel-names.md.
 */
export class MovedDirectories {
  /** The parent of each directory in the kernel. Null: it is in doubt. */
  readonly #parents = new LruMap<Ino, Ino | null>(PLACES_MAX);
  /** By node id, until the kernel forgets it. */
  readonly #standIns = new Map<number, Ino>();
  readonly #recent: Ino[] = [];
  #told = 0;
  #given = 0;
  #purposeOf: FindPurpose | undefined;

  /** No stand-ins are given before this call. */
  start(purposeOf: FindPurpose): void {
    this.#purposeOf = purposeOf;
  }

  /** A reply tells the kernel of a directory. True: the kernel may have it at another place. */
  told({ ino, parent }: Place): boolean {
    this.#recent[this.#told++ % RECENT_MAX] = ino;
    const known = this.#parents.get(ino);
    if (known === parent) return false;
    this.#parents.set(ino, known === undefined ? parent : null);
    return known !== undefined;
  }

  /** A program here has moved a directory. If its place was in doubt, a stand-in may have moved. */
  renamed({ ino, parent }: Place): void {
    if (this.#parents.peek(ino) !== null) this.#parents.set(ino, parent);
  }

  /** A program here moves an entry out of `parent`, and it is not known which inode that is. */
  leaving(parent: Ino): void {
    for (const ino of this.#recent) if (this.#parents.peek(ino) === parent) this.#parents.set(ino, null);
  }

  /** For the reply to a LOOKUP, after `told`. Undefined: the own node id will do. Never rejects. */
  async standInFor({ ino, parent }: Place, thread: number): Promise<number | undefined> {
    const purpose = await this.#purposeOf?.(thread);
    // A walk does not end the doubt, because another thread may hold the rename lock.
    if (purpose === 'check' || purpose === undefined) this.#parents.set(ino, parent);
    if (purpose !== 'rename') return undefined;
    const nodeId = STAND_IN_FIRST + (this.#given++ % STAND_INS_MAX);
    // The kernel tries again after ESTALE, and gets the next number.
    if (this.#standIns.has(nodeId)) return undefined;
    this.#standIns.set(nodeId, ino);
    return nodeId;
  }

  inoOf(nodeId: number): Ino {
    return (nodeId < STAND_IN_FIRST ? undefined : this.#standIns.get(nodeId)) ?? (nodeId as Ino);
  }

  /** The inode whose references a FORGET drops. A stand-in has only one. */
  forgotten(nodeId: number): Ino {
    const ino = this.inoOf(nodeId);
    if (ino !== nodeId) this.#standIns.delete(nodeId);
    return ino;
  }
}
