import type { Ino } from '../../../src/base/ids.ts';
import { LruMap } from '../../../src/base/lru-map.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import type { Entry } from '../../../src/ports/file-system.ts';
import type { ReplyUpdate } from '../attributes/updates.ts';
import { keyOf } from '../dentry-table.ts';
import { OPCODE } from '../protocol/constants.ts';
import { type Period, RecentNames, type ToldName } from './recent-names.ts';

/** Threads whose last requests are remembered, and recent aliases. */
const THREADS_MAX = 4096;
const ALIASES_MAX = 1024;
/** A successor has read the requests that have waited for it within this time. */
const INHERITED_MS = 4_000;
/** An inode with an older ctime was not renamed during the takeover, even if the clocks differ. */
const TAKEOVER_SECONDS_MAX = 60;

/** The consecutive LOOKUPs of one name by one thread. A failed revalidation makes two of them. */
export interface Lookup {
  readonly parent: Ino;
  readonly key: string;
  /** The recent names when the first one arrived. It keeps them until a period after its reply. */
  periods: readonly Period[];
  /** Undefined for the threads of other PID namespaces, which all have the number 0. */
  readonly before: Before | undefined;
  readonly followsTakeover: boolean;
  found?: ToldName | undefined;
  /** The last answer may have failed a revalidation, so the same call may ask again. */
  mayRepeat?: boolean;
}

/** The thread's request before a `Lookup`. */
interface Before {
  /** When it got its reply. Later, the thread may have used any name that the kernel had cached. */
  readonly repliedMs: number;
  /** What it has found, if it was a LOOKUP too. */
  readonly found: ToldName | undefined;
}

interface ThreadRequests {
  last: ReplyUpdate;
  lookup: Lookup | undefined;
  /** A period has ended since the reply to `last`. */
  isResting: boolean;
}

const NEVER = Number.NEGATIVE_INFINITY;
const NONE: readonly never[] = [];

/**
 * Tells which LOOKUP may be for the target of a rename whose source has already moved there.
 *
 * Linux looks up the source and then the target. If another mount makes the same rename in between,
 * it finds one inode under both names, and reports success without a RENAME (vfs_rename). So such a
 * LOOKUP gets an alias of the inode, and the cluster decides. See docs/internals/kernel-names.md.
 */
export class RenameRaces {
  readonly #timers: Timers;
  readonly #recent: RecentNames;
  readonly #threads = new LruMap<number, ThreadRequests>(THREADS_MAX);
  readonly #aliases = new LruMap<number, { key: string; sources: ToldName[] }>(ALIASES_MAX);
  #isInheriting = false;

  constructor(timers: Timers) {
    this.#timers = timers;
    this.#recent = new RecentNames(timers, () => this.#releasePeriods());
  }

  /** Otherwise each thread that has ended after a LOOKUP would keep two periods in memory. */
  #releasePeriods(): void {
    for (const thread of this.#threads.keys()) {
      const requests = this.#threads.peek(thread)!;
      if (requests.lookup === undefined || !requests.last.isSent) continue;
      if (requests.isResting) requests.lookup.periods = NONE;
      requests.isResting = true;
    }
  }

  /** A request has arrived, for which its thread waits. A LOOKUP then calls `begin`. */
  asked(node: number, opcode: number, reply: ReplyUpdate): void {
    // The dentry of an alias was made under the lock of its directory. No older rename holds that.
    const alias = this.#aliases.size === 0 ? undefined : this.#aliases.peek(node);
    if (alias !== undefined) for (const source of alias.sources.splice(0)) source.pass(alias.key);
    // Between its two names, a rename sends nothing else. A security module may ask for a label.
    if (opcode !== OPCODE.LOOKUP && opcode !== OPCODE.GETXATTR) this.#note(reply, undefined);
  }

  begin(entry: Entry, reply: ReplyUpdate): Lookup {
    const { parent } = entry;
    const { periods } = this.#recent;
    const key = keyOf(entry);
    const followsTakeover = this.#isInheriting;
    if (reply.thread === 0) return { parent, key, periods, followsTakeover, before: undefined };
    const { last, lookup: earlier } = this.#threads.peek(reply.thread) ?? {};
    const found = earlier?.found?.isDisplaced === true ? undefined : earlier?.found;
    const before = { repliedMs: last?.sentMs ?? NEVER, found };
    const lookup =
      earlier?.key === key && earlier.mayRepeat === true
        ? earlier
        : { parent, key, periods, followsTakeover, before };
    this.#note(reply, lookup);
    return lookup;
  }

  #note(last: ReplyUpdate, lookup: Lookup | undefined): void {
    if (last.thread === 0) return;
    const known = this.#threads.get(last.thread);
    if (known === undefined) {
      this.#threads.set(last.thread, { last, lookup, isResting: false });
      return;
    }
    known.last = last;
    known.lookup = lookup;
    known.isResting = false;
  }

  /** The other names of `found` that the thread may hold, and that may not lead to it any more. */
  sourcesOf(lookup: Lookup, found: Attr): readonly ToldName[] {
    const { before } = lookup;
    const recent = this.#recent.of(found.ino, lookup.periods);
    if (!recent.some((name) => name.mayMoveTo(lookup.key))) return NONE;
    const isHeld = (name: ToldName): boolean =>
      name.key === before?.found?.key ||
      (!name.isDisplaced && (before === undefined || name.wasKeptAt(before.repliedMs)));
    return recent.filter((name) => isHeld(name) && mayBeOutdated(name, lookup, found));
  }

  /** This worker has taken over. It does not know which names its predecessor has told. */
  inherit(): void {
    this.#isInheriting = true;
    this.#timers.after(INHERITED_MS, () => {
      this.#isInheriting = false;
    });
  }

  /** Whether the thread may have its source from the predecessor, before a rename of `found`. */
  mayFollowInherited({ before, followsTakeover }: Lookup, found: Attr): boolean {
    if (!followsTakeover || before?.repliedMs !== NEVER || isDirectory(found)) return false;
    const isWritten = found.ctimeSec === found.mtimeSec && found.ctimeNsec === found.mtimeNsec;
    return !isWritten && this.#timers.wallTime().sec - found.ctimeSec < TAKEOVER_SECONDS_MAX;
  }

  /** The LOOKUP gets the alias `node`. */
  aliased(lookup: Lookup, found: Attr, sources: readonly ToldName[], node: number): void {
    const nowMs = this.#timers.nowMs();
    // A later rename can still begin with a name that the kernel has cached.
    this.#aliases.set(node, { key: lookup.key, sources: sources.filter((name) => !name.wasKeptAt(nowMs)) });
    // Threads with the number 0 have no `Lookup` that could keep them for a second LOOKUP.
    if (lookup.before === undefined) for (const source of sources) this.#recent.keep(source);
    lookup.found = this.#recent.add(lookup.key, found.ino as Ino, found.version);
    lookup.mayRepeat = true;
  }

  /** The LOOKUP has got its true answer, of which `told` knows. */
  answered(lookup: Lookup, attr: Attr | undefined, reply: ReplyUpdate): void {
    const found = attr && this.#recent.get(lookup.key);
    // A revalidation and the lookup after it may get different answers. An equal one ends the call.
    lookup.mayRepeat = lookup.mayRepeat === undefined || found?.ino !== lookup.found?.ino;
    lookup.found = found;
    if (found !== undefined && isDirectory(attr!)) found.reply = reply;
  }

  /** The key of the name whose LOOKUP has got this alias. Undefined for an old one. */
  nameOf(alias: number): string | undefined {
    return this.#aliases.peek(alias)?.key;
  }

  /**
   * A reply tells the kernel what a name leads to. Undefined: the kernel must not cache the name,
   * because a rename could take it for its target without a LOOKUP.
   */
  told(entry: Entry, attr: Attr, movesDentry: boolean): ToldName | undefined {
    const target = { parent: entry.parent, key: keyOf(entry) };
    const names = this.#recent.of(attr.ino);
    for (const name of movesDentry ? names : NONE) {
      // This reply may be for a revalidation, which moves nothing, while a rename takes the name.
      if (name.key !== target.key && name.reply?.probe() !== false) name.isDisplaced = true;
    }
    const told = this.#recent.add(target.key, attr.ino as Ino, attr.version);
    return names.some((name) => !name.isDisplaced && mayBeOutdated(name, target, attr)) ? undefined : told;
  }

  /** A program here has removed a name. */
  removed(entry: Entry): void {
    this.#recent.take(keyOf(entry));
  }

  /** A program here has renamed. The dentries keep their validity. */
  renamed(from: Entry, to: Entry, exchanges: boolean): void {
    const [source, target] = [keyOf(from), keyOf(to)];
    const [forth, back] = [this.#recent.take(source), this.#recent.take(target)];
    if (forth !== undefined) this.#recent.add(target, forth.ino, forth.version).validity = forth.validity;
    if (back !== undefined && exchanges) {
      this.#recent.add(source, back.ino, back.version).validity = back.validity;
    }
  }
}

function mayBeOutdated(
  name: ToldName,
  { parent, key }: Pick<Lookup, 'parent' | 'key'>,
  found: Attr,
): boolean {
  if (!name.mayMoveTo(key)) return false;
  // The kernel itself refuses to move a directory to another parent during a rename.
  if (isDirectory(found)) return name.key.startsWith(`${parent}/`);
  return found.nlink === 1 || name.version !== found.version;
}
