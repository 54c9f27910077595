/**
 * The metadata that history takes for a log with synced appends of 200 bytes, through a mount of
 * one server. Prints it once a minute, and in the end after a pass of the sweeper. The bytes are
 * those of the keys and values in a dump: all tables of the past, with moments and journal.
 *
 *     node dist/test/bench/history.js [--minutes 60] [--pause-ms 0]
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { open } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { TABLE } from '../../src/core/namespace/keys.ts';
import { connect } from '../../src/library/index.ts';
import { ringfs, TestCluster } from '../support/processes/test-cluster.ts';
import { storedBytes } from './stored-bytes.ts';

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '60' }, 'pause-ms': { type: 'string', default: '0' } },
});
const pauseMs = Number(values['pause-ms']);
const cluster = await TestCluster.startSingle();
try {
  const library = await connect({ servers: cluster.addresses });
  const log = await open(cluster.path('log'), 'a');
  let appends = 0;
  const print = async (minute: number | 'swept'): Promise<void> => {
    const { moments, rowBytes: estimatedBytes, heldBytes } = await library.retentions.list();
    const past = [...(await storedBytes(cluster.data))].filter(([name]) => TABLE[name] >= TABLE.pastInode);
    const rowBytes = past.reduce((sum, [, bytes]) => sum + bytes, 0);
    const tables = Object.fromEntries(past);
    const line = { minute, appends, moments, rowBytes, estimatedBytes, heldBytes, tables };
    process.stdout.write(`${JSON.stringify(line)}\n`);
  };
  const startMs = performance.now();
  for (let minute = 1; minute <= Number(values.minutes); minute++) {
    for (; performance.now() < startMs + minute * 60_000; appends++) {
      await log.write(randomBytes(200));
      await log.sync();
      if (pauseMs > 0) await sleep(pauseMs);
    }
    await print(minute);
  }
  await log.close();
  assert.equal(ringfs('gc', '--data', cluster.data).status, 0);
  await print('swept');
  await library.close();
} finally {
  await cluster.remove();
}
