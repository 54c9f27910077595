import { readFile } from 'node:fs/promises';
import { settlesWithin } from '../../src/base/async.ts';
import type { Ino } from '../../src/base/ids.ts';
import { isDirectory } from '../../src/base/posix.ts';
import type { Attr } from '../../src/gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../src/ports/clock.ts';
import type { Entry, KernelControl } from '../../src/ports/file-system.ts';
import type { Notices } from './attributes/page-notices.ts';
import { type Channel, nextRequestsRead } from './channel.ts';
import { DentryTable } from './dentry-table.ts';
import { encodeInvalEntry, encodePrune } from './protocol/notices.ts';
import type { InheritedInodes } from './takeover/inherited-inodes.ts';

/** From Linux 6.16 on, munmap(2) waits for the answers to its WRITE requests. */
const AWAITED_PAGES_FUSE_MINOR_MIN = 44;
/** Linux 6.18 has FUSE_NOTIFY_PRUNE. */
const PRUNE_FUSE_MINOR_MIN = 45;
/** The leader waits for an eviction. After this time the inodes count as used. */
const EVICTION_WAIT_MS_MAX = 200;

interface KernelInodesComponents {
  readonly channel: Pick<Channel, 'notify'>;
  readonly timers: Pick<Timers, 'after' | 'sleep'>;
  readonly notices: Pick<Notices, 'dropAttributes'>;
  readonly inherited?: InheritedInodes | undefined;
  readonly onForgotten?: (ino: Ino) => void;
}

/**
 * Evicts deleted inodes from the kernel's cache, so that only those in use stay referenced.
 *
 * FUSE_NOTIFY_PRUNE does that by number. Older kernels need the names. So do directories, because
 * the names that are cached below them would keep them. See docs/internals/mount.md.
 */
export class KernelInodes implements KernelControl {
  readonly #c: KernelInodesComponents;
  readonly #dentries = new DentryTable();
  /** Inodes whose names are to be dropped. */
  readonly #doomed = new Set<Ino>();
  #dropping: Promise<void> | undefined;
  #kernelMinor = 0;

  constructor(components: KernelInodesComponents) {
    this.#c = components;
  }

  /** `kernelMinor` is the version of FUSE that the kernel has offered. */
  start(kernelMinor: number): void {
    this.#kernelMinor = kernelMinor;
  }

  get #canPrune(): boolean {
    return this.#kernelMinor >= PRUNE_FUSE_MINOR_MIN;
  }

  /** A reply tells the kernel what a name leads to. Null: nothing. */
  told(entry: Entry, attr: Attr | null): void {
    const needsName = attr !== null && (!this.#canPrune || isDirectory(attr));
    this.#dentries.set(entry, needsName ? attr.ino : undefined);
  }

  /** The inode that the kernel has under a name. It may be unknown, unless it is a directory. */
  inoAt(entry: Entry): Ino | undefined {
    return this.#dentries.get(entry) as Ino | undefined;
  }

  renamed(from: Entry, to: Entry, exchanges: boolean): void {
    this.#dentries.rename(from, to, exchanges);
  }

  forgotten(ino: Ino): void {
    this.#dentries.forget(ino);
    this.#doomed.delete(ino);
    this.#c.onForgotten?.(ino);
  }

  canEvict(ino: Ino): boolean {
    return this.#canPrune || this.#dentries.knows(ino);
  }

  isInherited(ino: Ino): boolean {
    return this.#c.inherited?.has(ino) === true;
  }

  holdsInherited(ino: Ino): boolean {
    const { inherited, notices } = this.#c;
    if (inherited?.has(ino) !== true || !(this.canEvict(ino) || inherited.isPinned(ino))) return false;
    if (notices.dropAttributes(ino)) return true;
    inherited.forgotten(ino);
    return false;
  }

  async evict(inos: readonly Ino[]): Promise<void> {
    const { channel, timers } = this.#c;
    for (const ino of inos) if (this.#dentries.knows(ino)) this.#doomed.add(ino);
    if (this.#canPrune) await channel.notify(encodePrune(inos));
    this.#dropping ??= this.#dropNames().finally(() => {
      this.#dropping = undefined;
    });
    await settlesWithin(this.#dropping, EVICTION_WAIT_MS_MAX, timers);
    await nextRequestsRead(this.#c.timers);
    // A successor has no names, so it could not tell these inodes from cached ones.
    for (const ino of inos) if (this.#dentries.knows(ino)) this.#c.inherited?.pin(ino);
  }

  prune(inos: Iterable<Ino>): void {
    if (this.#canPrune) void this.#c.channel.notify(encodePrune([...inos]));
  }

  queuedPages(): Promise<void> | undefined {
    return this.#kernelMinor < AWAITED_PAGES_FUSE_MINOR_MIN ? nextRequestsRead(this.#c.timers) : undefined;
  }

  mayShareMap(pid: number, ino: Ino): Promise<boolean> {
    return mayShareMap(pid, ino);
  }

  /**
   * A notice waits for the lock of the directory, so one is sent at a time. A name is taken only
   * when its turn has come. Until then, a lookup may give it to another inode.
   */
  async #dropNames(): Promise<void> {
    for (const ino of this.#doomed) {
      for (let entry = this.#dentries.take(ino); entry !== undefined; entry = this.#dentries.take(ino)) {
        await this.#c.channel.notify(encodeInvalEntry(entry));
      }
      this.#doomed.delete(ino);
    }
  }
}

/**
 * False if the process certainly has no shared map of an inode with this number (proc_pid_maps(5)).
 * The read must not block the event loop. It waits for the lock of the address space, which another
 * thread of the process may hold while it waits for the mount.
 */
async function mayShareMap(pid: number, ino: number): Promise<boolean> {
  const maps = await readFile(`/proc/${pid}/maps`, 'latin1').catch(() => '');
  return maps === '' || new RegExp(`^\\S+ ...s \\S+ \\S+ ${ino} `, 'm').test(maps);
}
