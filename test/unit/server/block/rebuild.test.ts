import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formOf } from '../../../../src/content/block-form.ts';
import { hashBlock } from '../../../../src/content/block-hash.ts';
import { Form, type FragmentsRequest } from '../../../../src/gen/ringfs/v1/tiers.ts';
import { ObjectStoreError } from '../../../../src/ports/object-store.ts';
import { CodedForms, type CodedFormsComponents } from '../../../../src/server/block/tiers/coded-forms.ts';
import type { TierParts } from '../../../../src/server/block/tiers/parts.ts';
import { Rebuild } from '../../../../src/server/block/tiers/rebuild.ts';
import { Round } from '../../../../src/server/block/tiers/tier-chore.ts';

/** One round over a form of a code 2+2 on the nodes a to d. Each letter is a node. */
async function rebuilt(scene: { nodes: string; empty: string; refusing: string }) {
  const block = hashBlock(new Uint8Array(1_000).fill(1));
  const fragments = [...'abcd'].map((node) => ({ node, index: 1 }));
  const size = formOf(block).length;
  let form: Form = { ...Form.decode(new Uint8Array()), tier: 1, size, dataFragments: 2, fragments };
  const holders = new Set([...'abcd'].filter((node) => !scene.empty.includes(node)));
  const nodes = [...scene.nodes].map((id) => ({
    alive: true,
    mode: 0,
    info: { id, capacityBytes: 1e12, usedBytes: 0 },
  }));
  const node = (id: string) => nodes.find(({ info }) => info.id === id);
  const view = { nodes, node, active: { id: 1 }, share: {}, isPresent: () => true, crowded: () => [] };
  const calls = {
    async call(to: string, body: NonNullable<FragmentsRequest['body']>) {
      if (body.$case !== 'put') return { present: [holders.has(to)] };
      if (scene.refusing.includes(to)) throw new ObjectStoreError(`node ${to}: EROFS`);
      return void holders.add(to);
    },
  };
  const rows = {
    list: () => [[{ id: block.id, form }]],
    read: async () => ({ form, index: 2 }),
    async change(_: unknown, { after }: { after: Form }) {
      form = after;
      return { form };
    },
  };
  const { signal } = new AbortController();
  const parts = {
    view,
    rows,
    signal,
    coded: new CodedForms({ view, calls } as unknown as CodedFormsComponents),
    forms: { read: async () => block },
    rateLimiter: { take: async () => undefined },
    counts: { rebuilt: 0 },
    options: { rebuildDelayMs: 0 },
  };
  const round = new Round(signal);
  await new Rebuild(parts as unknown as TierParts).run(round);
  const stored = form.fragments
    .map(({ node: id, index }) => (holders.has(id) && (index === 2 || !scene.empty.includes(id)) ? id : '-'))
    .join('');
  return { stored, left: round.left, problem: round.problem };
}

describe('a rebuild with a node that refuses all puts', () => {
  it('gives the fragment to another node', async () => {
    for (const [refusing, stored] of [
      ['ae', 'fbcd'],
      ['af', 'ebcd'],
    ] as const) {
      const outcome = await rebuilt({ nodes: 'abcdef', empty: 'a', refusing });
      assert.deepEqual(outcome, { stored, left: 0, problem: undefined });
    }
  });

  it('replaces the other fragments if there is no other node, and tries again', async () => {
    for (const empty of ['a', 'ab']) {
      const outcome = await rebuilt({ nodes: 'abcd', empty, refusing: 'a' });
      assert.deepEqual(outcome, { stored: '-bcd', left: 1, problem: 'node a: EROFS' });
    }
  });
});
