/** The mount in both modes, and the features that a program meets on a mount. */
import * as fs from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { KIB, MIB } from '../../../../src/base/limits.ts';
import { numbers, shuffled } from '../../compare/async-files.ts';
import { untilVisible } from '../../compare/work.ts';
import { syncDirectory, withFile } from '../../systems.ts';
import {
  expectContent,
  expectSet,
  type FileSet,
  firstOf,
  readSet,
  type Shape,
  writeSet,
} from '../file-sets.ts';
import { sumOfMetric } from '../metrics.ts';
import { ringfs, run } from '../programs.ts';
import { type Row, type Turn, unitOf } from '../row.ts';

const RANGE_BYTES = 64 * KIB;
/** A quarter of the file is read. */
const RANGES_PER_MIB = 4;
const STREAMS = 4;
const PEERS = ['moosefs', 'cephfs'] as const;

/** Writes a MiB at a time, as `cp` does, and ends with fsync. */
async function writeStream(path: string, content: Buffer): Promise<void> {
  await using file = await fs.promises.open(path, 'wx');
  for (let at = 0; at < content.length; at += MIB) await file.write(content.subarray(at, at + MIB));
  await file.sync();
}

/** Ends with an fsync, so that the servers have all of it. */
async function store(directory: string, set: FileSet): Promise<void> {
  fs.mkdirSync(directory, { recursive: true });
  const [name, content] = firstOf(set);
  if (content.length >= MIB) return writeStream(`${directory}/${name}`, content);
  writeSet(directory, set);
  syncDirectory(directory);
}

type Mode = 'write-behind' | 'synchronous';

const mountOf = ({ system }: Turn, mode: Mode): string =>
  system.mounts![mode === 'synchronous' ? 'synchronous' : 'writer'];

/** A synchronous mount waits for each call, so it gets fewer files. */
const inMode = (mode: Mode): Omit<Row, 'name' | 'run'> => ({
  unit: 'files',
  share: mode === 'synchronous' ? 0.2 : 1,
  peers: PEERS,
  uses: [mode === 'synchronous' ? 'synchronous mount' : 'mounts'],
});

const unpacking = (mode: Mode, label: string): Row['run'] =>
  async function unpack(turn) {
    const set = turn.set('tree', label);
    const [archive, directory] = [`${turn.folder}/${set.name}.tar`, `${mountOf(turn, mode)}/${set.name}`];
    await run('tar', '-C', turn.source(set), '-cf', archive, '.');
    fs.mkdirSync(directory);
    await turn.timed(async () => {
      await run('tar', '-C', directory, '-xf', archive);
      syncDirectory(directory);
    });
    expectSet(readSet(directory), set);
  };

/** Times a call for each name of a set. */
const onNames = (mode: Mode, verb: 'mkdir' | 'unlink'): Row => ({
  ...inMode(mode),
  name: `${mode} mount: ${verb}`,
  async run(turn) {
    const set = turn.set('flat', `${mode}-${verb}`);
    const directory = `${mountOf(turn, mode)}/${set.name}`;
    const call = verb === 'mkdir' ? fs.mkdirSync : fs.unlinkSync;
    if (verb === 'unlink') await store(directory, set);
    else fs.mkdirSync(directory);
    await turn.timed(() => {
      for (const name of set.files.keys()) call(`${directory}/${name}`);
      syncDirectory(directory);
    });
    const count = fs.readdirSync(directory).length;
    if (count !== (verb === 'mkdir' ? turn.amount : 0)) throw new Error(`the directory has ${count} entries`);
  },
});

const ON_BYTES = { unit: 'MiB', peers: PEERS, uses: ['mounts'] } as const;

export const mountRows: readonly Row[] = [
  ...(['write-behind', 'synchronous'] as const).flatMap((mode) => [
    { ...inMode(mode), name: `${mode} mount: \`tar x\`, warm`, run: unpacking(mode, `${mode}-tar`) },
    onNames(mode, 'mkdir'),
    onNames(mode, 'unlink'),
  ]),
  {
    ...ON_BYTES,
    name: 'mount: write four streams',
    async run(turn) {
      const set = turn.set('file', 'streams');
      const [, content] = firstOf(set);
      const bytes = content.length / STREAMS;
      const streams = numbers(STREAMS).map((i) => ({
        name: `${set.name}-${i}`,
        part: content.subarray(i * bytes, (i + 1) * bytes),
      }));
      const { writer, reader } = turn.system.mounts!;
      await turn.timed(() =>
        Promise.all(streams.map(({ name, part }) => writeStream(`${writer}/${name}`, part))),
      );
      for (const { name, part } of streams) {
        await untilVisible(`${reader}/${name}`, bytes);
        expectContent(fs.readFileSync(`${reader}/${name}`), part, name);
      }
    },
  },
  {
    ...ON_BYTES,
    name: 'mount: read random ranges of 64 KiB',
    async run(turn) {
      const set = turn.set('file', 'ranges');
      const [, content] = firstOf(set);
      const { writer, reader } = turn.system.mounts!;
      await writeStream(`${writer}/${set.name}`, content);
      await untilVisible(`${reader}/${set.name}`, content.length);
      const ranges = shuffled(content.length / RANGE_BYTES)
        .slice(0, RANGES_PER_MIB * turn.amount)
        .map((range) => ({ start: range * RANGE_BYTES, found: Buffer.alloc(RANGE_BYTES) }));
      await turn.timed(() =>
        withFile(`${reader}/${set.name}`, 'r', (fd) => {
          for (const { start, found } of ranges) fs.readSync(fd, found, 0, RANGE_BYTES, start);
        }),
      );
      for (const { start, found } of ranges) {
        expectContent(found, content.subarray(start, start + RANGE_BYTES), `the range at ${start}`);
      }
    },
  },
];

export const coldRows: readonly Row[] = [
  {
    ...inMode('synchronous'),
    name: 'synchronous mount: `tar x`, cold',
    layout: 'second',
    isCold: true,
    run: unpacking('synchronous', 'cold-tar'),
  },
];

const besidePlain = (shape: Shape): Omit<Row, 'name' | 'run'> => ({
  unit: unitOf(shape),
  peers: ['default'],
  uses: ['mounts'],
});

/** The hooks do not run for the peer, which lacks the feature. */
interface Feature extends Pick<Row, 'layout'> {
  readonly title: string;
  /** It gets the name of the set's directory. */
  readonly beforeWrite?: (turn: Turn, name: string) => Promise<unknown>;
  /** Its time counts as part of the write. */
  readonly endOfWrite?: (turn: Turn) => Promise<unknown>;
}

/** One mount writes, and the other one reads what it has never seen. */
function writeAndRead(feature: Feature, shape: 'tree' | 'file'): Row[] {
  const { title, layout = 'main' } = feature;
  const [write, read] = [`${title}: write a ${shape}`, `${title}: read a ${shape}`];
  const common = { ...besidePlain(shape), layout };
  const setOf = (turn: Turn): FileSet => turn.set(shape, `${title.replace(/\W/g, '')}-${shape}`);
  const hooksOf = ({ kind }: Turn): Partial<Feature> => (kind === 'ringfs' ? feature : {});
  return [
    {
      ...common,
      name: write,
      checkedBy: read,
      async run(turn) {
        const set = setOf(turn);
        await hooksOf(turn).beforeWrite?.(turn, set.name);
        await turn.timed(async () => {
          await store(`${turn.system.mounts!.writer}/${set.name}`, set);
          await hooksOf(turn).endOfWrite?.(turn);
        });
      },
    },
    {
      ...common,
      name: read,
      needs: [write],
      async run(turn) {
        const set = setOf(turn);
        expectSet(await turn.timed(() => readSet(`${turn.system.mounts!.reader}/${set.name}`)), set);
      },
    },
  ];
}

const treeAndFile = (feature: Feature): Row[] => [
  ...writeAndRead(feature, 'tree'),
  ...writeAndRead(feature, 'file'),
];

export const snapshotRows = (['tree', 'file'] as const).map(
  (shape): Row => ({
    ...besidePlain(shape),
    name: `\`.snapshots\`: read a ${shape}`,
    async run(turn) {
      const set = turn.set(shape, `snapshot-${shape}`);
      const { writer, reader } = turn.system.mounts!;
      await store(`${writer}/${set.name}`, set);
      // The peer gets a snapshot too, but reads the present.
      await ringfs(turn.system, 'snapshot', 'create', `/${set.name}`, set.name);
      const path = turn.kind === 'ringfs' ? `${set.name}/.snapshots/${set.name}` : set.name;
      expectSet(await turn.timed(() => readSet(`${reader}/${path}`)), set);
    },
  }),
);

export const quotaRows = treeAndFile({
  title: 'quota',
  async beforeWrite({ system }, name) {
    await ringfs(system, 'mkdir', `/${name}`);
    await ringfs(system, 'quota', 'set', `/${name}`, '--bytes=1T', '--files=100000000');
  },
});

export const encryptionRows = treeAndFile({ title: 'encryption', layout: 'encrypted' });

const POLL_MS = 250;

/** Ends when the code has replaced all copies. The worker's limit ends a wait in vain. */
async function untilCoded({ system }: Turn): Promise<void> {
  while ((await sumOfMetric(system.metrics!, 'ringfs_blocks_stored_bytes')) > 0) await delay(POLL_MS);
}

export const tierRows: readonly Row[] = [
  ...writeAndRead({ title: 'erasure code 2+1', layout: 'code', endOfWrite: untilCoded }, 'file'),
  ...treeAndFile({ title: 'bucket', layout: 'bucket' }),
];
