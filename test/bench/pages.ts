/**
 * Overwrites random pages of a large file with fsync, as a database or a virtual machine does.
 * Needs root. DIR and SECOND are separate mounts of one tree (RingFS: `-o nosharecache`).
 *
 *     node dist/test/bench/pages.js [OPTION...] NAME=DIR,SECOND ...
 */
import assert from 'node:assert/strict';
import { randomBytes, randomFillSync, randomInt } from 'node:crypto';
import { fdatasyncSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import { KIB, MIB } from '../../src/base/limits.ts';
import { dropKernelCaches, median, printRow, type System, systemsOf, withFile } from './systems.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '3' },
    mib: { type: 'string', default: '64' },
    syncs: { type: 'string', default: '600' },
    /** For each fsync. */
    pages: { type: 'string', default: '20' },
    /** The other mount reads random pages meanwhile. */
    reader: { type: 'boolean', default: false },
  },
});
const systems = systemsOf(
  positionals,
  2,
  'pages.js [--rounds N] [--mib N] [--syncs N] [--pages N] [--reader] NAME=DIR,SECOND ...',
);
const [mib, syncs, pages] = [Number(values.mib), Number(values.syncs), Number(values.pages)];
const PAGE = 4 * KIB;

/** The bytes that the machine has written to its disks, once the work that was put off is done. */
async function settledDiskBytes(): Promise<number> {
  for (let before = 0; ; await setTimeout(3_000)) {
    dropKernelCaches();
    const bytes = Number(/^pgpgout (\d+)$/m.exec(readFileSync('/proc/vmstat', 'utf8'))![1]) * KIB;
    if (bytes - before < 4 * MIB) return bytes;
    before = bytes;
  }
}

/** Reads in another thread. The result stops it, and returns the number of reads. */
function readPages(path: string): () => Promise<number> {
  const reads = new Int32Array(new SharedArrayBuffer(4));
  const program = `
    const fs = require('node:fs');
    const { path, reads } = require('node:worker_threads').workerData;
    for (const fd = fs.openSync(path), page = Buffer.alloc(${PAGE}); ; Atomics.add(reads, 0, 1)) {
      fs.readSync(fd, page, { position: Math.floor(Math.random() * ${(mib * MIB) / PAGE}) * ${PAGE} });
    }`;
  const worker = new Worker(program, { eval: true, workerData: { path, reads } });
  return () => worker.terminate().then(() => Atomics.load(reads, 0));
}

async function measure({ a, b }: System): Promise<Record<string, number>> {
  const name = `pages-${process.pid}`;
  const content = randomBytes(mib * MIB);
  writeFileSync(`${a}/${name}`, content, { flush: true });
  const bytesBefore = await settledDiskBytes();
  const stopReader = values.reader ? readPages(`${b}/${name}`) : undefined;
  const timesMs: number[] = [];
  withFile(`${a}/${name}`, 'r+', (fd) => {
    while (timesMs.length < syncs) {
      const start = performance.now();
      for (let page = 0; page < pages; page++) {
        const at = randomInt(content.length / PAGE) * PAGE;
        writeSync(fd, randomFillSync(content, at, PAGE), at, PAGE, at);
      }
      fdatasyncSync(fd);
      timesMs.push(performance.now() - start);
    }
  });
  const reads = await stopReader?.();
  const seconds = timesMs.reduce((sum, ms) => sum + ms) / 1000;
  const diskBytes = (await settledDiskBytes()) - bytesBefore;
  const start = performance.now();
  const found = readFileSync(`${b}/${name}`);
  const readMs = performance.now() - start;
  assert.ok(found.equals(content), 'the other mount reads what was written');
  rmSync(`${a}/${name}`);
  return {
    'transactions a second': syncs / seconds,
    ...(reads !== undefined && { 'other mount: reads a second meanwhile': reads / seconds }),
    '99th percentile, ms': timesMs.sort((x, y) => x - y)[Math.floor(0.99 * syncs)]!,
    'bytes to the disks for one written': diskBytes / (syncs * pages * PAGE),
    'other mount: read it afterwards, MiB/s': (1000 * mib) / readMs,
  };
}

const runs = systems.map((): Record<string, number>[] => []);
for (let round = 0; round < Number(values.rounds); round++) {
  for (const [at, system] of systems.entries()) runs[at]!.push(await measure(system));
}
printRow(['what', ...systems.map(({ name }) => name)]);
printRow(['---', ...systems.map(() => '---')]);
for (const what of Object.keys(runs[0]![0]!)) {
  printRow([what, ...runs.map((all) => median(all.map((run) => run[what]!)).toFixed(1))]);
}
