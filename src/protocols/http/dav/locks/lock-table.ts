import { randomUUID } from 'node:crypto';
import { unless } from '../../../../base/errno.ts';
import type { Ino } from '../../../../base/ids.ts';
import { isDirectory } from '../../../../base/posix.ts';
import type { Place } from '../../../../client/files/resolve.ts';
import type { Work } from '../../../../client/files/tree.ts';
import type { Identity } from '../../../../core/access/person.ts';
import type { Attr } from '../../../../gen/ringfs/v1/namespace.ts';
import type { TimerHandle, Timers } from '../../../../ports/clock.ts';
import { GatewayError } from '../../errors.ts';
import type { XmlElement } from '../../xml.ts';
import { directoriesFrom } from '../ancestors.ts';
import {
  DAV_LOCK_LOGIN_CHECK_MS,
  DAV_LOCKS_MAX,
  DAV_LOCKS_PER_INODE_MAX,
  DAV_LOCKS_PER_LOGIN_MAX,
} from '../limits.ts';
import { ClusterLock } from './cluster-lock.ts';
import { controls } from './controls.ts';

export interface WantedLock {
  readonly login: string;
  /** Undefined: root. */
  readonly user: Identity | undefined;
  /** A lock ends with the login token that took it. */
  readonly isRevoked: () => Promise<boolean>;
  readonly exclusive: boolean;
  /** The lock also covers what is below a folder, as far as its user `controls` the folders. */
  readonly deep: boolean;
  /** The client's description of itself. */
  readonly owner: XmlElement | undefined;
}

/** A write lock of WebDAV. It belongs to an inode, so it holds under every path to that inode. */
export interface DavLock extends WantedLock {
  readonly token: string;
  readonly isFolder: boolean;
  /** The directory in which it was taken. */
  readonly parent: number;
  /** One inode, or two during a save. A folder has no lock in the cluster. */
  readonly inodes: Map<Ino, ClusterLock | undefined>;
  endMs: number;
  timer?: TimerHandle;
}

/** A lock that covers a resource, from `levels` folders above it. 0: it is on the resource. */
export interface Covering {
  readonly lock: DavLock;
  readonly levels: number;
}

/** The locks of WebDAV that this gateway has granted. */
export class LockTable {
  readonly #timers: Timers;
  readonly #byToken = new Map<string, DavLock>();
  readonly #byInode = new Map<number, readonly DavLock[]>();
  #deepFolders = 0;
  #isWatching = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  find(token: string): DavLock | undefined {
    return this.#byToken.get(token);
  }

  on(ino: number | undefined): readonly DavLock[] {
    return this.#byInode.get(ino ?? 0) ?? [];
  }

  secondsLeft({ endMs }: DavLock): number {
    return Math.max(0, Math.ceil((endMs - this.#timers.nowMs()) / 1000));
  }

  /** The locks on a resource, and the deep locks above it. It need not exist. */
  async covering(work: Work, { attr, entry }: Place): Promise<Covering[]> {
    const above =
      this.#deepFolders === 0 ? [] : await directoriesFrom(work, entry?.parent ?? attr?.parent ?? 0);
    const folders = above.filter((ino) => ino !== attr?.ino);
    const inherited: Covering[] = [];
    for (const [index, ino] of folders.entries()) {
      for (const lock of this.on(ino).filter(({ deep }) => deep)) {
        if (await controls(work, lock.user, folders.slice(0, index))) {
          inherited.push({ lock, levels: index + 1 });
        }
      }
    }
    return [...this.on(attr?.ino).map((lock) => ({ lock, levels: 0 })), ...inherited];
  }

  /** The locks on everything below a folder. */
  async below(work: Work, folder: Attr): Promise<DavLock[]> {
    if (!isDirectory(folder)) return [];
    const found: DavLock[] = [];
    for (const [ino, locks] of [...this.#byInode]) {
      // A mount may have moved or removed the inode.
      const attr = await work.tree.meta.getattr(ino as Ino, work.ctx.signal).catch(unless('ESTALE'));
      if (attr === undefined || attr.nlink === 0 || ino === folder.ino) continue;
      const above = await directoriesFrom(work, attr.parent || (locks[0]?.parent ?? 0));
      if (above.includes(folder.ino as Ino)) found.push(...locks);
    }
    return found;
  }

  /** Ends the locks on an inode that the cluster does not hold any more. */
  async dropLost(ino: number | undefined): Promise<void> {
    for (const lock of this.on(ino)) {
      const held = lock.inodes.get(ino as Ino);
      // A save may have moved the lock to a new inode meanwhile.
      if ((await held?.isLost()) === true && lock.inodes.has(ino as Ino)) await this.end([lock]);
    }
  }

  /** Throws BUSY. */
  checkRoom(login: string, ino: number | undefined): void {
    const own = login === '' ? [] : [...this.#byToken.values()].filter((lock) => lock.login === login);
    const isFull =
      this.#byToken.size >= DAV_LOCKS_MAX ||
      own.length >= DAV_LOCKS_PER_LOGIN_MAX ||
      this.on(ino).length >= DAV_LOCKS_PER_INODE_MAX;
    if (!isFull) return;
    const limits = `${DAV_LOCKS_MAX} locks for a gateway, ${DAV_LOCKS_PER_LOGIN_MAX} for a person, and ${DAV_LOCKS_PER_INODE_MAX} on a file`;
    throw new GatewayError('BUSY', `the limit is ${limits}; close some files`);
  }

  /** Undefined if another lock is in the way, here or in the cluster. Throws BUSY, ESTALE. */
  async grant(
    work: Work,
    resource: Place & { readonly attr: Attr },
    wanted: WantedLock,
    seconds: number,
  ): Promise<DavLock | undefined> {
    const { attr, entry } = resource;
    const conflicts = (other: DavLock): boolean => other.exclusive || wanted.exclusive;
    this.checkRoom(wanted.login, attr.ino);
    if (this.on(attr.ino).some(conflicts)) return undefined;
    // The lock is in the table before the first wait. So one of two rivals sees the other.
    const lock = this.#add(wanted, attr, entry?.parent ?? 0);
    let granted = false;
    try {
      const above = (await this.covering(work, resource)).map((covering) => covering.lock);
      const below = wanted.deep ? await this.below(work, attr) : [];
      if ([...above, ...below].some((other) => other !== lock && conflicts(other))) return undefined;
      granted = lock.isFolder || (await this.#hold(work, lock, attr.ino as Ino));
      if (granted) this.refresh(lock, seconds);
      return granted ? lock : undefined;
    } finally {
      if (!granted) await this.end([lock]);
    }
  }

  refresh(lock: DavLock, seconds: number): void {
    lock.timer?.cancel();
    lock.endMs = this.#timers.nowMs() + seconds * 1000;
    lock.timer = this.#timers.after(seconds * 1000, () => void this.end([lock]));
  }

  /** Never rejects. */
  async end(locks: readonly DavLock[]): Promise<void> {
    const released = locks.flatMap((lock) => {
      if (!this.#byToken.delete(lock.token)) return [];
      lock.timer?.cancel();
      if (lock.isFolder && lock.deep) this.#deepFolders--;
      return [...lock.inodes.keys()].map((ino) => this.#leave(lock, ino));
    });
    await Promise.all(released);
  }

  /**
   * Extends the locks of the file `old` to the file that is about to replace it, so that the name
   * is locked at every moment. Call the result with whether the file was replaced. Throws LOCKED.
   */
  async extend(
    work: Work,
    old: number | undefined,
    next: Ino,
  ): Promise<(replaced: boolean) => Promise<void>> {
    const locks = this.on(old).filter((lock) => !lock.inodes.has(next));
    const settle = async (replaced: boolean): Promise<void> => {
      await Promise.all(locks.map((lock) => this.#leave(lock, replaced ? (old as Ino) : next)));
    };
    try {
      for (const lock of locks) {
        if (!(await this.#hold(work, lock, next))) throw new GatewayError('LOCKED', 'the new file is locked');
      }
    } catch (thrown) {
      await settle(false);
      throw thrown;
    }
    return settle;
  }

  #add(wanted: WantedLock, attr: Attr, parent: number): DavLock {
    const token = `opaquelocktoken:${randomUUID()}`;
    const isFolder = isDirectory(attr);
    const lock: DavLock = { ...wanted, token, isFolder, parent, inodes: new Map(), endMs: 0 };
    this.#byToken.set(token, lock);
    this.#watchLogins();
    if (isFolder && lock.deep) this.#deepFolders++;
    this.#enter(lock, attr.ino as Ino, undefined);
    return lock;
  }

  /** Ends the locks of revoked tokens, for as long as there are locks. */
  #watchLogins(): void {
    if (this.#isWatching || this.#byToken.size === 0) return;
    this.#isWatching = true;
    const check = async (): Promise<void> => {
      for (const lock of [...this.#byToken.values()]) if (await lock.isRevoked()) await this.end([lock]);
    };
    const next = (): void => {
      this.#isWatching = false;
      this.#watchLogins();
    };
    // Without a leader, the locks stay until the next check.
    this.#timers.after(DAV_LOCK_LOGIN_CHECK_MS, () => void check().then(next, next));
  }

  /** False if the cluster refuses the lock, or if the lock has ended meanwhile. */
  async #hold(work: Work, lock: DavLock, ino: Ino): Promise<boolean> {
    const held = await ClusterLock.take(work, ino, lock.exclusive);
    if (held === undefined) return false;
    if (!this.#byToken.has(lock.token)) {
      await held.release();
      return false;
    }
    this.#enter(lock, ino, held);
    return true;
  }

  #enter(lock: DavLock, ino: Ino, held: ClusterLock | undefined): void {
    if (!lock.inodes.has(ino)) this.#byInode.set(ino, [...this.on(ino), lock]);
    lock.inodes.set(ino, held);
  }

  async #leave(lock: DavLock, ino: Ino): Promise<void> {
    const held = lock.inodes.get(ino);
    lock.inodes.delete(ino);
    const others = this.on(ino).filter((other) => other !== lock);
    if (others.length > 0) this.#byInode.set(ino, others);
    else this.#byInode.delete(ino);
    await held?.release();
  }
}
