import { ROOT_INO } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import type { Attr, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import { inodeKey } from '../keys.ts';
import { ATTR } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { END, type Period, valuesOf } from '../versions/path-spans.ts';
import { directoriesAlong, NameIndex, type Names, namesOfPath, pathOfNames } from './names.ts';

/** A directory, and the path that was recorded with its setting or its snapshot. */
export type Recorded = Pick<Snapshot, 'root' | 'path'>;

/**
 * An inode as it is, with `died` END, or as it last was with a name. Undefined: it is forgotten.
 */
export async function lastVersionOf(
  source: RowSource,
  ino: number,
): Promise<(Period & { readonly attr: Attr }) | undefined> {
  for await (const { value, ...period } of valuesOf(source, inodeKey(ino), { born: 0, died: END })) {
    const attr = ATTR.decode(value);
    if (attr.nlink > 0) return { attr, ...period };
  }
  return undefined;
}

/** Finds the paths of directories, also of removed ones, for one request. */
export class Places {
  readonly #source: RowSource;
  readonly #names: NameIndex;
  readonly #recorded: ReadonlyMap<number, string>;

  /** A recorded path serves for a removed directory whose name is forgotten. */
  constructor(source: RowSource, recorded: readonly Recorded[] = []) {
    this.#source = source;
    this.#names = new NameIndex(source);
    this.#recorded = new Map(recorded.flatMap(({ root, path }) => (path === '' ? [] : [[root, path]])));
  }

  /** A removed directory has its last name, and follows the renames of the directories above it. */
  async of(directory: number): Promise<Names | undefined> {
    const below: Uint8Array[] = [];
    let fallback: Names | undefined;
    for (let ino = directory; below.length < DIRECTORY_WALK_MAX; ) {
      if (ino === ROOT_INO) return below;
      const recorded = this.#recorded.get(ino);
      if (recorded !== undefined) fallback = [...namesOfPath(recorded), ...below];
      const last = await lastVersionOf(this.#source, ino);
      if (last === undefined) break;
      const names = await this.#names[last.died === END ? 'present' : 'all'](last.attr.parent, ino);
      const [newest] = names.toSorted((a, b) => b.died - a.died);
      if (newest === undefined) break;
      below.unshift(newest.name);
      ino = last.attr.parent;
    }
    return fallback;
  }
}

/** The same settings, each with the path that its directory has now, or had last. */
export async function withPresentPaths<T extends Recorded>(
  source: RowSource,
  settings: readonly T[],
): Promise<T[]> {
  const places = new Places(source);
  const shown: T[] = [];
  for (const setting of settings) {
    // Most directories were never moved, and this check lists no directory.
    const found = await directoriesAlong(source, ROOT_INO, namesOfPath(setting.path));
    const names = found?.at(-1) === setting.root ? undefined : await places.of(setting.root);
    shown.push(names === undefined ? setting : { ...setting, path: pathOfNames(names) || '/' });
  }
  return shown;
}
