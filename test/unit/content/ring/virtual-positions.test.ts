import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { VIRTUAL_NODES_MAX } from '../../../../src/base/limits.ts';
import { virtualPositions } from '../../../../src/content/ring/virtual-positions.ts';

describe('positions of virtual nodes', () => {
  it('are bounded for a row of the registry that an earlier version stored', () => {
    const positions = virtualPositions('b1', 2 ** 32 - 1);
    assert.equal(positions.length, VIRTUAL_NODES_MAX);
    assert.deepEqual(positions, virtualPositions('b1', VIRTUAL_NODES_MAX));
  });
});
