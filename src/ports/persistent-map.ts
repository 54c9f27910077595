/** A map that survives a crash of the process. Values are plain data. */
export interface PersistentMap<V> {
  readonly entries: ReadonlyMap<string, V>;
  /** A crash may lose the last changes, but no earlier one than a change that it keeps. */
  set(key: string, value: V): void;
  delete(key: string): void;
  /** Deletes all keys. Durable when it resolves. */
  clear(): Promise<void>;
  /** Resolves when all changes are on disk. */
  flush(): Promise<void>;
}
