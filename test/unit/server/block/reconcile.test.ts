import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { toHex } from '../../../../src/base/bytes.ts';
import type { BlockId } from '../../../../src/base/ids.ts';
import { RECONCILE_PAGE_BLOCKS, RECONCILE_RUN_BLOCKS } from '../../../../src/base/limits.ts';
import { Reconcile } from '../../../../src/server/block/reconcile.ts';
import { MemoryBlockStore } from '../../../support/blocks/memory-block-store.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const INTERVAL_MS = 600_000;
const RUN = Math.ceil(RECONCILE_RUN_BLOCKS / RECONCILE_PAGE_BLOCKS) * RECONCILE_PAGE_BLOCKS;
const COPIES = RUN + 10 * RECONCILE_PAGE_BLOCKS;

/** Copies are numbered from 1. Each call starts the node anew, and returns what one run reports. */
function node() {
  const store = new MemoryBlockStore();
  const numberOf = (id: string) => Number.parseInt(id, 16);
  store.list = async (after, until, limit) => {
    const first = after === undefined ? 1 : numberOf(after) + 1;
    const length = Math.min(limit, (until === undefined ? COPIES : numberOf(until)) - first + 1);
    const idOf = (at: number) => (first + at).toString(16).padStart(64, '0') as BlockId;
    return Array.from({ length }, (_, at) => ({ id: idOf(at), length: 1, uploadedAt: 1 }));
  };
  return async ({ garbage = 0, isKicked = false } = {}) => {
    const timers = new VirtualTimers();
    const seen = { first: 0, count: 0 };
    const report = async (copies: readonly { blockId: Uint8Array }[]) => {
      seen.first ||= numberOf(toHex(copies[0]!.blockId));
      seen.count += copies.length;
      return garbage;
    };
    const components = { store, report, nodes: () => 1, timers, logger: new RecordingLogger() };
    const reconcile = new Reconcile(components, { intervalMs: INTERVAL_MS });
    reconcile.start();
    if (isKicked) reconcile.kick();
    await timers.advance((isKicked ? 0.5 : 1.5) * INTERVAL_MS);
    await reconcile.stop();
    return seen;
  };
}

describe('the reconciliation of a large node', () => {
  it('reports a part of the copies in each run, and goes on after a restart', async () => {
    const run = node();
    assert.deepEqual(await run(), { first: 1, count: RUN });
    assert.deepEqual(await run(), { first: RUN + 1, count: RUN });
  });

  it('covers all copies if it finds garbage, or for `ringfs gc`', async () => {
    const run = node();
    await run();
    assert.deepEqual(await run({ garbage: 1 }), { first: RUN + 1, count: COPIES });
    assert.equal((await run({ isKicked: true })).count, COPIES);
  });
});
