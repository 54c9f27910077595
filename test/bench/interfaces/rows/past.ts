/** Backups and history, on what `put` has stored. The peers work on the local disk. */
import * as fs from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { changed, expectNames, expectSet, type FileSet, firstOf, readSet, writeSet } from '../file-sets.ts';
import { expectStored, ringfs, run } from '../programs.ts';
import { type Row, SECRET, type Turn, unitOf } from '../row.ts';
import { PUT_TREE, storedTree } from './copies.ts';

const [CLONE, REMOVE] = ['history: `clone` a tree', 'history: `rm -r` a tree'];
const BACKUP_CHANGE = 'backup of a tree: after one change';

const repositoryOf = ({ folder }: Turn, { name }: FileSet): string => `${folder}/${name}-backups`;

const restic = (turn: Turn, set: FileSet, ...args: string[]): Promise<Buffer> =>
  run('restic', `--repo=${repositoryOf(turn, set)}`, `--password-command=echo ${SECRET}`, ...args);

/** The copy of the set that restic saves, and that a row may change. */
const savedOf = ({ folder }: Turn, { name }: FileSet): string => `${folder}/${name}-saved`;

const backUp = (turn: Turn, set: FileSet): Promise<Buffer> =>
  turn.kind === 'ringfs'
    ? ringfs(turn.system, 'backup', 'create', repositoryOf(turn, set), `--path=/${set.name}`)
    : restic(turn, set, 'backup', savedOf(turn, set));

/**
 * Times the command and a sync of the local disk, because RingFS's commands end with all on a disk.
 */
const timedWithSync = (turn: Turn, command: () => Promise<unknown>): Promise<unknown> =>
  turn.timed(async () => {
    await command();
    await run('sync', '--file-system', turn.folder);
  });

/** RingFS brings the set back as `/NAME` with `args`, and restic restores it. */
async function bringBack(turn: Turn, set: FileSet, name: string, args: readonly string[]): Promise<void> {
  if (turn.kind === 'ringfs') {
    await turn.timed(() => ringfs(turn.system, ...args));
    return expectStored(turn, name, set);
  }
  const copy = `${turn.folder}/${name}`;
  await timedWithSync(turn, () =>
    restic(turn, set, 'restore', `latest:${savedOf(turn, set)}`, `--target=${copy}`),
  );
  expectSet(readSet(copy), set);
}

function backupAndRestore(shape: 'tree' | 'file', put: string): Row[] {
  const [full, restore] = [
    `backup of a ${shape}: full`,
    `backup of a ${shape}: restore into another cluster`,
  ];
  const common = { unit: unitOf(shape), peers: ['restic'] } as const;
  return [
    {
      ...common,
      name: full,
      needs: [put],
      checkedBy: restore,
      async run(turn) {
        const set = turn.set(shape, `put-${shape}`);
        if (turn.kind === 'restic') {
          writeSet(savedOf(turn, set), set);
          await restic(turn, set, 'init');
        }
        await turn.timed(() => backUp(turn, set));
      },
    },
    {
      ...common,
      name: restore,
      needs: [full],
      layout: 'second',
      run(turn) {
        const set = turn.set(shape, `put-${shape}`);
        const name = `${set.name}-restored`;
        const args = ['backup', 'restore', repositoryOf(turn, set), `--path=/${set.name}`, `--to=/${name}`];
        return bringBack(turn, set, name, args);
      },
    },
  ];
}

export const backupRows: readonly Row[] = [
  ...backupAndRestore('tree', PUT_TREE),
  ...backupAndRestore('file', 'command: `put` a large file'),
];

/**
 * Times a command of RingFS or of the local disk, for the stored tree and the name of its clone.
 */
const besideDisk = (
  name: string,
  own: Pick<Row, 'needs' | 'checkedBy'>,
  ours: (tree: string, clone: string) => string[],
  theirs: (tree: string, clone: string) => string[],
): Row => ({
  ...own,
  name,
  unit: 'files',
  peers: ['disk'],
  async run(turn) {
    const set = storedTree(turn);
    if (turn.kind === 'ringfs') {
      // History keeps only a state that lasts for 2 s, and `undelete` needs the whole clone.
      await setTimeout(2_000);
      await turn.timed(() => ringfs(turn.system, ...ours(`/${set.name}`, `/${set.name}-clone`)));
    } else {
      const words = theirs(turn.source(set), `${turn.folder}/${set.name}-clone`);
      await timedWithSync(turn, () => run(...words));
    }
  },
});

const UNDELETE = 'history: `undelete` a tree';
const SNAPSHOT_SUFFIX = '-before';

/** A row whose answer must name the changed file of the tree. */
const findsChange = (name: string, ask: (turn: Turn, set: FileSet) => Promise<Buffer>): Row => ({
  name,
  unit: 'files',
  peers: ['restic'],
  needs: [BACKUP_CHANGE],
  async run(turn) {
    const set = storedTree(turn);
    expectNames(String(await turn.timed(() => ask(turn, set))), 1);
  },
});

/** The last rows change the stored tree, so no later group may use it. */
export const historyRows: readonly Row[] = [
  besideDisk(
    'history: `usage` of a tree',
    { needs: [PUT_TREE] },
    (tree) => ['usage', tree],
    (tree) => ['du', '--max-depth=1', tree],
  ),
  besideDisk(
    CLONE,
    { needs: [PUT_TREE], checkedBy: UNDELETE },
    (tree, clone) => ['clone', tree, clone],
    (tree, clone) => ['cp', '--archive', tree, clone],
  ),
  besideDisk(
    REMOVE,
    { needs: [CLONE], checkedBy: UNDELETE },
    (_, clone) => ['rm', '-r', clone],
    (_, clone) => ['rm', '-r', clone],
  ),
  {
    name: UNDELETE,
    unit: 'files',
    peers: ['restic'],
    needs: [REMOVE, 'backup of a tree: full'],
    run(turn) {
      const set = storedTree(turn);
      return bringBack(turn, set, `${set.name}-clone`, ['undelete', `/${set.name}-clone`]);
    },
  },
  {
    name: BACKUP_CHANGE,
    unit: 'files',
    peers: ['restic'],
    needs: ['backup of a tree: full'],
    async run(turn) {
      const set = storedTree(turn);
      const [name, content] = firstOf(changed(set));
      const local = turn.kind === 'ringfs' ? `${turn.folder}/changed` : `${savedOf(turn, set)}/${name}`;
      fs.writeFileSync(local, content);
      if (turn.kind === 'ringfs') {
        await ringfs(turn.system, 'snapshot', 'create', `/${set.name}`, set.name + SNAPSHOT_SUFFIX);
        await ringfs(turn.system, 'put', local, `/${set.name}/${name}`);
      }
      await turn.timed(() => backUp(turn, set));
    },
  },
  findsChange('history: `diff` of a tree with one change', (turn, set) =>
    turn.kind === 'ringfs'
      ? ringfs(turn.system, 'diff', `/${set.name}`, `--from=${set.name}${SNAPSHOT_SUFFIX}`)
      : restic(turn, set, 'diff', ...fs.readdirSync(`${repositoryOf(turn, set)}/snapshots`)),
  ),
];
