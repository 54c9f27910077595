import { once } from 'node:events';
import { lstatSync, mkdirSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';

/** sun_path of unix(7). libuv would cut a longer path. */
const PATH_BYTES_MAX = 107;

async function hasListener(file: string): Promise<boolean> {
  const socket = connect(file);
  try {
    await once(socket, 'connect');
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED') return false;
    throw error;
  } finally {
    socket.destroy();
  }
}

/**
 * Runs `listen`, so that only this user can reach its socket at `file`. The socket of a dead
 * process is replaced. Throws if anything else has the path.
 */
export async function listenPrivately(file: string, listen: () => Promise<unknown>): Promise<void> {
  if (Buffer.byteLength(file) > PATH_BYTES_MAX) throw new Error(`it has over ${PATH_BYTES_MAX} bytes`);
  mkdirSync(path.dirname(file), { recursive: true });
  const found = lstatSync(file, { throwIfNoEntry: false });
  if (found !== undefined) {
    if (!found.isSocket()) throw new Error('it exists, and is no socket');
    if (await hasListener(file)) throw new Error('another process listens there');
    rmSync(file);
  }
  const umask = process.umask(0o077);
  try {
    await listen();
  } finally {
    process.umask(umask);
  }
}
