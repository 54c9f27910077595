import { existsSync } from 'node:fs';
import { lchown, mkdir, readdir, stat } from 'node:fs/promises';
import path from 'node:path';
import { IDENTITY_FILE } from '../admin/old-release.ts';
import { TaskGroup } from '../base/async.ts';
import { equalBytes, toHex } from '../base/bytes.ts';
import type { BlockId, ServerId } from '../base/ids.ts';
import { decodeBlockSync } from '../content/block-coding.ts';
import { hashBlock } from '../content/block-hash.ts';
import { withCompressed } from '../content/compressed-block.ts';
import { type Identity, storeIdentity } from '../daemon/server/identity.ts';
import { createLogger } from '../io/log/pino-logger.ts';
import { systemRandom } from '../io/os/system-random.ts';
import { SystemTimers } from '../io/os/system-timers.ts';
import { openMetaStorage } from '../io/rocksdb/meta-storage.ts';
import { openBlockStore } from '../io/segments/open-block-store.ts';
import type { BlockStore } from '../ports/block-store.ts';
import { RaftLogStore } from '../server/meta/raft/log-store.ts';
import { NAMESPACE_RANGE } from '../server/meta/raft/private-rows.ts';
import { META_FORMAT_VERSION, recover } from '../server/meta/raft/recovery.ts';
import type { Row } from '../server/meta/raft/snapshot-stream.ts';
import { StateInstall } from '../server/meta/raft/state-store.ts';
import { CliError } from '../text/cli-error.ts';
import { digestOf } from './new-rows.ts';
import { oldNameOf } from './old-blocks.ts';
import { hasOldMetadata } from './old-directory.ts';
import type { OldServer } from './old-server.ts';
import type { Plan } from './plan.ts';
import { ALL_KEYS, type OnProgress } from './workspace.ts';

const STATE_NAME = 'state-1';
const ROWS_PER_WRITE = 1_000;
/** Puts that share one sync. With blocks of 4 MiB they take 64 MiB of memory. */
const PUTS_AT_ONCE = 16;

const logger = createLogger({ level: 'error', format: 'auto' });

/**
 * False for a server that has never got an entry and is no member. It waits to be added, and must
 * go on waiting.
 */
export function needsMetadata({ dir, identity, head }: OldServer): boolean {
  if (!hasOldMetadata(dir)) return false;
  if (head.end?.index !== 0) return true;
  return identity.initialMembers !== undefined && head.end.members.voters.includes(identity.serverId);
}

/**
 * Writes a data directory of this release to `dir`, syncs it, and reads everything back. Throws
 * CliError if it differs. `plan` is needed if `needsMetadata`.
 */
export async function buildDirectory(
  dir: string,
  old: OldServer,
  plan: Plan | undefined,
  onProgress: OnProgress,
): Promise<void> {
  const { identity } = old;
  await mkdir(dir, { mode: 0o700 });
  if (existsSync(path.join(old.dir, 'block'))) {
    await withBlockStore(dir, identity, (store) => copyBlocks(old, store, onProgress));
    await withBlockStore(dir, identity, (store) => verifyBlocks(old, store, onProgress));
  }
  // A cluster without any entry starts as a new one.
  const getsMetadata = plan !== undefined && plan.start.index > 0 && needsMetadata(old);
  if (getsMetadata) {
    await writeMetadata(path.join(dir, 'meta'), identity, plan);
    await verifyMetadata(path.join(dir, 'meta'), identity, plan);
  }
  const isBlank = hasOldMetadata(old.dir) && !getsMetadata;
  storeIdentity(dir, isBlank ? { ...identity, initialMembers: undefined } : identity);
  await giveToOwnerOf(old.dir, dir);
}

/** Runs `work` with the blocks in a data directory of this release. */
export async function withBlockStore<T>(
  dir: string,
  { clusterId, serverId }: Identity,
  work: (store: BlockStore) => Promise<T>,
): Promise<T> {
  const store = await openBlockStore(
    path.join(dir, 'block'),
    // The call that meets a damaged index fails too.
    { timers: new SystemTimers(), random: systemRandom, logger, onIndexDamaged: () => {} },
    { clusterId, nodeId: serverId },
  );
  try {
    return await work(store);
  } finally {
    await store.close();
  }
}

async function copyBlocks(old: OldServer, store: BlockStore, onProgress: OnProgress): Promise<void> {
  const puts = new TaskGroup(PUTS_AT_ONCE);
  try {
    for await (const { content, uploadedAt } of old.blocks.blocks()) {
      await puts.start(async () => {
        await store.put({ ...hashBlock(content), ...withCompressed(content) }, uploadedAt);
        onProgress(`writing ${old.identity.serverId}`, content.length);
      });
    }
  } finally {
    await puts.finish();
  }
}

/** The content under each new name must have the old name too. So it is the old content. */
async function verifyBlocks(old: OldServer, store: BlockStore, onProgress: OnProgress): Promise<void> {
  for await (const { oldName, newName } of old.names()) {
    const id = toHex(newName) as BlockId;
    const stored = await store.get(id);
    const block = stored && decodeBlockSync(stored);
    if (block?.id !== id || !equalBytes(oldNameOf(block.data), oldName)) {
      throw differs(`block ${id}`, old.dir);
    }
    onProgress(`verifying ${old.identity.serverId}`, block.data.length);
  }
}

async function writeMetadata(folder: string, { clusterId, serverId }: Identity, plan: Plan): Promise<void> {
  const { start, rows } = plan;
  const storage = await openMetaStorage(folder);
  const kv = await storage.openState(STATE_NAME);
  try {
    const install = new StateInstall(storage, STATE_NAME, kv);
    let batch: Row[] = [];
    for await (const row of rows.scan(ALL_KEYS)) {
      if (batch.push(row) < ROWS_PER_WRITE) continue;
      await install.write(batch);
      batch = [];
    }
    await install.write(batch);
    await install.seal(start);
  } finally {
    await kv.close();
  }
  await storage.switchTo(STATE_NAME);
  const log = await RaftLogStore.open(storage);
  try {
    const identity = { clusterId, serverId: serverId as ServerId, formatVersion: META_FORMAT_VERSION };
    await log.initialize(identity, start);
    await log.append([], { term: start.term, votedFor: undefined, commit: start.index }, { sync: true });
  } finally {
    await log.close();
  }
}

/** Opens the metadata as a server does at its start. */
async function verifyMetadata(folder: string, { clusterId, serverId }: Identity, plan: Plan): Promise<void> {
  const options = { id: serverId as ServerId, clusterId, members: [], restarts: true };
  const { log, state } = await recover(await openMetaStorage(folder), options, logger);
  try {
    if ((await digestOf(state.view, NAMESPACE_RANGE)) !== plan.rowsDigest) throw differs('metadata', folder);
  } finally {
    await state.close();
    await log.close();
  }
}

const differs = (what: string, dir: string): CliError =>
  new CliError(
    `nothing was changed, because the new ${what} of ${dir} differs from what was written`,
    'check the disk and the memory of this machine, and run the command again',
  );

/** Root may migrate for a server that runs as another user. */
export async function giveToOwnerOf(oldDir: string, dir: string): Promise<void> {
  const { uid, gid } = await stat(path.join(oldDir, IDENTITY_FILE));
  if (process.getuid?.() !== 0 || uid === 0) return;
  for (const name of ['.', ...(await readdir(dir, { recursive: true }))]) {
    await lchown(path.join(dir, name), uid, gid);
  }
}
