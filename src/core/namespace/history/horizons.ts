import { ROOT_INO } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { Attr, Retention } from '../../../gen/ringfs/v1/namespace.ts';
import { inodeKey } from '../keys.ts';
import { directoriesOf, hasUnlistedNames } from '../names.ts';
import { ATTR, GUARD } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { guardKey } from './keys.ts';
import type { Lifetime } from './lifetime.ts';
import { lastMomentThat, momentBefore } from './moments.ts';
import { readRow } from './read.ts';
import { keepSecondsByRoot } from './retention.ts';
import { View } from './view.ts';

/** Later than all moments. */
export const NEVER = Number.POSITIVE_INFINITY;

/** A version stays if the directories above it were in more places during its life. */
const PLACES_MAX = 16;
const CACHED_PLACES_MAX = 16_384;

/** The oldest moment that a retention keeps. 0: all of them. `nowMs` is as Moment.elapsedMs. */
export async function horizonOf(source: RowSource, keepSeconds: number, nowMs: number): Promise<number> {
  if (keepSeconds === 0) return NEVER;
  return (await lastMomentThat(source, 0, (m) => m.elapsedMs <= nowMs - keepSeconds * 1000))?.index ?? 0;
}

/** The retention above a directory at a moment. The path to it is the same back to `since`. */
interface Place {
  readonly horizon: number;
  readonly since: number;
}

/**
 * Tells whether a retention keeps a version of a file. The place of the file at a moment decides
 * about that moment. So a tree that is moved to a scratch directory keeps its past.
 */
export class Horizons {
  readonly #source: RowSource;
  /** By the inode of the directory. */
  readonly #horizons: ReadonlyMap<number, number>;
  readonly #oldest: number;
  readonly #newest: number;
  readonly #places = new LruMap<string, Place | undefined>(CACHED_PLACES_MAX);

  private constructor(source: RowSource, horizons: ReadonlyMap<number, number>) {
    this.#source = source;
    this.#horizons = horizons;
    this.#oldest = Math.min(...horizons.values());
    this.#newest = Math.max(...horizons.values());
  }

  static async of(source: RowSource, retentions: readonly Retention[], nowMs: number): Promise<Horizons> {
    const byKeep = new Map<number, number>();
    const horizons = new Map<number, number>([[ROOT_INO, NEVER]]);
    for (const [root, keepSeconds] of keepSecondsByRoot(retentions)) {
      byKeep.set(keepSeconds, byKeep.get(keepSeconds) ?? (await horizonOf(source, keepSeconds, nowMs)));
      horizons.set(root, byKeep.get(keepSeconds)!);
    }
    return new Horizons(source, horizons);
  }

  /** Equal for two that give the same answers. */
  get key(): string {
    return [...this.#horizons].join();
  }

  /** In doubt the answer is true. */
  async keep(file: Attr, lifetime: Lifetime): Promise<boolean> {
    if (lifetime.died > this.#newest) return true;
    if (lifetime.died < this.#oldest) return false;
    if (hasUnlistedNames(file)) return true;
    for (const { ino } of directoriesOf(file)) if (await this.#keepIn(ino, lifetime)) return true;
    return false;
  }

  async #keepIn(directory: number, { born, died }: Lifetime): Promise<boolean> {
    for (let before = died, round = 0; before > born; round++) {
      const moment = (await momentBefore(this.#source, before))?.index;
      if (moment === undefined || moment < born) return false;
      const place = round < PLACES_MAX ? await this.#placeOf(directory, moment) : undefined;
      if (place === undefined || moment >= place.horizon) return true;
      before = place.since;
    }
    return false;
  }

  async #placeOf(directory: number, moment: number): Promise<Place | undefined> {
    const key = `${moment}/${directory}`;
    const place = this.#places.get(key) ?? (await this.#walk(directory, moment));
    this.#places.set(key, place);
    return place;
  }

  async #walk(directory: number, moment: number): Promise<Place | undefined> {
    const view = new View(this.#source, moment);
    let since = 0;
    for (let ino = directory, depth = 0; depth < DIRECTORY_WALK_MAX; depth++) {
      const horizon = this.#horizons.get(ino);
      if (horizon !== undefined) return { horizon, since };
      const attr = await readRow(view, inodeKey(ino), ATTR);
      if (attr === undefined) return undefined;
      // A move writes a guard, which has only the last one. It also ends the version.
      const moved = (await readRow(this.#source, guardKey(ino), GUARD))?.died ?? 0;
      since = Math.max(since, moved < moment ? moved : (attr.born ?? 0));
      ino = attr.parent;
    }
    return undefined;
  }
}
