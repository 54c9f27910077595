/** Two mounts, and what they do to the same files while one is cut off. */

import assert from 'node:assert/strict';
import { RENAME_EXCHANGE } from '../../../src/base/posix.ts';
import type { CommitRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import { Command } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { PolicyFactory } from '../../../src/server/meta/leader/coherence/policy/policy.ts';
import type { BlockMap } from '../blocks/memory-block-service.ts';
import { MetaCluster } from '../meta/meta-cluster.ts';
import { ClusterMount } from './cluster-mount.ts';

export type Tree = Record<string, string>;
export type Work = (mount: ClusterMount) => Promise<unknown>;

/** Too large to travel inside a commit, or in a pack. */
export const LARGE = 'L'.repeat(300_000);
export const START: Tree = { 'd/f': 'old', 'd/g': 'other' };

/** Mount `a` has the directory `d` to itself, and has its files in the cache. */
export class Scene {
  readonly cluster: MetaCluster;
  readonly blocks: BlockMap = new Map();
  readonly a: ClusterMount;
  readonly b: ClusterMount;

  constructor(policy?: PolicyFactory) {
    this.cluster = new MetaCluster({ members: 1, server: { policy } });
    this.a = this.mount('a', true);
    this.b = this.mount('b', false);
  }

  static async begin(): Promise<Scene> {
    const scene = new Scene();
    const { a, b, cluster } = scene;
    await scene.run(b.mkdir('d'));
    for (const [path, content] of Object.entries(START)) await scene.run(a.put(path, content));
    await cluster.timers.until(() => a.meta.stats().delegations === 1, 5_000, 'a delegation');
    await scene.run(a.tree());
    await scene.run(a.meta.durable());
    return scene;
  }

  mount(name: string, worksAhead: boolean): ClusterMount {
    return new ClusterMount(this.cluster, this.cluster.client(name, { worksAhead }), this.blocks);
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.cluster.timers.resolve(work);
  }

  /** Makes changes that the cluster does not get. */
  async cutOff(work: Work): Promise<void> {
    const before = this.cluster.timers.nowMs();
    await this.run(work(this.a));
    assert.equal(this.cluster.timers.nowMs(), before, 'all changes were answered ahead');
    this.cut();
  }

  cut(): void {
    this.cluster.network.partition(['a'], ['s1:1']);
  }

  /** Ends the session of `a` at once. It has noticed that the server is silent. */
  async expire(): Promise<void> {
    await this.cluster.timers.advance(2_000);
    const value = { sessions: [this.a.meta.stats().session] };
    await this.run(
      this.cluster
        .member(0)
        .replica.propose(Command.encode({ body: { $case: 'expireSessions', value } }).finish()),
    );
  }

  /** Begins a new epoch, as a restore of a dump of this moment does. */
  async recover(): Promise<void> {
    const value = { id: 'e1', nextIno: 2 ** 50 };
    await this.run(
      this.cluster
        .member(0)
        .replica.propose(Command.encode({ body: { $case: 'beginEpoch', value } }).finish()),
    );
  }

  /** Cuts `a` off just after or before the server gets the `count`th commit from now on. */
  loseAnswer(count: number, isApplied = true): () => boolean {
    const { network } = this.cluster;
    let left = count;
    network.onDeliver = ({ from, to, kind, body }) => {
      const isCounted = body.$case === 'commit' && (isApplied ? to : from) === 'a';
      if (!isCounted || (kind === 'request' && !hasOps(body.value as CommitRequest)) || --left > 0) {
        return true;
      }
      network.onDeliver = undefined;
      this.cut();
      return false;
    };
    return () => left <= 0;
  }

  /** Lets the replay run until its commit number `count`. False: it has ended before. */
  async stallReplay(count: number, isApplied: boolean): Promise<boolean> {
    const isLost = this.loseAnswer(count, isApplied);
    this.cluster.network.heal();
    const isOver = (): boolean => isLost() || this.a.meta.stats().changesPending === 0;
    await this.cluster.timers.until(isOver, 60_000, 'the replay');
    return isLost();
  }

  async heal(): Promise<void> {
    this.cluster.network.heal();
    await this.settled();
  }

  async settled(): Promise<void> {
    await this.cluster.timers.until(() => this.a.meta.stats().changesPending === 0, 60_000, 'the replay');
  }

  /** The mount sees this tree. The host and the time in conflict names are left out. */
  async checkTree(mount: ClusterMount, expected: Tree): Promise<void> {
    const found = Object.entries(await this.run(mount.tree())).map(([path, content]) => [
      path.replaceAll(/ \(conflict of a, [^)]*\)/g, '!'),
      content,
    ]);
    assert.equal(found.length, Object.keys(expected).length, `${found.map(([path]) => path)}`);
    assert.deepEqual(Object.fromEntries(found), expected);
  }

  async check(expected: Tree, conflicts = 0): Promise<void> {
    for (const mount of [this.b, this.a]) await this.checkTree(mount, expected);
    const stats = this.a.meta.stats();
    assert.deepEqual({ conflicts: stats.conflicts, lost: stats.changesLost }, { conflicts, lost: 0 });
  }
}

function hasOps({ command }: CommitRequest): boolean {
  const { body } = Command.decode(command);
  return body?.$case === 'commit' && body.value.ops.length > 0;
}

export const all =
  (...steps: Work[]): Work =>
  async (mount) => {
    for (const step of steps) await step(mount);
  };
export const put =
  (path: string, content: string): Work =>
  (mount) =>
    mount.put(path, content);
export const patch =
  (path: string, at: number, content: string): Work =>
  (mount) =>
    mount.patch(path, at, content);
export const append =
  (path: string, content: string): Work =>
  (mount) =>
    mount.append(path, content);
export const mv =
  (from: string, to: string, flags = 0): Work =>
  (mount) =>
    mount.mv(from, to, flags);
export const rm =
  (path: string): Work =>
  (mount) =>
    mount.rm(path);
export const mkdir =
  (path: string): Work =>
  (mount) =>
    mount.mkdir(path);
export const save = (path: string, content: string): Work => all(put('d/tmp', content), mv('d/tmp', path));
export const look: Work = (mount) => mount.tree();
export const removeAll = all(rm('d/f'), rm('d/g'), rm('d'));

export const EVERY_KIND = all(
  mkdir('d/sub'),
  put('d/sub/small', 'small'),
  put('d/large', LARGE),
  append('d/f', '+1'),
  append('d/f', '+2'),
  (mount) => mount.ln('d/f', 'd/link'),
  (mount) => mount.cp('d/g', 'd/copy'),
  save('d/g', 'saved'),
  put('d/gone', 'x'),
  rm('d/gone'),
  mv('d/copy', 'd/large', RENAME_EXCHANGE),
);
export const AFTER_EVERY_KIND: Tree = {
  'd/sub/small': 'small',
  'd/large': 'other',
  'd/copy': LARGE,
  'd/f': 'old+1+2',
  'd/link': 'old+1+2',
  'd/g': 'saved',
};

export const CASES: [what: string, own: Work, others: Work, tree: Tree, conflicts: number][] = [
  ['another mount only looks', EVERY_KIND, look, AFTER_EVERY_KIND, 0],
  ['another mount makes other files', EVERY_KIND, put('d/b', 'B'), { ...AFTER_EVERY_KIND, 'd/b': 'B' }, 0],
  [
    'both make a file',
    put('d/n.txt', LARGE),
    put('d/n.txt', 'B'),
    { ...START, 'd/n.txt': 'B', 'd/n!.txt': LARGE },
    1,
  ],
  [
    'both make a directory',
    all(mkdir('d/n'), put('d/n/x', 'A')),
    mkdir('d/n'),
    { ...START, 'd/n': '/', 'd/n!/x': 'A' },
    1,
  ],
  [
    'both use a temporary name',
    save('d/f', 'A'),
    put('d/tmp', 'B'),
    { ...START, 'd/f': 'A', 'd/tmp': 'B' },
    0,
  ],
  ['both rewrite a file', put('d/f', 'A'), put('d/f', 'B'), { ...START, 'd/f': 'B', 'd/f!': 'A' }, 1],
  [
    'both patch a file',
    all(patch('d/f', 0, 'A'), patch('d/f', 3, 'A')),
    patch('d/f', 1, 'B'),
    { ...START, 'd/f': 'oBd', 'd/f!': 'AldA' },
    1,
  ],
  ['both append', append('d/f', 'A'), append('d/f', 'B'), { ...START, 'd/f': 'oldBA' }, 0],
  [
    'both save by a rename',
    all(save('d/f', '1'), save('d/f', '2')),
    save('d/f', 'B'),
    { ...START, 'd/f': 'B', 'd/f!': '2' },
    1,
  ],
  [
    'a saved file was written',
    save('d/f', 'A'),
    append('d/f', 'B'),
    { ...START, 'd/f': 'oldB', 'd/f!': 'A' },
    1,
  ],
  [
    'a written file was replaced',
    append('d/f', 'A'),
    save('d/f', 'B'),
    { ...START, 'd/f': 'B', 'd/f!': 'oldA' },
    1,
  ],
  ['a written file was removed', append('d/f', 'A'), rm('d/f'), { 'd/g': 'other', 'd/f!': 'oldA' }, 1],
  ['a written file has moved', put('d/f', 'A'), mv('d/f', 'h'), { 'd/g': 'other', h: 'A' }, 0],
  ['a removed file was written', rm('d/f'), append('d/f', 'B'), { ...START, 'd/f': 'oldB' }, 1],
  ['a removed file was replaced', rm('d/f'), save('d/f', 'B'), { ...START, 'd/f': 'B' }, 1],
  ['both remove a file', rm('d/f'), rm('d/f'), { 'd/g': 'other' }, 0],
  ['a moved file was replaced', mv('d/f', 'd/g'), save('d/f', 'B'), { ...START, 'd/f': 'B' }, 1],
  [
    'the source of a copy was rewritten',
    (mount) => mount.cp('d/f', 'd/c'),
    put('d/f', 'B'),
    { ...START, 'd/f': 'B', 'd/c': 'old' },
    0,
  ],
  ['the directory has moved', put('d/n', 'A'), mv('d', 'e'), { 'e/f': 'old', 'e/g': 'other', 'e/n': 'A' }, 0],
  [
    'the directory was removed',
    all(save('d/n', 'A'), append('d/f', 'A')),
    removeAll,
    { 'd!/n': 'A', 'd!/f': 'oldA' },
    2,
  ],
];
