import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { BlockIndex } from '../../src/backup/block-index.ts';
import { Sweep } from '../../src/backup/sweep.ts';
import { FsError } from '../../src/base/errno.ts';
import type { BlockId } from '../../src/base/ids.ts';
import { isSymlink } from '../../src/base/posix.ts';
import { VersionClient } from '../../src/client/meta/past/version-client.ts';
import type { Bundle } from '../../src/gen/ringfs/v1/backup.ts';
import type { FindUnchanged } from '../../src/gen/ringfs/v1/versions.ts';
import { orLong } from '../support/long.ts';
import { BackupSite } from '../support/meta/backup-site.ts';
import { type Described, HistorySite } from '../support/meta/history-site.ts';
import * as op from '../support/namespace/namespace-ops.ts';

/** RINGFS_SEEDS and RINGFS_FIRST_SEED make a hunt of it. */
const [SEEDS, FIRST] = [
  Number(process.env['RINGFS_SEEDS'] ?? orLong(4, 40)),
  Number(process.env['RINGFS_FIRST_SEED'] ?? 1),
];
const ROUNDS = 8;

/** One random change below /src, or between it and /out. */
async function change(backups: BackupSite, tree: Map<string, Described>, count: number): Promise<void> {
  const { site, random } = backups;
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
  const paths = (wanted: boolean) =>
    [...tree].flatMap(([path, { isDirectory }]) => (isDirectory === wanted ? `/src${path}` : []));
  const [fresh, file] = [`${pick(paths(true))}/n${count}`, pick(paths(false))];
  const any = pick([...paths(true).slice(1), ...paths(false)]);
  const outside = pick([...(await site.tree('/out')).keys()].slice(1).map((path) => `/out${path}`)) ?? any;
  // Linux cannot change the mode of a symbolic link.
  const mode = (bits: number) => (isSymlink(tree.get(any.slice('/src'.length))!) ? undefined : bits);
  const ways = [
    () => site.make(`${fresh}/`, `${fresh}/d/`),
    () => site.make(fresh),
    async () => site.commit(op.symlink(...(await site.entry(fresh)), 'target')),
    async () => site.commit(op.write(await site.ino(file), [backups.extent(pick([0, 5_000, 2 ** 27]))])),
    async () => site.commit(op.truncate(await site.ino(file), random.below(9_000))),
    async () =>
      site.commit(
        op.link(await site.ino(file), ...(await site.entry(pick([fresh, fresh, `/out/n${count}`])))),
      ),
    async () =>
      site.commit(op.setXattr(await site.ino(any), `user.${count % 3}`, random.bytes(pick([5, 60_000])))),
    async () =>
      site.commit(op.setAttr(await site.ino(any), { mode: mode(pick([0o2770, 0o400])), uid: count })),
    () => site.move(any, pick([fresh, fresh, `/out/n${count}`])),
    () => site.move(outside, fresh),
    async () => site.commit(op.setAttr(await site.ino(outside), { gid: count })),
    () => site.remove(file),
  ];
  if (file === undefined) return await site.make(fresh);
  await pick(ways)().catch((error: unknown) => {
    if (!(error instanceof FsError)) throw error;
  });
}

const unlessKilled = <T>(work: Promise<T>): Promise<T | undefined> =>
  work.catch((error: Error) => {
    if (error.message !== 'killed') throw error;
    return undefined;
  });

/** Changes, backups, prunes and restores, with kills at random writes, and with lost indexes. */
function run(seed: number): Promise<void> {
  return HistorySite.run(
    async (site) => {
      const backups = new BackupSite(site, seed);
      const { random, store } = backups;
      const expected = new Map<string, Map<string, Described>>();
      const sometimesKilled = async <T>(work: () => Promise<T>): Promise<T | undefined> => {
        if (random.below(3) === 0) backups.writesLeft = random.below(12);
        const result = await unlessKilled(work());
        backups.writesLeft = Number.POSITIVE_INFINITY;
        return result;
      };
      await site.make('/out/', '/src/', '/src/a/', '/src/a/b/', '/src/a/b/f', '/src/c/', '/src/c/g');
      const create = () => backups.create({ trims: seed % 2 === 1 });
      await create();
      for (let [round, count] = [0, 0]; round < ROUNDS; round++) {
        for (const { id } of await backups.backups()) {
          if (!expected.has(id)) expected.set(id, await site.tree('/src'));
        }
        if (round > 0 && random.below(3) === 0) {
          await sometimesKilled(() => backups.prune(1 + random.below(3)));
        }
        const backup = (await backups.backups()).at(-1 - random.below(2)) ?? (await backups.backups())[0]!;
        const to = `/copy${round}`;
        if (random.below(2) === 0) await site.make(`${to}/`);
        if ((await unlessKilled(backups.restore(backup, to, random.below(6)))) === undefined) {
          await backups.restore(backup, to);
        }
        assert.deepEqual(await site.tree(to), expected.get(backup.id), `seed ${seed}, round ${round}`);
        assert.equal((await backups.verify()).damagedBlocks, 0, `seed ${seed}, round ${round}`);
        for (let left = 1 + random.below(6); left > 0; left--) {
          await change(backups, await site.tree('/src'), count++);
          await site.cluster.timers.sleep(random.below(2) * random.below(1_500));
        }
        await sometimesKilled(create);
      }
      await store.delete([[...store.objects.keys()].find((name) => name.startsWith('index/'))!]);
      await create();
      await backups.prune(1);
      assert.equal((await backups.verify()).damagedBlocks, 0, `seed ${seed}, after a lost index`);
    },
    seed % 4 !== 0,
  );
}

const MISTAKES: Readonly<Record<string, (t: TestContext) => unknown>> = {
  'no directory counts as changed': (t) =>
    t.mock.method(
      VersionClient.prototype,
      'unchanged',
      async ({ directories }: FindUnchanged) => new Set(directories),
    ),
  'a lost index goes unnoticed': (t) => {
    const { has } = BlockIndex.prototype;
    const onceListed = new Set<string>();
    t.mock.method(BlockIndex.prototype, 'has', function (this: BlockIndex, id: BlockId) {
      if (has.call(this, id)) onceListed.add(id);
      return onceListed.has(id);
    });
  },
  'a prune forgets a bundle': (t) =>
    t.mock.method(Sweep.prototype, 'keep', (bundle: Bundle) => ({ ...bundle, blocks: [] })),
};

describe('backups of a tree that changes at random', () => {
  it('give back each tree as it was, although runs are killed', async () => {
    for (let seed = FIRST; seed < FIRST + SEEDS; seed++) await run(seed);
  });

  for (const [name, plant] of Object.entries(MISTAKES)) {
    it(`are checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await assert.rejects(async () => {
        for (let seed = 1; seed <= 10; seed++) await run(seed);
      }, /seed \d+|no index has|is damaged/);
    });
  }
});
