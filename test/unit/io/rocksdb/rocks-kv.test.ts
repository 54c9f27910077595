import { strict as assert } from 'node:assert';
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { FsError } from '../../../../src/base/errno.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { openMetaStorage } from '../../../../src/io/rocksdb/meta-storage.ts';
import { mapRocksError, StoreUnusableError, storeFaultOf } from '../../../../src/io/rocksdb/rocks-error.ts';
import { openRocksKv, type RocksKvOptions } from '../../../../src/io/rocksdb/rocks-kv.ts';
import { KvDamagedError, type KvStore } from '../../../../src/ports/kv-store.ts';
import { flipInTables } from '../../../support/disk/flip-in-tables.ts';

const root = await mkdtemp(join(tmpdir(), 'ringfs-rocks-'));
after(() => rm(root, { recursive: true, force: true }));
const key = (text: string): Uint8Array => new TextEncoder().encode(text);

describe('RocksDB store', () => {
  it('keeps its content over close and open', async () => {
    const path = join(root, 'reopen');
    const first = await openRocksKv(path);
    await first.write([{ type: 'put', key: key('a'), value: key('1') }], { sync: false });
    await first.close();
    const second = await openRocksKv(path);
    assert.deepEqual(await second.get(key('a')), key('1'));
    await second.close();
  });

  it('reports a directory that is in use', async () => {
    const path = join(root, 'locked');
    const first = await openRocksKv(path);
    await assert.rejects(
      openRocksKv(path),
      (error) =>
        error instanceof StoreUnusableError &&
        error.message.includes(path) &&
        error.message.includes('in use by another process'),
    );
    await first.close();
  });

  it('says what to do with a corrupt directory', async () => {
    const path = join(root, 'corrupt');
    const store = await openRocksKv(path);
    await store.write([{ type: 'put', key: key('a'), value: key('1') }], { sync: true });
    await store.close();
    for (const file of await readdir(path)) {
      if (file.startsWith('MANIFEST')) await writeFile(join(path, file), 'nonsense'.repeat(100));
    }
    await assert.rejects(
      openRocksKv(path),
      (error) =>
        error instanceof StoreUnusableError &&
        error.message.includes(path) &&
        error.message.includes('check the disk') &&
        storeFaultOf(error) === 'damaged',
    );
  });

  it('takes a directory that has lost its manifest for damaged', async () => {
    const path = join(root, 'no-manifest');
    await (await openRocksKv(path)).close();
    for (const file of await readdir(path)) {
      if (file.startsWith('MANIFEST')) await rm(join(path, file));
    }
    await assert.rejects(openRocksKv(path), { name: 'StoreUnusableError', damaged: true });
  });

  it('maps a full disk to ENOSPC, and unknown errors to EIO', () => {
    const full = mapRocksError(new Error('IO error: No space left on device: While appending'), '/d');
    assert.ok(full instanceof FsError && full.code === 'ENOSPC');
    const unknown = mapRocksError(new Error('what is this'), '/d');
    assert.ok(unknown instanceof FsError && unknown.code === 'EIO');
  });

  it('fails an open scan when it closes, instead of ending it', async () => {
    const store = await openRocksKv(join(root, 'closing'));
    await store.write(
      ['a', 'b', 'c'].map((k) => ({ type: 'put', key: key(k), value: key(k) })),
      { sync: false },
    );
    const scan = store.scan({ gte: key('a'), lt: key('z') });
    await scan.next();
    await store.close();
    await assert.rejects(scan.next(), /closed/);
  });

  it('reads a database of RocksDB 6.17, made by the binding of RingFS 0.1.0', async () => {
    const path = join(root, 'rocksdb-6');
    await cp(fileURLToPath(new URL('../../../../../test/fixtures/rocksdb-6.17', import.meta.url)), path, {
      recursive: true,
    });
    const store = await openRocksKv(path);
    const found = new Map<string, string>();
    for await (const [name, value] of store.scan({ gte: key('a'), lt: key('z') })) {
      found.set(new TextDecoder().decode(name), new TextDecoder().decode(value));
    }
    // 100 rows in a table compressed with Snappy, then changes in the log.
    const expected = new Map<string, string>();
    for (let i = 0; i <= 100; i++) {
      const where = i === 5 || i === 100 ? 'log' : 'table';
      if (i !== 6) expected.set(`k${String(i).padStart(3, '0')}`, `${where} ${i} `.repeat(20));
    }
    assert.deepEqual(found, expected);
    await store.close();
  });

  it('overwrites the same keys while memtables become tables', async () => {
    const store = await openRocksKv(join(root, 'memtables'), { writeBufferBytes: 64 * 1024 });
    const value = seededRandom(2).bytes(1000);
    for (let round = 0; round < 40; round++) {
      const writes = Array.from({ length: 20 }, (_, i) =>
        store.write([{ type: 'put', key: key(`k${i % 7}`), value }], { sync: false }),
      );
      await Promise.all(writes);
    }
    await store.close();
    const tables = (await readdir(join(root, 'memtables'))).filter((name) => name.endsWith('.sst'));
    // Compaction may have joined all of them.
    assert.ok(tables.length > 0, 'without tables, this test shows nothing');
  });

  it('lets other work run during a long scan', async () => {
    const store = await openRocksKv(join(root, 'long-scan'));
    const rows = Array.from({ length: 3000 }, (_, i) => key(`k${i}`));
    await store.write(
      rows.map((k) => ({ type: 'put', key: k, value: k })),
      { sync: false },
    );
    let turns = 0;
    const count = (): void => {
      turns += 1;
      turning = setImmediate(count);
    };
    let turning = setImmediate(count);
    for await (const _ of store.scan({ gte: key('a'), lt: key('z') }));
    clearImmediate(turning);
    assert.ok(turns >= 10, `${turns}`);
    await store.close();
  });

  it('finishes calls in flight before it closes', async () => {
    const store = await openRocksKv(join(root, 'in-flight'));
    const writes = Array.from({ length: 32 }, (_, i) =>
      store.write([{ type: 'put', key: key(`k${i}`), value: key('v') }], { sync: true }),
    );
    const closed = store.close();
    await Promise.all(writes);
    await closed;
  });
});

describe('metadata storage', () => {
  it('switches between states, and removes those that are not live', async () => {
    const storage = await openMetaStorage(join(root, 'meta'));
    assert.equal(await storage.current(), undefined);
    for (const name of ['state-1', 'state-2']) {
      const state = await storage.openState(name);
      await state.write([{ type: 'put', key: key('n'), value: key(name) }], { sync: true });
      await state.close();
    }
    await storage.switchTo('state-1');
    await storage.switchTo('state-2');
    assert.equal(await storage.current(), 'state-2');
    assert.deepEqual(await storage.states(), ['state-1', 'state-2']);
    await storage.removeState('state-1');
    await storage.removeState('state-1');
    assert.deepEqual(await storage.states(), ['state-2']);
    await assert.rejects(storage.removeState('state-2'));
    const again = await openMetaStorage(join(root, 'meta'));
    assert.equal(await again.current(), 'state-2');
  });

  it('refuses a CURRENT without the name of a state', async () => {
    const directory = join(root, 'bad-current');
    const storage = await openMetaStorage(directory);
    await writeFile(join(directory, 'CURRENT'), '../elsewhere\n');
    await assert.rejects(storage.current(), /does not name a state/);
  });
});

describe('a sealed row', () => {
  it('that differs from what was written fails each read, and is reported to the owner', async () => {
    const directory = join(root, 'sealed');
    const plain = await openRocksKv(directory);
    await plain.write([{ type: 'put', key: key('l'), value: key('no checksum') }], { sync: true });
    await plain.close();
    const told: KvDamagedError[] = [];
    const onDamaged = (error: KvDamagedError): void => void told.push(error);
    const store = await openRocksKv(directory, { sealed: true, onDamaged });
    await store.write([{ type: 'put', key: key('k'), value: key('1') }], { sync: true });
    const range = { gte: key('l'), lt: key('z') };
    const isDamage = (error: unknown): boolean =>
      error instanceof KvDamagedError && /the row 6c in .*sealed is not what was written/.test(error.message);
    await assert.rejects(store.scan(range).next(), isDamage);
    await assert.rejects(store.get(key('l')), isDamage);
    await assert.rejects(store.getMany([key('k'), key('l')]), isDamage);
    assert.equal(told.length, 3);
    await store.close();
  });
});

describe('a byte of a table that changes on the disk', () => {
  /** Random bytes do not compress, so the test finds them in the file. */
  const content = seededRandom(1).bytes(600);
  const range = { gte: key('a'), lt: key('z') };

  /** A store with three rows in a table. The middle one is damaged. */
  async function damaged(directory: string, options: RocksKvOptions): Promise<KvStore> {
    const store = await openRocksKv(directory, options);
    const values = [key('1'), content, key('3')];
    const rows = values.map((value, at) => ({ type: 'put' as const, key: key('klm'[at] ?? ''), value }));
    await store.write(rows, { sync: true });
    await store.close();
    // Opened again, the store turns its log into a table.
    await (await openRocksKv(directory, options)).close();
    assert.equal(await flipInTables(directory, content.subarray(200, 300)), 1);
    return await openRocksKv(directory, options);
  }

  async function read(store: KvStore): Promise<string[]> {
    const keys: string[] = [];
    for await (const [name] of store.scan(range)) keys.push(String.fromCharCode(...name));
    return keys;
  }

  it('fails each read', async () => {
    const store = await damaged(join(root, 'flip-plain'), {});
    await assert.rejects(read(store), StoreUnusableError);
    await assert.rejects(store.get(key('l')), StoreUnusableError);
    await assert.rejects(store.getMany([key('k'), key('l')]), StoreUnusableError);
    await store.close();
  });

  it('is reported to the owner of the store', async () => {
    const told: KvDamagedError[] = [];
    const onDamaged = (error: KvDamagedError): void => void told.push(error);
    const store = await damaged(join(root, 'flip-told'), { sealed: true, onDamaged });
    await assert.rejects(read(store), KvDamagedError);
    await assert.rejects(store.get(key('l')), KvDamagedError);
    assert.equal(told.length, 2);
    await store.close();
  });

  it('fails reads of single rows in a state of an older version', async () => {
    const directory = join(root, 'old-state');
    const storage = await openMetaStorage(directory);
    const old = await damaged(join(directory, 'state-1'), {});
    await old.close();
    await writeFile(join(directory, 'CURRENT'), 'state-1\n');
    assert.equal(await storage.current(), 'state-1');
    const state = await storage.openState('state-1');
    await assert.rejects(state.get(key('l')), /corrupt/);
    await state.close();
    const next = await storage.openState('state-2');
    await next.close();
    await storage.switchTo('state-2');
    assert.equal(await readFile(join(directory, 'CURRENT'), 'utf8'), 'rows-2\n');
    assert.deepEqual(await storage.states(), ['state-1', 'state-2']);
    await storage.removeState('state-1');
    assert.equal(await storage.current(), 'state-2');
    assert.ok(!(await readdir(directory)).includes('state-1'));
  });
});
