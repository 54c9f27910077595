import { assert } from '../../../../base/assert.ts';
import type { Delegation } from '../../../../gen/ringfs/v1/namespace.ts';
import { MOVED_IN_FILES_MAX } from '../../../limits.ts';

/** At this number of implicit delegations, a client returns their roots. Each takes 100 bytes. */
export const IMPLICIT_DELEGATIONS_MAX = 131_072;

/**
 * Implicit delegations that end together. Each explicit delegation has a group. A move or a link
 * can make an inode reachable through a second delegation, so it joins their groups.
 */
export class ImplicitGroup {
  /** The parent of this group in a union-find forest. */
  #joined: ImplicitGroup | undefined;
  #ended = false;

  get ended(): boolean {
    return this.#top().#ended;
  }

  end(): void {
    this.#top().#ended = true;
  }

  join(other: ImplicitGroup): void {
    const [mine, theirs] = [this.#top(), other.#top()];
    assert(!mine.#ended && !theirs.#ended, 'a group that has ended is never joined');
    if (mine !== theirs) theirs.#joined = mine;
  }

  endsWith(other: ImplicitGroup): boolean {
    return this.#top() === other.#top();
  }

  #top(): ImplicitGroup {
    let top = this.#joined ?? this;
    while (top.#joined !== undefined) top = top.#joined;
    if (top !== this) this.#joined = top;
    return top;
  }
}

/**
 * The right to change a directory that this client has created under a delegation. The cluster has
 * no row for it. It lasts while every path to the directory passes a delegation of its group.
 */
export class ImplicitDelegation {
  /** The explicit delegation under which the directory was created. */
  readonly root: Delegation;
  readonly group: ImplicitGroup;
  /** Files with a name in the directory that other clients may reach in another way. */
  #exposed: Set<number> | undefined;

  constructor(root: Delegation, group: ImplicitGroup) {
    assert(!group.ended, 'an implicit delegation begins in a live group');
    this.root = root;
    this.group = group;
  }

  expose(file: number): void {
    this.#exposed ??= new Set();
    if (this.#exposed.size < MOVED_IN_FILES_MAX) this.#exposed.add(file);
  }

  /** Whether the delegation extends to this file of the directory. */
  includes(file: number): boolean {
    const exposed = this.#exposed;
    return exposed === undefined || (exposed.size < MOVED_IN_FILES_MAX && !exposed.has(file));
  }
}
