import { MIB } from '../../../../src/base/limits.ts';
import { inParallel, numbers } from '../../compare/async-files.ts';
import { expectContent, expectNames, firstOf, roomFor } from '../file-sets.ts';
import type { Row, Turn } from '../row.ts';
import { S3Store } from '../stores/s3.ts';
import { forEachFile } from '../stores/store.ts';
import {
  afterWrite,
  type Interface,
  LANES,
  type Load,
  listing,
  PARALLEL,
  SERIAL,
  setOf,
  transfers,
} from './transfers.ts';

/** The default of AWS's command line. */
const PART_MIB = 8;
const PUT_PARTS = `S3: PUT in parts of ${PART_MIB} MiB, ${LANES} at a time`;
const GET_RANGES = `S3: GET in ranges of ${PART_MIB} MiB, ${LANES} at a time`;

const S3 = {
  title: 'S3',
  verbs: ['PUT', 'GET'],
  peers: ['seaweedfs'],
  uses: ['gateway'],
  open: ({ system }) => new S3Store(system),
} satisfies Interface;

const deletion = (load: Load): Row => ({
  ...afterWrite(S3, load),
  name: `S3: DELETE ${load.words}`,
  async run(turn) {
    const set = setOf(turn, S3, load);
    await using store = S3.open(turn);
    await turn.timed(() => forEachFile(set, load.lanes, (key) => store.remove(key)));
    expectNames(await store.list(set.name), 0);
  },
});

function partsOf(turn: Turn): { key: string; parts: Buffer[] } {
  const set = turn.set('file', 's3-parts');
  const [name, content] = firstOf(set);
  const parts = numbers(Math.ceil(turn.amount / PART_MIB)).map((i) =>
    content.subarray(i * PART_MIB * MIB, (i + 1) * PART_MIB * MIB),
  );
  return { key: `${set.name}/${name}`, parts };
}

const IN_PARTS = { unit: 'MiB', peers: S3.peers, uses: S3.uses } as const;

export const s3Rows: readonly Row[] = [
  ...transfers(S3),
  listing(S3, 'LIST a prefix'),
  deletion(SERIAL),
  deletion(PARALLEL),
  {
    ...IN_PARTS,
    name: PUT_PARTS,
    checkedBy: GET_RANGES,
    async run(turn) {
      const { key, parts } = partsOf(turn);
      await using store = S3.open(turn);
      await turn.timed(() =>
        store.putInParts(key, (putPart) =>
          inParallel(LANES, numbers(parts.length), (i) => putPart(i, parts[i]!)),
        ),
      );
    },
  },
  {
    ...IN_PARTS,
    name: GET_RANGES,
    needs: [PUT_PARTS],
    async run(turn) {
      const { key, parts } = partsOf(turn);
      await using store = S3.open(turn);
      const found = parts.map(roomFor);
      await turn.timed(() =>
        inParallel(LANES, numbers(parts.length), async (i) => {
          found[i] = await store.getRange(key, i * PART_MIB * MIB, found[i]!);
        }),
      );
      for (const [i, part] of parts.entries()) expectContent(found[i], part, `range ${i}`);
    },
  },
];
