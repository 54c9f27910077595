import type { ObjectStore } from '../ports/object-store.ts';
import { readObject } from './read-object.ts';

const CATALOG = 'catalog';

export const HASHED_NAME = /^[a-z]+\/([0-9a-f]{64})$/;

/**
 * The names of all manifests and indexes, in one object. A listing may omit a name without a sign,
 * and a prune would then delete the blocks of that backup. Readers take the names of both.
 *
 * The catalog may have names of absent objects. It may lack the names of an older release, or of
 * two writers at one instant, until the next backup or prune. The methods throw ObjectStoreError.
 */
export class Catalog {
  readonly #store: ObjectStore;

  constructor(store: ObjectStore) {
    this.#store = store;
  }

  async read(): Promise<Set<string>> {
    const lines = new TextDecoder().decode(await readObject(this.#store, CATALOG)).split('\n');
    return new Set(lines.filter((line) => HASHED_NAME.test(line)));
  }

  /** A name in both lists stays. */
  async update(added: readonly string[], removed: Iterable<string> = []): Promise<void> {
    const names = await this.read();
    const text = (): string =>
      [...names]
        .map((name) => `${name}\n`)
        .sort()
        .join('');
    const before = text();
    for (const name of removed) names.delete(name);
    for (const name of added) names.add(name);
    if (text() !== before) await this.#store.put(CATALOG, new TextEncoder().encode(text()));
  }
}
