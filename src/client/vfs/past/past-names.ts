import { DAY, HOUR } from '../../../base/duration.ts';
import type { Ino } from '../../../base/ids.ts';
import { utcText } from '../../../base/instant.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { Attr, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { OpContext } from '../../../ports/file-system.ts';
import type { SnapshotService } from '../../../ports/snapshots.ts';

/** A relative time keeps its moment until it has not been used for this long. */
const HELD_MS = 10_000;
const HELD_NAMES_MAX = 256;

/** Listed times: their distance in seconds, and their number. */
const LISTED = [
  [600, 6],
  [HOUR, 24],
  [DAY, 366],
] as const;
/** A new directory is in a moment after this time. */
const BIRTH_SECONDS = 5;

interface Held {
  /** The name `@INDEX` of the moment. */
  readonly name: string;
  readonly usedMs: number;
}

/**
 * Finds the entries of `.snapshots`. The kernel looks up `-2h` again for each file, so without this
 * one `cp -r` would copy files of different moments.
 */
export class PastNames {
  readonly #snapshots: SnapshotService;
  readonly #clock: Clock;
  readonly #held = new LruMap<string, Held>(HELD_NAMES_MAX);

  constructor(snapshots: SnapshotService, clock: Clock) {
    this.#snapshots = snapshots;
    this.#clock = clock;
  }

  /** The snapshots of a directory, and the times of history that have all its files. */
  async list({ ino, btimeSec }: Attr, { signal }: OpContext): Promise<string[]> {
    const { snapshots, kept } = await this.#snapshots.pastOf(ino as Ino, signal);
    const names = new Set(snapshots.map(({ name }) => name));
    const fromSec = Math.max(kept?.fromSec ?? Number.POSITIVE_INFINITY, btimeSec + BIRTH_SECONDS);
    for (const [step, count] of LISTED) {
      const last = Math.floor((kept?.toSec ?? 0) / step) * step;
      for (let sec = last; sec >= fromSec && sec > last - count * step; sec -= step) {
        names.add(`${utcText({ sec }).slice(0, 16).replace(':', '.')}Z`);
      }
    }
    return [...names];
  }

  /** Undefined: no such snapshot has the directory. Throws FsError. */
  async find(name: string, directory: Ino, { signal }: OpContext): Promise<Snapshot | undefined> {
    const asked = this.#heldName(name) ?? name;
    const [snapshot] = await this.#snapshots.list({ name: asked, ino: directory }, signal);
    if (snapshot === undefined || !name.startsWith('-')) return snapshot;
    // Another lookup of this name may have been answered meanwhile.
    const held = this.#heldName(name) ?? snapshot.name;
    this.#held.set(name, { name: held, usedMs: this.#clock.nowMs() });
    if (held === snapshot.name) return snapshot;
    return (await this.#snapshots.list({ name: held, ino: directory }, signal))[0];
  }

  #heldName(name: string): string | undefined {
    const held = this.#held.get(name);
    return held !== undefined && this.#clock.nowMs() - held.usedMs < HELD_MS ? held.name : undefined;
  }
}
