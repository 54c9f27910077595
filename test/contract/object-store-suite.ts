import assert from 'node:assert/strict';
import { it } from 'node:test';
import { seededRandom } from '../../src/base/random.ts';
import type { ObjectStore } from '../../src/ports/object-store.ts';

async function listed(store: ObjectStore, prefix: string, after?: string): Promise<string[]> {
  const names = [];
  for await (const name of store.list(prefix, after)) names.push(name);
  return names;
}

/** `open` gives an empty store. */
export function objectStoreSuite(open: () => ObjectStore): void {
  it('gives back objects and ranges of them, and none that is absent or deleted', async () => {
    const store = open();
    const bytes = Buffer.from(seededRandom(1).bytes(100_000));
    const get = async (...args: Parameters<ObjectStore['get']>) => Buffer.from((await store.get(...args))!);
    assert.equal(await store.get('a/b.c'), undefined);
    await store.put('a/b.c', Uint8Array.of(1));
    await store.put('a/b.c', bytes);
    assert.deepEqual(await get('a/b.c'), bytes);
    assert.deepEqual(await get('a/b.c', { offset: 70_000, length: 10 }), bytes.subarray(70_000, 70_010));
    assert.deepEqual(await get('a/b.c', { offset: 99_990, length: 100 }), bytes.subarray(99_990));
    assert.equal((await get('a/b.c', { offset: 200_000, length: 1 })).length, 0);
    await store.delete(['a/b.c', 'never']);
    assert.equal(await store.get('a/b.c', { offset: 0, length: 1 }), undefined);
    store.close();
  });

  it('lists names in order, by a prefix and after a name', async () => {
    const store = open();
    const names = ['a.x', 'a/1', 'a/10', 'a/2/z', 'a0', 'b/1'];
    for (const name of names.toReversed()) await store.put(name, Uint8Array.of(0));
    assert.deepEqual(await listed(store, ''), names);
    assert.deepEqual(await listed(store, 'a/1'), ['a/1', 'a/10']);
    assert.deepEqual(await listed(store, 'a', 'a/10'), ['a/2/z', 'a0']);
    assert.deepEqual(await listed(store, 'c/'), []);
    store.close();
  });
}
