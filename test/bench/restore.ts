/**
 * One mount writes a tree, a second one removes it with `rm -rf`, and a command brings it back:
 * first `ringfs undelete` at once, and then `ringfs restore` from a snapshot. The time is that of
 * the whole command. The files have 4 KiB each, in directories of 100. The cluster has three
 * servers.
 *
 *     node dist/test/bench/restore.js [--files 20000]
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { Scrape } from '../support/output/prometheus-text.ts';
import { ringfs, sh, TestCluster } from '../support/processes/test-cluster.ts';

const FILES_PER_DIRECTORY = 100;
const FILE_BYTES = 4_096;
/** One of so many files is read back. */
const CHECKED_EVERY = 97;

const { values } = parseArgs({ options: { files: { type: 'string', default: '20000' } } });
const files = Number(values.files);
const cluster = await TestCluster.startWithMetrics();
const other = `${cluster.mount}-other`;
const noise = randomBytes(FILE_BYTES + files);
const contentOf = (file: number): Buffer => noise.subarray(file, file + FILE_BYTES);
const directoryOf = (file: number): string =>
  cluster.path('tree', `d${Math.floor(file / FILES_PER_DIRECTORY)}`);

function command(...args: string[]): void {
  const { status, stderr } = ringfs(...args, '--data', cluster.data);
  assert.equal(status, 0, stderr);
}

async function blockPuts(): Promise<number> {
  const scrapes = await Promise.all(cluster.metrics.slice(0, 3).map((address) => Scrape.of(address)));
  const puts = scrapes.map((scrape) => scrape.value('ringfs_block_requests_total', { kind: 'put' }) ?? 0);
  return puts.reduce((sum, each) => sum + each);
}

function checkTree(): void {
  let found = 0;
  for (let file = 0; file < files; file += FILES_PER_DIRECTORY) {
    found += readdirSync(directoryOf(file)).length;
  }
  assert.equal(found, files);
  for (let file = 0; file < files; file += CHECKED_EVERY) {
    assert.deepEqual(readFileSync(`${directoryOf(file)}/f${file}`), contentOf(file));
  }
}

async function bringBack(...args: string[]): Promise<void> {
  const putsBefore = await blockPuts();
  assert(putsBefore > 0, 'the files are in blocks');
  sh(`rm -rf '${other}/tree'`);
  const startMs = performance.now();
  command(...args);
  const filesPerS = Math.round((1000 * files) / (performance.now() - startMs));
  const blocksSent = (await blockPuts()) - putsBefore;
  checkTree();
  process.stdout.write(`${JSON.stringify({ command: args.join(' '), files, filesPerS, blocksSent })}\n`);
}

try {
  mkdirSync(other);
  command('mount', other, '-o', `nosharecache,log=${other}.log`);
  for (let file = 0; file < files; file++) {
    if (file % FILES_PER_DIRECTORY === 0) mkdirSync(directoryOf(file), { recursive: true });
    writeFileSync(`${directoryOf(file)}/f${file}`, contentOf(file));
  }
  command('snapshot', 'create', '/tree', 'before', '--strict');
  await bringBack('undelete', '/tree');
  await bringBack('restore', '/tree', '--at', 'before');
} finally {
  ringfs('umount', other);
  await cluster.remove();
}
