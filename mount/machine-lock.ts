import { spawn } from 'node:child_process';
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { programEnvironment } from './system-programs.ts';
import { rootFolder } from './user-folder.ts';

const lockFile = (): string => `${rootFolder()}/mount.lock`;

/**
 * Runs `work` under a lock of this machine, so that two simultaneous mounts find each other.
 * flock(1) holds the lock until its input closes, which also happens when this process dies. If
 * /run is not writable, there is no lock, but there are no records of mounts to share either.
 */
export async function oneAtATime<T>(work: () => Promise<T>, file = lockFile()): Promise<T> {
  await mkdir(dirname(file), { recursive: true }).catch(() => {});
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
