import { existsSync, readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { openMetaStorage } from '../../io/rocksdb/meta-storage.ts';
import { StoreUnusableError } from '../../io/rocksdb/rocks-error.ts';
import type { MetaStorage } from '../../ports/meta-storage.ts';
import { MaintenanceError } from '../../server/meta/maintenance/errors.ts';
import { DataDirectoryError, StoreDamagedError } from '../../server/meta/raft/errors.ts';
import { CliError } from '../../text/cli-error.ts';
import { holdsMetadata, type Identity, storedIdentity } from '../server/identity.ts';

export interface StoppedServer {
  readonly identity: Identity;
  readonly storage: MetaStorage;
}

export const metaFolder = (data: string): string => path.join(data, 'meta');

/** To existsSync, such a folder looks like a missing one. */
function isClosed(folder: string): boolean {
  try {
    statSync(`${folder}/.`);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

/** Throws CliError if `data` is not the data directory of one metadata server. */
export async function openStoppedServer(data: string): Promise<StoppedServer> {
  const dir = path.resolve(data);
  if (!holdsMetadata(dir)) {
    if (isClosed(metaFolder(dir))) {
      throw new CliError(`you may not read ${dir}`, 'run this with the user and group of the server');
    }
    const servers = existsSync(dir)
      ? readdirSync(dir).filter((name) => holdsMetadata(path.join(dir, name)))
      : [];
    throw new CliError(
      `${dir} is not the data directory of a metadata server`,
      servers.length === 0
        ? 'name the directory that the server has as --data'
        : `it has directories of several servers: name one of them, such as ${path.join(dir, servers[0]!)}`,
    );
  }
  const identity = storedIdentity(dir);
  if (identity === undefined) {
    throw new CliError(
      `${path.join(dir, 'ringfs.json')} is missing, so the owner of this data is unknown`,
      'restore it from a backup',
    );
  }
  return { identity, storage: await openMetaStorage(metaFolder(dir), { keepsLog: true }) };
}

/** Runs `work`. Turns errors of stores and files into CliErrors with advice. */
export async function withAdvice<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof MaintenanceError) throw new CliError(error.message, error.advice);
    if (error instanceof StoreDamagedError) {
      throw new CliError(
        error.message,
        'start this server, which repairs itself while a majority is sound; or use the data of another server',
      );
    }
    if (error instanceof DataDirectoryError) throw new CliError(error.message);
    if (error instanceof StoreUnusableError) {
      throw new CliError(
        error.message,
        'if its server is running, stop it, or get a dump from it: ringfs meta dump --servers HOST:PORT',
      );
    }
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === undefined || error instanceof CliError) throw error;
    throw new CliError(message);
  }
}
