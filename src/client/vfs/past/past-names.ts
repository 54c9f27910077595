import { DAY, HOUR } from '../../../base/duration.ts';
import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { utcText } from '../../../base/instant.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { momentName } from '../../../core/namespace/history/moments.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { OpContext } from '../../../ports/file-system.ts';
import type { FoundSnapshot, SnapshotService } from '../../../ports/snapshots.ts';

/** A relative time keeps its moment until it has not been used for this long. */
const HELD_MS = 10_000;
const HELD_NAMES_MAX = 256;
const GIVEN_NAMES_MAX = 4_096;

/** Listed times: their distance in seconds, and their number. */
const LISTED = [
  [600, 6],
  [HOUR, 24],
  [DAY, 366],
] as const;
/** A new directory is in a moment after this time. */
const BIRTH_SECONDS = 5;

interface Held {
  readonly moment: number;
  readonly usedMs: number;
}

/** How programs use a directory at a moment. */
export interface PastUse {
  /** The time of the last lookup or close below it. It is the present while a file is open. */
  usedMs(directory: Ino, moment: number): number;
  /** Whether a process has its working directory there. Its path has `name`. */
  isEntered(directory: Ino, moment: number, name: string): Promise<boolean>;
}

/**
 * Finds the entries of `.snapshots`. The kernel looks up `-2h` again for each file, so without this
 * one `cp -r` would copy files of different moments.
 */
export class PastNames {
  readonly #snapshots: SnapshotService;
  readonly #clock: Clock;
  readonly #use: PastUse;
  /** By name, so that a command that goes through several directories gets one moment. */
  readonly #held = new LruMap<string, Held>(HELD_NAMES_MAX);
  /** The last moment of each name in each directory. */
  readonly #given = new LruMap<string, number>(GIVEN_NAMES_MAX);

  constructor(snapshots: SnapshotService, clock: Clock, use: PastUse) {
    this.#use = use;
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
  async find(name: string, directory: Ino, { signal }: OpContext): Promise<FoundSnapshot | undefined> {
    const ask = async (asked: string): Promise<FoundSnapshot | undefined> => {
      const filter = { name: asked, ino: directory, byPath: true, wantsLease: !asked.startsWith('-') };
      return (await this.#snapshots.list(filter, signal))[0];
    };
    if (!name.startsWith('-')) return await ask(name);
    const key = `${directory}/${name}`;
    const given = this.#given.get(key);
    if (given !== undefined && given !== this.#heldMoment(name)) {
      if (this.#isRecent(this.#use.usedMs(directory, given))) return await ask(momentName(given));
      // A forgotten shell must not block the name after its moment has expired.
      const isEntered = await this.#use.isEntered(directory, given, name);
      const kept = isEntered ? await ask(momentName(given)).catch(ignoreExpired) : undefined;
      if (kept !== undefined) return kept;
    }
    const held = this.#heldMoment(name);
    const snapshot = await ask(held === undefined ? name : momentName(held));
    if (snapshot === undefined) return undefined;
    // Another lookup of this name may have been answered meanwhile.
    const moment = this.#heldMoment(name) ?? snapshot.moment;
    this.#held.set(name, { moment, usedMs: this.#clock.nowMs() });
    this.#given.set(key, moment);
    return moment === snapshot.moment ? snapshot : await ask(momentName(moment));
  }

  /** An earlier worker has given this moment for the name. The last call for a name counts. */
  restore(name: string, directory: Ino, moment: number): void {
    if (!name.startsWith('-')) return;
    this.#given.set(`${directory}/${name}`, moment);
    const usedMs = this.#use.usedMs(directory, moment);
    if (this.#isRecent(usedMs)) this.#held.set(name, { moment, usedMs });
  }

  /** A program reads a file of this moment. So its next directory must get the same one. */
  renew(name: string, moment: number): void {
    if (this.#heldMoment(name) === moment) this.#held.set(name, { moment, usedMs: this.#clock.nowMs() });
  }

  #heldMoment(name: string): number | undefined {
    const held = this.#held.get(name);
    return held !== undefined && this.#isRecent(held.usedMs) ? held.moment : undefined;
  }

  #isRecent(usedMs: number): boolean {
    return this.#clock.nowMs() - usedMs < HELD_MS;
  }
}

const ignoreExpired = unless('ENOENT');
