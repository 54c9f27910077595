import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { SetMap } from '../../../src/base/set-map.ts';
import { MirrorClient } from '../../../src/client/meta/mirror-client.ts';
import { MomentBaseline, NOTHING_CHANGED } from '../../../src/mirror/baseline.ts';
import { DirectoryMover } from '../../../src/mirror/directory-mover.ts';
import { DelegationTable } from '../../../src/server/meta/leader/coherence/delegation-table.ts';
import { MirrorState } from '../../../src/server/meta/leader/mirror-state.ts';
import { orLong } from '../../support/long.ts';
import { plantParts } from '../../support/meta/planted-parts.ts';
import { searchSeed } from '../harness/seed-search.ts';
import { World } from '../harness/world.ts';
import { SimSite } from './sim-site.ts';
import { runMirror } from './simulation.ts';

const SEEDS = orLong(6, 60);

const MISTAKES: Readonly<Record<string, (t: TestContext) => unknown>> = {
  'changes deep in a tree are overlooked': (t) =>
    t.mock.method(MomentBaseline.prototype, 'hasChangesBelow', () => false),
  'a file counts as unchanged': (t) =>
    t.mock.method(MomentBaseline.prototype, 'before', NOTHING_CHANGED.before),
  'a deleted directory stays': (t) =>
    t.mock.method(DirectoryMover.prototype, 'deleteParked', async () => undefined),
  'a block is not sent': (t) => {
    const { connect } = SimSite.prototype;
    t.mock.method(
      SimSite.prototype,
      'connect',
      function (this: SimSite, ...args: Parameters<typeof connect>) {
        const site = connect.apply(this, args);
        return { ...site, blocks: { ...site.blocks, putStored: async () => undefined } };
      },
    );
  },
  'mounts see an unfinished delta': (t) => t.mock.getter(MirrorState.prototype, 'row', () => undefined),
  'an unfinished delta is forgotten': (t) => {
    const { read } = MirrorClient.prototype;
    t.mock.method(MirrorClient.prototype, 'read', async function (this: MirrorClient) {
      const state = await read.call(this);
      return { ...state, row: { ...state.row, writer: 0 } };
    });
  },
  'the way back overlooks what the old source had not sent': (t) => {
    const sinceIndex = MomentBaseline.sinceIndex;
    t.mock.method(MomentBaseline, 'sinceIndex', async (...args: Parameters<typeof sinceIndex>) =>
      args[2] === undefined ? NOTHING_CHANGED : await sinceIndex(...args),
    );
  },
  'a switch leaves a mount its delegations': (t) => {
    plantParts(t.mock, {
      DelegationTable: class extends DelegationTable {
        override bySession = () => new SetMap<number, number>();
        override recallAll = () => undefined;
      },
    });
  },
};

describe('a mirror under random changes and faults', () => {
  it('shows only whole moments, and loses nothing', async () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      assert.equal((await runMirror(new World(seed, {}))).violation, undefined, `seed ${seed}`);
    }
  });

  for (const [name, plant] of Object.entries(MISTAKES)) {
    it(`is checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await searchSeed(
        t,
        100,
        async (seed) => (await runMirror(new World(seed, {}))).violation !== undefined,
      );
    });
  }
});
