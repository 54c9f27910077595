import { mkdirSync } from 'node:fs';
import { KIB, MIB } from '../../../src/base/limits.ts';
import { dropKernelCaches } from '../systems.ts';
import { inParallel, numbers, readPieces, readStream, shuffled, writeSynced } from './async-files.ts';
import { type Sides, watchCpu } from './process-cpu.ts';
import type { Sample } from './results.ts';
import { after, type Case, rate, type Sizes, untilVisible } from './work.ts';

const SAMPLE_BYTES = 128 * KIB;
const RANGE_BYTES = 64 * KIB;
const THREADS = 8;

/** One mount writes, and the other one reads what it has never seen. */
export const bytesCases = ({ mib }: Sizes): Record<string, Case> => ({
  ...streamCases('one stream', 1, mib),
  ...streamCases('four streams', 4, mib),
  [`read files of 128 KiB, shuffled, ${THREADS} threads`]: async (a, b, sides) => {
    const count = 2 * mib;
    const order = shuffled(count);
    mkdirSync(`${a}/samples`);
    await inParallel(THREADS, numbers(count), (i) => writeSynced(`${a}/samples/${i}`, SAMPLE_BYTES));
    await writeSynced(`${a}/samples-done`, 1);
    await untilVisible(`${b}/samples-done`, 1);
    return throughput((count * SAMPLE_BYTES) / MIB, sides, () =>
      inParallel(THREADS, order, (i) => readPieces(`${b}/samples/${i}`, SAMPLE_BYTES, [0])),
    );
  },
  'read random ranges of 64 KiB': async (a, b, sides) => {
    const ranges = shuffled((mib * MIB) / RANGE_BYTES).slice(0, mib);
    await writeSynced(`${a}/ranges`, mib * MIB);
    await untilVisible(`${b}/ranges`, mib * MIB);
    return throughput((ranges.length * RANGE_BYTES) / MIB, sides, () =>
      readPieces(`${b}/ranges`, RANGE_BYTES, ranges),
    );
  },
});

function streamCases(name: string, count: number, totalMib: number): Record<string, Case> {
  const mib = Math.ceil(totalMib / count);
  const each = (directory: string, work: (path: string) => Promise<void>): Promise<void> =>
    inParallel(count, numbers(count), (i) => work(`${directory}/stream-${i}-of-${count}`));
  return {
    [`write ${name}`]: (a, _, sides) =>
      throughput(count * mib, sides, () => each(a, (path) => writeSynced(path, mib * MIB))),
    [`read ${name}`]: after(`write ${name}`, async (_, b, sides) => {
      await each(b, (path) => untilVisible(path, mib * MIB));
      return throughput(count * mib, sides, () => each(b, (path) => readStream(path, mib)));
    }),
  };
}

async function throughput(mib: number, sides: Sides | undefined, work: () => Promise<void>): Promise<Sample> {
  dropKernelCaches();
  const cpuMsPer = sides && watchCpu(sides);
  return { rate: await rate(mib, work), ...(cpuMsPer && { cpuMsPerMib: cpuMsPer(mib) }) };
}
