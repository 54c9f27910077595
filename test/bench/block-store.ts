/**
 * Throughput of the segment store alone, in MiB/s.
 *
 *     node dist/test/bench/block-store.js [folder] [block KiB] [total MiB]
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fromHex } from '../../src/base/bytes.ts';
import type { BlockId } from '../../src/base/ids.ts';
import { seededRandom } from '../../src/base/random.ts';
import { hashBlock } from '../../src/content/block-hash.ts';
import { localSegmentFiles } from '../../src/io/segments/files.ts';
import { openSegmentStore } from '../../src/io/segments/segment-store.ts';
import type { HashedBlock } from '../../src/ports/block-store.ts';
import { VirtualTimers } from '../support/clock/virtual-timers.ts';
import { MapKvStore } from '../support/namespace/map-kv-store.ts';
import { RecordingLogger } from '../support/output/recording-logger.ts';

const parent = process.argv[2] ?? tmpdir();
const blockBytes = Number(process.argv[3] ?? 1024) * 1024;
const totalBytes = Number(process.argv[4] ?? 512) * 1024 * 1024;
const IN_FLIGHT = 8;

const directory = await mkdtemp(join(parent, 'bench-segments-'));
const count = Math.floor(totalBytes / blockBytes);
const ids: BlockId[] = [];

/** Blocks of equal content except for their first bytes. Their hashes are a part of each put. */
function block(i: number): HashedBlock {
  const data = Buffer.from(CONTENT);
  data.writeUInt32LE(i, 0);
  return hashBlock(data);
}
const CONTENT = seededRandom(1).bytes(blockBytes);

async function parallel(work: (i: number) => Promise<void>): Promise<number> {
  let next = 0;
  const start = process.hrtime.bigint();
  const worker = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, worker));
  return Number(process.hrtime.bigint() - start) / 1e9;
}

function report(what: string, seconds: number): void {
  const rate = (count * blockBytes) / 1024 / 1024 / seconds;
  process.stdout.write(
    `${what.padEnd(6)} ${rate.toFixed(0).padStart(6)} MiB/s  ${(count / seconds).toFixed(0).padStart(7)} blocks/s\n`,
  );
}

try {
  const store = await openSegmentStore(
    {
      files: localSegmentFiles(directory),
      kv: new MapKvStore(),
      timers: new VirtualTimers(),
      random: seededRandom(2),
      logger: new RecordingLogger(),
    },
    { clusterId: 'bench', nodeId: 'bench' },
  );
  process.stdout.write(`${count} blocks of ${blockBytes / 1024} KiB, ${IN_FLIGHT} in flight\n`);
  report(
    'put',
    await parallel(async (i) => {
      const each = block(i);
      ids[i] = each.id;
      await store.put(each);
    }),
  );
  report(
    'get',
    await parallel(async (i) => {
      const got = await store.get(ids[i]!);
      if (got?.length !== blockBytes || fromHex(ids[i]!).length !== 32) throw new Error('wrong block');
    }),
  );
  await store.close();
} finally {
  await rm(directory, { recursive: true, force: true });
}
