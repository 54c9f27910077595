import { ROOT_INO } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import type { Attr, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import { covers } from '../history/lifetime.ts';
import { inodeKey } from '../keys.ts';
import { directoriesOf, hasUnlistedNames } from '../names.ts';
import { NameIndex, pathOfNames } from '../paths/names.ts';
import { lastVersionOf } from '../paths/places.ts';
import { ATTR } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { END, type Period, valuesOf } from '../versions/path-spans.ts';

/** Beyond this number, directories stand for the paths below them. */
const PATHS_MAX = 100;

/** Collects the paths outside a purged one at which its versions can be read. */
export class OtherPaths {
  readonly #source: RowSource;
  readonly #purged: string;
  readonly #snapshots: readonly Snapshot[];
  readonly #names: NameIndex;
  /** All parents that each directory has had. */
  readonly #parents = new Map<number, ReadonlySet<number>>();
  #paths = new Set<string>();
  /** Longer paths are cut to this number of names. */
  #depth = Number.POSITIVE_INFINITY;

  constructor(source: RowSource, purged: string, snapshots: readonly Snapshot[]) {
    this.#source = source;
    this.#purged = purged;
    this.#snapshots = snapshots;
    this.#names = new NameIndex(source);
  }

  /** None is left out. One with a slash at its end stands for paths below it. */
  get paths(): string[] {
    return [...this.#paths].sort();
  }

  async add(version: Attr, lifetime: Period): Promise<void> {
    if (hasUnlistedNames(version)) this.#note('/');
    const parents = directoriesOf(version).map(({ ino }) => ino);
    for (const path of await this.#pathsOf(version.ino, parents, lifetime, 0)) {
      if (!`${path}/`.startsWith(`${this.#purged}/`)) this.#note(path);
    }
  }

  /** A path by which a purge finds the last version of a file. */
  async lastPathOf(ino: number): Promise<string | undefined> {
    const last = await lastVersionOf(this.#source, ino);
    if (last === undefined) return undefined;
    const parents = directoriesOf(last.attr).map((directory) => directory.ino);
    const [path] = await this.#pathsOf(ino, parents, last, 0);
    return path;
  }

  #note(path: string): void {
    this.#paths.add(shortened(path, this.#depth));
    while (this.#paths.size > PATHS_MAX) {
      const paths = [...this.#paths];
      this.#depth = Math.min(this.#depth, Math.max(...paths.map((each) => each.split('/').length))) - 1;
      this.#paths = new Set(paths.map((each) => shortened(each, this.#depth)));
    }
  }

  async #pathsOf(
    ino: number,
    parents: Iterable<number>,
    period: Period,
    depth: number,
  ): Promise<Set<string>> {
    if (ino === ROOT_INO || depth === DIRECTORY_WALK_MAX) return new Set(['']);
    // A snapshot keeps no directory above its own.
    const paths = new Set(
      this.#snapshots
        .filter(({ root, moment }) => root === ino && covers(period, moment))
        .map(({ path }) => path),
    );
    for (const parent of parents) {
      for (const { name, born, died } of await this.#names.all(parent, ino)) {
        const common = { born: Math.max(born, period.born), died: Math.min(died, period.died) };
        if (common.born >= common.died) continue;
        for (const above of await this.#pathsOf(parent, await this.#parentsOf(parent), common, depth + 1)) {
          paths.add(above + pathOfNames([name]));
        }
      }
    }
    return paths;
  }

  async #parentsOf(directory: number): Promise<Iterable<number>> {
    const known = directory === ROOT_INO ? [] : this.#parents.get(directory);
    if (known !== undefined) return known;
    const parents = new Set<number>();
    for await (const { value } of valuesOf(this.#source, inodeKey(directory), { born: 0, died: END })) {
      parents.add(ATTR.decode(value).parent);
    }
    this.#parents.set(directory, parents);
    return parents;
  }
}

function shortened(path: string, depth: number): string {
  const parts = path.split('/');
  return parts.length > depth + 1 ? `${parts.slice(0, depth + 1).join('/')}/` : path;
}
