import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import { inodeKey } from '../../../../src/core/namespace/keys.ts';
import { GENERATION_ROWS_MAX } from '../../../../src/core/namespace/row-cache.ts';
import { RowView } from '../../../../src/core/namespace/row-view.ts';
import { CHUNK, NONCE } from '../../../../src/core/namespace/rows.ts';
import { RowNotLoaded, type RowWrite } from '../../../../src/core/namespace/types.ts';
import { MemoryKvStore } from '../../../support/namespace/memory-kv-store.ts';

const key = (n: number): Uint8Array => Uint8Array.of(n);
const value = (n: number): Uint8Array => Uint8Array.of(n, n);
const plenty = { cacheBytesMax: 1_000_000 };

test('a row must be loaded before it is read, even if it does not exist', () => {
  const view = new RowView(plenty);
  assert.throws(
    () => view.get(key(1)),
    (error: unknown) => error instanceof RowNotLoaded && error.keys[0]?.[0] === 1,
  );
  view.load(key(1), value(1));
  view.load(key(2), undefined);
  assert.deepEqual(view.get(key(1)), value(1));
  assert.equal(view.get(key(2)), undefined);
  assert.deepEqual(view.missing([key(1), key(3), key(3), key(2)]), [key(3)]);
  assert.throws(
    () => view.require([key(3), key(1), key(4)]),
    (error: unknown) => error instanceof RowNotLoaded && error.keys.length === 2,
  );
});

test('a reader gets the present message of a row, or none', () => {
  const view = new RowView({ cacheBytesMax: 1 });
  const [first, second] = [1, 2].map((version) => ({ ino: 1, index: 0, version, extents: [] }));
  const decoded = () => view.decoded(key(1), CHUNK);
  assert.equal(decoded(), undefined);
  view.write(key(1), CHUNK, first!);
  view.takeWrites();
  assert.equal(decoded(), first);
  for (const [change, expected] of [
    [() => view.write(key(1), CHUNK, second!), second],
    [() => view.put(key(1), CHUNK.encode(second!)), undefined],
    [() => view.del(key(1)), undefined],
  ] as const) {
    view.begin();
    change();
    assert.equal(decoded(), expected);
    view.rollback();
    assert.equal(decoded(), first);
  }
});

test('loading does not replace a known row', () => {
  const view = new RowView(plenty);
  view.put(key(1), value(1));
  view.load(key(1), value(9));
  assert.deepEqual(view.get(key(1)), value(1));
});

test('savepoints nest, and a rollback restores rows, absence and pending writes', () => {
  const view = new RowView(plenty);
  view.load(key(1), value(1));
  view.put(key(2), value(2));
  view.begin();
  view.put(key(1), value(3));
  view.begin();
  view.put(key(1), value(4));
  view.del(key(2));
  view.put(key(3), value(3));
  view.rollback();
  assert.deepEqual(view.get(key(1)), value(3));
  assert.deepEqual(view.get(key(2)), value(2));
  assert.throws(() => view.get(key(3)), RowNotLoaded);
  view.begin();
  view.put(key(4), value(4));
  view.commit();
  view.rollback();
  assert.deepEqual(view.get(key(1)), value(1));
  assert.throws(() => view.get(key(4)), RowNotLoaded);
  assert.deepEqual(view.takeWrites(), [{ type: 'put', key: key(2), value: value(2) }]);
  assert.deepEqual(view.takeWrites(), []);
});

test('a rollback leaves a clean row clean, and the hash of the pending writes as it was', () => {
  const view = new RowView(plenty);
  view.load(key(1), value(1));
  view.load(key(2), undefined);
  view.put(key(2), value(2));
  const hash = view.hashChange();
  view.begin();
  view.del(key(1));
  view.put(key(2), value(3));
  assert.notEqual(view.hashChange(), hash);
  view.rollback();
  assert.equal(view.unwritten(key(1)), undefined);
  assert.deepEqual(view.get(key(1)), value(1));
  assert.equal(view.hashChange(), hash);
});

test('the row that was found last is gone after an eviction and after clear', () => {
  const view = new RowView({ cacheBytesMax: 0 });
  view.load(key(1), value(1));
  view.takeWrites();
  // It must return to the young generation, or its write would not be found.
  view.put(key(1), value(2));
  assert.deepEqual(view.unwritten(key(1)), { type: 'put', key: key(1), value: value(2) });
  view.takeWrites();
  view.get(key(1));
  view.clear();
  assert.throws(() => view.get(key(1)), RowNotLoaded);
});

test('the number of cached rows is bounded, and a row in use stays', () => {
  const view = new RowView({ cacheBytesMax: Number.POSITIVE_INFINITY });
  view.load(key(1), value(1));
  for (let ino = 1; ino <= 4 * GENERATION_ROWS_MAX; ino++) {
    view.put(inodeKey(ino), value(2));
    if (ino % 1024 > 0) continue;
    assert.deepEqual(view.get(key(1)), value(1));
    view.takeWrites();
    assert.deepEqual(view.missing([inodeKey(ino)]), [], 'the last batch may not be stored yet');
  }
  assert.ok(view.size <= 2 * (GENERATION_ROWS_MAX + 1), `${view.size} rows`);
});

test('a row that changes several times is written and encoded once', () => {
  const view = new RowView(plenty);
  let encoded = 0;
  const codec = {
    encode: (row: { session: number }) => {
      encoded++;
      return NONCE.encode(row);
    },
    decode: NONCE.decode,
  };
  for (let i = 1; i <= 5; i++) view.write(key(1), codec, { session: i });
  assert.equal(encoded, 0);
  assert.deepEqual(view.read(key(1), codec), { session: 5 });
  assert.deepEqual(view.takeWrites(), [{ type: 'put', key: key(1), value: NONCE.encode({ session: 5 }) }]);
  assert.equal(encoded, 1);
  view.del(key(1));
  assert.deepEqual(view.takeWrites(), [{ type: 'del', key: key(1) }]);
});

test('the cache has a maximum size, keeps used rows, and never drops rows of the last batch', () => {
  const view = new RowView({ cacheBytesMax: 100 * 500 });
  view.put(key(0), value(0));
  view.takeWrites();
  for (let batch = 1; batch <= 50; batch++) {
    for (let i = 0; i < 20; i++) view.put(Uint8Array.of(1, batch, i), new Uint8Array(50));
    view.get(key(0));
    view.takeWrites();
    for (let i = 0; i < 20; i++) view.get(Uint8Array.of(1, batch, i));
    assert.ok(view.size < 250, `${view.size} rows`);
  }
  assert.deepEqual(view.get(key(0)), value(0));
  assert.throws(() => view.get(Uint8Array.of(1, 1, 0)), RowNotLoaded);
});

test('rows of a batch stay until its writes are taken, even in a small cache', () => {
  const view = new RowView({ cacheBytesMax: 0 });
  for (let i = 0; i < 100; i++) view.load(key(i), value(i));
  for (let i = 0; i < 100; i++) assert.deepEqual(view.get(key(i)), value(i));
});

test('clear drops all rows, but refuses to drop pending writes', () => {
  const view = new RowView(plenty);
  view.put(key(1), value(1));
  assert.throws(() => view.clear());
  view.takeWrites();
  view.clear();
  assert.equal(view.size, 0);
});

const row = (session: number): { session: number } => ({ session });

test('an inserted row enters the cache only when its table is used', () => {
  const view = new RowView(plenty);
  const [first, second] = [Uint8Array.of(9, 1), Uint8Array.of(9, 2)];
  view.insert(first, NONCE, row(1));
  assert.deepEqual(view.takeWrites(), [{ type: 'put', key: first, value: NONCE.encode(row(1)) }]);
  view.insert(second, NONCE, row(2));
  assert.equal(view.size, 0);
  assert.equal(view.unwrittenIn(key(9), key(10)).length, 1);
  assert.deepEqual(view.missing([first, second]), []);
  assert.deepEqual([view.read(first, NONCE), view.read(second, NONCE)], [row(1), row(2)]);
  assert.throws(() => view.insert(second, NONCE, row(3)), /inserted once/);
});

test('a view shows the last write of each row, however rows are inserted, read and evicted', () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = seededRandom(seed);
    const store = new MemoryKvStore();
    const view = new RowView({ cacheBytesMax: 0, store });
    let expected = new Map<number, number>();
    /** As in a replica, the store lacks the last taken batch. */
    let taken: RowWrite[] = [];
    for (let step = 1; step <= 500; step++) {
      const before = new Map(expected);
      const n = random.below(8);
      const rowKey = Uint8Array.of(9, n);
      view.begin();
      if (!expected.has(n) && random.below(4) > 0) {
        view.insert(rowKey, NONCE, row(step));
        expected.set(n, step);
      }
      if (random.below(5) === 0) {
        assert.equal(view.read(rowKey, NONCE)?.session, expected.get(n), `seed ${seed}, step ${step}`);
        if (expected.delete(n)) view.del(rowKey);
      }
      if (random.below(6) === 0) {
        view.rollback();
        expected = before;
      } else view.commit();
      if (random.below(3) === 0) continue;
      // A row of another table makes the cache evict.
      view.put(key(1), value(1));
      store.writeSync(taken);
      taken = view.takeWrites();
    }
  }
});
