import { numberOfKey, TABLE } from '../../../core/namespace/keys.ts';
import { LOCK, SESSION, SESSION_GRANTS } from '../../../core/namespace/rows.ts';
import type { HeldItem, SessionState, Sessions, SessionsRequest } from '../../../gen/ringfs/v1/admin.ts';

/** The tables that SessionHoldings reads, in the order of their keys. */
export const HOLDING_TABLES: readonly number[] = [TABLE.session, TABLE.lock, TABLE.sessionGrants];

/** Items of one answer. With paths of PATH_MAX bytes, they fill half of a message. */
const ITEMS_MAX = 1_000;
/** Names of one answer. Their UTF-8 has up to three bytes for a character. */
const NAME_CHARACTERS_MAX = 900_000;

/** Collects sessions, and their locks and delegations, from the rows of a replica or of a dump. */
export class SessionHoldings {
  readonly #request: SessionsRequest;
  readonly #isWanted: (session: number) => boolean;
  readonly #sessions = new Map<number, SessionState>();
  #items = 0;
  #nameCharacters = 0;
  #incomplete = false;

  constructor(request: SessionsRequest, isWanted: (session: number) => boolean = () => true) {
    this.#request = request;
    this.#isWanted = isWanted;
  }

  get found(): Sessions {
    return { sessions: [...this.#sessions.values()], incomplete: this.#incomplete };
  }

  /** Rows must come in the order of their keys. Those of other tables are ignored. */
  add(key: Uint8Array, value: Uint8Array): void {
    if (key[0] === TABLE.session) this.#addSession(numberOfKey(key), value);
    else if (key[0] === TABLE.lock) this.#addLocks(numberOfKey(key), value);
    else if (key[0] === TABLE.sessionGrants) this.#addGrants(numberOfKey(key), value);
  }

  #addSession(id: number, value: Uint8Array): void {
    if ((this.#request.session ?? id) !== id || !this.#isWanted(id)) return;
    const { client: name, opened } = SESSION.decode(value);
    this.#nameCharacters += name.length;
    if (this.#nameCharacters > NAME_CHARACTERS_MAX) this.#incomplete = true;
    else this.#sessions.set(id, { id, name, opened, locks: 0, awaitedLocks: 0, delegations: 0, items: [] });
  }

  #addLocks(ino: number, value: Uint8Array): void {
    const { held, waiting } = LOCK.decode(value);
    for (const [at, { session, flock, exclusive, range, pid }] of [...held, ...waiting].entries()) {
      const holder = this.#sessions.get(session);
      if (holder === undefined) continue;
      const awaited = at >= held.length;
      holder[awaited ? 'awaitedLocks' : 'locks']++;
      this.#addItem(holder, { ino, lock: { flock, exclusive, range, pid, awaited } });
    }
  }

  #addGrants(session: number, value: Uint8Array): void {
    const holder = this.#sessions.get(session);
    if (holder === undefined) return;
    const { delegated } = SESSION_GRANTS.decode(value);
    holder.delegations = delegated.length;
    for (const ino of delegated) this.#addItem(holder, { ino });
  }

  #addItem(holder: SessionState, item: HeldItem): void {
    if (!this.#request.withItems) return;
    if (this.#items++ < ITEMS_MAX) holder.items.push(item);
    else this.#incomplete = true;
  }
}
