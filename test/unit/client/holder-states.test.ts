import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { Session } from '../../../src/client/meta/connection/session.ts';
import type { Mechanism } from '../../../src/client/meta/mechanisms.ts';
import { DefaultHolderPolicy } from '../../../src/client/meta/write-behind/policy/default-policy.ts';
import { ClientDowngrades } from '../../../src/client/meta/write-behind/rights/downgrades.ts';
import { ExplicitDelegations } from '../../../src/client/meta/write-behind/rights/explicit-delegations.ts';
import { HeldDelegations } from '../../../src/client/meta/write-behind/rights/held-delegations.ts';
import type { TenureEvent } from '../../../src/core/coherence/holder.ts';
import { LendingScene } from '../../support/meta/lending-scene.ts';
import { mkfile } from '../../support/namespace/namespace-ops.ts';

const EVENTS: readonly TenureEvent[] = ['grant', 'recall', 'return', 'settle', 'lose'];
const STEPS = 6;

describe('the tenure of a delegation', () => {
  for (const kind of ['directories', 'files'] as const) {
    it(`of ${kind} is usable only after a grant that no batch can end, in any order of events`, () => {
      for (let order = 0; order < EVENTS.length ** STEPS; order++) {
        const held = new HeldDelegations(new ExplicitDelegations());
        let [batches, token] = [0, 0];
        for (let step = 1; step <= STEPS; step++) {
          const event = EVENTS[Math.floor(order / EVENTS.length ** (step - 1)) % EVENTS.length]!;
          if (event === 'settle' && batches-- === 0) break;
          if (event === 'return') batches++;
          if (event !== 'recall') token = event === 'grant' && batches === 0 ? step : 0;
          if (event === 'grant') held.explicit.granted(kind, [{ ino: 7, epoch: step }]);
          else held.explicit.step(7, event);
          assert.equal(held.delegationOf(7)?.epoch ?? 0, token);
          assert.equal(held.explicit.stateOf(7) === 'Returning', batches > 0);
          if (kind === 'files') continue;
          assert.equal(held.isImplicit(8), event === 'recall' && token > 0);
          held.created(8, 7);
        }
      }
    });
  }

  it('cannot settle without a return', () => {
    assert.throws(() => new ExplicitDelegations().step(7, 'settle'), /impossible in state Free/);
  });
});

/** A scene whose writer shows its `ClientDowngrades`, and takes the given advice. */
async function advised(advice: Partial<DefaultHolderPolicy> = {}) {
  const made: ClientDowngrades[] = [];
  class Shown extends ClientDowngrades {
    readonly index = made.push(this);
  }
  const scene = await LendingScene.start(undefined, {
    parts: {
      ClientDowngrades: Shown,
      policy: (facts) => Object.assign(new DefaultHolderPolicy(facts), advice),
    },
  });
  return { scene, downgrades: made[0]! };
}

describe('the access to a directory', () => {
  it('goes through all states for one read and one change', async () => {
    const { scene, downgrades } = await advised();
    const reach = (state: string) =>
      scene.timers.until(() => downgrades.stateOf(ROOT_INO) === state, 1_000, state);
    await scene.makeAhead(ROOT_INO, 'a');
    scene.latencyMs = 20;
    const read = scene.reader.getattr(ROOT_INO);
    for (const state of ['Exclusive', 'Downgrading', 'Shared']) await reach(state);
    assert.equal((await scene.timers.resolve(read)).size, 2);
    const change = scene.writer.commit([mkfile(ROOT_INO, 'b')]);
    for (const state of ['Upgrading', 'Exclusive']) await reach(state);
    await scene.timers.resolve(change);
  });

  it('stays Exclusive if it changes during a flush, although the policy calls it idle', async () => {
    let busy: number[] = [];
    const { scene, downgrades } = await advised({ busyUnits: () => busy });
    const [changed, unchanged] = await scene.tree(2);
    await scene.makeAhead(ROOT_INO, 'a');
    busy = [ROOT_INO, changed!, unchanged!];
    const answer = downgrades.flushCallback({ id: 1, inos: [ROOT_INO] });
    busy = [];
    await scene.writer.commit([mkfile(changed!, 'late')]);
    assert.deepEqual((await scene.timers.resolve(answer)).inos, [changed]);
  });

  it('stays Shared after a write-through, which is counted like implicit delegations', async () => {
    const { scene, downgrades } = await advised({ writesThrough: () => true });
    await scene.tree(2);
    await scene.list(ROOT_INO);
    await scene.make(mkfile(ROOT_INO, 'a'));
    const { writeThroughs, implicitDelegations } = scene.writer.stats();
    assert.deepEqual([downgrades.stateOf(ROOT_INO), writeThroughs, implicitDelegations], ['Shared', 1, 2]);
  });
});

describe('a mechanism that is off', () => {
  it('clears its flag of the hello, and only the flags that depend on it', () => {
    const cleared = (...without: Mechanism[]): string[] => {
      const hello = new Session(seededRandom(1), { clientName: 'a', worksAhead: true, without }).hello(false);
      return (['worksAhead', 'takesFiles', 'takesTurns', 'lends', 'lendsFiles'] as const).filter(
        (flag) => !hello[flag],
      );
    };
    assert.deepEqual(cleared(), []);
    assert.deepEqual(cleared('file_delegations'), ['takesFiles']);
    assert.deepEqual(cleared('time_slices'), ['takesTurns']);
    assert.deepEqual(cleared('downgrades'), ['lends', 'lendsFiles']);
    assert.deepEqual(cleared('shared_files'), ['lendsFiles']);
  });

  it('is not used by the leader: without downgrades, a read recalls the delegation', async () => {
    const scene = await LendingScene.start(undefined, { without: ['downgrades'] });
    await scene.makeAhead(ROOT_INO, 'a');
    assert.equal(await scene.list(ROOT_INO), 'a,first');
    assert.deepEqual([scene.looks(), scene.writer.mayKeepNames(ROOT_INO)], [0, false]);
  });
});
