import { spawn } from 'node:child_process';
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isPrivateFolder } from '../src/io/os/state-folder.ts';
import { programEnvironment } from './system-programs.ts';
import { ownUid, rootFolder, userFolder } from './user-folder.ts';

const lockFile = (): string => `${ownUid() === 0 ? rootFolder() : userFolder(ownUid())}/mount.lock`;

/**
 * Runs `work` under a lock, so that simultaneous mounts of one user find each other.
 * flock(1) holds the lock until its input closes, which also happens when this process dies. If
 * /run is not writable, there is no lock, but there are no records of mounts to share either.
 */
export async function oneAtATime<T>(work: () => Promise<T>, file = lockFile()): Promise<T> {
  const isRoot = ownUid() === 0;
  await mkdir(dirname(file), { recursive: true, ...(!isRoot && { mode: 0o700 }) }).catch(() => {});
  // Another user may have made the folder, and could hold the lock for ever.
  if (!isRoot && !isPrivateFolder(dirname(file), ownUid())) return await work();
  const holder = spawn('flock', [file, 'sh', '-c', 'echo locked; exec cat'], {
    stdio: ['pipe', 'pipe', 'ignore'],
    env: programEnvironment(),
  });
  await new Promise<void>((resolve) => {
    holder.stdout.once('data', () => resolve());
    holder.once('error', () => resolve());
    holder.once('close', () => resolve());
  });
  try {
    return await work();
  } finally {
    holder.stdin.end();
  }
}
