import { compareBytes } from '../base/bytes.ts';

/** Finds entries in a sorted listing of any length. The names of all calls must ascend too. */
export class NameCursor<T extends { readonly name: Uint8Array }> {
  readonly #entries: AsyncIterator<T, void>;
  #next: IteratorResult<T, void> | undefined;

  constructor(entries: AsyncIterator<T, void>) {
    this.#entries = entries;
  }

  async find(name: Uint8Array): Promise<T | undefined> {
    this.#next ??= await this.#entries.next();
    while (!this.#next.done && compareBytes(this.#next.value.name, name) < 0) {
      this.#next = await this.#entries.next();
    }
    return !this.#next.done && compareBytes(this.#next.value.name, name) === 0 ? this.#next.value : undefined;
  }
}
