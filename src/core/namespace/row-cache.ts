import type { RowId } from './keys.ts';
import type { RowEntry } from './row-entry.ts';

/**
 * Rows of one generation. The garbage collector visits each cached row again and again. With more
 * short rows, that costs more than to read them from the store.
 */
export const GENERATION_ROWS_MAX = 4096;

/**
 * The rows of a RowView by their identifiers. Eviction is by generations. A row is evicted if it is
 * not used while other rows of half the size limit are used, or GENERATION_ROWS_MAX other rows.
 */
export class RowCache {
  readonly #bytesMax: number;
  #young = new Map<RowId, RowEntry>();
  #old = new Map<RowId, RowEntry>();
  #youngBytes = 0;
  /** For each table, the number of rotations after which all of its rows are evicted. */
  readonly #rotationsLeft = new Uint8Array(256);
  /** The last row that was found. A command mostly reads a row, and then writes it. */
  #lastId: RowId | undefined;
  #last: RowEntry | undefined;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get size(): number {
    return this.#young.size + this.#old.size;
  }

  /** False if the cache surely has no row of the table. */
  mayHold(table: number): boolean {
    return this.#rotationsLeft[table]! > 0;
  }

  /** Must precede each `find` and `add` of a row in the table. */
  use(table: number): void {
    this.#rotationsLeft[table] = 2;
  }

  /** It does not count as a use of the row. */
  peek(id: RowId): RowEntry | undefined {
    return this.#young.get(id) ?? this.#old.get(id);
  }

  find(id: RowId): RowEntry | undefined {
    if (id === this.#lastId) return this.#last;
    const young = this.#young.get(id);
    if (young !== undefined) return this.#remember(id, young);
    const old = this.#old.get(id);
    if (old === undefined) return undefined;
    this.#old.delete(id);
    return this.add(id, old);
  }

  add(id: RowId, entry: RowEntry): RowEntry {
    this.#youngBytes += entry.cost;
    this.#young.set(id, entry);
    return this.#remember(id, entry);
  }

  /** For a row that was found or added since the last `evict`. So is the next method. */
  delete(id: RowId): void {
    this.#young.delete(id);
    this.#lastId = undefined;
  }

  setCost(entry: RowEntry, cost: number): void {
    this.#youngBytes += cost - entry.cost;
    entry.cost = cost;
  }

  /** It keeps all rows that were found or added since the last call. */
  evict(): void {
    if (this.#youngBytes > this.#bytesMax / 2 || this.#young.size > GENERATION_ROWS_MAX) this.#rotate();
  }

  clear(): void {
    this.#rotate();
    this.#rotate();
  }

  #rotate(): void {
    this.#old = this.#young;
    this.#young = new Map();
    this.#lastId = undefined;
    this.#youngBytes = 0;
    this.#rotationsLeft.set(this.#rotationsLeft.map((left) => Math.max(0, left - 1)));
  }

  #remember(id: RowId, entry: RowEntry): RowEntry {
    this.#lastId = id;
    this.#last = entry;
    return entry;
  }
}
