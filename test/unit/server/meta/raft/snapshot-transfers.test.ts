import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { raceAbort } from '../../../../../src/base/async.ts';
import type { ServerId } from '../../../../../src/base/ids.ts';
import type { SnapshotPart } from '../../../../../src/gen/ringfs/v1/raft.ts';
import {
  SNAPSHOT_SEND_SILENCE_MS,
  SNAPSHOT_SILENCE_MS,
  STORAGE_RETRY_MS,
} from '../../../../../src/server/meta/limits.ts';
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

/** A sender of an empty state. The test takes the parts of each stream in place of its receiver. */
function sender() {
  const timers = new SteppedTimers();
  const streams = new Map<string, AsyncIterator<SnapshotPart>>();
  const ended: string[] = [];
  const sendSnapshot = (to: string, parts: AsyncIterable<SnapshotPart>, signal: AbortSignal) => {
    streams.set(to, parts[Symbol.asyncIterator]());
    return raceAbort(new Promise(() => undefined), signal);
  };
  const applied = { index: 7, term: 1, confState: confState(['s1']) };
  const ignore = (): void => undefined;
  const components = {
    timers,
    transport: { sendSnapshot },
    state: { applied, scanAll: async () => ({ applied, rows: [].values() }) },
    leadership: { standing: { term: 1 } },
    catchUp: { canFeed: () => false, onSnapshot: ignore, onSnapshotEnd: ignore },
    hooks: { onSent: (to: string, ok: boolean) => ended.push(`${to} ${ok ? 'sent' : 'failed'}`) },
    failpoint: ignore,
    logger: new RecordingLogger(),
    gate: { level: 1 },
  } as unknown as SnapshotComponents;
  const wait = async (ms: number): Promise<void> => {
    await nextTurn();
    timers.advance(ms);
    await nextTurn();
  };
  const transfers = new SnapshotTransfers(components, { id: 's1' as ServerId, clusterId: 'c' });
  return { timers, streams, ended, wait, transfers };
}

describe('the sender of snapshots', () => {
  it('gives up receivers that take no part, and serves the one that waits', async () => {
    const { timers, streams, ended, wait, transfers } = sender();
    for (const to of ['s2', 's3', 's4']) transfers.send(to as ServerId);
    await wait(SNAPSHOT_SEND_SILENCE_MS - 1);
    assert.deepEqual([...streams.keys()], ['s2', 's3']);
    await wait(1);
    assert.deepEqual([...streams.keys()], ['s2', 's3', 's4']);
    await wait(STORAGE_RETRY_MS);
    assert.deepEqual(ended, ['s2 failed', 's3 failed']);
    await transfers.stop();
    assert.equal(timers.pending, 0);
  });

  it('waits for a slow receiver while it takes parts', async () => {
    const { streams, ended, wait, transfers } = sender();
    transfers.send('s2' as ServerId);
    for (let part = 0; part < 2; part++) {
      await wait(SNAPSHOT_SEND_SILENCE_MS - 1);
      await streams.get('s2')!.next();
    }
    await wait(STORAGE_RETRY_MS);
    assert.deepEqual(ended, []);
    await transfers.stop();
  });
});
