import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { folderBytes } from '../../../../src/io/os/disk-usage.ts';
import { Reclaimer } from '../../../../src/io/rocksdb/reclaimer.ts';
import { openRocksKv } from '../../../../src/io/rocksdb/rocks-kv.ts';

const MIB = 1024 * 1024;
const VALUES = 400;
const VALUE_BYTES = 30_000;
const key = (n: number): Uint8Array => Uint8Array.of(n >> 8, n & 0xff);
const keys = Array.from({ length: VALUES }, (_, n) => n);

/** A store with values in blob files. Nine of ten are deleted. */
async function setUp(t: TestContext) {
  const path = await mkdtemp(join(tmpdir(), 'ringfs-reclaim-'));
  const store = await openRocksKv(path, { writeBufferBytes: MIB });
  t.after(async () => {
    await store.close();
    await rm(path, { recursive: true, force: true });
  });
  const value = new Uint8Array(randomBytes(VALUE_BYTES));
  for (const n of keys) await store.write([{ type: 'put', key: key(n), value }], { sync: false });
  const deletes = keys.filter((n) => n % 10 !== 0).map((n) => ({ type: 'del' as const, key: key(n) }));
  await store.write(deletes, { sync: false });
  let nowMs = 0;
  const reclaimer = new Reclaimer(store, () => nowMs);
  const compact = t.mock.method(store, 'compact');
  const after = (ms: number, urgent: boolean, freeBytes = 2 ** 40): Promise<void> => {
    nowMs += ms;
    return reclaimer.consider(urgent, async () => freeBytes);
  };
  return {
    path,
    store,
    value,
    after,
    compactions: () => compact.mock.calls.map((call) => call.arguments[0].blobs),
  };
}

describe('the space of deleted values', () => {
  it('comes back once the deletions have ended, and then nothing more is compacted', async (t) => {
    const { path, store, value, after, compactions } = await setUp(t);
    const before = await folderBytes(path);
    await after(60_000, false);
    assert.deepEqual(compactions(), []);
    await after(5_000, false);
    assert.ok(store.sizes().bytes < 0.3 * VALUES * VALUE_BYTES);
    assert.ok((await folderBytes(path)) < before - 0.7 * VALUES * VALUE_BYTES);
    assert.deepEqual(await store.getMany([key(10), key(11)]), [value, undefined]);
    const done = compactions().length;
    await after(60_000, false);
    await after(60_000, true);
    assert.equal(compactions().length, done);
  });

  it('is copied out of blob files only if the copy fits on the disk', async (t) => {
    const { store, after, compactions } = await setUp(t);
    await after(0, true, MIB / 2);
    assert.deepEqual(compactions(), [false]);
    await after(60_000, true);
    assert.equal(store.sizes().garbageBytes, 0);
  });

  it('comes back after a restart', async (t) => {
    const { path, store } = await setUp(t);
    await store.close();
    const again = await openRocksKv(path);
    let nowMs = 0;
    const reclaimer = new Reclaimer(again, () => nowMs);
    nowMs = 5_000;
    await reclaimer.consider(false, async () => 2 ** 40);
    const { bytes } = again.sizes();
    await again.close();
    assert.ok(bytes < 0.3 * VALUES * VALUE_BYTES);
  });

  it('does not keep a store from closing', async (t) => {
    const { store, after } = await setUp(t);
    await Promise.all([after(0, true), store.close()]);
  });
});
