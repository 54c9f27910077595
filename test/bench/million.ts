/**
 * Measures a metadata server with many files: its memory, and the time until it answers after kill
 * -9 and a restart. The files are created in commits of 500, in directories of 1,000. Prints JSON.
 *
 *     node dist/test/bench/million.js [--files 1000000] [--base-port 33200] [--directory DIR]
 */
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { ROOT_INO } from '../../src/base/ids.ts';
import { fetchServerStatus } from '../../src/io/grpc/admin-client.ts';
import { bytes } from '../support/namespace/namespace-ops.ts';
import { BenchServers, rounded } from './bench-servers.ts';
import { fill } from './scale/fill.ts';

const MIB = 2 ** 20;

const { values } = parseArgs({
  options: {
    files: { type: 'string', default: '1000000' },
    'base-port': { type: 'string', default: '33200' },
    directory: { type: 'string', default: tmpdir() },
  },
});
const files = Number(values.files);

const { directory } = values;
const servers = new BenchServers({ count: 1, basePort: Number(values['base-port']), directory });
const [address] = servers.addresses;
const alive = setInterval(() => undefined, 60_000);

async function rssMiB(): Promise<number> {
  const { rssBytes } = await fetchServerStatus(address!, 10_000);
  return Math.round(rssBytes / MIB);
}

/**
 * Kills the server and starts it again. Returns the time from the start until a client had an
 * answer.
 */
async function restartMs(name: string): Promise<number> {
  await servers.kill(address!);
  const begun = performance.now();
  servers.start(address!);
  const client = servers.client(name);
  await client.lookup(ROOT_INO, bytes('d0'));
  return Math.round(performance.now() - begun);
}

try {
  servers.startAll();
  const client = servers.client('bench', 120_000);
  await client.statfs();
  const emptyRssMiB = await rssMiB();
  let highestRssMiB = emptyRssMiB;
  const begun = performance.now();
  await fill(client, files, async (at, filesSoFar) => {
    if (at % 50 !== 49) return;
    highestRssMiB = Math.max(highestRssMiB, await rssMiB());
    process.stderr.write(`${filesSoFar} files, ${await rssMiB()} MiB\n`);
  });
  const seconds = (performance.now() - begun) / 1000;
  const loadedRssMiB = await rssMiB();
  const { inodes } = await client.statfs();
  const restarts = [await restartMs('first')];
  const restartedRssMiB = await rssMiB();
  // The last start compacted the log.
  await sleep(1_000);
  restarts.push(await restartMs('second'));
  const result = {
    files,
    inodes,
    loadSeconds: rounded(seconds),
    filesPerSecond: Math.round(files / seconds),
    emptyRssMiB,
    highestRssMiB: Math.max(highestRssMiB, loadedRssMiB),
    loadedRssMiB,
    restartedRssMiB,
    restartMs: restarts,
  };
  process.stdout.write(`${JSON.stringify(result, null, 2)}\n`);
} finally {
  await servers.close();
  clearInterval(alive);
}
