import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Neighbours } from '../../../../src/content/ring/neighbours.ts';
import { largeRing, ownersIn } from '../../../support/blocks/large-ring.ts';
import { blockId } from '../../../support/namespace/namespace-ops.ts';

describe('the neighbours of a block', () => {
  const DOMAINS = {
    'without domains': undefined,
    'in 20 racks': (at: number) => `rack${at % 20}`,
    'in three rooms, one of them small': (at: number) => (at % 10 === 0 ? 'small' : `room${at % 2}`),
  };
  for (const [name, domainOf] of Object.entries(DOMAINS)) {
    it(`are few, and include its owners before and after the ring has grown: ${name}`, () => {
      const nodes = largeRing(120, domainOf);
      const neighbours = new Neighbours();
      neighbours.among(nodes.slice(0, 100));
      const [near, before, now] = [neighbours.among(nodes), ownersIn(nodes.slice(0, 100)), ownersIn(nodes)];
      let far = 0;
      for (let label = 0; label < 1_000; label++) {
        const id = blockId(label);
        const names = near(id).map(({ info }) => info!.id);
        assert.ok(names.length >= 16 && names.length <= 24, `${names.length} neighbours`);
        far += [...before(id), ...now(id)].filter((owner) => !names.includes(owner)).length;
      }
      assert.ok(far <= 6, `${far} of 6,000 owners are no neighbours`);
    });
  }

  it('are all nodes of a small ring, and never one that is away', () => {
    const [nodes, neighbours] = [largeRing(40), new Neighbours()];
    const [away, ...others] = neighbours.among(nodes)(blockId(1));
    const left = neighbours.among(nodes.filter((node) => node !== away))(blockId(1));
    assert.deepEqual(left.slice(0, -1), others);
    assert.equal(neighbours.among(nodes.slice(0, 16))(blockId(1)).length, 16);
  });
});
