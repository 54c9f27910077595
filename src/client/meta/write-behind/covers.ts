import type { Delegation } from '../../../gen/ringfs/v1/namespace.ts';
import { MOVED_IN_FILES_MAX } from '../../limits.ts';

/** With so many covers, a client gives their delegations back. Each takes about 100 bytes. */
export const COVERS_MAX = 131_072;

/**
 * Covers that end together. Each delegation has a group. A move or a link can make an inode
 * reachable through a second delegation, so it joins their groups.
 */
export class CoverGroup {
  /** Another group that stands for this one. */
  #joined: CoverGroup | undefined;
  #ended = false;

  get ended(): boolean {
    return this.#top().#ended;
  }

  end(): void {
    this.#top().#ended = true;
  }

  join(other: CoverGroup): void {
    const [mine, theirs] = [this.#top(), other.#top()];
    if (mine !== theirs) theirs.#joined = mine;
  }

  endsWith(other: CoverGroup): boolean {
    return this.#top() === other.#top();
  }

  #top(): CoverGroup {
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
export class Cover {
  /** The delegation under which the directory was created. */
  readonly root: Delegation;
  readonly group: CoverGroup;
  /** Files with a name in the directory that other clients may reach in another way. */
  #exposed: Set<number> | undefined;

  constructor(root: Delegation, group: CoverGroup) {
    this.root = root;
    this.group = group;
  }

  expose(file: number): void {
    this.#exposed ??= new Set();
    if (this.#exposed.size < MOVED_IN_FILES_MAX) this.#exposed.add(file);
  }

  /** Whether the cover extends to this file of the directory. */
  includes(file: number): boolean {
    const exposed = this.#exposed;
    return exposed === undefined || (exposed.size < MOVED_IN_FILES_MAX && !exposed.has(file));
  }
}
