import { existsSync, readdirSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import type { ServerId } from '../../base/ids.ts';
import { readDumpFile } from '../../daemon/maintenance/dump-file.ts';
import { metaFolder, withAdvice } from '../../daemon/maintenance/stopped-server.ts';
import { claimDataDirectory, recordInitialMembers, storedIdentity } from '../../daemon/server/identity.ts';
import { LockHeld, lockFile } from '../../io/folder/lock-file.ts';
import { syncDirectory } from '../../io/os/sync-directory.ts';
import { openMetaStorage } from '../../io/rocksdb/meta-storage.ts';
import {
  copyRows,
  type LoadedDump,
  loadDump,
  readDumpHeader,
} from '../../server/meta/maintenance/load-dump.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { numbered, printJson } from '../../text/output.ts';
import { printable } from '../../text/terminal-text.ts';
import { formatPeers } from '../../text/values.ts';
import type { LoadFlags } from '../definitions/meta.ts';
import { recoveredClientsLines } from './recovered-clients.ts';

/** Folder of a load in progress. The next load deletes what an interrupted one has left there. */
const UNFINISHED = 'meta.loading';
const LOCK = `${UNFINISHED}.lock`;

/** Makes the data directory of a member of a new cluster from a dump. Throws CliError. */
export async function runMetaLoad(file: string, flags: LoadFlags): Promise<void> {
  const { id, peers } = flags;
  if (!peers.some((peer) => peer.id === id)) {
    throw usageError(
      `--peers lacks this server, ${id}`,
      `add ${id}=HOST:PORT; use the same --peers for every server`,
    );
  }
  const data = path.resolve(flags.data);
  refuseUsed(data, flags, id);
  if (flags.dryRun === true) return await withAdvice(() => reportPlan(file, data, flags));
  const unfinished = path.join(data, UNFINISHED);
  const loaded = await withAdvice(async () => {
    const parts = readDumpFile(file);
    const unlock = await lockLoad(data);
    try {
      // Another load may have finished before the lock was taken.
      refuseUsed(data, flags, id);
      await rm(unfinished, { recursive: true, force: true });
      const members = peers.map((peer) => ({ id: peer.id as ServerId, address: peer.address }));
      const done = await loadDump(parts, await openMetaStorage(unfinished), {
        id: id as ServerId,
        members,
        keepClients: flags.keepClients === true,
        ...(flags.clusterId === undefined ? {} : { clusterId: flags.clusterId }),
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
  });
  report(loaded, data, flags);
}

async function reportPlan(file: string, data: string, flags: LoadFlags): Promise<void> {
  const parts = readDumpFile(file);
  try {
    const { clusterId, meta } = await readDumpHeader(parts);
    const [rows, dumpIndex] = [await copyRows(parts, { write: async () => undefined }), meta?.index ?? 0];
    if (flags.json === true) printJson({ dryRun: true, data, clusterId, dumpIndex, rows });
    else {
      process.stdout.write(
        `would load cluster ${printable(clusterId)} as of index ${dumpIndex} into ${data}; the dump has ${numbered(rows, 'row')}\n`,
      );
    }
  } finally {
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
function refuseUsed(data: string, { besideBlocks, clusterId }: LoadFlags, id: string): void {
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

function report(
  { header, clusterId, index, rows, dropped, clients }: LoadedDump,
  data: string,
  flags: LoadFlags,
): void {
  const of = header.meta?.index ?? 0;
  const kept = flags.keepClients === true;
  const told = clients.length === 0 ? [] : recoveredClientsLines(`the clients ${clients.join(', ')}`, kept);
  if (flags.json === true) {
    printJson({ data, clusterId, dumpIndex: of, index, rows, dropped, clients, clientsSuspended: !kept });
    return;
  }
  process.stdout.write(
    `loaded ${rows} rows of cluster ${header.clusterId} as of index ${of} into ${data}; the new log starts at ${index}\n` +
      `left out ${numbered(dropped, 'row')} of sessions and locks: every mount starts a new session\n` +
      told.map((line) => `${line}\n`).join('') +
      'this cluster only reads the bucket of a tier, until you run: ringfs tier take-over\n' +
      'if a tier was added after the dump, add it again with the same bucket\n' +
      `load the dump for every server of --peers, with the same flags, then start them:\n` +
      `  ringfs server --id ${flags.id} --data ${data} --peers ${formatPeers(flags.peers)} ...\n`,
  );
}
