import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, readlinkSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { ifReadable } from '../../../../src/io/os/if-readable.ts';
import { RocksDatabase } from '../../../../src/io/rocksdb/binding.ts';
import { openDerivedKv } from '../../../../src/io/rocksdb/derived-kv.ts';
import { openMetaStorage } from '../../../../src/io/rocksdb/meta-storage.ts';
import { openRocksKv } from '../../../../src/io/rocksdb/rocks-kv.ts';
import type { KvStore } from '../../../../src/ports/kv-store.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const [KEY, VALUE] = [Uint8Array.of(1), Uint8Array.of(2)];

function folder(t: TestContext): string {
  const root = mkdtempSync(path.join(tmpdir(), 'ringfs-close-'));
  t.after(() => rmSync(root, { recursive: true }));
  return root;
}

async function withRow(opening: Promise<KvStore>, value = VALUE): Promise<KvStore> {
  const kv = await opening;
  await kv.write([{ type: 'put', key: KEY, value }], { sync: true });
  return kv;
}

async function rowOf(opening: Promise<KvStore>): Promise<Uint8Array | undefined> {
  const kv = await opening;
  return await kv.get(KEY).finally(() => kv.close());
}

describe('a RocksDB whose close has failed', () => {
  for (const returns of ['later', 'just before its files are released']) {
    it(`keeps no file open, and has its rows, if its disk returns ${returns}`, async (t) => {
      const root = folder(t);
      const directory = path.join(root, 'store');
      const kv = await withRow(openRocksKv(directory));
      renameSync(directory, `${directory}.unmounted`);
      const mount = (): void => renameSync(`${directory}.unmounted`, directory);
      if (returns !== 'later') {
        const destroy = t.mock.method(
          RocksDatabase.prototype,
          'destroy',
          function (this: { destroy(): void }) {
            destroy.mock.restore();
            mount();
            this.destroy();
          },
        );
      }
      await assert.rejects(kv.close());
      const files = readdirSync('/proc/self/fd').map((fd) =>
        ifReadable(() => readlinkSync(`/proc/self/fd/${fd}`)),
      );
      assert.deepEqual(
        files.filter((file) => file?.includes(path.basename(root))),
        [],
      );
      if (returns === 'later') mount();
      assert.deepEqual(await rowOf(openRocksKv(directory)), VALUE);
    });
  }
});

describe('a store that RingFS 0.4.0 has left under another name', () => {
  const STORES: Record<string, (root: string) => Promise<KvStore>> = {
    'rows-1': async (root) => {
      const storage = await openMetaStorage(root);
      if ((await storage.current()) === undefined) await storage.switchTo('state-1');
      else assert.deepEqual(await storage.states(), ['state-1']);
      return await storage.openState('state-1');
    },
    log: async (root) => (await openMetaStorage(root)).openLog(),
    index: (root) =>
      openDerivedKv(path.join(root, 'index'), { logger: new RecordingLogger(), onDamaged: assert.fail }),
  };
  const IN_ITS_PLACE: Record<string, (directory: string) => Promise<unknown>> = {
    nothing: async () => undefined,
    'an empty folder': async (directory) => mkdirSync(directory),
    'an empty store': (directory) => rowOf(openRocksKv(directory)),
  };

  for (const [name, open] of Object.entries(STORES)) {
    for (const [other, make] of Object.entries(IN_ITS_PLACE)) {
      it(`is found as ${name}, with ${other} in its place`, async (t) => {
        const root = folder(t);
        await (await withRow(open(root))).close();
        renameSync(path.join(root, name), path.join(root, `${name}.closing`));
        await make(path.join(root, name));
        assert.deepEqual(await rowOf(open(root)), VALUE);
      });
    }

    it(`does not replace a later ${name} with rows`, async (t) => {
      const root = folder(t);
      await (await withRow(open(root))).close();
      await (await withRow(openRocksKv(path.join(root, `${name}.closing`)), Uint8Array.of(3))).close();
      assert.deepEqual(await rowOf(open(root)), VALUE);
    });
  }
});
