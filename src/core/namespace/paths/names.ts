import { EMPTY_BYTES, equalBytes } from '../../../base/bytes.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { S_IFDIR } from '../../../base/posix.ts';
import { diedOfCopyKey, liveKeyOf, pastBound } from '../history/keys.ts';
import { readRow } from '../history/read.ts';
import { dentryKey, dentryRange, nameOfKey } from '../keys.ts';
import { DENTRY } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { END, type Period } from '../versions/path-spans.ts';

/** The names of a path, from the outside in. */
export type Names = readonly Uint8Array[];

export const namesOfPath = (path: string): Names =>
  path.split('/').flatMap((name) => (name === '' ? [] : [new TextEncoder().encode(name)]));

/** For people. Empty if there are no names. */
export const pathOfNames = (names: Names): string => new TextDecoder().decode(bytesOfNames(names));

/** The rest of `names` after `top`. Undefined if they do not begin with it. */
export const namesBelow = (top: Names, names: Names): Names | undefined =>
  top.length <= names.length && top.every((name, at) => equalBytes(name, names[at]!))
    ? names.slice(top.length)
    : undefined;

/** `top`, and the directory for each name. Undefined if the names lead to no directory. */
export async function directoriesAlong(
  source: RowSource,
  top: number,
  names: Names,
): Promise<number[] | undefined> {
  const inos = [top];
  for (const name of names) {
    const entry = await readRow(source, dentryKey(inos.at(-1)!, name), DENTRY);
    if (entry?.type !== S_IFDIR) return undefined;
    inos.push(entry.ino);
  }
  return inos;
}

/** An inode has had this name in a directory. */
interface HeldName extends Period {
  readonly name: Uint8Array;
}

type Listing = ReadonlyMap<number, readonly HeldName[]>;

/** Inodes whose names are remembered. */
const INODES_MAX = 200_000;

/**
 * Finds the names of inodes. No row leads from an inode to its name, so a directory is listed at
 * its first use. The answers stay right for all moments before the index was made.
 */
export class NameIndex {
  readonly #source: RowSource;
  // A huge directory must fit beside its ancestors, or each of its files would list it again.
  readonly #listings = new LruMap<string, Listing>(INODES_MAX, ({ size }) =>
    Math.min(1 + size, INODES_MAX / 3),
  );

  constructor(source: RowSource) {
    this.#source = source;
  }

  async present(parent: number, ino: number): Promise<readonly HeldName[]> {
    return (await this.#listing(parent, false)).get(ino) ?? [];
  }

  /** With the names of the past. */
  async all(parent: number, ino: number): Promise<readonly HeldName[]> {
    return (await this.#listing(parent, true)).get(ino) ?? [];
  }

  /** Live rows come first, as in a View. */
  async #listing(parent: number, withPast: boolean): Promise<Listing> {
    const known = this.#listings.get(`${parent}/${withPast}`);
    if (known !== undefined) return known;
    const listing = new Map<number, HeldName[]>();
    const live = dentryRange(parent, EMPTY_BYTES);
    for (const range of withPast ? [live, { gte: pastBound(live.gte), lt: pastBound(live.lt) }] : [live]) {
      for await (const [key, value] of this.#source.scan(range)) {
        const { ino, born = 0 } = DENTRY.decode(value);
        const [liveKey, died] = range === live ? [key, END] : [liveKeyOf(key), diedOfCopyKey(key)];
        const names = listing.get(ino) ?? [];
        names.push({ name: nameOfKey(liveKey), born, died });
        listing.set(ino, names);
      }
    }
    this.#listings.set(`${parent}/${withPast}`, listing);
    return listing;
  }
}
