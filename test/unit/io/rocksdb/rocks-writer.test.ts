import { strict as assert } from 'node:assert';
import { it } from 'node:test';
import type { RocksDatabase } from 'rocksdb';
import { RocksWriter } from '../../../../src/io/rocksdb/rocks-writer.ts';

it('a failed sync of RocksDB fails only the batches of its group that have asked for it', async () => {
  const db = {
    transaction: async () => true,
    syncWal: () => Promise.reject(new Error('No space left on device')),
  };
  const writer = new RocksWriter(db as unknown as RocksDatabase);
  const write = (sync: boolean): Promise<void> =>
    writer.write([{ type: 'del', key: Uint8Array.of(1) }], { sync });
  // The first batch is written alone, and the others form the next group.
  const outcomes = await Promise.allSettled([write(false), write(false), write(true)]);
  assert.deepEqual(
    outcomes.map(({ status }) => status),
    ['fulfilled', 'fulfilled', 'rejected'],
  );
});
