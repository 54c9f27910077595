import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { PeerFigures } from '../../../../src/content/ring/peer-delays.ts';
import { peerReport } from '../../../../src/content/ring/peer-report.ts';
import { typicalOf } from '../../../../src/core/health/slow.ts';
import { PEERS_REPORTED_MAX } from '../../../../src/core/rules/health.ts';

const figures = (address: string, delayMs: number, more: Partial<PeerFigures> = {}): PeerFigures => ({
  address,
  delayMs,
  samples: 1,
  failures: 0,
  isSlow: false,
  ...more,
});
const idAt = (address: string): string => address;

describe('a report of peers', () => {
  it('does not mix the delays of reads and writes', () => {
    const reads = [figures('a', 2), figures('b', 2), figures('c', 2)];
    const delays = (writes: PeerFigures[]): unknown =>
      peerReport({ kinds: [reads, writes], unreachable: [], idAt }).map(({ delayMs }) => delayMs);
    assert.deepEqual(delays([figures('a', 40)]), [2, 2, 2]);
    assert.deepEqual(delays([figures('a', 400, { isSlow: true }), figures('b', 40)]), [400, 40, undefined]);
  });

  it('keeps the worst peers and the median of a large ring', () => {
    const many = Array.from({ length: 500 }, (_, i) => figures(`n${i}`, i));
    const peers = peerReport({ kinds: [many], unreachable: ['gone'], idAt });
    assert.equal(peers.length, PEERS_REPORTED_MAX);
    assert.deepEqual([peers[0]?.id, peers[0]?.unreachable, peers[1]?.id], ['gone', true, 'n499']);
    assert.ok(Math.abs(typicalOf(peers.flatMap(({ delayMs }) => delayMs ?? []))! - 250) < 10);
  });
});
