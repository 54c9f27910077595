import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { virtualPositions } from '../../../../src/content/ring/virtual-positions.ts';
import { clusterRoomBytes } from '../../../../src/core/space/admission.ts';
import {
  bytesKeptForMetadata,
  diskBudget,
  ROOM_BYTES_LOW,
  roomBytes,
} from '../../../../src/core/space/budget.ts';
import { contentBytesThatFit, type RingNode, sharesOf } from '../../../../src/core/space/capacity.ts';

const MIB = 1024 * 1024;

describe('the room of one disk', () => {
  const use = { totalBytes: 1024 * MIB, freeBytes: 600 * MIB, folderBytes: 200 * MIB, stateBytes: 100 * MIB };

  it('does not change while a compaction writes a second copy of the rows', () => {
    assert.equal(roomBytes({ ...use, freeBytes: 500 * MIB, folderBytes: 300 * MIB }), roomBytes(use));
  });

  it('ends while a second copy of the rows still fits, on a disk of any size', () => {
    for (const totalBytes of [128 * MIB, 1024 * MIB, 2 ** 40]) {
      const { reserveFileBytes, workingBytes } = diskBudget(totalBytes);
      const holding = (stateBytes: number) => {
        const folderBytes = stateBytes + reserveFileBytes;
        return { totalBytes, freeBytes: totalBytes - folderBytes, folderBytes, stateBytes };
      };
      const full = holding(roomBytes(holding(0)) / 2);
      assert.equal(roomBytes(full), 0);
      assert.ok(full.stateBytes > totalBytes / 4);
      assert.ok(full.freeBytes > full.stateBytes + workingBytes);
    }
  });

  it('is not used up by a block store on the same disk', () => {
    assert.ok(roomBytes({ ...use, freeBytes: bytesKeptForMetadata(use) }) > ROOM_BYTES_LOW);
  });
});

describe('the room of a cluster', () => {
  const own = (bytes: number) => ({ bytes, displaced: false });
  const displaced = { bytes: -9, displaced: true };

  it('is that of the fullest voter that answers', () => {
    assert.equal(clusterRoomBytes([own(5), own(1), own(Number.POSITIVE_INFINITY)], 3), 1);
    assert.equal(clusterRoomBytes([own(5), own(7)], 3), 5);
  });

  it('leaves out disks that other data has filled, while the rest is a majority', () => {
    assert.equal(clusterRoomBytes([own(5), own(7), displaced], 3), 5);
    assert.equal(clusterRoomBytes([own(5), displaced], 3), -9);
    assert.equal(clusterRoomBytes([own(5), own(7), displaced, displaced], 4), -9);
    assert.equal(clusterRoomBytes([displaced], 1), -9);
  });
});

describe('content that fits on a ring', () => {
  const node = (nodeId: string, more: Partial<RingNode> = {}): RingNode => ({
    ...{ nodeId, domain: undefined, takesBlocks: true, alive: true },
    positions: virtualPositions(nodeId, 32),
    ...more,
  });
  const fits = (nodes: readonly RingNode[], replicas: number, free: (id: string) => number): number =>
    contentBytesThatFit(
      [...sharesOf(nodes, replicas)].map(([id, share]) => ({
        share,
        availableBytes: free(id),
        disk: undefined,
      })),
    );
  const six = ['a', 'b', 'c', 'd', 'e', 'f'].map((id) => node(id));

  it('has all copies on living nodes', () => {
    for (const replicas of [1, 2, 3]) {
      const shares = sharesOf([...six, node('dead', { alive: false })], replicas);
      assert.equal(shares.has('dead'), false);
      assert.ok(Math.abs([...shares.values()].reduce((a, b) => a + b) - replicas) < 1e-9);
    }
  });

  it('is limited by a small node, unless that has few virtual nodes', () => {
    const free = (id: string): number => (id === 'small' ? 100 : 1000);
    assert.ok(fits([...six, node('small')], 3, free) < 300);
    assert.ok(fits([...six, node('small', { positions: virtualPositions('small', 2) })], 3, free) > 1200);
  });

  it('is limited by the smallest failure domain', () => {
    const nodes = six.map((each, at) => ({ ...each, domain: ['x', 'y'][at] ?? 'z' }));
    assert.ok(Math.abs(fits(nodes, 3, () => 1000) - 1000) <= 1);
  });

  it('is nothing without nodes', () => {
    assert.equal(
      fits([], 3, () => 1000),
      0,
    );
  });
});
