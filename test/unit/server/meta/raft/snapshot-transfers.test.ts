import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import type { SnapshotPart } from '../../../../../src/gen/ringfs/v1/raft.ts';
import { SNAPSHOT_SILENCE_MS } from '../../../../../src/server/meta/limits.ts';
import { SnapshotRefusedError } from '../../../../../src/server/meta/raft/errors.ts';
import {
  type SnapshotComponents,
  SnapshotTransfers,
} from '../../../../../src/server/meta/raft/snapshot-transfers.ts';
import { SteppedTimers } from '../../../../support/clock/stepped-timers.ts';
import { RecordingLogger } from '../../../../support/output/recording-logger.ts';
import { confState } from '../../../../support/raft/raft-cluster.ts';

function receiver() {
  const timers = new SteppedTimers();
  const wanted: number[] = [];
  const core = {
    // The receiver already has this snapshot. It accepts the stream and reads no further.
    wantsSnapshot: ({ index }: { readonly index: number }) => {
      wanted.push(index);
      return false;
    },
  };
  const leadership = { standing: { term: 1 } };
  const components = {
    ...{ timers, core, leadership },
    logger: new RecordingLogger(),
    gate: { levelMax: 2 },
  } as unknown as SnapshotComponents;
  return {
    timers,
    wanted,
    transfers: new SnapshotTransfers(components, { id: 's2' as ServerId, clusterId: 'c' }),
  };
}

async function* stream(
  index: number,
  voters: readonly string[] = ['s1'],
): AsyncIterableIterator<SnapshotPart> {
  const meta = { index, term: 1, confState: confState(voters) };
  yield { body: { $case: 'header', value: { clusterId: 'c', from: 's1', term: 1, meta, formatVersion: 1 } } };
}

const silent: AsyncIterable<SnapshotPart> = {
  [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => undefined) }),
};

describe('the receiver of snapshots', () => {
  it('accepts another stream while one is silent, and ends the silent one', async () => {
    const { timers, wanted, transfers } = receiver();
    const first = transfers.receive(silent);
    await transfers.receive(stream(7));
    assert.deepEqual(wanted, [7]);
    timers.advance(SNAPSHOT_SILENCE_MS);
    await assert.rejects(first, SnapshotRefusedError);
    assert.equal(timers.pending, 0);
  });

  it('refuses a header with impossible numbers or names', async () => {
    const { wanted, transfers } = receiver();
    await assert.rejects(transfers.receive(stream(2 ** 52)), /meta.index is 4503599627370496/);
    await assert.rejects(transfers.receive(stream(7, ['\n'])), /voters\[0\] is not the name of a server/);
    assert.deepEqual(wanted, []);
  });
});
