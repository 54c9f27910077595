/** A set of values for each key. An empty set is not kept. */
export class SetMap<K, V> extends Map<K, Set<V>> {
  add(key: K, value: V): void {
    if (this.get(key)?.add(value) === undefined) this.set(key, new Set([value]));
  }

  remove(key: K, value: V): void {
    const values = this.get(key);
    if (values?.delete(value) === true && values.size === 0) this.delete(key);
  }
}
