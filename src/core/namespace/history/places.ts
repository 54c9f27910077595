import { firstIndexWhere } from '../../../base/bisect.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { inodeKey } from '../keys.ts';
import { directoriesOf, hasUnlistedNames } from '../names.ts';
import { ATTR } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { View } from './view.ts';

/** Stays that are remembered, for all inodes together. */
const STAYS_MAX = 65_536;

/** Where an inode was. */
export interface Place {
  readonly hasName: boolean;
  readonly isDirectory: boolean;
  /** The directories that had a name of it. The root has none. */
  readonly above: readonly number[];
  /** A file had names in more directories. */
  readonly hasUnlistedNames: boolean;
}

/** An inode was in one place at the moments with the positions [from, to). */
interface Stay {
  readonly from: number;
  readonly to: number;
  /** Undefined: it did not exist, or these versions are forgotten. */
  readonly place: Place | undefined;
}

/**
 * The places of inodes at some moments. A busy directory has a version for each moment, and seldom
 * moves. So versions with one place are joined, and the next question about them costs one step.
 */
export class Places {
  readonly #source: RowSource;
  readonly #moments: readonly number[];
  /** Those of an inode are sorted, and do not overlap. */
  readonly #stays = new LruMap<number, Stay[]>(STAYS_MAX, ({ length }) => length);

  /** The moments are sorted. They have passed, so their rows do not change. */
  constructor(source: RowSource, moments: readonly number[]) {
    this.#source = source;
    this.#moments = moments;
  }

  /** The place at the moment with the position `at`. It holds at least up to the position `to`. */
  async stayOf(ino: number, at: number): Promise<Stay> {
    const stays = this.#stays.get(ino) ?? [];
    const known = stays[firstIndexWhere(stays, ({ to }) => to > at)];
    if (known !== undefined && known.from <= at) return known;
    const { value, until } = await new View(this.#source, this.#moments[at]!).lasting(inodeKey(ino));
    const to = firstIndexWhere(this.#moments, (moment) => moment > until);
    const stay = { from: at, to, place: value && placeOf(ATTR.decode(value)) };
    this.#remember(ino, stay);
    return stay;
  }

  /** A known stay that overlaps the new one, or that continues it, becomes a part of it or goes. */
  #remember(ino: number, stay: Stay): void {
    const stays = this.#stays.get(ino) ?? [];
    const joins = (other: Stay): boolean => isSame(other.place, stay.place);
    const first = firstIndexWhere(
      stays,
      (other) => other.to > stay.from || (other.to === stay.from && joins(other)),
    );
    const end = firstIndexWhere(
      stays,
      (other) => other.from > stay.to || (other.from === stay.to && !joins(other)),
    );
    const [before, after] = first < end ? [stays[first], stays[end - 1]] : [];
    const from = before !== undefined && joins(before) ? Math.min(before.from, stay.from) : stay.from;
    const to = after !== undefined && joins(after) ? Math.max(after.to, stay.to) : stay.to;
    stays.splice(first, end - first, { from, to, place: stay.place });
    this.#stays.set(ino, stays);
  }
}

function placeOf(attr: Attr): Place {
  const hasName = attr.nlink > 0;
  if (isDirectory(attr)) {
    const above = attr.parent === attr.ino ? [] : [attr.parent];
    return { hasName, isDirectory: true, above, hasUnlistedNames: false };
  }
  const above = directoriesOf(attr).map(({ ino }) => ino);
  return { hasName, isDirectory: false, above, hasUnlistedNames: hasUnlistedNames(attr) };
}

const isSame = (a: Place | undefined, b: Place | undefined): boolean =>
  a === undefined || b === undefined
    ? a === b
    : a.hasName === b.hasName &&
      a.hasUnlistedNames === b.hasUnlistedNames &&
      a.above.length === b.above.length &&
      a.above.every((ino, at) => ino === b.above[at]);
