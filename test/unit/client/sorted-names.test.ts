import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { FOLLOWED_CHANGES_MAX, SortedNames } from '../../../src/client/meta/cache/sorted-names.ts';

test('sorted names follow any changes, and are sorted anew only after many', (t) => {
  const name = fc.string({ unit: fc.constantFrom('a', 'B', '\xff'), minLength: 1, maxLength: 2 });
  const change = fc.tuple(name, fc.constantFrom({}, null, undefined));
  const step = fc.tuple(fc.array(change), name, fc.nat(12), fc.boolean());
  const absent = Array.from({ length: FOLLOWED_CHANGES_MAX }, (_, i) => [`${i}`, null] as const);
  fc.assert(
    fc.property(fc.array(step), (steps) => {
      const entries = new Map<string, object | null>(absent);
      const names = new SortedNames(entries);
      const sorts = t.mock.method(entries, 'keys').mock;
      for (const [changes, from, limit, isFlood] of steps) {
        for (const [key, entry] of changes) {
          if (entry === undefined) entries.delete(key);
          else entries.set(key, entry);
          names.changed(key);
        }
        for (let i = 0; isFlood && i <= FOLLOWED_CHANGES_MAX; i++) names.changed(from);
        const later = [...entries].flatMap(([key, entry]) => (entry && key > from ? [key] : []));
        assert.deepEqual(names.after(from, limit), later.sort().slice(0, limit));
      }
      assert.equal(sorts.callCount(), steps.filter(([, , , isFlood], at) => isFlood || at === 0).length);
    }),
  );
});

test('a small directory keeps no more changes than it has entries', (t) => {
  const entries = new Map([['a', {}]]);
  const names = new SortedNames(entries);
  names.after('', 1);
  const sorts = t.mock.method(entries, 'keys').mock;
  for (const name of ['b', 'c']) names.changed(name);
  assert.deepEqual([names.after('', 9), sorts.callCount()], [['a'], 1]);
});
