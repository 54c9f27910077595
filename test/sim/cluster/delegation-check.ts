import { isDirectory } from '../../../src/base/posix.ts';
import type { Applied } from '../../../src/server/meta/replica/replica.ts';
import { Violation } from '../harness/world.ts';
import type { SimWorld } from './world.ts';

interface Grant {
  readonly session: number;
  ended: boolean;
}

/** Whether a client has this session, and would answer a change of the directory by itself. */
type Claims = (session: number, directory: number) => boolean;

/**
 * A batch may change a directory only if its session holds the delegation of this directory, or one
 * under which it has made the directory. No command may change a file that another session holds.
 * None may change or delegate a directory that another session covers. A subtree-restricted session
 * gets no delegation outside its subtree.
 */
export class DelegationCheck {
  readonly #world: SimWorld;
  /** The last grant of each directory and file. */
  readonly #grants = new Map<number, Grant>();
  /** For each directory that a batch has made: the grants of its parent at that time. */
  readonly #covers = new Map<number, { readonly grants: readonly Grant[]; readonly since: number }>();
  /** For each session, the last index at which one of its delegations has ended. */
  readonly #givenBackAt = new Map<number, number>();
  readonly #claims: Claims[] = [];
  #tenant: { readonly session: () => number; readonly inside: Set<number> } | undefined;

  constructor(world: SimWorld) {
    this.#world = world;
  }

  watch(client: Claims): void {
    this.#claims.push(client);
  }

  /** A client is restricted to the empty directory `root`. No inode may move out of it. */
  restrict(session: () => number, root: number): void {
    this.#tenant = { session, inside: new Set([root]) };
  }

  #checkSubtree(index: number, { changes, granted }: Applied['outcome']): void {
    if (this.#tenant === undefined) return;
    const { session, inside } = this.#tenant;
    for (const { attr } of changes?.inodes ?? []) if (inside.has(attr.parent)) inside.add(attr.ino);
    if (granted?.session !== session()) return;
    const outside = [...granted.delegations, ...granted.files].find(({ ino }) => !inside.has(ino));
    if (outside === undefined) return;
    const message = `entry ${index} gave session ${granted.session} inode ${outside.ino} outside its subtree`;
    this.#world.fail(new Violation('delegation', message));
  }

  /** Must be called once for each entry, in the order of the log. */
  applied(index: number, outcome: Applied['outcome']): void {
    const { session, duplicate, result, changes, givenBack = [], granted } = outcome;
    if (duplicate) return;
    this.#checkSubtree(index, outcome);
    const inodes = result.body?.$case === 'batch' ? (changes?.inodes ?? []) : [];
    const directories = inodes.filter(({ attr }) => isDirectory(attr));
    const made = directories.filter(({ previousVersion }) => previousVersion === 0);
    const parents = new Map(made.map(({ attr }) => [attr.ino, attr.parent]));
    for (const ino of parents.keys()) {
      this.#covers.set(ino, { grants: this.#grantsOver(ino, parents), since: index });
    }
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
    for (const { attr } of changes?.inodes ?? []) this.#checkCover(index, session, attr.ino, 'changed');
    for (const ino of givenBack) {
      const grant = this.#grants.get(ino);
      if (grant === undefined) continue;
      grant.ended = true;
      this.#givenBackAt.set(grant.session, index);
    }
    for (const { ino } of granted ? [...granted.delegations, ...granted.files] : []) {
      this.#checkCover(index, granted!.session, ino, 'got');
      this.#grants.set(ino, { session: granted!.session, ended: false });
    }
  }

  /**
   * The end of another delegation ends a cover too if their groups are joined. The log does not
   * show all joins, so the holder is asked then. A later batch must not rely on the cover.
   */
  #checkCover(index: number, session: number, ino: number, deed: 'changed' | 'got'): void {
    const cover = this.#covers.get(ino);
    const holder = cover?.grants.find(({ ended }) => !ended)?.session;
    if (cover === undefined || holder === undefined || holder === session) return;
    this.#covers.delete(ino);
    const mayHaveEnded = (this.#givenBackAt.get(holder) ?? 0) >= cover.since;
    if (mayHaveEnded && !this.#claims.some((claims) => claims(holder, ino))) return;
    const message = `entry ${index} of session ${session} ${deed} directory ${ino} under another's cover`;
    this.#world.fail(new Violation('delegation', message));
  }

  /** The grants that apply to a directory now. `parents` has the new directories of this batch. */
  #grantsOver(ino: number, parents: ReadonlyMap<number, number>): Grant[] {
    const parent = parents.get(ino);
    if (parent !== undefined) return this.#grantsOver(parent, parents);
    const own = this.#grants.get(ino);
    return [...(own ? [own] : []), ...(this.#covers.get(ino)?.grants ?? [])].filter(({ ended }) => !ended);
  }
}
