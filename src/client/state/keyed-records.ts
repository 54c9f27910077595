import type { IntentRecord } from '../../ports/intents.ts';
import type { IntentTable } from './table.ts';

/** A map whose values are also records, if there is a table. It begins with the inherited ones. */
export class KeyedRecords<T> {
  readonly #table: IntentTable<T> | undefined;
  readonly #keyOf: (value: T) => number;
  readonly #entries = new Map<number, { readonly value: T; readonly record: IntentRecord | undefined }>();

  constructor(table: IntentTable<T> | undefined, keyOf: (value: T) => number) {
    this.#table = table;
    this.#keyOf = keyOf;
    for (const entry of table?.inherited() ?? []) this.#entries.set(keyOf(entry.value), entry);
  }

  get size(): number {
    return this.#entries.size;
  }

  has(key: number): boolean {
    return this.#entries.has(key);
  }

  get(key: number): Readonly<T> | undefined {
    return this.#entries.get(key)?.value;
  }

  values(): Readonly<T>[] {
    return Array.from(this.#entries.values(), ({ value }) => value);
  }

  put(value: T): void {
    const key = this.#keyOf(value);
    this.#entries.set(key, { value, record: this.#table?.replace(this.#entries.get(key)?.record, value) });
  }

  delete(key: number): void {
    this.#table?.free(this.#entries.get(key)?.record);
    this.#entries.delete(key);
  }
}
