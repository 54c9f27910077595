import assert from 'node:assert/strict';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { PolicyFactory } from '../../../src/server/meta/leader/coherence/policy/policy.ts';
import { bytes, inline, mkdir, mkfile, text, write } from '../namespace/namespace-ops.ts';
import { type ClientChoices, MetaCluster } from './meta-cluster.ts';

/** Virtual time between two steps of a busy program. A message takes as long. */
const STEP_MS = 1;

/** Mounts, and the directories `todo` and `done` that none of them has. */
export async function scene(
  mounts: number,
  latencyMs = STEP_MS,
  policy?: PolicyFactory,
  choices?: ClientChoices,
) {
  const cluster = new MetaCluster({ latencyMs: () => latencyMs, server: { policy } });
  const { timers } = cluster;
  const plain = await cluster.leased('plain');
  const made = await timers.resolve(plain.commit([mkdir(ROOT_INO, 'todo'), mkdir(ROOT_INO, 'done')]));
  const [todo, done] = made.results.map(({ ino }) => ino) as [Ino, Ino];
  const clients: MetaClient[] = [];
  for (let i = 0; i < mounts; i++) {
    clients.push(await cluster.leased(`m${i}`, { worksAhead: true, ...choices }));
  }
  /** Resolves with the longest time that a step has taken. */
  const repeat = async (steps: number, step: (i: number) => Promise<unknown>, pauseMs = STEP_MS) => {
    let longestMs = 0;
    for (let i = 0; i < steps; i++) {
      const startMs = timers.nowMs();
      await step(i);
      longestMs = Math.max(longestMs, timers.nowMs() - startMs);
      await timers.sleep(pauseMs);
    }
    return longestMs;
  };
  /** With the lookup that the kernel makes first. */
  const create = async (client: MetaClient, name: string): Promise<void> => {
    assert.equal(await client.lookup(todo, bytes(name)), undefined);
    const { results } = await client.commit([mkfile(todo, name)]);
    await client.commit([write(results[0]!.ino, [inline(0, name)])]);
  };
  const names = async (directory: Ino): Promise<string[]> =>
    (await timers.resolve(plain.readdir(directory, bytes(''), 1024, false))).entries.map((e) => text(e.name));
  const all = <T>(work: readonly Promise<T>[]): Promise<T[]> => timers.resolve(Promise.all(work));
  const recalls = () => clients.reduce((sum, client) => sum + client.stats().delegationsRecalled, 0);
  return { cluster, timers, plain, clients, todo, done, repeat, create, names, all, recalls };
}
