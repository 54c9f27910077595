import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { diskBudget, roomBytes } from '../../../../../src/core/space/budget.ts';
import {
  RaftConfState,
  RaftEntry,
  RaftMessage,
  RaftMessageType,
} from '../../../../../src/gen/ringfs/v1/raft.ts';
import { DiskRoom } from '../../../../../src/server/meta/raft/disk-room.ts';
import { RaftLogStore } from '../../../../../src/server/meta/raft/log-store.ts';
import { SteppedTimers } from '../../../../support/clock/stepped-timers.ts';
import { RecordingLogger } from '../../../../support/output/recording-logger.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';

const MIB = 1024 * 1024;
const totalBytes = 1024 * MIB;
const EMPTY = new Uint8Array();
const ANSWER = { ...RaftMessage.decode(EMPTY), type: RaftMessageType.HEARTBEAT_RESPONSE };

/** Replica s1 of three, on a disk with so much room. */
async function setUp(room = 100 * MIB) {
  const timers = new SteppedTimers();
  const use = { totalBytes, freeBytes: totalBytes, folderBytes: 0, stateBytes: 0 };
  use.freeBytes -= roomBytes(use) - room;
  const confState = { ...RaftConfState.decode(EMPTY), voters: ['s1', 's2', 's3'] };
  const log = await RaftLogStore.open(new MemoryMetaStorage());
  await log.load();
  const disk = new DiskRoom(
    {
      timers,
      logger: new RecordingLogger(),
      storage: { location: '/data/meta', use: async () => ({ ...use }), reclaim: async () => undefined },
      log,
      state: { applied: { index: 1, term: 1, confState, stateHash: 0 } },
    },
    's1',
  );
  await disk.measure();
  const take = async (bytes: number, by: 'rows' | 'others'): Promise<boolean | undefined> => {
    use.freeBytes -= bytes;
    if (by === 'rows') {
      Object.assign(use, { folderBytes: use.folderBytes + bytes, stateBytes: use.stateBytes + bytes });
    }
    await disk.measure();
    return disk.outgoing([ANSWER])[0]?.room?.displaced;
  };
  return { timers, disk, take, log, confState, use };
}

describe('the room on the disk of a replica', () => {
  for (const [room, pauseMs] of [
    [100 * MIB, 250],
    [3024 * MIB, 500],
    [2 ** 40, 1_000],
  ] as const) {
    it(`is measured every ${pauseMs} ms if it has ${room / MIB} MiB`, async () => {
      const { timers, disk, use } = await setUp(room);
      const roomAfter = async (ms: number): Promise<number | undefined> => {
        timers.advance(ms);
        disk.tick();
        await setImmediate();
        return disk.ownBytes;
      };
      await roomAfter(0);
      use.freeBytes -= MIB;
      assert.deepEqual([await roomAfter(pauseMs - 1), await roomAfter(1)], [room, room - MIB]);
    });
  }

  it('ends by its own rows, and the alarm says to delete files', async () => {
    const { disk, take } = await setUp();
    assert.equal(disk.alarm(), undefined);
    assert.equal(await take(48 * MIB, 'rows'), false);
    assert.match(disk.alarm() ?? '', /\/data\/meta is nearly full/);
    assert.equal(await take(3 * MIB, 'rows'), false);
    assert.match(
      disk.alarm() ?? '',
      /is full, so new files get ENOSPC: delete files, or add at least 12 MiB/,
    );
  });

  it('counts as taken by other data if it goes at once, until it is back', async () => {
    const { disk, take } = await setUp();
    assert.equal(await take(101 * MIB, 'others'), true);
    assert.equal(await take(0, 'others'), true);
    assert.match(disk.alarm() ?? '', /is full of other data: free at least 11 MiB/);
    assert.equal(await take(-50 * MIB, 'others'), false);
    assert.equal(disk.alarm(), undefined);
  });

  it('counts as taken by other data if it slowly goes far below 0', async () => {
    const { take } = await setUp();
    const { workingBytes, spareBytes } = diskBudget(totalBytes);
    let taken = 0;
    do taken += MIB;
    while ((await take(MIB, 'others')) === false);
    assert.equal(taken, 101 * MIB + workingBytes / 2 + spareBytes);
  });

  it('does not grow when entries that no measurement shows yet are compacted', async () => {
    const { timers, disk, log, confState } = await setUp();
    const entry = { ...RaftEntry.decode(EMPTY), term: 1, data: new Uint8Array(MIB) };
    const entries = [1, 2, 3, 4].map((index) => ({ ...entry, index }));
    await log.append(entries, undefined, { sync: true });
    const roomAfter = (ms: number): number => {
      timers.advance(ms);
      disk.tick();
      return Math.round(disk.clusterBytes() / MIB);
    };
    assert.equal(roomAfter(0), 94);
    await log.compact({ index: 3, term: 1, confState });
    assert.deepEqual([1_000, 1_000, 1_000].map(roomAfter), [94, 94, 94]);
    // A voter that is far behind gets a snapshot, and none of these entries.
    assert.equal(roomAfter(3_000), 98);
  });

  it('is limited by voters that answer, and not by learners or by the last release', async () => {
    const { timers, disk } = await setUp();
    const room = { bytes: MIB, index: 1, displaced: false };
    disk.onReceive({ ...ANSWER, from: 's2' });
    disk.onReceive({ ...ANSWER, from: 'learner', room });
    assert.equal(disk.clusterBytes(), 100 * MIB);
    disk.onReceive({ ...ANSWER, from: 's3', room });
    assert.equal(disk.clusterBytes(), MIB);
    timers.advance(5_000);
    assert.equal(disk.clusterBytes(), 100 * MIB);
  });
});
