/** The rows that all interfaces for whole files have. */
import { expectNames, expectSet, firstOf, roomFor, type Shape } from '../file-sets.ts';
import { type Row, type Turn, unitOf } from '../row.ts';
import { forEachFile, type Store } from '../stores/store.ts';

export const LANES = 16;

export interface Load {
  readonly words: string;
  /** Names the set of files. */
  readonly label: string;
  readonly shape: Shape;
  readonly lanes: number;
  readonly share: number;
}

export const SERIAL: Load = {
  words: '4 KiB, one at a time',
  label: 'serial',
  shape: 'flat',
  lanes: 1,
  share: 0.1,
};
export const PARALLEL: Load = {
  words: `4 KiB, ${LANES} at a time`,
  label: 'parallel',
  shape: 'flat',
  lanes: LANES,
  share: 1,
};
export const LARGE: Load = { words: 'a large file', label: 'large', shape: 'file', lanes: 1, share: 1 };

export interface Interface<S = Store> extends Pick<Row, 'peers' | 'uses'> {
  readonly title: string;
  readonly verbs: readonly [write: string, read: string];
  open(turn: Turn): S | Promise<S>;
}

type Writable = Interface<Omit<Store, 'list'>>;

export const writeRowName = ({ title, verbs }: Writable, { words }: Load): string =>
  `${title}: ${verbs[0]} ${words}`;

/** The files that the writing row stores. */
export const setOf = (turn: Turn, { title }: Writable, { shape, label }: Load) =>
  turn.set(shape, `${title.toLowerCase()}-${label}`);

/** The fields of a row that works on the files of the writing row. */
export const afterWrite = (way: Writable, load: Load): Omit<Row, 'name' | 'run'> => ({
  unit: unitOf(load.shape),
  share: load.share,
  peers: way.peers,
  uses: way.uses ?? [],
  needs: [writeRowName(way, load)],
});

export function writeAndRead(way: Writable, load: Load): Row[] {
  const readName = `${way.title}: ${way.verbs[1]} ${load.words}`;
  return [
    {
      ...afterWrite(way, load),
      name: writeRowName(way, load),
      needs: [],
      checkedBy: readName,
      async run(turn) {
        const set = setOf(turn, way, load);
        await using store = await way.open(turn);
        await store.mkdir(set.name);
        await turn.timed(() => forEachFile(set, load.lanes, (path, content) => store.put(path, content)));
      },
    },
    {
      ...afterWrite(way, load),
      name: readName,
      async run(turn) {
        const set = setOf(turn, way, load);
        await using store = await way.open(turn);
        const room = load.shape === 'file' ? roomFor(firstOf(set)[1]) : undefined;
        expectSet(await turn.timed(() => forEachFile(set, load.lanes, (path) => store.get(path, room))), set);
      },
    },
  ];
}

export const listing = (way: Interface, words: string): Row => ({
  ...afterWrite(way, PARALLEL),
  name: `${way.title}: ${words}`,
  async run(turn) {
    const { name } = setOf(turn, way, PARALLEL);
    await using store = await way.open(turn);
    expectNames(await turn.timed(() => store.list(name)), turn.amount);
  },
});

export const transfers = (way: Writable): Row[] =>
  [SERIAL, PARALLEL, LARGE].flatMap((load) => writeAndRead(way, load));
