import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { Packer } from '../../../src/client/meta/write-behind/log/packer.ts';
import { BlockUploads } from '../../../src/client/vfs/block-uploads.ts';
import { BlocksAhead } from '../../../src/client/vfs/blocks-ahead.ts';
import { Command } from '../../../src/gen/ringfs/v1/namespace.ts';
import { LeaseTable } from '../../../src/server/meta/leader/coherence/leases/leases.ts';
import { Repacker } from '../../../src/server/meta/leader/garbage/repacker.ts';
import { orLong } from '../../support/long.ts';
import { MemoryReplica } from '../../support/meta/memory-replica.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { addCounts, type Counts } from '../harness/simulator.ts';
import { PACKS } from './simulation.ts';

const SEEDS = orLong(10, 30);
/** The search for a planted mistake ends at the first seed that shows it. */
const SEARCH_SEEDS_MAX = 60;
const run = (seed: number, foolishLeaders = 0) => PACKS.run(seed, { ...PACKS.defaults, foolishLeaders }, {});

/** Plants each mistake, by the check that has to find it. */
const MISTAKES: readonly (readonly [name: string, check: string, plant: (t: TestContext) => void])[] = [
  ['no pack is rewritten', 'space', (t) => t.mock.method(Repacker.prototype, 'round', async () => undefined)],
  [
    'clients are not told that files have moved',
    'error',
    (t) => {
      const { recallUnchanged } = LeaseTable.prototype;
      t.mock.method(
        LeaseTable.prototype,
        'recallUnchanged',
        function (this: LeaseTable, inos: number[], except?: number) {
          if (except !== undefined) recallUnchanged.call(this, inos, except);
        },
      );
    },
  ],
  [
    'a batch overtakes the blocks of a closed file',
    'error',
    (t) => {
      const { hold } = BlockUploads.prototype;
      t.mock.method(
        BlockUploads.prototype,
        'hold',
        function (this: BlockUploads, ...all: Parameters<typeof hold>) {
          return hold.apply(this, all) && { store: async () => undefined, release: () => undefined };
        },
      );
    },
  ],
  [
    'a mount reads the blocks of a closed file from the ring too early',
    'error',
    (t) => t.mock.method(BlocksAhead.prototype, 'hold', () => () => undefined),
  ],
  [
    'batches that share a pack change their order',
    'error',
    (t) => {
      const { pack } = Packer.prototype;
      t.mock.method(Packer.prototype, 'pack', function (this: Packer, ...all: Parameters<typeof pack>) {
        return pack.apply(this, all)?.then((batches) => batches.reverse());
      });
    },
  ],
  [
    'a file gets the place of another one',
    'content',
    (t) => {
      const { propose } = MemoryReplica.prototype;
      t.mock.method(MemoryReplica.prototype, 'propose', function (this: MemoryReplica, bytes: Uint8Array) {
        const { body } = Command.decode(bytes);
        if (body?.$case === 'repack') body.value.files.at(-1)!.ranges[0]!.newOffset = 0;
        return propose.call(this, Command.encode({ body }).finish());
      });
    },
  ],
];

describe('small files in a simulated cluster', () => {
  it('keep their content while their packs are rewritten and deleted', async () => {
    const total: Counts = {};
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { violation, counts } = await run(seed, 0.5);
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
      addCounts(total, counts);
    }
    for (const name of ['repacks', 'deletions', 'elections']) {
      assert.ok((total[name] ?? 0) > SEEDS / 3, `${name}: ${total[name]}`);
    }
  });

  it('keep it too if they are encrypted, and the leader has no key', async () => {
    const total: Counts = {};
    for (let seed = 1; seed <= orLong(3, 20); seed++) {
      const { violation, counts } = await PACKS.run(seed, { ...PACKS.defaults, encrypted: 1 }, {});
      assert.equal(violation, undefined, `seed ${seed}: ${violation?.message}`);
      addCounts(total, counts);
    }
    assert.ok((total['repacks'] ?? 0) > 0);
  });

  it('meet the same events for the same seed', async () => {
    assert.deepEqual(await run(7), await run(7));
  });

  for (const [name, check, plant] of MISTAKES) {
    it(`are checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await searchSeed(t, SEARCH_SEEDS_MAX, async (seed) => (await run(seed)).violation?.check === check);
    });
  }
});
