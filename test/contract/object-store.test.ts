import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { FolderStore } from '../../src/io/objects/folder-store.ts';
import { MemoryObjectStore } from '../support/objects/memory-object-store.ts';
import { objectStoreSuite } from './object-store-suite.ts';

// integration/tiers.test.ts runs the suite on a bucket.
describe('objects in memory', () => objectStoreSuite(() => new MemoryObjectStore()));

describe('objects in a folder', () => {
  const root = mkdtempSync(path.join(tmpdir(), 'ringfs-objects-'));
  after(() => rmSync(root, { recursive: true }));
  objectStoreSuite(() => new FolderStore(path.join(mkdtempSync(path.join(root, 'each')), 'store')));

  it('are made by only one of two conditional writers', async () => {
    const store = new FolderStore(path.join(root, 'conditional'));
    for (const byte of [1, 2]) await store.put('a', Uint8Array.of(byte), { ifAbsent: true });
    assert.deepEqual([...(await store.get('a'))!], [1]);
  });

  it('are not listed in part if their disk goes away', async () => {
    const store = new FolderStore(path.join(root, 'leaving'));
    for (const name of ['a/1', 'b/1']) await store.put(name, Uint8Array.of(1));
    const listing = async (): Promise<void> => {
      for await (const _ of store.list('')) rmSync(path.join(root, 'leaving'), { recursive: true });
    };
    await assert.rejects(listing, { name: 'ObjectStoreError' });
  });

  it('warn a user who does not own the folder', async (t) => {
    const store = new FolderStore(root);
    assert.deepEqual(await store.warnings(), []);
    const uid = process.getuid!();
    t.mock.method(process as { getuid(): number }, 'getuid', () => uid + 1);
    assert.match((await store.warnings()).join(), new RegExp(`belongs to the user ${uid}`));
  });

  it('are not written where the folder above is missing', async () => {
    const store = new FolderStore(path.join(root, 'unmounted/store'));
    await assert.rejects(store.put('a/b', Uint8Array.of(1)), { name: 'ObjectStoreError' });
    assert.equal(existsSync(path.join(root, 'unmounted')), false);
  });
});
