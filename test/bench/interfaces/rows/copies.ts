/** `ringfs sync`, the file commands and the mirror, beside rsync. */
import * as fs from 'node:fs';
import { PAGE_BYTES } from '../../compare/work.ts';
import {
  changed,
  expectContent,
  expectNames,
  expectSet,
  type FileSet,
  firstOf,
  readSet,
  type Shape,
  writeSet,
} from '../file-sets.ts';
import { expectStored, ringfs, rsync, run } from '../programs.ts';
import { type Row, type Turn, unitOf } from '../row.ts';

export const PUT_TREE = 'command: `put` a tree';

/** The tree that `PUT_TREE` stores, below the root. */
export const storedTree = (turn: Turn): FileSet => turn.set('tree', 'put-tree');

const remoteOf = ({ system }: Turn, { name }: FileSet): string => `${system.rsync}/${name}`;

/** Makes the change of `changed` in a local copy. */
function changeIn(directory: string, set: FileSet): void {
  const [name, content] = firstOf(changed(set));
  fs.writeFileSync(`${directory}/${name}`, content.subarray(0, PAGE_BYTES), { flag: 'r+', flush: true });
  // rsync compares whole seconds, and the file may be younger than one.
  const later = new Date(fs.statSync(`${directory}/${name}`).mtimeMs + 1000);
  fs.utimesSync(`${directory}/${name}`, later, later);
}

/** The folder `a` sends, and the folder `b` receives. Each row needs the one before it. */
function syncRowsOf(shape: 'tree' | 'file'): Row[] {
  const nameOf = (words: string): string => `sync of a ${shape}: ${words}`;
  const row = (
    words: string,
    side: 'a' | 'b',
    own: Pick<Row, 'needs' | 'checkedBy'>,
    { before, expected }: { before?: typeof writeSet; expected?: (set: FileSet) => FileSet } = {},
  ): Row => ({
    ...own,
    name: nameOf(words),
    unit: unitOf(shape),
    peers: ['rsync'],
    async run(turn) {
      const set = turn.set(shape, `sync-${shape}`);
      const local = `${turn.folder}/${set.name}-${side}`;
      fs.mkdirSync(local, { recursive: true });
      before?.(local, set);
      await turn.timed(() => {
        if (turn.kind === 'ringfs') return ringfs(turn.system, 'sync', local, `/${set.name}`);
        return side === 'a' ? rsync(local, remoteOf(turn, set)) : rsync(remoteOf(turn, set), local);
      });
      if (expected !== undefined) expectSet(readSet(local), expected(set));
    },
  });
  const [upload, download, send, fetch] = [
    'first upload',
    'first download',
    'send a change of 4 KiB',
    'fetch that change',
  ];
  const unchanged = { expected: (set: FileSet): FileSet => set };
  return [
    row(upload, 'a', { checkedBy: nameOf(download) }, { before: writeSet }),
    row(download, 'b', { needs: [nameOf(upload)] }, unchanged),
    row('no change', 'a', { needs: [nameOf(download)] }, unchanged),
    row(send, 'a', { needs: [nameOf(download)], checkedBy: nameOf(fetch) }, { before: changeIn }),
    row(fetch, 'b', { needs: [nameOf(send)] }, { expected: changed }),
  ];
}

export const syncRows: readonly Row[] = [...syncRowsOf('tree'), ...syncRowsOf('file')];

function putAndGet(shape: Shape, words: string): Row[] {
  const [put, get] = [`command: \`put\` ${words}`, `command: \`get\` ${words}`];
  const common = { unit: unitOf(shape), peers: ['rsync'] } as const;
  return [
    {
      ...common,
      name: put,
      checkedBy: get,
      async run(turn) {
        const set = turn.set(shape, `put-${shape}`);
        const source = turn.source(set);
        await turn.timed(() =>
          turn.kind === 'ringfs'
            ? ringfs(turn.system, 'put', source, `/${set.name}`)
            : rsync(source, remoteOf(turn, set)),
        );
      },
    },
    {
      ...common,
      name: get,
      needs: [put],
      async run(turn) {
        const set = turn.set(shape, `put-${shape}`);
        const copy = `${turn.folder}/${set.name}`;
        await turn.timed(() =>
          turn.kind === 'ringfs'
            ? ringfs(turn.system, 'get', `/${set.name}`, copy)
            : run('rsync', '--archive', `${remoteOf(turn, set)}/`, copy),
        );
        expectSet(readSet(copy), set);
      },
    },
  ];
}

export const commandRows: readonly Row[] = [
  {
    name: 'command: `version`',
    unit: 'call',
    peers: ['rclone'],
    async run(turn) {
      await turn.timed(() => run(turn.system.command ?? 'rclone', 'version'));
    },
  },
  {
    name: 'command: `status`',
    unit: 'call',
    peers: [],
    async run(turn) {
      await turn.timed(() => ringfs(turn.system, 'status'));
    },
  },
  {
    name: 'command: `cat` 4 KiB',
    unit: 'call',
    peers: ['rclone'],
    async run(turn) {
      const set = turn.set('flat', 'cat');
      const [name, content] = firstOf(set);
      const [cli, path] =
        turn.kind === 'ringfs'
          ? [turn.system.cli!, `/${set.name}`]
          : [['rclone', `--webdav-url=${turn.system.dav}`], `:webdav:${set.name}`];
      await run(...cli, turn.kind === 'ringfs' ? 'put' : 'copy', turn.source(set), path);
      expectContent(await turn.timed(() => run(...cli, 'cat', `${path}/${name}`)), content, name);
    },
  },
  ...putAndGet('tree', 'a tree'),
  ...putAndGet('file', 'a large file'),
  {
    name: 'command: `find` in a tree',
    unit: 'files',
    peers: ['rsync'],
    needs: [PUT_TREE],
    async run(turn) {
      const set = storedTree(turn);
      const list = (): Promise<Buffer> =>
        turn.kind === 'ringfs'
          ? ringfs(turn.system, 'find', `/${set.name}`)
          : run('rsync', '--recursive', `${remoteOf(turn, set)}/`);
      expectNames(String(await turn.timed(list)), turn.amount);
    },
  },
];

function mirrorRowsOf(shape: 'tree' | 'file'): Row[] {
  const first = `mirror: a new ${shape}`;
  const row = (name: string, isFirst: boolean): Row => ({
    name,
    unit: unitOf(shape),
    peers: ['rsync'],
    layout: 'mirrored',
    needs: isFirst ? [] : [first],
    async run(turn) {
      const { kind, system, folder } = turn;
      const set = turn.set(shape, `mirror-${shape}`);
      const [local, expected] = [`${folder}/${set.name}`, isFirst ? set : changed(set)];
      (isFirst ? writeSet : changeIn)(local, set);
      if (kind !== 'ringfs') {
        await turn.timed(() => rsync(local, remoteOf(turn, set)));
        await rsync(remoteOf(turn, set), `${local}-checked`);
        return expectSet(readSet(`${local}-checked`), expected);
      }
      const standby = system.standby!;
      await ringfs(system, 'put', local, '/');
      await turn.timed(() =>
        ringfs(system, 'mirror', 'run', '--once', `--to=${standby.servers}`, `--to-key=${standby.keyFile}`),
      );
      await expectStored(turn, set.name, expected, standby);
    },
  });
  return [row(first, true), row(`mirror: a change of 4 KiB in a ${shape}`, false)];
}

export const mirrorRows: readonly Row[] = [...mirrorRowsOf('tree'), ...mirrorRowsOf('file')];
