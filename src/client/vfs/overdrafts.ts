import { MIB } from '../../base/limits.ts';

/**
 * For each user, in the life of a mount. Without a limit, a memory map would defeat every quota.
 */
export const OVERDRAFT_BYTES_MAX = 64 * MIB;
/** Further users get no overdraft. */
const USERS_MAX = 4_096;

/**
 * Pages of memory maps that the mount has accepted beyond a quota. FUSE does not tell of a store
 * into a map. If the program has closed its descriptor, it would never learn that the page is lost.
 */
export class Overdrafts {
  readonly #bytes = new Map<number, number>();

  tryTake(uid: number, bytes: number): boolean {
    if (this.#bytes.size === USERS_MAX && !this.#bytes.has(uid)) return false;
    const taken = (this.#bytes.get(uid) ?? 0) + bytes;
    if (taken > OVERDRAFT_BYTES_MAX) return false;
    this.#bytes.set(uid, taken);
    return true;
  }
}
