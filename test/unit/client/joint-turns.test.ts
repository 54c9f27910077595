import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { entriesNamedBy } from '../../../src/core/namespace/operations.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { scene } from '../../support/meta/busy-mounts.ts';
import {
  append,
  bytes,
  inline,
  link,
  mkdir,
  mkfile,
  rename,
  unlink,
} from '../../support/namespace/namespace-ops.ts';

interface Job {
  readonly client: MetaClient;
  readonly name: string;
  readonly todo: Ino;
  readonly done: Ino;
  readonly log: Ino;
  /** With the lookups that the kernel makes first. */
  readonly change: (op: Op) => Promise<number>;
}

const JOBS = 60;

/** Resolves with the part of all changes that the mounts have answered ahead. */
async function partAhead(mounts: number, latencyMs: number, job: (job: Job) => Promise<unknown>) {
  const { timers, plain, clients, todo, done, repeat, names, all } = await scene(mounts, latencyMs);
  timers.skipTurns();
  const log = (await timers.resolve(plain.commit([mkfile(ROOT_INO, 'log')]))).results[0]!.ino as Ino;
  let changes = 0;
  const work = (client: MetaClient, m: number) => {
    const change = async (op: Op): Promise<number> => {
      changes++;
      for (const { parent, name } of entriesNamedBy(op)) await client.lookup(parent as Ino, name);
      return (await client.commit([op])).results[0]!.ino;
    };
    return repeat(JOBS, (i) => job({ client, name: `${m}-${i}`, todo, done, log, change }), 2);
  };
  await all(clients.map(work));
  assert.deepEqual([await names(todo), (await names(done)).length], [[], mounts * JOBS]);
  return clients.reduce((sum, client) => sum + client.stats().changesAhead, 0) / changes;
}

const PROGRAMS: Record<string, (job: Job) => Promise<void>> = {
  'deliver to a maildir without a sync': async ({ client, change, todo, done, name }) => {
    const file = await change(mkfile(todo, name));
    await client.lookup(todo, bytes(name));
    await change(link(file, done, name));
    await change(unlink(todo, name));
  },
  'move each new file': async ({ change, todo, done, name }) => {
    await change(mkfile(todo, name));
    await change(rename(todo, name, done, name));
  },
  'move each new directory': async ({ change, todo, done, name }) => {
    await change(mkfile(await change(mkdir(todo, name)), 'f'));
    await change(rename(todo, name, done, name));
  },
  'have a lock file for each result': async ({ change, todo, done, name }) => {
    await change(mkfile(todo, name));
    await change(mkfile(done, name));
    await change(unlink(todo, name));
  },
  'log each result': async ({ client, change, done, log, name }) => {
    await change(mkfile(done, name));
    await client.getattr(log);
    await change(append(log, [inline(0, name)]));
  },
};

describe('mounts that are busy in two places', () => {
  for (const [what, job] of Object.entries(PROGRAMS)) {
    it(`get both in each turn if they ${what}`, async () => {
      const parts = [await partAhead(2, 4, job), await partAhead(3, 2, job)];
      assert.ok(Math.min(...parts) > 0.75, `${parts} of the changes were ahead`);
    });
  }
});
