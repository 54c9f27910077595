/**
 * The metadata that history takes for a log with synced appends of 200 bytes, through a mount.
 * Prints it once a minute, and in the end after a pass of the sweeper.
 *
 *     node dist/test/bench/history.js [--minutes 60] [--pause-ms 0]
 */
import { randomBytes } from 'node:crypto';
import { open } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { connect } from '../../src/library/index.ts';
import { ringfs, TestCluster } from '../support/processes/test-cluster.ts';

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '60' }, 'pause-ms': { type: 'string', default: '0' } },
});
const pauseMs = Number(values['pause-ms']);
const cluster = await TestCluster.start();
try {
  const library = await connect({ servers: cluster.addresses });
  const log = await open(cluster.path('log'), 'a');
  let appends = 0;
  const print = async (minute: number | 'swept'): Promise<void> => {
    const { moments, rowBytes, heldBytes } = await library.retentions.list();
    process.stdout.write(`${JSON.stringify({ minute, appends, moments, rowBytes, heldBytes })}\n`);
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
  ringfs('gc', '--data', cluster.data);
  await print('swept');
  await library.close();
} finally {
  await cluster.remove();
}
