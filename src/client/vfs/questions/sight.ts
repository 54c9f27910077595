import { asFsError, FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { type Instant, isBefore } from '../../../base/instant.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import { X_OK } from '../../../core/access/permission.ts';
import { sessionOf } from '../../../core/namespace/history/snapshots.ts';
import type { Attr, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import { NoSuchSnapshot, type PastService, type SnapshotService } from '../../../ports/snapshots.ts';
import { admits, allows, type Reader } from '../past/admission.ts';
import { isUnused } from '../past/past-attributes.ts';

/** Views whose metadata one question keeps. Events of one moment mostly come together. */
const VIEWS_MAX = 8;

export type Names = readonly Uint8Array[];

export interface SightComponents {
  readonly present: MetaService;
  readonly snapshots: SnapshotService;
  /** The name of `.snapshots`. Undefined: no entry hides the past of its directory. */
  readonly listName: Uint8Array | undefined;
  /** As in Visitor. */
  readonly added?: Instant | undefined;
  /** Of the mount, with its number in the past. */
  readonly root: () => Promise<Ino>;
  readonly user: Reader;
  readonly signal: AbortSignal | undefined;
}

/** A path as the user finds it in `.snapshots`. */
export interface View {
  readonly snapshot: Snapshot;
  /** So many names lead to the directory whose `.snapshots` is entered. */
  readonly depth: number;
  /** That directory in the past. */
  readonly top: Ino;
  readonly tree: PastService;
  /** Undefined: the path led nowhere. `gap`: that version was not kept. */
  readonly found: Attr | 'gap' | undefined;
}

export const denied = (): FsError => new FsError('EACCES');

/**
 * The directories that a path passes now, from `anchor` on. Throws EACCES at one that the user may
 * not search, so the error does not depend on what is behind it.
 */
export async function directoriesOn(
  { present, user, signal }: Pick<SightComponents, 'present' | 'user' | 'signal'>,
  anchor: Attr,
  names: Names,
): Promise<Attr[]> {
  if (!isDirectory(anchor)) throw new FsError('ENOTDIR');
  const directories = [anchor];
  for (const name of names) {
    const directory = directories.at(-1)!;
    if (!(await allows(present, user, directory, X_OK, signal))) throw denied();
    const attr = await present.lookup(directory.ino as Ino, name, signal);
    if (attr === undefined || !isDirectory(attr)) break;
    directories.push(attr);
  }
  return directories;
}

/**
 * What one user would see of the past of one path in `.snapshots`, for one question. Every method
 * throws FsError.
 */
export class Sight {
  readonly #c: SightComponents;
  readonly #names: Names;
  /** The directories on the path whose `.snapshots` the user can enter, by their depth. */
  readonly #entrances: ReadonlyMap<number, Ino>;
  readonly #views = new LruMap<string, View | FsError>(VIEWS_MAX);

  private constructor(components: SightComponents, names: Names, entrances: ReadonlyMap<number, Ino>) {
    this.#c = components;
    this.#names = names;
    this.#entrances = entrances;
  }

  /** Throws EACCES unless the user has the bits in `wanted` for a directory at the path. */
  static async of(c: SightComponents, anchor: Attr, names: Names, wanted = 0): Promise<Sight> {
    const { present, user, listName, signal } = c;
    const directories = await directoriesOn(c, anchor, names);
    const last = directories[names.length];
    if (last !== undefined && !(await allows(present, user, last, wanted, signal))) throw denied();
    const entrances = new Map<number, Ino>();
    for (const [depth, attr] of directories.entries()) {
      if (isUnused(attr) || !(await allows(present, user, attr, X_OK, signal))) continue;
      const real = listName && (await present.lookup(attr.ino as Ino, listName, signal));
      if (real === undefined) entrances.set(depth, attr.ino as Ino);
    }
    return new Sight(c, names, entrances);
  }

  /** The path in the snapshots that admit the user, in the order of their names. */
  async *snapshots(after = ''): AsyncGenerator<View, void> {
    const names = new Set<string>();
    for (const ino of this.#entrances.values()) {
      for (const { name } of (await this.#c.snapshots.pastOf(ino, this.#c.signal)).snapshots) names.add(name);
    }
    for (const name of [...names].filter((each) => each > after).sort()) {
      const view = await this.at(name);
      if (!(view instanceof FsError)) yield view;
    }
  }

  /** Like `at`, but it throws the error. */
  async enter(when: string): Promise<View> {
    const view = await this.at(when);
    if (view instanceof FsError) throw view;
    return view;
  }

  /**
   * The path in a snapshot or at a time, through the highest entrance that admits the user. The
   * result is EACCES if none does, and ENOENT if none has that past.
   */
  async at(when: string): Promise<View | FsError> {
    const view = this.#views.get(when) ?? (await this.#find(when));
    this.#views.set(when, view);
    return view;
  }

  /** Whether the user has the bits of access(2) in `wanted` for an inode of a view. */
  async may({ tree, top }: Pick<View, 'tree' | 'top'>, attr: Attr, wanted: number): Promise<boolean> {
    const { user, root, signal } = this.#c;
    const inode = { tree, ino: attr.ino as Ino, root: attr.ino === top ? root : undefined };
    return (await allows(tree, user, attr, wanted, signal)) && (await admits(inode, user, signal));
  }

  /** An entry of a directory of a view. The caller has checked the right to search it. */
  entry(tree: PastService, directory: Attr, name: Uint8Array): Promise<View['found']> {
    return tree
      .lookup(directory.ino as Ino, name, this.#c.signal)
      .catch((error: unknown) => unless('ENODATA')(error) ?? 'gap');
  }

  async #find(when: string): Promise<View | FsError> {
    let failure: FsError | undefined;
    for (const [depth, ino] of this.#entrances) {
      const view = await this.#through(when, depth, ino).catch((thrown: unknown) => {
        const error = asFsError(thrown);
        if (error.code === 'ESTALE') return new FsError('ENOENT', `${when} is no longer kept`);
        if (error.code === 'EACCES' || error.code === 'ENOENT') return error;
        throw error;
      });
      if (view !== undefined && !(view instanceof FsError)) return view;
      failure ??= view;
    }
    return failure ?? new NoSuchSnapshot(`there is no snapshot ${when}`);
  }

  /** Undefined: no snapshot of this name has the directory. */
  async #through(name: string, depth: number, ino: Ino): Promise<View | undefined> {
    const { snapshots, added, signal } = this.#c;
    const [snapshot] = await snapshots.list({ name, ino, byPath: true }, signal);
    if (snapshot === undefined || sessionOf(snapshot) !== undefined) return undefined;
    if (added !== undefined && isBefore(snapshot.time!, added)) return undefined;
    const top = (snapshot.predecessor as Ino | undefined) ?? snapshots.numberOf(ino);
    const tree = snapshots.open(snapshot);
    const closed = (): FsError =>
      new FsError('EACCES', `permission denied at ${snapshot.name}, or the rights have changed since`);
    let found: View['found'] = await tree.getattr(top, signal);
    if (!(await this.may({ tree, top }, found, 0))) throw closed();
    for (const below of this.#names.slice(depth)) {
      const directory: Attr | undefined = typeof found === 'object' && isDirectory(found) ? found : undefined;
      if (directory !== undefined && !(await this.may({ tree, top }, directory, X_OK))) throw closed();
      found = directory && (await this.entry(tree, directory, below));
    }
    return { snapshot, depth, top, tree, found };
  }
}
