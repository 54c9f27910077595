import { EMPTY_BYTES } from '../base/bytes.ts';
import { DAY } from '../base/duration.ts';
import { getOrInsert } from '../base/get-or-insert.ts';
import { instantOfMs } from '../base/instant.ts';
import { dayOf, monthOfDay, weekOfDay } from '../base/time-of-day.ts';
import { BackupManifest } from '../gen/ringfs/v1/backup.ts';
import {
  type Backup,
  isEmpty,
  isSameSource,
  knows,
  type Origin,
  orderOf,
  type Source,
  timeOf,
} from './manifests.ts';

/** The newest backup of so many days, weeks and months stays. Only periods with a backup count. */
export interface Rotation {
  readonly days: number;
  readonly weeks: number;
  readonly months: number;
  readonly zone: string;
}

/** With a rotation, a backup after a mistake must not replace that of the same morning. */
const ROTATION_WITHIN_MS = DAY * 1_000;

export interface Keeping {
  /** So many of each directory stay. At least 1. */
  readonly newest: number;
  /** The backups of this span before the newest one stay too. */
  readonly withinMs?: number | undefined;
  readonly rotation?: Rotation | undefined;
  /** If set, the backups of other directories all stay. */
  readonly onlyPath?: string | undefined;
  /** If set, the backups that this cluster does not know all stay, except with `force`. */
  readonly onlyOrigin?: Origin | undefined;
  /** Any later backup of a directory replaces an earlier one, and the span ends now. */
  readonly force?: boolean | undefined;
}

/** Decides which backups stay. A backup goes only when enough later ones replace it. */
export class Retention {
  readonly #keeping: Keeping;
  readonly #nowMs: number;
  readonly #days = new Map<Backup, number>();

  constructor(keeping: Keeping, nowMs: number) {
    this.#keeping = keeping;
    this.#nowMs = nowMs;
  }

  /** Transitive. A backup of a new, copied, emptied or damaged cluster replaces no good one. */
  replaces(later: Backup, earlier: Backup): boolean {
    if (!isSameSource(later, earlier)) return false;
    return (
      this.#keeping.force === true ||
      (knows(later, earlier) &&
        later.unreadableFiles <= earlier.unreadableFiles &&
        (isEmpty(earlier) || !isEmpty(later)))
    );
  }

  /** The backups that go, each with its successor: the first one that stays and replaces it. */
  removedOf(oldestFirst: readonly Backup[]): Map<Backup, Backup> {
    const kept: Backup[] = [];
    const removed: [Backup, Backup][] = [];
    for (const backup of oldestFirst.toReversed()) {
      const later = kept.filter((each) => this.replaces(each, backup));
      if (this.#stays(backup, later)) kept.push(backup);
      else removed.push([backup, later.at(-1)!]);
    }
    return new Map(removed.reverse());
  }

  /** The backups that would go after one more that is whole and has files. */
  removedAfter(oldestFirst: readonly Backup[], next: Origin & Source): Backup[] {
    const sums = { files: 1, directories: 1, bytes: 0 };
    const planned = {
      ...BackupManifest.decode(EMPTY_BYTES),
      ...next,
      id: '',
      time: instantOfMs(this.#nowMs),
      orderMs: this.#nowMs,
      sums,
    };
    return [...this.removedOf([...oldestFirst, planned]).keys()];
  }

  /** `later`: the backups that stay and replace it, newest first. */
  #stays(backup: Backup, later: readonly Backup[]): boolean {
    const { newest, rotation, onlyPath = backup.path, onlyOrigin = backup, force = false } = this.#keeping;
    if (onlyPath !== backup.path || later.length < newest) return true;
    if (!force && !knows(onlyOrigin, backup)) return true;
    if (rotation !== undefined && this.#endsPeriod(backup, later, rotation)) return true;
    const withinMs = Math.max(this.#keeping.withinMs ?? 0, rotation === undefined ? 0 : ROTATION_WITHIN_MS);
    // A backup is old only if the clocks of this machine and of the cluster both say so.
    const endMs = force ? this.#nowMs : Math.min(this.#nowMs, orderOf(later[0]!));
    return withinMs > 0 && orderOf(backup) >= endMs - withinMs;
  }

  /** It takes the dates of the clock, because the order stands still after a time in the future. */
  #endsPeriod(backup: Backup, later: readonly Backup[], { days, weeks, months, zone }: Rotation): boolean {
    const day = (each: Backup): number => getOrInsert(this.#days, each, () => dayOf(timeOf(each), zone));
    const isLastOf = (periodOf: (day: number) => number, count: number): boolean => {
      const periods = new Set(later.map((each) => periodOf(day(each))));
      return periods.size < count && !periods.has(periodOf(day(backup)));
    };
    return isLastOf((each) => each, days) || isLastOf(weekOfDay, weeks) || isLastOf(monthOfDay, months);
  }
}
