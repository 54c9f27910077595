import { existsSync, readdirSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import type { ServerId } from '../../base/ids.ts';
import { LockHeld, lockFile } from '../../io/folder/lock-file.ts';
import { syncDirectory } from '../../io/os/sync-directory.ts';
import { openMetaStorage } from '../../io/rocksdb/meta-storage.ts';
import { type LoadedDump, loadDump } from '../../server/meta/maintenance/load-dump.ts';
import { CliError } from '../../text/cli-error.ts';
import type { Peer } from '../../text/values.ts';
import { claimDataDirectory, recordInitialMembers, storedIdentity } from '../server/identity.ts';
import { readDumpFile } from './dump-file.ts';
import { metaFolder } from './stopped-server.ts';

/** Folder of a load in progress. The next load deletes what an interrupted one has left there. */
const UNFINISHED = 'meta.loading';
const LOCK = `${UNFINISHED}.lock`;

interface LoadOptions {
  readonly data: string;
  readonly id: string;
  readonly peers: readonly Peer[];
  readonly clusterId?: string;
  readonly besideBlocks?: boolean;
  readonly keepClients?: boolean;
}

/** Makes the data directory of a member of a new cluster from a dump. Throws CliError. */
export async function loadServer(file: string, options: LoadOptions): Promise<LoadedDump> {
  const { id, peers } = options;
  const data = path.resolve(options.data);
  const unfinished = path.join(data, UNFINISHED);
  const parts = readDumpFile(file);
  const unlock = await lockLoad(data);
  try {
    // Another load may have finished before the lock was taken.
    refuseUsed(data, options);
    await rm(unfinished, { recursive: true, force: true });
    const members = peers.map((peer) => ({ id: peer.id as ServerId, address: peer.address }));
    const done = await loadDump(parts, await openMetaStorage(unfinished), {
      id: id as ServerId,
      members,
      keepClients: options.keepClients === true,
      ...(options.clusterId === undefined ? {} : { clusterId: options.clusterId }),
    });
    const claimed = claimDataDirectory(data, { clusterId: done.clusterId, serverId: id });
    // This record comes before the metadata. A crash between the two then cannot leave a
    // directory that looks like that of a new server, which may vote.
    recordInitialMembers(data, claimed, {});
    await rename(unfinished, metaFolder(data));
    await syncDirectory(data);
    return done;
  } catch (error) {
    await rm(unfinished, { recursive: true, force: true });
    throw error;
  } finally {
    unlock();
    await parts.return?.();
  }
}

/** Makes `data` if it is missing. Returns the function that releases the lock. Throws CliError. */
async function lockLoad(data: string): Promise<() => void> {
  const made = await mkdir(data, { recursive: true });
  if (made !== undefined) await syncDirectory(path.dirname(made));
  try {
    return lockFile(path.join(data, LOCK));
  } catch (error) {
    if (!(error instanceof LockHeld)) throw error;
    throw new CliError(
      `another ringfs meta load is filling ${data} (process ${error.pid})`,
      'each server needs a --data directory of its own',
    );
  }
}

/**
 * Throws CliError if `data` has files. With --beside-blocks, it may have the blocks of this server.
 */
export function refuseUsed(data: string, { id, besideBlocks, clusterId }: LoadOptions): void {
  const found = existsSync(data)
    ? readdirSync(data).filter((name) => name !== UNFINISHED && name !== LOCK)
    : [];
  if (found.length === 0) return;
  const list = found.sort().join(', ');
  if (found.includes('meta')) {
    throw new CliError(
      `${data} has metadata (${list})`,
      `to replace it with the dump, move ${metaFolder(data)} away first`,
    );
  }
  if (besideBlocks !== true) {
    throw new CliError(
      `${data} is not empty (${list})`,
      'name a new directory; if these are the blocks of the same server, add --beside-blocks',
    );
  }
  const identity = storedIdentity(data);
  if (identity === undefined) {
    throw new CliError(
      `${data} has no ringfs.json, so the owner of its blocks is unknown`,
      'restore it from a backup',
    );
  }
  if (identity.serverId !== id) {
    throw new CliError(
      `${data} belongs to server ${identity.serverId}, not to ${id}`,
      'correct --id or --data',
    );
  }
  if (clusterId !== undefined && clusterId !== identity.clusterId) {
    throw new CliError(
      `the blocks in ${data} belong to cluster ${identity.clusterId}`,
      'leave --cluster-id out',
    );
  }
}
