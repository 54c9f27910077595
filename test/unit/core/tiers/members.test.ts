import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { count } from '../../../../src/base/counts.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { virtualPositions } from '../../../../src/content/ring/virtual-positions.ts';
import { sharesOf } from '../../../../src/core/space/capacity.ts';
import { type Candidate, chooseMembers, codeRefusal } from '../../../../src/core/tiers/members.ts';

const CODE = { data: 8, parity: 3 };

const racks = (...sizes: number[]): Candidate[] =>
  sizes.flatMap((size, rack) =>
    Array.from({ length: size }, (_, at) => ({ id: `r${rack}n${at}`, domain: `r${rack}`, capacityBytes: 1 })),
  );

describe('the members of a form', () => {
  it('exist only if no failure domain needs more than m of them', () => {
    assert.match(
      codeRefusal(CODE, racks(3, 3, 3, 1))!,
      /needs 11 living block nodes that take blocks, not 10/,
    );
    assert.match(
      codeRefusal(CODE, racks(9, 9, 9, 1))!,
      /at most 3 of its 11 fragments; the 4 domains have room for 10/,
    );
    assert.equal(codeRefusal(CODE, racks(9, 9, 9, 2)), undefined);
  });

  it('are different nodes, spread over the domains as evenly as possible', () => {
    const random = seededRandom(1);
    for (const [nodes, most] of [
      [racks(9, 9, 9, 2), 3],
      [racks(5, 5, 5, 5, 5, 5), 2],
      [racks(...Array(12).fill(2)), 1],
    ] as const) {
      for (let i = 0; i < 50; i++) {
        const members = chooseMembers(random.bytes(32), nodes, { kept: [], wanted: 11, parity: 3 });
        const domains = new Map<string, number>();
        for (const member of members) count(domains, member.split('n')[0]!, 1);
        assert.deepEqual([new Set(members).size, Math.max(...domains.values())], [11, most]);
      }
    }
  });

  it('follow the capacity', () => {
    const random = seededRandom(2);
    const nodes = racks(...Array(60).fill(1)).map((node, at) => ({
      ...node,
      capacityBytes: at < 30 ? 1 : 2,
    }));
    const chosen = Array.from({ length: 1_000 }, () =>
      chooseMembers(random.bytes(32), nodes, { kept: [], wanted: 6, parity: 2 }),
    );
    const large = chosen
      .flat()
      .filter((id) => nodes.find((node) => node.id === id)!.capacityBytes === 2).length;
    assert.ok(large > 0.63 * 6_000 && large < 0.69 * 6_000, `${large}`);
  });
});

describe('copies in failure domains', () => {
  /** For each node, its share of the keys for each of its virtual nodes. */
  function loads(nodes: readonly Candidate[], balances: boolean): number[] {
    const weight = (at: number): number => (at % 3 === 0 ? 64 : 32);
    const ring = nodes.map(({ id, domain }, at) => ({
      nodeId: id,
      domain,
      takesBlocks: true,
      alive: true,
      positions: virtualPositions(id, weight(at)),
    }));
    const shares = sharesOf(ring, 3, balances);
    for (const { domain } of nodes) {
      const inDomain = nodes.reduce(
        (sum, node) => sum + (node.domain === domain ? shares.get(node.id)! : 0),
        0,
      );
      assert.ok(inDomain < 1.000001, `${domain} has ${inDomain} copies of each block`);
    }
    return nodes.map(({ id }, at) => shares.get(id)! / weight(at));
  }
  const fullest = (all: readonly number[]): number =>
    (Math.max(...all) * all.length) / all.reduce((a, b) => a + b);

  for (const sizes of [[6, 6, 6], [3, 3, 3, 3, 3], Array<number>(20).fill(6)]) {
    it(`are balanced by capacity among ${sizes.length} domains of ${sizes[0]} nodes`, (t) => {
      const [before, after] = [false, true].map((balances) => fullest(loads(racks(...sizes), balances)));
      t.diagnostic(
        `the fullest node has ${after!.toFixed(2)} times the mean; by position alone ${before!.toFixed(2)}`,
      );
      assert.ok(after! <= 1.15 && after! < before!, `${after}`);
    });
  }
});
