import type { ByteRange, ObjectStore, PutOptions } from '../../../src/ports/object-store.ts';

/** Objects in a map, which several stores may share. */
export class MemoryObjectStore implements ObjectStore {
  readonly objects: Map<string, Uint8Array>;

  constructor(objects = new Map<string, Uint8Array>()) {
    this.objects = objects;
  }

  async put(name: string, bytes: Uint8Array, options?: PutOptions): Promise<void> {
    if (options?.ifAbsent === true && this.objects.has(name)) return;
    this.objects.set(name, new Uint8Array(bytes));
  }

  async get(name: string, range?: ByteRange): Promise<Uint8Array | undefined> {
    return this.objects.get(name)?.slice(range?.offset, range && range.offset + range.length);
  }

  async delete(names: readonly string[]): Promise<void> {
    for (const name of names) this.objects.delete(name);
  }

  async *list(prefix: string, after = ''): AsyncIterableIterator<string> {
    yield* [...this.objects.keys()].filter((name) => name.startsWith(prefix) && name > after).sort();
  }

  close(): void {}
}
