import { MIB } from '../../base/limits.ts';
import { DurableMap } from '../state/durable.ts';
import type { IntentLog } from '../state/intent-log.ts';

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
  readonly #users: DurableMap<'OVERDRAFT'>;

  constructor(intents?: IntentLog) {
    this.#users = new DurableMap(intents, 'OVERDRAFT', 'uid');
  }

  tryTake(uid: number, bytes: number): boolean {
    if (this.#users.size === USERS_MAX && !this.#users.has(uid)) return false;
    const taken = (this.#users.get(uid)?.bytes ?? 0) + bytes;
    if (taken > OVERDRAFT_BYTES_MAX) return false;
    this.#users.set(uid, { bytes: taken });
    return true;
  }
}
