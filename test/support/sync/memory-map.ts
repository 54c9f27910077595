import type { PersistentMap } from '../../../src/ports/persistent-map.ts';

export class MemoryMap<V> implements PersistentMap<V> {
  readonly entries = new Map<string, V>();

  set(key: string, value: V): void {
    this.entries.set(key, value);
  }

  delete(key: string): void {
    this.entries.delete(key);
  }

  async clear(): Promise<void> {
    this.entries.clear();
  }

  async flush(): Promise<void> {}
}
