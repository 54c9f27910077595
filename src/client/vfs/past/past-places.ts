import type { Ino } from '../../../base/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import { type Durable, durable, inheritedOf } from '../../state/durable.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { OpenSnapshot, OpenSnapshots } from './open-snapshots.ts';
import type { PastUse } from './past-names.ts';
import type { PastNumbers } from './past-numbers.ts';

/** The `.snapshots` of a directory of the present. With `snapshot`: one of its entries. */
export interface Place {
  readonly key: string;
  readonly directory: Ino;
  readonly snapshot?: OpenSnapshot | undefined;
  /** The name by which the snapshot was last looked up. */
  name: string;
  /** Open files and directories. */
  handles: number;
  usedMs: number;
  /** The real directory that a user has made in the place of this `.snapshots`. */
  real?: { readonly ino: Ino; readonly uid: number } | undefined;
  /** The directory in the snapshot. After a restore it is another inode with the same path. */
  top?: Ino | undefined;
  saved?: Durable<'PAST_PLACE'> | undefined;
}

export interface PastPlacesComponents {
  readonly clock: Clock;
  readonly intents?: IntentLog | undefined;
  /** The inode numbers of the working directories that have this name in their path. */
  readonly workingDirectories: (name: string) => Promise<readonly number[]>;
}

const keyOf = (directory: Ino, moment = 0): string => `${directory}@${moment}`;

/** The places of which the kernel has inodes. */
export class PastPlaces implements PastUse {
  readonly #c: PastPlacesComponents;
  readonly #numbers: PastNumbers<Place>;
  readonly #places = new Map<string, Place>();

  constructor(components: PastPlacesComponents, numbers: PastNumbers<Place>) {
    this.#c = components;
    this.#numbers = numbers;
  }

  /** Takes over the places of an earlier worker. Returns them in the order of their last use. */
  restore(open: OpenSnapshots): Place[] {
    const { clock, intents } = this.#c;
    const places = inheritedOf(intents, 'PAST_PLACE').map((saved): Place => {
      const value = saved.recorded!;
      const directory = value.directory as Ino;
      const place: Place = {
        key: keyOf(directory, value.snapshot?.moment),
        directory,
        snapshot: value.snapshot && open.acquire(value.snapshot),
        name: value.name,
        handles: 0,
        usedMs: clock.nowMs() - Math.max(0, clock.wallTime().sec - value.usedSec) * 1000,
        real: value.real as Place['real'],
        top: value.top as Ino | undefined,
        saved,
      };
      if (place.real === undefined) this.#places.set(place.key, place);
      this.#numbers.restore(place, value);
      return place;
    });
    return places.sort((a, b) => a.usedMs - b.usedMs);
  }

  /** To be called before the reply. A repeated request counts a reference too many. */
  record(place: Place): void {
    const { clock, intents } = this.#c;
    const owned = intents && this.#numbers.ownedBy(place);
    if (owned === undefined) return;
    const { directory, name, top, real } = place;
    const usedSec = Math.max(0, clock.wallTime().sec - Math.floor((clock.nowMs() - place.usedMs) / 1000));
    const value = { directory, snapshot: place.snapshot?.source, name, top, real, usedSec, ...owned };
    place.saved = (place.saved ?? durable(intents, 'PAST_PLACE')).update(value);
  }

  /** A new place is kept from its first `refer` on. */
  of(directory: Ino, snapshot?: OpenSnapshot): Place {
    const key = keyOf(directory, snapshot?.moment);
    const known = this.#places.get(key);
    // The real directory may have been removed again, so its place does not serve a new lookup.
    if (known !== undefined && known.real === undefined) return known;
    return { key, directory, snapshot, name: '', handles: 0, usedMs: 0 };
  }

  has(place: Place): boolean {
    return this.#places.get(place.key) === place;
  }

  /** The kernel gets a reference to an inode of the place. */
  refer(place: Place): void {
    this.#places.set(place.key, place);
    this.#numbers.refer(place, 1);
    place.usedMs = this.#c.clock.nowMs();
    this.record(place);
  }

  forget(place: Place, count: number): void {
    this.#numbers.refer(place, -count);
    this.record(place);
  }

  countHandle(place: Place, step: 1 | -1): void {
    place.handles += step;
    place.usedMs = this.#c.clock.nowMs();
  }

  delete(place: Place): void {
    place.saved?.free();
    place.saved = undefined;
    if (this.has(place)) this.#places.delete(place.key);
  }

  usedMs(directory: Ino, moment: number): number {
    const { handles = 0, usedMs = Number.NEGATIVE_INFINITY } =
      this.#places.get(keyOf(directory, moment)) ?? {};
    return handles > 0 ? this.#c.clock.nowMs() : usedMs;
  }

  async isEntered(directory: Ino, moment: number, name: string): Promise<boolean> {
    const place = this.#places.get(keyOf(directory, moment));
    if (place === undefined) return false;
    const numbers = await this.#c.workingDirectories(name);
    return numbers.some((number) => this.#numbers.find(number as Ino)?.owner === place);
  }
}
