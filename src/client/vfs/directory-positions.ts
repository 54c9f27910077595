import { firstIndexWhere } from '../../base/bisect.ts';
import type { Ino } from '../../base/ids.ts';
import { VFS_CLOSED_COOKIES_MAX, VFS_READDIR_COOKIES_MAX } from './limits.ts';

/**
 * Cookie of the first name. Cookie 0 is the start of a directory; 1 and 2 are the positions after
 * `.` and `..`.
 */
export const FIRST_NAME_COOKIE = 3;

/**
 * Cookies of one directory. Each identifies a name that a listing has returned. Each name has one
 * cookie.
 */
export class DirectoryPositions {
  #names: string[] = [];
  #firstCookie: number;
  /** So many names at the start are sorted, as all those of a first listing are. */
  #sorted = 0;
  /** Of the other names. A large Map is slow. */
  readonly #cookies = new Map<string, number>();
  /** Data version of the directory when the latest listing started. */
  startVersion: number | undefined;
  /** Number of open handles that share these cookies. */
  handles = 0;
  /** A listing stopped before its end. It may continue through another handle. */
  unfinished = false;

  constructor(firstCookie: number = FIRST_NAME_COOKIE) {
    this.#firstCookie = firstCookie;
  }

  get size(): number {
    return this.#names.length;
  }

  nameAt(cookie: number): string | undefined {
    return this.#names[cookie - this.#firstCookie];
  }

  cookieOf(name: string): number {
    const isLast = name > (this.#names[this.#sorted - 1] ?? '');
    const known = this.#cookies.get(name) ?? (isLast ? undefined : this.#search(name));
    if (known !== undefined) return known;
    const cookie = this.#firstCookie + this.#names.length;
    if (isLast && this.#sorted === this.#names.length) this.#sorted++;
    else this.#cookies.set(name, cookie);
    this.#names.push(name);
    if (this.#names.length > VFS_READDIR_COOKIES_MAX) this.forgetOldest(VFS_READDIR_COOKIES_MAX / 2);
    return cookie;
  }

  #search(name: string): number | undefined {
    const at = firstIndexWhere(this.#names, (other) => other >= name, this.#sorted);
    return this.#names[at] === name ? this.#firstCookie + at : undefined;
  }

  forgetOldest(count: number): void {
    for (const name of this.#names.slice(this.#sorted, count)) this.#cookies.delete(name);
    this.#names = this.#names.slice(count);
    this.#sorted = Math.max(0, this.#sorted - count);
    this.#firstCookie += count;
  }
}

/**
 * Positions of open directories, and of closed ones whose listing did not reach its end. A kernel
 * NFS server opens the directory again for each part of a listing. It continues at a cookie that it
 * got through an earlier handle.
 */
export class PositionTable {
  readonly #directories = new Map<Ino, DirectoryPositions>();
  /** Directories in `#directories` without a handle, in the order of their last close. */
  readonly #closed = new Set<Ino>();
  readonly #firstCookie: number | undefined;
  #closedCookies = 0;

  constructor(firstCookie?: number) {
    this.#firstCookie = firstCookie;
  }

  open(ino: Ino): DirectoryPositions {
    const positions = this.#directories.get(ino) ?? new DirectoryPositions(this.#firstCookie);
    this.#directories.set(ino, positions);
    if (this.#closed.delete(ino)) this.#closedCookies -= positions.size;
    positions.handles++;
    return positions;
  }

  close(ino: Ino, positions: DirectoryPositions): void {
    if (--positions.handles > 0) return;
    // Only cookies count against the limit. So a directory without any is not kept.
    if (!positions.unfinished || positions.size === 0) {
      this.#directories.delete(ino);
      return;
    }
    // The listing of a huge directory continues at one of its newest cookies.
    if (positions.size > VFS_CLOSED_COOKIES_MAX) {
      positions.forgetOldest(positions.size - VFS_CLOSED_COOKIES_MAX / 2);
    }
    this.#closed.add(ino);
    this.#closedCookies += positions.size;
    for (const oldest of this.#closed) {
      if (this.#closedCookies <= VFS_CLOSED_COOKIES_MAX) break;
      this.#closed.delete(oldest);
      this.#closedCookies -= this.#directories.get(oldest)?.size ?? 0;
      this.#directories.delete(oldest);
    }
  }
}
