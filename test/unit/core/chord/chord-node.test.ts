import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ChordNode } from '../../../../src/core/chord/chord-node.ts';
import { addPowerOfTwo, type Position } from '../../../../src/core/chord/identifiers.ts';
import {
  CHORD_LIMITS,
  type ChordMessage,
  type ChordReply,
  type ChordRequest,
  type Member,
} from '../../../../src/core/chord/types.ts';

const position = (start: string): Position => start.padEnd(64, '0') as Position;
const member = (nodeId: string, start: string): Member => ({
  nodeId,
  address: `${nodeId}:1`,
  position: position(start),
});
const REPLY: ChordReply = { predecessor: undefined, successors: [], done: true, result: undefined };

/** Returns the only message of the node. Fails if there are several. */
function only(node: ChordNode): ChordMessage {
  const [message, ...others] = node.takeMessages();
  assert.deepEqual(others, []);
  assert.ok(message);
  return message;
}

describe('a Chord node that is joining', () => {
  it('asks for the next member when the named successor is unreachable', () => {
    const node = new ChordNode({
      nodeId: 'x',
      address: 'x:1',
      positions: [position('80')],
      replicas: 3,
    });
    const [low, dead, high] = [member('n', '10'), member('d', 'a0'), member('m', 'c0')];
    node.contact(high.address);
    const first = only(node);
    assert.deepEqual(first.request.body, { kind: 'find', key: addPowerOfTwo(position('80'), 0) });
    // The machine that answered never contacts the dead member, because this node's position lies
    // between them.
    node.reply(first.id, { ...REPLY, result: dead });
    const asked = only(node);
    assert.equal(asked.address, dead.address);
    node.failed(asked.id, 'unreachable');
    node.nodeDown(dead.nodeId);
    const again = only(node);
    assert.equal(again.address, high.address);
    assert.deepEqual(again.request.body, { kind: 'find', key: addPowerOfTwo(dead.position, 0) });
    node.reply(again.id, { ...REPLY, result: high });
    const candidate = only(node);
    assert.equal(candidate.request.target, high.position);
    node.reply(candidate.id, { ...REPLY, predecessor: dead, successors: [low] });
    const successors = node.virtualNodes[0]?.successors.members ?? [];
    assert.deepEqual(
      successors.map(({ position: at }) => at),
      [high.position, low.position],
    );
    assert.equal(node.virtualNodes[0]?.placed, true);
  });
});

describe('a Chord node in a quiet ring', () => {
  const [before, self, next] = [member('p', '70'), member('x', '80'), member('m', '90')];
  const behind = [member('m', 'a0'), member('p', 'b0'), member('m', 'c0')];
  const fromBefore = (kind: 'notify' | 'neighbors'): ChordRequest => ({
    target: self.position,
    sender: before,
    body: { kind },
  });

  function placed(): ChordNode {
    const node = new ChordNode({ nodeId: 'x', address: 'x:1', positions: [self.position], replicas: 3 });
    node.contact(next.address);
    node.reply(only(node).id, { ...REPLY, result: next });
    node.reply(only(node).id, { ...REPLY, predecessor: self, successors: [...behind, before, self] });
    node.handle(fromBefore('notify'));
    return node;
  }

  /** The messages to the predecessor within so many ticks. */
  function checksWithin(node: ChordNode, ticks: number): number {
    for (let tick = 0; tick < ticks; tick++) node.tick();
    return node.takeMessages().filter(({ request }) => request.target === before.position).length;
  }

  it('names its successors up to the next virtual node of the machine that asks', () => {
    const node = placed();
    assert.deepEqual(node.handle(fromBefore('neighbors'))?.successors, [next, ...behind.slice(0, 2)]);
    const stranger = { ...fromBefore('neighbors'), sender: member('s', '75') };
    assert.deepEqual(node.handle(stranger)?.successors, [next, ...behind, before]);
  });

  it('checks its predecessor only after a silence', () => {
    const node = placed();
    for (let round = 0; round < 3; round++) {
      node.handle(fromBefore('neighbors'));
      assert.equal(checksWithin(node, CHORD_LIMITS.checkPredecessorTicks - 1), 0);
    }
    assert.equal(checksWithin(node, 1), 1);
  });
});
