/**
 * Measures how long a replica takes to open and prove its stores, as its state grows.
 *
 *     node dist/test/bench/replica-start.js [millions of rows...]
 *
 * A file has about three rows. The rows here have 12 random bytes, so that many fit below the size
 * up to which a start reads them all. The page cache is warm.
 */
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { ServerId } from '../../src/base/ids.ts';
import { numberKey, TABLE } from '../../src/core/namespace/keys.ts';
import { addHash, rowHash } from '../../src/core/namespace/row-hash.ts';
import { openMetaStorage } from '../../src/io/rocksdb/meta-storage.ts';
import { type Recovered, recover } from '../../src/server/meta/raft/recovery.ts';
import { RecordingLogger } from '../support/output/recording-logger.ts';

const BATCH_ROWS = 2_000;
const VALUE_BYTES = 12;
const id = 's1' as ServerId;
const options = { id, clusterId: 'bench', members: [{ id, address: 's1:1' }] };

async function grow({ state, log }: Recovered, rows: number): Promise<void> {
  while (state.applied.index * BATCH_ROWS < rows) {
    const { index, confState, stateHash = 0 } = state.applied;
    const values = randomBytes(BATCH_ROWS * VALUE_BYTES);
    const batch = Array.from({ length: BATCH_ROWS }, (_, at) => ({
      type: 'put' as const,
      key: numberKey(TABLE.inode, index * BATCH_ROWS + at),
      value: values.subarray(at * VALUE_BYTES, (at + 1) * VALUE_BYTES),
    }));
    const hash = batch.reduce((sum, { key, value }) => addHash(sum, rowHash(key, value)), stateHash);
    await state.write(batch, { index: index + 1, term: 1, confState, stateHash: hash }, []);
  }
  await log.reset(state.applied);
}

const folder = await mkdtemp(path.join(tmpdir(), 'ringfs-bench-'));
try {
  const storage = await openMetaStorage(folder);
  let stores = await recover(storage, options, new RecordingLogger());
  for (const millions of process.argv.length > 2 ? process.argv.slice(2).map(Number) : [0.1, 1, 30]) {
    await grow(stores, millions * 1e6);
    await Promise.all([stores.state.close(), stores.log.close()]);
    const startMs = performance.now();
    stores = await recover(storage, options, new RecordingLogger());
    const ms = Math.round(performance.now() - startMs);
    const mib = Math.round((await storage.use()).stateBytes / 2 ** 20);
    console.log(
      `${millions} million rows, ${mib} MiB: ${ms} ms, ${stores.isAudited ? 'all rows' : 'sentinels'} read`,
    );
  }
  await Promise.all([stores.state.close(), stores.log.close()]);
} finally {
  await rm(folder, { recursive: true });
}
