import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { formOf } from '../../../../src/content/block-form.ts';
import { hashBlock } from '../../../../src/content/block-hash.ts';
import { Form, type FragmentsRequest } from '../../../../src/gen/ringfs/v1/tiers.ts';
import { ObjectStoreError } from '../../../../src/ports/object-store.ts';
import { CodedForms, type CodedFormsComponents } from '../../../../src/server/block/tiers/coded-forms.ts';

/** A code 2+1 on three nodes, of which `c` fails. */
function setUp(isKnownDown: boolean) {
  const [stored, sent] = [new Set<string>(), [] as string[]];
  const view = {
    row: { tiers: [{ id: 1, code: { data: 2, parity: 1 } }] },
    nodes: ['a', 'b', 'c'].map((id) => ({
      alive: true,
      mode: 0,
      info: { id, capacityBytes: 1e12, usedBytes: 0 },
    })),
    isPresent: () => true,
  };
  const calls = {
    isDown: (node: string) => isKnownDown && node === 'c',
    async call(node: string, body: NonNullable<FragmentsRequest['body']>) {
      sent.push(body.$case);
      if (node === 'c') throw new ObjectStoreError('node c: no connection');
      if (body.$case === 'delete') for (const name of body.value.names) stored.delete(name);
      await new Promise(setImmediate);
      if (body.$case === 'put') stored.add(body.value.name);
    },
  };
  const forms = new CodedForms({ view, calls } as unknown as CodedFormsComponents);
  const block = hashBlock(new Uint8Array(1_000).fill(1));
  const bytes = formOf(block);
  const named = { ...Form.decode(new Uint8Array()), tier: 1, size: bytes.length };
  return { stored, sent, write: () => forms.write(block.id, named, bytes) };
}

describe('a form whose write fails', () => {
  it('leaves no fragment on the nodes that answer', async () => {
    const { stored, sent, write } = setUp(false);
    await assert.rejects(write(), /node c: no connection/);
    await new Promise(setImmediate);
    assert.deepEqual([sent.filter((each) => each === 'put').length, stored.size], [3, 0]);
  });

  it('sends nothing if one of its nodes is known to be down', async () => {
    const { sent, write } = setUp(true);
    await assert.rejects(write(), /node c does not answer/);
    assert.deepEqual(sent, []);
  });
});
