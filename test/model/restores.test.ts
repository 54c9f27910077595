import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../src/base/errno.ts';
import { type Random, seededRandom } from '../../src/base/random.ts';
import type { Difference } from '../../src/client/files/history/compare-trees.ts';
import { all, type Described, HistorySite } from '../support/meta/history-site.ts';
import { namespaceFindings } from '../support/namespace/namespace-findings.ts';
import * as op from '../support/namespace/namespace-ops.ts';

/** Diffs, restores and versions of random trees, against what the present showed at each moment. */

type Tree = ReadonlyMap<string, Described>;

const SEEDS = Number(process.env['RESTORE_SEEDS'] ?? 4);
const MOMENTS = 10;
const STEPS_PER_MOMENT_MAX = 12;
const NAMES = ['a', 'b', 'c'];

async function step(site: HistorySite, random: Random, count: number): Promise<void> {
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
  const tree = await site.tree('/t');
  const paths = (isDirectory: boolean) =>
    [...tree].filter(([, e]) => e.isDirectory === isDirectory).map(([p]) => `/t${p}`);
  const fresh = `${pick(paths(true))}/${pick(NAMES)}`;
  const any = `/t${pick([...tree.keys()])}`;
  const file = pick(paths(false)) ?? fresh;
  const steps = [
    () => site.make(`${fresh}/`),
    () => site.make(`${fresh}/`),
    () => site.write(fresh, `text ${count}`),
    () => site.write(file, `text ${count}`),
    () => site.write('/saved', `text ${count}`).then(() => site.move('/saved', file)),
    () => (any === '/t' ? undefined : site.move(any, fresh)),
    () => (any === '/t' ? undefined : site.move(any, fresh)),
    () => (any === '/t' || random.below(2) === 0 ? undefined : site.remove(any)),
    async () => site.commit(op.setAttr(await site.ino(any), pick([{ mode: count & 0o777 }, { uid: count }]))),
    async () => site.commit(op.setXattr(await site.ino(any), 'user.x', op.bytes(`${count}`))),
    async () =>
      (await site.attr(file)) && site.commit(op.link(await site.ino(file), ...(await site.entry(fresh)))),
  ];
  try {
    await pick(steps)();
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
  }
}

/** An entry of the second tree is added or has an origin. All others of the first are removed. */
function checkDiff(first: Tree, second: Tree, differences: readonly Difference[]): void {
  const below = (path: string): string => path.slice('/t'.length);
  const removed = differences
    .filter(({ change }) => change === 'removed')
    .map(({ pathText }) => below(pathText));
  const told = new Map(
    differences.filter(({ change }) => change !== 'removed').map((each) => [below(each.pathText), each]),
  );
  const origins = new Map<string, string>();
  for (const [path, now] of second) {
    const difference = told.get(path);
    if (difference?.change === 'added') continue;
    const cut = path.lastIndexOf('/');
    const inPlace = path === '' ? '' : `${origins.get(path.slice(0, cut))}${path.slice(cut)}`;
    const origin = difference?.fromText === undefined ? inPlace : below(difference.fromText);
    assert.equal(
      origin === inPlace,
      difference?.change !== 'renamed',
      `${path} is not renamed to its own place`,
    );
    origins.set(path, origin);
    const old = first.get(origin) ?? assert.fail(`${path} has no origin ${origin}`);
    const aspects = (['content', 'mode', 'owner', 'mtime', 'xattrs'] as const).filter(
      (aspect) => old[aspect] !== now[aspect] && !(aspect === 'mtime' && now.isDirectory),
    );
    assert.deepEqual(difference?.aspects ?? [], aspects, path);
  }
  assert.deepEqual([...origins.values(), ...removed].sort(), [...first.keys()].sort());
  for (const path of told.keys()) assert.ok(second.has(path), path);
}

/** Each state that a path had at a moment is a version, in order, and can be read where it says. */
async function checkVersions(
  site: HistorySite,
  path: string,
  trees: ReadonlyMap<string, Tree>,
): Promise<void> {
  const stateOf = (entry: Described | undefined): string | undefined =>
    entry && `${entry.mode} ${entry.owner} ${entry.isDirectory ? '' : Number.parseInt(entry.content, 10)}`;
  const withoutRepeats = <T>(items: T[]): T[] =>
    items.filter((item, at) => at === 0 || item !== items[at - 1]);
  const expected = withoutRepeats([
    undefined,
    ...[...trees.values()].map((tree) => stateOf(tree.get(path))),
  ]).slice(1);
  const versions = (await all(site.history.versions(`/t${path}`))).reverse();
  const found = versions.map(({ event, info, type }) => {
    if (event !== 'version') return undefined;
    const { mode, uid, gid, size } = info!;
    return `${mode | (type === 'file' ? op.REG : op.DIR)} ${uid}:${gid} ${type === 'file' ? size : ''}`;
  });
  assert.deepEqual(withoutRepeats(found), expected, path);
  versions.forEach(({ event, at, client }, place) => {
    assert.equal(client, 'user');
    if (event === 'version') assert.equal(stateOf(trees.get(at!)?.get(path)), found[place]);
  });
}

async function run(site: HistorySite, random: Random): Promise<void> {
  const trees = new Map<string, Tree>();
  await site.make('/t/', '/out/');
  await site.later();
  for (let count = 0; trees.size < MOMENTS; ) {
    const steps = 1 + random.below(STEPS_PER_MOMENT_MAX);
    for (let i = 0; i < steps; i++) await step(site, random, ++count);
    trees.set(await site.later(), await site.tree('/t'));
  }
  const moments = [...trees.keys()];
  for (const path of new Set([...trees.values()].flatMap((tree) => [...tree.keys()].slice(1)))) {
    await checkVersions(site, path, trees);
  }
  for (const [place, from] of moments.entries()) {
    const [tree, to] = [trees.get(from)!, moments[random.below(MOMENTS)]!];
    checkDiff(tree, trees.get(to)!, await site.history.diff('/t', { from, to }));
    checkDiff(tree, trees.get(moments.at(-1)!)!, await site.history.diff('/t', { from }));
    await site.history.restore('/t', { at: from, to: `/out/${place}` });
    assert.deepEqual(await site.tree(`/out/${place}`), tree);
  }
  const last = trees.get(moments.at(-1)!)!;
  await site.later(10_000);
  await site.remove(
    '/t',
    random.below(1_500),
    random.below(2) === 0 ? last.size : 1 + random.below(last.size),
  );
  await site.history.undelete('/t');
  assert.deepEqual(await site.tree('/t'), last);
  assert.deepEqual(await site.history.diff('/t', { from: moments.at(-1)! }), []);
  assert.deepEqual((await namespaceFindings(site.cluster.machine.store)).findings, []);
}

describe('the past of random trees', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    it(`is what the present was, seed ${seed}`, () =>
      HistorySite.run((site) => run(site, seededRandom(seed))));
  }
});
