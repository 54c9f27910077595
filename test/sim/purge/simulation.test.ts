import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { PastTree } from '../../../src/client/meta/past/past-tree.ts';
import { TABLE } from '../../../src/core/namespace/keys.ts';
import { Command } from '../../../src/gen/ringfs/v1/namespace.ts';
import { PackEraser } from '../../../src/server/meta/leader/purge/pack-eraser.ts';
import { MemoryReplica } from '../../support/meta/memory-replica.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';
import { PURGE } from './simulation.ts';

const SEEDS = 6;
const run = (seed: number) => PURGE.run(seed, PURGE.defaults, {});

function tamper(t: TestContext, change: (body: NonNullable<Command['body']>) => void): void {
  const { propose } = MemoryReplica.prototype;
  t.mock.method(MemoryReplica.prototype, 'propose', function (this: MemoryReplica, bytes: Uint8Array) {
    const { body } = Command.decode(bytes);
    change(body!);
    return propose.call(this, Command.encode({ body }).finish());
  });
}

/** Plants each mistake, by the check that has to find it. */
const MISTAKES: readonly (readonly [name: string, check: string, plant: (t: TestContext) => void])[] = [
  ['a shared pack stays', 'secret', (t) => t.mock.method(PackEraser.prototype, 'run', async () => 0)],
  [
    'a reader of the past keeps its layouts',
    'harm',
    (t) => t.mock.method(PastTree.prototype, 'dropCache', () => {}),
  ],
  [
    'a snapshot gets no note',
    'rows',
    (t) =>
      tamper(t, (body) => {
        if (body.$case === 'notePurge') body.value.moment = 0;
      }),
  ],
  [
    'versions stay without their content',
    'gap',
    (t) =>
      tamper(t, (body) => {
        if (body.$case === 'forget') {
          body.value.rows = body.value.rows.filter(({ key }) => key[0] !== TABLE.pastInode);
        }
      }),
  ],
];

describe('a purge in a simulated cluster', () => {
  it('leaves nothing of its files, and harms no other version', async () => {
    const total: Counts = {};
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { violation, counts } = await run(seed);
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
      addCounts(total, counts);
    }
    for (const name of ['purges', 'moves', 'gaps', 'elections']) {
      assert.ok((total[name] ?? 0) > SEEDS / 2, `${name}: ${total[name]}`);
    }
  });

  it('leaves nothing in the pack of a repack that has begun before it', async () => {
    for (const seed of [1227872326, 182053403]) assert.equal((await run(seed)).violation, undefined);
  });

  for (const [name, check, plant] of MISTAKES) {
    it(`is checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await searchSeed(t, SEEDS, async (seed) => (await run(seed)).violation?.check === check);
    });
  }
});
