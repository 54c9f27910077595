import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { toHex } from '../../../../../src/base/bytes.ts';
import { ROOT_INO } from '../../../../../src/base/ids.ts';
import type { Op } from '../../../../../src/gen/ringfs/v1/namespace.ts';
import type { SnapshotPart } from '../../../../../src/gen/ringfs/v1/raft.ts';
import { offlineDump } from '../../../../../src/server/meta/maintenance/offline-dump.ts';
import {
  decodeEntry,
  encodeEntry,
  entryKey,
  seal,
  unseal,
} from '../../../../../src/server/meta/raft/log-codec.ts';
import { readHeader, readRows } from '../../../../../src/server/meta/raft/snapshot-stream.ts';
import { StateStore } from '../../../../../src/server/meta/raft/state-store.ts';
import { mkfile, rename, unlink } from '../../../../support/namespace/namespace-ops.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';
import {
  CLUSTER_ID,
  commitCommand,
  openSessionCommand,
  ReplicaCluster,
} from '../../../../support/raft/replica-cluster.ts';

interface Content {
  readonly index: number | undefined;
  readonly rows: readonly string[];
}

async function contentOf(parts: AsyncIterableIterator<SnapshotPart>): Promise<Content> {
  const { meta } = await readHeader(parts);
  const rows: string[] = [];
  await readRows(parts, async (batch) => {
    rows.push(...batch.map(([key, value]) => `${toHex(key)}=${toHex(value)}`));
  });
  await parts.return?.();
  return { index: meta?.index, rows };
}

async function appliedIndex(storage: MemoryMetaStorage): Promise<number> {
  const state = await StateStore.openExisting(storage);
  assert.ok(state);
  await state.close();
  return state.applied.index;
}

/** The later changes add, replace and delete rows before, between and after the earlier ones. */
const EARLIER = ['b', 'd', 'f'].map((name) => mkfile(ROOT_INO, name));
const LATER = [
  mkfile(ROOT_INO, 'a'),
  unlink(ROOT_INO, 'd'),
  rename(ROOT_INO, 'b', ROOT_INO, 'f'),
  mkfile(ROOT_INO, 'z'),
];

/**
 * A follower that was killed with all of LATER in its log, and none of it in its rows. `truth` has
 * the rows of the leader after each of these entries, and before the first.
 */
async function killedFollower(): Promise<{ storage: MemoryMetaStorage; truth: Content[] }> {
  const storages = new Map(['s1', 's2', 's3'].map((id) => [id, new MemoryMetaStorage()]));
  const cluster = new ReplicaCluster({ storage: async (id) => storages.get(id)! });
  await cluster.startAll();
  const leader = await cluster.elect();
  const session = (await cluster.during(leader.propose(openSessionCommand(1)), 'a session')).outcome.value;
  let sequence = 0;
  const commit = async (ops: Op[]): Promise<Content> => {
    sequence += 1;
    await cluster.during(leader.propose(commitCommand(session, sequence, ops)), 'a commit');
    return await contentOf(await leader.capture());
  };
  const truth = [await commit(EARLIER)];
  await cluster.untilCaughtUp();
  for (const op of LATER) truth.push(await commit([op]));
  const follower = cluster.followers().find((each) => each.status().lastIndex === truth.at(-1)!.index);
  assert.ok(follower, 'a majority has each acknowledged entry');
  const storage = storages.get(follower.id)!;
  storage.kill();
  cluster.abandon(follower.id);
  await cluster.stopAll();
  assert.equal(await appliedIndex(storage), truth[0]!.index);
  return { storage, truth };
}

async function dump(storage: MemoryMetaStorage): Promise<{ content: Content; warnings: string[] }> {
  const warnings: string[] = [];
  const parts = offlineDump(storage, { clusterId: CLUSTER_ID, serverId: 's' }, (why) => warnings.push(why));
  return { content: await contentOf(parts), warnings };
}

describe('the dump of a stopped server', () => {
  it('has the acknowledged changes that are only in its log, and changes nothing', async () => {
    const { storage, truth } = await killedFollower();
    const log = storage.logRows.dumpSync();
    assert.deepEqual(await dump(storage), { content: truth.at(-1), warnings: [] });
    assert.equal(await appliedIndex(storage), truth[0]!.index);
    assert.deepEqual(storage.logRows.dumpSync(), log);
  });

  for (const [damage, value, warning] of [
    ['a wrong checksum', new Uint8Array(20), /checksum/],
    ['a gap', undefined, /is missing/],
  ] as const) {
    it(`ends before ${damage} in the log, with a warning`, async () => {
      const { storage, truth } = await killedFollower();
      const key = entryKey(truth[3]!.index!);
      storage.logRows.writeSync([value === undefined ? { type: 'del', key } : { type: 'put', key, value }]);
      const { content, warnings } = await dump(storage);
      assert.deepEqual(content, truth[2]);
      assert.match(warnings.join(), warning);
    });
  }

  it('ignores a log that does not continue the state, as after a snapshot', async () => {
    const { storage, truth } = await killedFollower();
    const key = entryKey(truth[0]!.index!);
    const entry = decodeEntry(unseal(key, (await storage.logRows.get(key))!));
    const value = seal(key, encodeEntry({ ...entry, term: entry.term + 1 }));
    storage.logRows.writeSync([{ type: 'put', key, value }]);
    assert.deepEqual(await dump(storage), { content: truth[0], warnings: [] });
  });
});
