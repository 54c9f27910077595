import { mkdirSync } from 'node:fs';
import { MIB } from '../../../src/base/limits.ts';
import { dropKernelCaches } from '../systems.ts';
import { readStream, writeSynced } from './async-files.ts';
import type { Sample } from './results.ts';
import { after, type Case, PAGE_BYTES, type Sizes, untilVisible } from './work.ts';

const CREATES_ALONE = 100;
const BESIDE_WRITE = 'create with fsync, beside a written stream';

/** How long a stream delays the small, durable changes of the same mount. */
export function latencyCases(sizes: Sizes): Record<string, Case> {
  // A longer stream leaves time for more creates.
  const mib = 2 * sizes.mib;
  return {
    'create with fsync, alone': (a) => {
      mkdirSync(`${a}/alone`);
      return createWhile(`${a}/alone`, (count) => count < CREATES_ALONE);
    },
    [BESIDE_WRITE]: (a) => createBeside(`${a}/beside-write`, () => writeSynced(`${a}/long`, mib * MIB)),
    'create with fsync, beside a read stream': after(BESIDE_WRITE, async (_, b) => {
      await untilVisible(`${b}/long`, mib * MIB);
      return createBeside(`${b}/beside-read`, () => readStream(`${b}/long`, mib));
    }),
  };
}

async function createWhile(directory: string, goesOn: (count: number) => boolean): Promise<Sample> {
  const latenciesMs: number[] = [];
  do {
    const startMs = performance.now();
    await writeSynced(`${directory}/${latenciesMs.length}`, PAGE_BYTES);
    latenciesMs.push(performance.now() - startMs);
  } while (goesOn(latenciesMs.length));
  return { latenciesMs };
}

async function createBeside(directory: string, stream: () => Promise<void>): Promise<Sample> {
  mkdirSync(directory);
  dropKernelCaches();
  let isStreaming = true;
  const streamed = stream().finally(() => {
    isStreaming = false;
  });
  const created = createWhile(directory, () => isStreaming);
  // After a failure, neither may go on into the next case.
  await Promise.allSettled([streamed, created]);
  await streamed;
  return created;
}
