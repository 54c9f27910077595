import { isDirectory } from '../../../src/base/posix.ts';
import type { ChangedInode } from '../../../src/core/namespace/types.ts';
import type { Applied } from '../../../src/server/meta/replica.ts';
import { Violation } from '../harness/world.ts';
import type { SimWorld } from './world.ts';

interface Grant {
  readonly session: number;
  ended: boolean;
}

/**
 * A batch may change a directory only if its session holds the delegation of this directory, or one
 * under which it has made the directory. No command may change a file that another session holds.
 */
export class DelegationCheck {
  readonly #world: SimWorld;
  /** The last grant of each directory and file. */
  readonly #grants = new Map<number, Grant>();
  /** For each directory that a batch has made: the grants of its parent at that time. */
  readonly #covers = new Map<number, readonly Grant[]>();
  /** The present parent of each directory that has changed, and those that have changed it. */
  readonly #parents = new Map<number, number>();
  readonly #moved = new Set<number>();
  /** Directories that have lost their covers by a move. Those made in them have the same covers. */
  readonly #cut = new Set<number>();

  constructor(world: SimWorld) {
    this.#world = world;
  }

  /** Must be called once for each entry, in the order of the log. */
  applied(index: number, outcome: Applied['outcome']): void {
    const { session, duplicate, result, changes, givenBack = [], granted } = outcome;
    if (duplicate) return;
    const inodes = result.body?.$case === 'batch' ? (changes?.inodes ?? []) : [];
    const directories = inodes.filter(({ attr }) => isDirectory(attr));
    const made = directories.filter(({ previousVersion }) => previousVersion === 0);
    const parents = new Map(made.map(({ attr }) => [attr.ino, attr.parent]));
    for (const ino of parents.keys()) this.#covers.set(ino, this.#grantsOver(ino, parents));
    for (const { attr } of directories) {
      if (this.#grantsOver(attr.ino, parents).some((grant) => grant.session === session)) continue;
      const message = `batch ${index} of session ${session} changed directory ${attr.ino} without a delegation`;
      this.#world.fail(new Violation('delegation', message));
    }
    for (const { attr } of changes?.inodes ?? []) {
      const grant = isDirectory(attr) ? undefined : this.#grants.get(attr.ino);
      if (grant === undefined || grant.ended || grant.session === session) continue;
      const message = `entry ${index} of session ${session} changed file ${attr.ino} of session ${grant.session}`;
      this.#world.fail(new Violation('delegation', message));
    }
    for (const { attr } of changes?.inodes ?? []) {
      if (this.#covers.get(attr.ino)?.some((cover) => !cover.ended && cover.session !== session) !== true) {
        continue;
      }
      const message = `entry ${index} of session ${session} changed directory ${attr.ino} under another's cover`;
      this.#world.fail(new Violation('delegation', message));
    }
    this.#follow(changes?.inodes ?? [], givenBack);
    for (const ino of givenBack) {
      const grant = this.#grants.get(ino);
      if (grant !== undefined) grant.ended = true;
    }
    for (const { ino } of granted ? [...granted.delegations, ...granted.files] : []) {
      this.#grants.set(ino, { session: granted!.session, ended: false });
    }
  }

  /** A cover that has moved lasts only while its new place is delegated. */
  #follow(inodes: readonly ChangedInode[], givenBack: readonly number[]): void {
    for (const { attr } of inodes.filter((inode) => isDirectory(inode.attr))) {
      if ((this.#parents.get(attr.ino) ?? attr.parent) !== attr.parent) this.#moved.add(attr.ino);
      this.#parents.set(attr.ino, attr.parent);
    }
    const isCovered = (ino: number): boolean => this.#covers.get(ino)?.some(({ ended }) => !ended) === true;
    const isHeld = (ino: number): boolean =>
      this.#grants.get(ino)?.ended === false && !givenBack.includes(ino);
    const isCut = (ino: number, hasMoved: boolean): boolean => {
      if (!isCovered(ino)) return false;
      const [parent, moved] = [this.#parents.get(ino)!, hasMoved || this.#moved.has(ino)];
      if (isHeld(parent)) return false;
      return isCovered(parent) ? isCut(parent, moved) : moved || this.#cut.has(parent);
    };
    if (givenBack.length === 0 && inodes.length === 0) return;
    for (const ino of [...this.#covers.keys()].filter((each) => isCut(each, false))) {
      this.#covers.delete(ino);
      this.#cut.add(ino);
    }
  }

  /** The grants that apply to a directory now. `parents` has the new directories of this batch. */
  #grantsOver(ino: number, parents: ReadonlyMap<number, number>): Grant[] {
    const parent = parents.get(ino);
    if (parent !== undefined) return this.#grantsOver(parent, parents);
    const own = this.#grants.get(ino);
    return [...(own ? [own] : []), ...(this.#covers.get(ino) ?? [])].filter(({ ended }) => !ended);
  }
}
