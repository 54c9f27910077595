import { ROOT_INO } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { Attr, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import { TABLE } from '../keys.ts';
import { directoriesOf, hasUnlistedNames } from '../names.ts';
import { findAttrs } from '../read.ts';
import { GUARD } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { lifetimeOf } from './lifetime.ts';
import { SnapshotSearch } from './snapshot-search.ts';
import { View } from './view.ts';

/** A directory at a moment. */
export type Scope = Pick<Snapshot, 'moment' | 'root'>;

/** Directories whose place is remembered, for all scopes together. */
const PLACES_MAX = 65_536;
/** Their rows serve a path, which another inode may have had in a snapshot. */
const OF_PATHS: ReadonlySet<number> = new Set([TABLE.endedQuota, TABLE.restored]);

/**
 * Tells which inodes were below a directory at a moment. The past does not change, so renames need
 * no bookkeeping, and the answers can be remembered.
 *
 * A snapshot keeps the directories between its root and each of its inodes. So a walk that meets a
 * forgotten directory is outside.
 */
export class Scopes {
  readonly #source: RowSource;
  readonly #places = new LruMap<string, boolean>(PLACES_MAX);
  /** The catalog makes a new list after each change, and after a purge. */
  readonly #searches = new WeakMap<readonly Scope[], SnapshotSearch<Scope>>();

  constructor(source: RowSource) {
    this.#source = source;
  }

  /**
   * `ifUnknown` is the answer for a file whose row does not list all its directories, if none of
   * the listed ones is inside.
   */
  async has(scope: Scope, ino: number, ifUnknown: boolean): Promise<boolean> {
    const attr = await this.#attrAt(scope, ino);
    return attr !== undefined && (await this.hasInode(scope, attr, ifUnknown));
  }

  /** `has` for the attributes that the inode had at the moment. */
  async hasInode(scope: Scope, attr: Attr, ifUnknown: boolean): Promise<boolean> {
    if (attr.nlink === 0) return false;
    if (scope.root === ROOT_INO) return true;
    if (isDirectory(attr)) return await this.hasDirectory(scope, attr.ino, ifUnknown);
    for (const directory of directoriesOf(attr)) {
      if (await this.hasDirectory(scope, directory.ino, ifUnknown)) return true;
    }
    return ifUnknown && hasUnlistedNames(attr);
  }

  /**
   * Whether one of the snapshots needs a row of the past. They must be listed after it was read.
   */
  async need(snapshots: readonly Scope[], key: Uint8Array, value: Uint8Array): Promise<boolean> {
    const lifetime = lifetimeOf(key, value);
    // The guard of a directory also closes the snapshots of what is below it.
    const isForAll = key[0] === TABLE.guard ? GUARD.decode(value).directory : OF_PATHS.has(key[0]!);
    const search = this.#searches.get(snapshots) ?? new SnapshotSearch(this.#source, snapshots);
    this.#searches.set(snapshots, search);
    return isForAll ? search.covers(lifetime) : (await search.find(lifetime, true)) !== undefined;
  }

  async #attrAt({ moment }: Scope, ino: number): Promise<Attr | undefined> {
    return (await findAttrs(new View(this.#source, moment), [ino]))[0];
  }

  /** `has` for a directory that is known to have existed at the moment. */
  async hasDirectory(scope: Scope, directory: number, ifUnknown: boolean): Promise<boolean> {
    const walked: string[] = [];
    let isInside: boolean | undefined;
    for (let ino = directory; isInside === undefined; ) {
      if (walked.length === DIRECTORY_WALK_MAX) return ifUnknown;
      const place = `${scope.moment}/${scope.root}/${ino}`;
      walked.push(place);
      isInside = ino === scope.root || this.#places.get(place);
      if (isInside !== undefined) break;
      const parent = (await this.#attrAt(scope, ino))?.parent ?? ino;
      if (parent === ino) isInside = false;
      ino = parent;
    }
    for (const place of walked) this.#places.set(place, isInside);
    return isInside;
  }
}
