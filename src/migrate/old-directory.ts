import { existsSync, readFileSync } from 'node:fs';
import { access, constants, mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as z from 'zod';
import { readCluster } from '../admin/discovery/run-state.ts';
import {
  clusterDirectoryOf,
  IDENTITY_FILE,
  kindOf,
  migrationRefusal,
  OLD_IDENTITY_FORMAT,
} from '../admin/old-release.ts';
import { checksumOf, holdsMetadata, newInstanceId, type StoredIdentity } from '../daemon/server/identity.ts';
import { StoreUnusableError } from '../io/rocksdb/rocks-error.ts';
import { openRocksKv } from '../io/rocksdb/rocks-kv.ts';
import type { KvStore } from '../ports/kv-store.ts';
import { CliError } from '../text/cli-error.ts';
import { BACKUP } from './switch.ts';

const names = { clusterId: z.string(), serverId: z.string() };
const schema = z.union([
  z.strictObject({ format: z.literal(1), ...names }),
  z.strictObject({
    format: z.literal(OLD_IDENTITY_FORMAT),
    ...names,
    instanceId: z.string().min(1),
    founders: z.record(z.string(), z.string()).optional(),
    checksum: z.string(),
  }),
]);

/** Also true if the log is lost. That is damage, which must not pass for a block node. */
export const hasOldMetadata = (dir: string): boolean =>
  holdsMetadata(dir) || existsSync(path.join(dir, 'meta', 'CURRENT'));

/** The owner of a directory of the old release. Throws CliError. */
export function oldIdentity(dir: string): StoredIdentity {
  const file = path.join(dir, IDENTITY_FILE);
  const damaged = (why: string): CliError =>
    new CliError(`${file} is damaged: ${why}`, 'restore it from a backup');
  const { data: found, error } = schema.safeParse(JSON.parse(readFileSync(file, 'utf8')));
  if (found === undefined) throw damaged(z.prettifyError(error));
  const { clusterId, serverId } = found;
  if (found.format === 1) {
    const initialMembers = hasOldMetadata(dir) ? {} : undefined;
    return { clusterId, serverId, instanceId: newInstanceId(), initialMembers };
  }
  const { checksum, ...content } = found;
  if (checksum !== checksumOf(content)) throw damaged('its checksum is wrong');
  return { clusterId, serverId, instanceId: found.instanceId, initialMembers: found.founders };
}

/**
 * Runs `work` while no server and no other migration can use `dirs`. Throws CliError if one does.
 *
 * RocksDB locks the file LOCK of a database. Opening an old database would change it. So an empty
 * database is opened instead, whose LOCK is a symbolic link to the old one.
 */
export async function whileLocked<T>(dirs: readonly string[], work: () => Promise<T>): Promise<T> {
  const folder = await mkdtemp(path.join(tmpdir(), 'ringfs-locks-'));
  const holders: KvStore[] = [];
  try {
    for (const dir of dirs) {
      for (const lock of lockFiles(dir)) {
        if (await isOnReadOnlyDisk(lock)) continue;
        holders.push(await hold(lock, path.join(folder, String(holders.length)), dir));
      }
    }
    return await work();
  } finally {
    await Promise.allSettled(holders.map((holder) => holder.close()));
    await rm(folder, { recursive: true, force: true });
  }
}

/** One for each role. A migration keeps its locks while it moves their folders to BACKUP. */
const lockFiles = (dir: string): string[] =>
  ['meta/log/LOCK', 'block/index/LOCK']
    .flatMap((lock) => [path.join(dir, lock), path.join(dir, BACKUP, lock)])
    .filter((lock) => existsSync(lock));

const isOnReadOnlyDisk = (file: string): Promise<boolean> =>
  access(file, constants.W_OK).then(
    () => false,
    (error: NodeJS.ErrnoException) => error.code === 'EROFS',
  );

async function hold(lock: string, database: string, dir: string): Promise<KvStore> {
  await mkdir(database);
  await symlink(lock, path.join(database, 'LOCK'));
  try {
    return await openRocksKv(database);
  } catch (error) {
    if (!(error instanceof StoreUnusableError)) throw error;
    const cluster = clusterDirectoryOf(dir);
    throw new CliError(
      `${dir} is in use by a server or by another migration`,
      cluster === undefined ? 'stop all servers of the cluster' : `stop it: ringfs down --data ${cluster}`,
    );
  }
}

/** The data directories of servers: `data` itself, or those in a directory of `ringfs up`. */
export function serverDirectories(data: string): readonly string[] {
  const dirs = readCluster(data)?.servers.map(({ id }) => path.join(data, id)) ?? [data];
  const claimed = dirs.filter((dir) => existsSync(path.join(dir, IDENTITY_FILE)));
  const unfinished = claimed.find((dir) => kindOf(dir) === 'copying');
  if (unfinished !== undefined) throw migrationRefusal(unfinished);
  if (claimed.length > 0) return claimed;
  throw new CliError(
    `${data} has no data of RingFS`,
    'name the data directory of a server, or of ringfs up, with --data DIR',
  );
}
