import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { fromHex } from '../../src/base/bytes.ts';
import { ROOT_INO } from '../../src/base/ids.ts';
import { hashBlock } from '../../src/content/block-hash.ts';
import { segmentPath, segmentsIn } from '../../src/io/segments/files.ts';
import {
  decodeSegmentHeader,
  encodeRecordHeader,
  encodeSegmentHeader,
  RECORD_PUT,
} from '../../src/io/segments/format.ts';
import { block, mkfile, write } from '../support/namespace/namespace-ops.ts';
import { until } from '../support/processes/test-cluster.ts';
import { AgedCluster, STEP_MS_MAX } from './aged-cluster.ts';
import type { Job } from './job.ts';

/** It needs no padding in a record. */
const BLOCK_BYTES = 64;
const BLOCKS_PER_SEGMENT = 500;
const BLOCKS_PER_FILE = 500;
/** The second node lacks so many copies, whatever the size. */
const LACKING = 100;

const blockOf = (number: number) => hashBlock(Buffer.from(String(number).padEnd(BLOCK_BYTES)));

const numbersFrom = (first: number, count: number, end: number): number[] =>
  Array.from({ length: Math.min(count, end - first) }, (_, at) => first + at);

/** Appends segments with the blocks from `first` to before `end` to the store of a stopped node. */
async function addSegments(folder: string, first: number, end: number): Promise<void> {
  const last = (await segmentsIn(folder)).at(-1)!;
  const header = decodeSegmentHeader(await readFile(segmentPath(folder, last)))!;
  for (let from = first, segment = last + 1; from < end; from += BLOCKS_PER_SEGMENT, segment++) {
    const parts = [encodeSegmentHeader({ ...header, segment })];
    let offset = parts[0]!.length;
    for (const { id, data } of numbersFrom(from, BLOCKS_PER_SEGMENT, end).map(blockOf)) {
      const record = {
        type: RECORD_PUT,
        id,
        length: BLOCK_BYTES,
        compressedLength: 0,
        uploadedAt: 1,
      } as const;
      const head = encodeRecordHeader(header.storeId, { segment, offset }, record);
      parts.push(head, data);
      offset += head.length + data.length;
    }
    await writeFile(segmentPath(folder, segment), Buffer.concat(parts));
  }
}

function addFiles(cluster: AgedCluster, blocks: number): Promise<void> {
  return cluster.withClient(async (client) => {
    for (let first = 0; first < blocks; first += BLOCKS_PER_FILE) {
      const { ino } = (await client.commit([mkfile(ROOT_INO, `f${first}`)])).results[0]!;
      const extents = numbersFrom(first, BLOCKS_PER_FILE, blocks).map((number, at) => ({
        ...block(at * BLOCK_BYTES, BLOCK_BYTES, 0),
        blockId: fromHex(blockOf(number).id),
      }));
      await client.commit([write(ino, extents)], { uploadedAt: client.seenIndex() });
    }
  });
}

/** Two block nodes with the same tiny blocks, which files refer to. */
export const NODES: Job = {
  name: 'nodes',
  size: 300_000,
  unit: 'blocks',
  peakMibMax: 1_024,
  async *run(size) {
    await using cluster = await AgedCluster.make(2);
    const { group } = cluster;
    // Its block makes the first segment of each node.
    await writeFile(`${group.root}/first`, randomBytes(100_000));
    await cluster.run('put', `${group.root}/first`, '//first');
    await cluster.stop();
    await addSegments(`${group.data('s1')}/block`, 0, size);
    await addSegments(`${group.data('s2')}/block`, LACKING, size);
    const untilNodes = (
      what: string,
      isDone: (ring: { blocks: number; scrub?: { passes: number } | null }) => boolean,
    ) =>
      until(
        what,
        async () => {
          const { servers } = await group.status(['s1', 's2']);
          return servers.length === 2 && servers.every(({ ring }) => ring && isDone(ring));
        },
        STEP_MS_MAX,
      );
    // Blocks without files must not count as garbage meanwhile.
    yield await cluster.step('start, index all segments', () => cluster.start('--gc-grace', '14d'));
    yield await cluster.step(`repair ${LACKING} copies after it`, () =>
      untilNodes('repair', ({ blocks }) => blocks === size + 1),
    );
    yield await cluster.step('commit the files', () => addFiles(cluster, size));
    await cluster.stop();
    yield await cluster.step('start', () => cluster.start());
    yield await cluster.step('first comparison after it', () =>
      cluster.untilLogged('walked over all blocks', '"listed":0'),
    );
    yield await cluster.rest();
    yield await cluster.command('node remove --dry-run', 'node', 'remove', 's2', '--force', '--dry-run');
    yield await cluster.command('fsck --fast', 'fsck', '--fast');
  },
};
