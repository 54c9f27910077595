import type { Ino } from '../../../src/base/ids.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import type { Update } from '../attributes/updates.ts';
import type { NameValidity } from '../given-names.ts';

/**
 * A name stays for one to two periods. A rename needs far less from the use of its source to the
 * LOOKUP of its target. A timer ends the period, so a pause of the mount counts as only one.
 */
const PERIOD_MS = 2_000;
/** Bounds the memory. A period ends early with so many names. */
const PERIOD_NAMES_MAX = 32_768;
/** Hard links of one file that are remembered in a period, and targets that each one has passed. */
const LINKS_MAX = 8;

/** A name that the kernel was told, and that a rename may therefore hold as its source. */
export class ToldName {
  /** See `keyOf`. */
  readonly key: string;
  readonly ino: Ino;
  /** The last version of the inode at which the name led to it. Each rename makes a new one. */
  version: number;
  /** A program here has renamed or removed it, under the lock of its directory. */
  isGone = false;
  /** The kernel was told another name of this directory, and moves the dentry there. */
  isDisplaced = false;
  /** The last reply to a LOOKUP that has found it, if it is a directory. */
  reply: Update | undefined;
  /** Undefined: the kernel was never allowed to use the name without a LOOKUP. */
  validity: NameValidity | undefined;
  /** The keys of names to which no rename can take this source any more. */
  #passed: readonly string[] | undefined;

  constructor(key: string, ino: Ino, version: number) {
    this.key = key;
    this.ino = ino;
    this.version = version;
  }

  /** Whether a rename of this name may be waiting for the LOOKUP of `target`. */
  mayMoveTo(target: string): boolean {
    return !this.isGone && this.key !== target && this.#passed?.includes(target) !== true;
  }

  /** Whether the kernel may have used the name without a LOOKUP at this time, or later. */
  wasKeptAt(ms: number): boolean {
    return this.validity !== undefined && (this.validity.expiredMs ?? Number.POSITIVE_INFINITY) > ms;
  }

  pass(target: string): void {
    this.#passed = [...(this.#passed ?? []).slice(1 - LINKS_MAX), target];
  }

  /** Whether it can stand for a new reply with this inode and version. */
  repeats(ino: Ino, version: number): boolean {
    const isPlain = !this.isGone && !this.isDisplaced && this.#passed === undefined;
    return isPlain && this.ino === ino && this.version === version;
  }
}

export interface Period {
  readonly byKey: Map<string, ToldName>;
  /** Most inodes have one name, and need no list. */
  readonly byInode: Map<number, ToldName | readonly ToldName[]>;
}

const NONE: readonly never[] = [];

function namesIn({ byInode }: Period, ino: number): readonly ToldName[] {
  const names = byInode.get(ino) ?? NONE;
  return names instanceof ToldName ? [names] : names;
}

/**
 * The names that the kernel got in the last seconds. Unlike `DentryTable`, it keeps a name that
 * a later LOOKUP has found changed, because a running rename still holds the old dentry.
 */
export class RecentNames {
  /** At most two, newest first. The list is replaced, so a slow LOOKUP can keep its own. */
  periods: readonly Period[] = NONE;
  readonly #timers: Pick<Timers, 'after'>;
  readonly #onPeriodEnd: () => void;

  constructor(timers: Pick<Timers, 'after'>, onPeriodEnd: () => void) {
    this.#timers = timers;
    this.#onPeriodEnd = onPeriodEnd;
  }

  add(key: string, ino: Ino, version: number): ToldName {
    // Only a name of the same inode matters, and a number is found faster than a string.
    const known = this.periods[0]?.byInode.has(ino) === true ? this.get(key) : undefined;
    if (known?.repeats(ino, version) === true) return known;
    const name = new ToldName(key, ino, version);
    if (known?.ino === ino && !known.isGone) name.validity = known.validity;
    return this.keep(name);
  }

  get(key: string): ToldName | undefined {
    return this.periods[0]?.byKey.get(key);
  }

  /** Puts the name into the newest period. */
  keep(name: ToldName): ToldName {
    if (this.periods.length === 0) this.#awaitEnd();
    if ((this.periods[0]?.byInode.size ?? PERIOD_NAMES_MAX) >= PERIOD_NAMES_MAX) this.#begin();
    const period = this.periods[0]!;
    const { byKey, byInode } = period;
    const others = namesIn(period, name.ino).filter(({ key }) => key !== name.key);
    if (others.length === LINKS_MAX && byKey.get(others[0]!.key) === others[0]) byKey.delete(others[0]!.key);
    byInode.set(name.ino, others.length === 0 ? name : others.slice(1 - LINKS_MAX).concat(name));
    byKey.set(name.key, name);
    return name;
  }

  /** The names of an inode, also those in the `earlier` periods. */
  of(ino: number, earlier: readonly Period[] = this.periods): readonly ToldName[] {
    let names: readonly ToldName[] = NONE;
    for (const period of earlier === this.periods ? earlier : new Set([...this.periods, ...earlier])) {
      const more = namesIn(period, ino);
      if (more.length > 0) names = names === NONE ? more : [...names, ...more];
    }
    return names;
  }

  /** The kernel moves or removes its dentry of this name. Returns what it was told last. */
  take(key: string): ToldName | undefined {
    const newer = this.get(key);
    const older = this.periods[1]?.byKey.get(key);
    const last = newer ?? older;
    const wasGone = last?.isGone;
    if (newer !== undefined) newer.isGone = true;
    if (older !== undefined) older.isGone = true;
    return wasGone ? undefined : last;
  }

  #begin(): void {
    this.periods = [{ byKey: new Map(), byInode: new Map() }, ...this.periods.slice(0, 1)];
  }

  #awaitEnd(): void {
    this.#timers.after(PERIOD_MS, () => {
      this.#onPeriodEnd();
      if (this.periods[0]?.byKey.size === 0) this.periods = NONE;
      else {
        this.#begin();
        this.#awaitEnd();
      }
    });
  }
}
