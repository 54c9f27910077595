import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { type Random, seededRandom } from '../../../../../src/base/random.ts';
import { NO_MEMBERS } from '../../../../../src/core/raft/conf-change.ts';
import type { HardState } from '../../../../../src/core/raft/types.ts';
import { EntryType, type RaftEntry } from '../../../../../src/gen/ringfs/v1/raft.ts';
import { FileLog } from '../../../../../src/io/wal/file-log.ts';
import { StoreDamagedError } from '../../../../../src/server/meta/raft/errors.ts';
import { RaftLogStore } from '../../../../../src/server/meta/raft/log-store.ts';
import { StateStore } from '../../../../../src/server/meta/raft/state-store.ts';
import { CrashLogFiles } from '../../../../support/disk/crash-log-files.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';

const SEGMENT_BYTES = 2048;
const IDENTITY = { clusterId: 'c', serverId: 's1' as ServerId, formatVersion: 1 };
const confState = { ...NO_MEMBERS, voters: ['s1'] };

function logOn(disk: CrashLogFiles): Promise<RaftLogStore> {
  const log = new FileLog(disk.open(), SEGMENT_BYTES);
  const openLog = async () => Object.assign(log, { damage: log });
  return RaftLogStore.open(Object.assign(new MemoryMetaStorage(), { openLog }));
}

/** A log that was appended to, cut back by new leaders, voted in and compacted. */
async function history(random: Random) {
  const disk = new CrashLogFiles(random);
  await (await FileLog.create(disk.open(), SEGMENT_BYTES)).close();
  const log = await logOn(disk);
  await log.initialize(IDENTITY, { index: 0, term: 0, confState });
  const entries: RaftEntry[] = [];
  let hardState: HardState = { term: 1, votedFor: undefined, commit: 0 };
  let applied = 0;
  for (let step = 0; step < 40; step++) {
    const votes = random.below(6) === 0;
    if (votes) {
      hardState = { term: hardState.term + 1, votedFor: `s${random.below(3)}` as ServerId, commit: applied };
      await log.append([], hardState, { sync: true });
      if (step === 39) break;
      entries.length -= random.below(entries.length - applied + 1);
    }
    const fresh = Array.from({ length: 1 + random.below(3) }, (_, at) => ({
      ...{ index: entries.length + 1 + at, term: hardState.term },
      ...{ type: EntryType.NORMAL, data: random.bytes(1 + random.below(60)) },
    }));
    entries.push(...fresh);
    await log.append(fresh, step === 0 ? hardState : undefined, { sync: true });
    if (applied === 0 || random.below(3) === 0) applied += 1 + random.below(entries.length - applied);
    if (random.below(15) > 0 || applied <= log.startIndex) continue;
    await log.compact({ index: applied, term: entries[applied - 1]!.term, confState });
    await log.dropCompacted();
  }
  await log.close();
  const mark = { index: applied, term: entries[applied - 1]!.term, confState };
  return { disk, hardState, mark, unapplied: entries.slice(applied) };
}

function damage(disk: CrashLogFiles, random: Random): void {
  const [number, file] = [...disk.files][random.below(disk.files.size)]!;
  const at = random.below(file.durable.findLastIndex((byte) => byte !== 0) + 1);
  const how = random.below(5);
  if (how === 0) disk.files.delete(number);
  else if (how === 1) file.durable.fill(0, at, at + 300);
  else file.durable[at]! ^= 1 << random.below(8);
  file.cached = file.durable.slice();
}

const plain = (entries: readonly RaftEntry[]) =>
  entries.map((entry) => ({ ...entry, data: [...entry.data] }));

describe('damaged log files', () => {
  it('keep their vote and every entry that the rows lack, or stay refused, also across power failures', async () => {
    const seen = { salvaged: 0, refused: 0, interrupted: 0 };
    for (let seed = 1; seed <= 400; seed++) {
      const random = seededRandom(seed);
      const { disk, hardState, mark, unapplied } = await history(random);
      damage(disk, random);
      const state = await StateStore.open(new MemoryMetaStorage(), mark);
      const isDamaged = (log: RaftLogStore) =>
        log.load().then(
          () => false,
          (error) => error instanceof StoreDamagedError || assert.fail(error),
        );
      let log = await logOn(disk);
      if (!(await isDamaged(log))) continue;
      if (seed % 3 === 0) {
        disk.stepsLeft = random.below(3);
        await log.salvage(state).catch(() => seen.interrupted++);
        disk.losePower();
        log = await logOn(disk);
      }
      if ((await isDamaged(log)) && !(await log.salvage(state))) {
        seen.refused++;
        continue;
      }
      seen.salvaged++;
      disk.losePower();
      const loaded = await (await logOn(disk)).load();
      assert.deepEqual(
        [loaded.identity, loaded.hardState, loaded.snapshot?.index, plain(loaded.entries)],
        [IDENTITY, hardState, mark.index, plain(unapplied)],
        `seed ${seed}`,
      );
    }
    assert.ok(seen.salvaged > 100 && seen.refused > 20 && seen.interrupted > 10, JSON.stringify(seen));
  });
});
