import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readdirSync, rmSync, statSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { toHex } from '../../../../../src/base/bytes.ts';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { type Random, seededRandom } from '../../../../../src/base/random.ts';
import { addHash, hashChange, NO_ROWS_HASH, rowHash } from '../../../../../src/core/namespace/row-hash.ts';
import { NO_MEMBERS } from '../../../../../src/core/raft/conf-change.ts';
import { openMetaStorage } from '../../../../../src/io/rocksdb/meta-storage.ts';
import type { KvWrite } from '../../../../../src/ports/kv-store.ts';
import { StoreDamagedError } from '../../../../../src/server/meta/raft/errors.ts';
import { recover } from '../../../../../src/server/meta/raft/recovery.ts';
import { auditFinding } from '../../../../../src/server/meta/raft/state-audit.ts';
import { StateStore } from '../../../../../src/server/meta/raft/state-store.ts';
import { RecordingLogger } from '../../../../support/output/recording-logger.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';

const BEGIN = { index: 0, term: 0, confState: NO_MEMBERS };

/** Writes batches of random puts and deletions, with their hashes, as the applier does. */
function writer(random: Random, keys: number, valueBytes: number) {
  const hashes = new Map<string, number>();
  return (state: StateStore, rows: number): Promise<void> => {
    const batch = new Map<string, KvWrite>();
    for (let at = 0; at < rows; at++) {
      const number = random.below(keys);
      const key = Uint8Array.of(0x10, number >> 16, number >> 8, number);
      batch.set(
        toHex(key),
        random.below(4) === 0 ? { type: 'del', key } : { type: 'put', key, value: random.bytes(valueBytes) },
      );
    }
    const changes = [...batch].map(([id, write]) => {
      const before = hashes.get(id) ?? NO_ROWS_HASH;
      hashes.set(id, write.type === 'put' ? rowHash(write.key, write.value) : NO_ROWS_HASH);
      return [write.key, hashChange(before, hashes.get(id)!)] as const;
    });
    const stateHash = changes.reduce((sum, [, change]) => addHash(sum, change), state.applied.stateHash!);
    return state.write(
      [...batch.values()],
      { ...state.applied, index: state.applied.index + 1, stateHash },
      changes,
    );
  };
}

describe('the audit of a state', () => {
  /** One whole audit in pages of 10 rows, beside writes, and with a restart after most pages. */
  async function audit(seed: number, spoil: (storage: MemoryMetaStorage) => void) {
    const random = seededRandom(seed);
    const storage = new MemoryMetaStorage();
    const write = writer(random, 300, 8);
    let state = await StateStore.open(storage, BEGIN);
    await write(state, 400);
    spoil(storage);
    for (let pages = 1; pages < 100; pages++) {
      const page = state.auditPage(10, () => 5_000);
      for (let writes = random.below(4); writes > 0; writes--) await write(state, 5);
      const result = await page;
      if (result !== undefined) return { finding: auditFinding(result), pages, storage };
      if (random.below(3) === 0) continue;
      await state.close();
      state = await StateStore.open(storage, BEGIN);
    }
    return assert.fail('the audit begins again at each start');
  }

  it('goes on across restarts, and raises no alarm for rows that change meanwhile', async () => {
    for (let seed = 1; seed <= 30; seed++) {
      const { finding, pages, storage } = await audit(seed, () => undefined);
      assert.equal(finding, undefined, `seed ${seed}`);
      assert.ok(pages > 10);
      const { isUnderWay, endedMs } = (await StateStore.open(storage, BEGIN)).audit;
      assert.deepEqual([isUnderWay, endedMs], [false, 5_000]);
    }
  });

  it('finds a row that no write has made', async () => {
    for (const last of [0, 0x80, 0xff]) {
      const row: KvWrite = { type: 'put', key: Uint8Array.of(0x10, 0, 0, last, 1), value: Uint8Array.of(1) };
      const { finding } = await audit(last, (storage) => storage.stateRows!.writeSync([row]));
      assert.match(finding ?? '', /have the hash \w+ instead of/);
    }
  });
});

describe('the sentinels of a state in RocksDB', () => {
  const root = mkdtempSync(join(tmpdir(), 'ringfs-sentinels-'));
  after(() => rmSync(root, { recursive: true }));

  it('show a table that a short MANIFEST has lost, and are whole after a crash', async () => {
    const live = join(root, 'live');
    const state = await StateStore.open(await openMetaStorage(live), BEGIN);
    const write = writer(seededRandom(1), 1 << 20, 1_000);
    const files = (folder: string, end: RegExp) =>
      readdirSync(join(folder, 'rows-1')).filter((name) => end.test(name));
    // RocksDB removes its former log when the MANIFEST has the table.
    const isFlushed = () => files(live, /\.sst$/).length > 0 && files(live, /\.log$/).length === 1;
    while (files(live, /\.sst$/).length === 0) await write(state, 100);
    while (!isFlushed()) await write(state, 1);
    await write(state, 1);
    for (const copy of ['crashed', 'short']) cpSync(live, join(root, copy), { recursive: true });
    await state.close();
    const manifest = join(root, 'short', 'rows-1', files(live, /^MANIFEST/)[0]!);
    truncateSync(manifest, statSync(manifest).size - 40);
    const opened = async (copy: string) => {
      const again = await StateStore.open(await openMetaStorage(join(root, copy)), BEGIN);
      const found = [again.applied.index, (await again.missingSentinels()) > 0];
      await again.close();
      return found;
    };
    assert.deepEqual(await opened('crashed'), [state.applied.index, false]);
    assert.deepEqual(await opened('short'), [state.applied.index, true]);
  });
});

describe('a start that finds two states', () => {
  it('removes the other one only after the live one is proved', async () => {
    const storage = new MemoryMetaStorage();
    const id = 's1' as ServerId;
    const start = async (): Promise<void> => {
      const options = { id, clusterId: 'c', members: [{ id, address: 's1:1' }] };
      const { log, state } = await recover(storage, options, new RecordingLogger());
      await Promise.all([state.close(), log.close()]);
    };
    await start();
    await (await storage.openState('state-2')).close();
    await storage.switchTo('state-2');
    await assert.rejects(start(), StoreDamagedError);
    assert.deepEqual(await storage.states(), ['state-1', 'state-2']);
    await storage.switchTo('state-1');
    await start();
    assert.deepEqual(await storage.states(), ['state-1']);
  });
});
