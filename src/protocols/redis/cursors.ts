import { toHex } from '../../base/bytes.ts';
import { LruMap } from '../../base/lru-map.ts';
import type { Random } from '../../base/random.ts';
import { SetMap } from '../../base/set-map.ts';
import { CURSORS_MAX, CURSORS_PER_CONNECTION } from './limits.ts';

/** JavaScript clients keep a cursor in a number, which has 53 bits. */
const CURSOR_BYTES = 6;

interface Open {
  readonly position: Uint8Array;
  readonly connection: number;
}

/**
 * The cursors of SCAN. The protocol allows only numbers, and a name does not fit into one. They
 * are random, so that a cursor of another gateway, or of an earlier start, continues no scan here.
 */
export class Cursors {
  readonly #random: Random;
  /** Cursors that were not used yet: one for each scan. Oldest first. */
  readonly #open = new LruMap<string, Open>();
  readonly #byConnection = new SetMap<number, string>();
  /** A client may repeat a step whose reply it has lost. */
  readonly #used = new LruMap<string, Uint8Array>(CURSORS_MAX);

  constructor(random: Random) {
    this.#random = random;
  }

  /** The position of a cursor. Undefined if it is not known. */
  use(database: number, cursor: string): Uint8Array | undefined {
    const id = `${database}:${cursor}`;
    this.#close(id);
    return this.#used.get(id);
  }

  /** At the limit, a connection with many scans loses one of its own. */
  open(database: number, position: Uint8Array, connection: number): string {
    if (this.#open.size >= CURSORS_MAX) {
      const own = this.#byConnection.get(connection);
      const [oldest = ''] = own !== undefined && own.size >= CURSORS_PER_CONNECTION ? own : this.#open.keys();
      this.#close(oldest);
    }
    const cursor = String(Number.parseInt(toHex(this.#random.bytes(CURSOR_BYTES)), 16) + 1);
    const id = `${database}:${cursor}`;
    this.#open.set(id, { position, connection });
    this.#byConnection.add(connection, id);
    return cursor;
  }

  #close(id: string): void {
    const open = this.#open.peek(id);
    if (open === undefined) return;
    this.#open.delete(id);
    this.#used.set(id, open.position);
    this.#byConnection.remove(open.connection, id);
  }
}
