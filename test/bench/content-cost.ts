/**
 * Measures the CPU time that content costs a machine with all servers and mounts of a file system.
 * The systems take turns. Prints a table of medians. `floor.ts` has the least that is possible.
 *
 *     node dist/test/bench/content-cost.js [--rounds 3] [--mib 256] NAME=DIR,SECOND ...
 *
 * DIR and SECOND are separate mounts of one tree (RingFS: `-o nosharecache`). It needs root, as
 * it drops the kernel's caches. A local folder as both shows the cost of this program itself.
 */
import * as fs from 'node:fs';
import { parseArgs } from 'node:util';
import { KIB, MIB } from '../../src/base/limits.ts';
import { readPages, unique } from './compare/work.ts';
import { type Cost, costOf } from './machine-cpu.ts';
import { dropKernelCaches, median, printRow, syncDirectory, systemsOf, withFile } from './systems.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: 'string', default: '3' }, mib: { type: 'string', default: '256' } },
});
const LARGE_MIB = Number(values.mib);
const LARGE_BYTES = LARGE_MIB * MIB;
const RANDOM_READS = 1000;
const BUFFER = Buffer.alloc(MIB);

interface Files {
  readonly folder: string;
  readonly count: number;
  readonly bytes: number;
}
const filesOf = (folder: string, bytes: number, totalBytes: number): Files => ({
  folder,
  count: Math.ceil(totalBytes / bytes),
  bytes,
});
const LARGE = filesOf('large', LARGE_BYTES, LARGE_BYTES);
const MIDDLE = filesOf('middle', MIB, LARGE_BYTES / 2);
const SMALL = filesOf('small', 100 * KIB, LARGE_BYTES / 8);

function write(root: string, { folder, count, bytes }: Files): Promise<Cost> {
  fs.mkdirSync(`${root}/${folder}`);
  return costOf((count * bytes) / MIB, () => {
    for (let i = 0; i < count; i++) {
      withFile(`${root}/${folder}/${i}`, 'w', (fd) => {
        for (let at = 0; at < bytes; at += MIB) fs.writeSync(fd, unique(Math.min(MIB, bytes - at)));
        if (count === 1) fs.fsyncSync(fd);
      });
    }
    syncDirectory(`${root}/${folder}`);
  });
}

function cold(units: number, work: () => void): Promise<Cost> {
  dropKernelCaches();
  return costOf(units, work);
}

function read(root: string, { folder, count, bytes }: Files): Promise<Cost> {
  return cold((count * bytes) / MIB, () => {
    for (let i = 0; i < count; i++) {
      withFile(`${root}/${folder}/${i}`, 'r', (fd) => {
        for (let at = 0; at < bytes; at += MIB) fs.readSync(fd, BUFFER, 0, MIB, at);
      });
    }
  });
}

const CASES: Record<string, (a: string, b: string) => Promise<Cost>> = {
  'write a large file, MiB': (a) => write(a, LARGE),
  'write files of 1 MiB, MiB': (a) => write(a, MIDDLE),
  'write files of 100 KiB, MiB': (a) => write(a, SMALL),
  'other mount: read 4 KiB at random, read': (_, b) =>
    cold(RANDOM_READS, () => readPages(`${b}/${LARGE.folder}/0`, LARGE_MIB, RANDOM_READS)),
  'other mount: read the large file, MiB': (_, b) => read(b, LARGE),
  'other mount: read the files of 1 MiB, MiB': (_, b) => read(b, MIDDLE),
  'other mount: read the files of 100 KiB, MiB': (_, b) => read(b, SMALL),
};

const USAGE = 'content-cost.js [--rounds N] [--mib N] NAME=DIR,SECOND ...';
const systems = systemsOf(positionals, 2, USAGE).map((system) => ({
  ...system,
  costs: new Map(Object.keys(CASES).map((what) => [what, [] as Cost[]])),
}));
const top = `content-cost-${process.pid}`;
for (let round = 0; round < Number(values.rounds); round++) {
  for (const { a } of systems) fs.mkdirSync(`${a}/${top}/${round}`, { recursive: true });
  for (const [what, run] of Object.entries(CASES)) {
    for (const { a, b, costs } of systems) {
      costs.get(what)!.push(await run(`${a}/${top}/${round}`, `${b}/${top}/${round}`));
    }
  }
}
// Deleting between the rounds would add its cost to the next case.
for (const { a } of systems) fs.rmSync(`${a}/${top}`, { recursive: true });

printRow(['what, unit', ...systems.map(({ name }) => name)]);
printRow(['---', ...systems.map(() => '---')]);
for (const what of Object.keys(CASES)) {
  const cells = systems.map(({ costs }) => {
    const all = costs.get(what)!;
    return `${median(all.map(({ cpuMs }) => cpuMs))} ms, ${median(all.map(({ perS }) => perS))}/s`;
  });
  printRow([what, ...cells]);
}
