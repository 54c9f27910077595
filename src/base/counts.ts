import { assert } from './assert.ts';

/** Adds to the count of a key. A count of 0 is not kept. */
export function count<K>(counts: Map<K, number>, key: K, by: number): void {
  const sum = (counts.get(key) ?? 0) + by;
  assert(sum >= 0, 'a count is not negative');
  if (sum === 0) counts.delete(key);
  else counts.set(key, sum);
}
