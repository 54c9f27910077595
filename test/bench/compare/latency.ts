import { mkdirSync } from 'node:fs';
import { KIB, MIB } from '../../../src/base/limits.ts';
import { dropKernelCaches } from '../systems.ts';
import { readPieces, readStream, shuffled, writeSynced } from './async-files.ts';
import type { Sample } from './results.ts';
import { after, type Case, PAGE_BYTES, type Sizes, untilVisible } from './work.ts';

const CREATES_ALONE = 100;
const BESIDE_WRITE = 'create with fsync, beside a written stream';
const BLOCKS_BESIDE_WRITE = 'create 100 KiB with fsync, beside a written stream';
/** Such a file is too large for RingFS's metadata, so it shares the stream's way to the disks. */
const BLOCK_FILE_BYTES = 100 * KIB;
/** The distance of the pages that are read. It is twice a leaf of RingFS's blocks. */
const STRIDE_BYTES = 128 * KIB;

type Call = (number: number) => Promise<void>;

/** How long a stream delays the small calls of the same mount. */
export function latencyCases(sizes: Sizes): Record<string, Case> {
  // A longer stream leaves time for more calls.
  const mib = 2 * sizes.mib;
  return {
    'create with fsync, alone': (a) =>
      callWhile(creates(`${a}/alone`, PAGE_BYTES), (count) => count < CREATES_ALONE),
    [BESIDE_WRITE]: (a) =>
      callBeside(creates(`${a}/beside-write`, PAGE_BYTES), () => writeSynced(`${a}/long`, mib * MIB)),
    'create with fsync, beside a read stream': after(BESIDE_WRITE, async (_, b) => {
      await untilVisible(`${b}/long`, mib * MIB);
      return callBeside(creates(`${b}/beside-read`, PAGE_BYTES), () => readStream(`${b}/long`, mib));
    }),
    [BLOCKS_BESIDE_WRITE]: (a) =>
      callBeside(creates(`${a}/blocks`, BLOCK_FILE_BYTES), () => writeSynced(`${a}/second`, mib * MIB)),
    'read 4 KiB, beside a read stream': after(BLOCKS_BESIDE_WRITE, async (a, b) => {
      const bytes = sizes.mib * MIB;
      await writeSynced(`${a}/pages`, bytes);
      await untilVisible(`${b}/pages`, bytes);
      const pages = shuffled(bytes / STRIDE_BYTES).map((at) => (at * STRIDE_BYTES) / PAGE_BYTES);
      const read: Call = (number) => readPieces(`${b}/pages`, PAGE_BYTES, [pages[number]!]);
      return callBeside(read, () => readStream(`${b}/second`, mib), pages.length);
    }),
  };
}

function creates(directory: string, bytes: number): Call {
  mkdirSync(directory);
  return (number) => writeSynced(`${directory}/${number}`, bytes);
}

async function callWhile(call: Call, goesOn: (count: number) => boolean): Promise<Sample> {
  const latenciesMs: number[] = [];
  do {
    const startMs = performance.now();
    await call(latenciesMs.length);
    latenciesMs.push(performance.now() - startMs);
  } while (goesOn(latenciesMs.length));
  return { latenciesMs };
}

async function callBeside(
  call: Call,
  stream: () => Promise<void>,
  callsMax = Number.POSITIVE_INFINITY,
): Promise<Sample> {
  dropKernelCaches();
  let isStreaming = true;
  const streamed = stream().finally(() => {
    isStreaming = false;
  });
  const called = callWhile(call, (count) => isStreaming && count < callsMax);
  // After a failure, neither may go on into the next case.
  await Promise.allSettled([streamed, called]);
  await streamed;
  return called;
}
