/**
 * Measures what block threads take off the event loop of a mount. It mounts a cluster with and
 * without threads, and streams through both mounts in turns. The threads are forced on, so the
 * figures do not depend on idle cores. Prints a table of medians.
 *
 *     node dist/test/bench/threads.js [--rounds 4] [--mib 256] [--threads 2] SERVERS
 *
 * It needs root, and the key of the cluster in RINGFS_KEY_FILE.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { parseArgs } from 'node:util';
import { MIB } from '../../src/base/limits.ts';
import { keptAt } from '../support/processes/mount-processes.ts';
import { RINGFS_SCRIPT } from '../support/processes/test-cluster.ts';
import { readStream, writeSynced } from './compare/async-files.ts';
import { watchThreads } from './compare/process-cpu.ts';
import { exitWithUsage, median, printRow } from './systems.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '4' },
    mib: { type: 'string', default: '256' },
    threads: { type: 'string', default: '2' },
  },
});
const servers = positionals[0] ?? exitWithUsage('threads.js [--rounds N] [--mib N] [--threads N] SERVERS');
const mib = Number(values.mib);
/** These rounds start the threads, and let V8 compile their code. */
const WARM_UP_ROUNDS = 2;
const SEEM_BUSY = new URL('../support/processes/seem-busy.js', import.meta.url);

const scratch = mkdtempSync(`${tmpdir()}/ringfs-threads-`);
const mounts = [values.threads, '0'].map((threads, at) => ({ threads, path: `${scratch}/${at}` }));
const mounted: string[] = [];
/** The CPU seconds for each GiB, by the row of the table and the mount. */
const samples = new Map<string, number[][]>();

function mount({ threads, path }: (typeof mounts)[number]): void {
  mkdirSync(path);
  const options = `nosharecache,block-threads=${threads}`;
  const env = { ...process.env, NODE_OPTIONS: `--import=${SEEM_BUSY}`, RINGFS_DISABLE: 'local-reads' };
  execFileSync(RINGFS_SCRIPT, ['mount', servers, path, '-o', options], { env });
  mounted.push(path);
}

async function measure(verb: string, at: number, work: () => Promise<void>): Promise<void> {
  const usedMs = watchThreads((await keptAt(mounts[at]!.path)).state.worker.pid);
  await work();
  const threads = usedMs().map((ms) => ms / 1000 / (mib / 1024));
  const rows = {
    [`${verb}: busiest thread`]: Math.max(...threads),
    [`${verb}: all threads`]: threads.reduce((sum, each) => sum + each),
  };
  for (const [row, seconds] of Object.entries(rows)) {
    if (!samples.has(row)) samples.set(row, [[], []]);
    samples.get(row)![at]!.push(seconds);
  }
}

try {
  mounts.forEach(mount);
  for (let round = 0; round < WARM_UP_ROUNDS + Number(values.rounds); round++) {
    for (const writer of round % 2 === 0 ? [0, 1] : [1, 0]) {
      // The other mount reads what it has never seen.
      const [file, reader] = [`threads-${process.pid}-${round}-${writer}`, 1 - writer];
      await measure('write', writer, () => writeSynced(`${mounts[writer]!.path}/${file}`, mib * MIB));
      await measure('read', reader, () => readStream(`${mounts[reader]!.path}/${file}`, mib));
      rmSync(`${mounts[writer]!.path}/${file}`);
    }
  }
} finally {
  for (const path of mounted) {
    execFileSync(RINGFS_SCRIPT, ['umount', path]);
    rmdirSync(path);
  }
  rmdirSync(scratch);
}
printRow(['CPU seconds per GiB: median (range)', ...mounts.map(({ threads }) => `${threads} block threads`)]);
printRow(['---', '---', '---']);
for (const [row, columns] of samples) {
  const cells = columns
    .map((all) => all.slice(WARM_UP_ROUNDS))
    .map(
      (warm) =>
        `${median(warm).toFixed(2)} (${Math.min(...warm).toFixed(2)} to ${Math.max(...warm).toFixed(2)})`,
    );
  printRow([row, ...cells]);
}
