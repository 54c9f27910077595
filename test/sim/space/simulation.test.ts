import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { DelegationTable } from '../../../src/server/meta/leader/coherence/delegation-table.ts';
import { DiskRoom } from '../../../src/server/meta/raft/disk-room.ts';
import { RaftLogStore } from '../../../src/server/meta/raft/log-store.ts';
import { plantParts } from '../../support/meta/planted-parts.ts';
import { searchSeed } from '../harness/seed-search.ts';
import type { Options } from '../harness/simulator.ts';
import { SPACE } from './simulation.ts';

const SEEDS = 4;
const run = (seed: number, options: Options) => SPACE.run(seed, { ...SPACE.defaults, ...options }, {});

/** Plants each mistake, by the check that has to find it. */
const MISTAKES: readonly (readonly [name: string, check: string, plant: (t: TestContext) => void])[] = [
  [
    'the leader knows only its own disk',
    'room',
    (t) => t.mock.method(DiskRoom.prototype, 'onReceive', () => {}),
  ],
  [
    'mounts keep their delegations',
    'room',
    (t) =>
      plantParts(t.mock, {
        DelegationTable: class extends DelegationTable {
          override recallAll = () => undefined;
        },
      }),
  ],
  [
    'entries after the last measurement do not count',
    'room',
    (t) => t.mock.method(RaftLogStore.prototype, 'bytesAfter', () => 0),
  ],
];

describe('metadata disks in a simulated cluster', () => {
  for (const [name, otherData] of [
    ['with unequal disks', 0],
    ['if other data fills one disk', 1],
  ] as const) {
    it(`give ENOSPC in time, and lose nothing, ${name}`, async () => {
      const { violation, counts } = await run(1, { otherData });
      assert.equal(violation, undefined, violation?.message);
      assert.ok(counts['changesAhead']! > 50 && counts['files']! > 100, JSON.stringify(counts));
    });
  }

  it('keep their room if the log is compacted between two measurements', async () => {
    const { violation } = await run(1749004080, {});
    assert.equal(violation, undefined, violation?.message);
  });

  for (const [name, check, plant] of MISTAKES) {
    it(`are checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await searchSeed(
        t,
        SEEDS,
        async (seed) =>
          (await run(seed, { otherData: 0, transfers: 0, streamBreaks: 0 })).violation?.check === check,
      );
    });
  }
});
