import { strict as assert } from 'node:assert';
import { describe, it } from 'node:test';
import { deferred } from '../../../../../src/base/async.ts';
import { seededRandom } from '../../../../../src/base/random.ts';
import { RowView } from '../../../../../src/core/namespace/row-view.ts';
import type { KvWrite } from '../../../../../src/ports/kv-store.ts';
import { LiveRows } from '../../../../../src/server/meta/raft/live-rows.ts';
import { MemoryKvStore } from '../../../../support/namespace/memory-kv-store.ts';

const keyOf = (n: number): Uint8Array => Uint8Array.of(0x11, n);

async function all<T>(rows: AsyncIterable<T>): Promise<T[]> {
  const out: T[] = [];
  for await (const row of rows) out.push(row);
  return out;
}

describe('LiveRows', () => {
  it('shows the applied rows before, during and after their write', async () => {
    const random = seededRandom(1);
    const [store, model] = [new MemoryKvStore(), new MemoryKvStore()];
    const view = new RowView({ cacheBytesMax: 1 << 20 });
    const rows = new LiveRows(store, view);
    const compare = async (): Promise<void> => {
      const keys = [0, 1, 2].map(() => keyOf(random.below(12)));
      assert.deepEqual(await rows.get(keys[0]!), await model.get(keys[0]!));
      assert.deepEqual(await rows.getMany(keys), await model.getMany(keys));
      const range = {
        ...{ gte: keyOf(random.below(5)), lt: keyOf(5 + random.below(8)), reverse: random.below(3) === 0 },
        ...(random.below(2) === 0 && { limit: 1 + random.below(5) }),
      };
      assert.deepEqual(await all(rows.scan(range)), await all(model.scan(range)));
    };
    const change = async (): Promise<void> => {
      const key = keyOf(random.below(12));
      const value = random.below(3) === 0 ? undefined : random.bytes(2);
      if (value === undefined) view.del(key);
      else view.put(key, value);
      model.writeSync([value === undefined ? { type: 'del', key } : { type: 'put', key, value }]);
      await compare();
    };
    for (let step = 0; step < 400; step++) {
      await change();
      if (random.below(6) > 0) continue;
      const writes = view.takeWrites();
      rows.beginWrite(writes);
      await compare();
      await change();
      await change();
      store.writeSync(writes);
      await compare();
      await change();
      rows.endWrite();
    }
  });

  it('does not mix two moments if the store is written during a read', async () => {
    const store = new MemoryKvStore();
    const view = new RowView({ cacheBytesMax: 1 << 20 });
    const disk = deferred();
    const getMany = (keys: readonly Uint8Array[]) => disk.promise.then(() => store.getMany(keys));
    const rows = new LiveRows({ get: (key) => store.get(key), getMany, scan: (r) => store.scan(r) }, view);
    view.put(keyOf(1), Uint8Array.of(1));
    const read = rows.getMany([keyOf(1), keyOf(2)]);
    view.put(keyOf(1), Uint8Array.of(2));
    view.put(keyOf(2), Uint8Array.of(2));
    const writes: KvWrite[] = view.takeWrites();
    rows.beginWrite(writes);
    store.writeSync(writes);
    rows.endWrite();
    disk.resolve();
    assert.deepEqual(await read, [Uint8Array.of(2), Uint8Array.of(2)]);
  });
});
