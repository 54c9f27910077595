import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readlinkSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { ifReadable } from '../../../../src/io/os/if-readable.ts';
import { openRocksKv } from '../../../../src/io/rocksdb/rocks-kv.ts';

const [KEY, VALUE] = [Uint8Array.of(1), Uint8Array.of(2)];

async function storeWithRow(t: TestContext) {
  const root = mkdtempSync(path.join(tmpdir(), 'ringfs-close-'));
  t.after(() => rmSync(root, { recursive: true }));
  const directory = path.join(root, 'store');
  const kv = await openRocksKv(directory);
  await kv.write([{ type: 'put', key: KEY, value: VALUE }], { sync: true });
  const assertRow = async (): Promise<void> => {
    const again = await openRocksKv(directory);
    assert.deepEqual(await again.get(KEY), VALUE);
    await again.close();
  };
  return { root, directory, kv, assertRow };
}

describe('a RocksDB whose close has failed', () => {
  it('keeps no file open, and opens again in this process with its rows', async (t) => {
    const { root, directory, kv, assertRow } = await storeWithRow(t);
    renameSync(directory, `${directory}.unmounted`);
    await assert.rejects(kv.close());
    const files = readdirSync('/proc/self/fd').map((fd) =>
      ifReadable(() => readlinkSync(`/proc/self/fd/${fd}`)),
    );
    assert.deepEqual(
      files.filter((file) => file?.includes(path.basename(root))),
      [],
    );
    renameSync(`${directory}.unmounted`, directory);
    await assertRow();
  });

  it('is found after a crash that has left it under another name', async (t) => {
    const { directory, kv, assertRow } = await storeWithRow(t);
    await kv.close();
    renameSync(directory, `${directory}.closing`);
    await assertRow();
  });
});
