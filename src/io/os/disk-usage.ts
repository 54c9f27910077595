import { execFile } from 'node:child_process';
import { lstat, readdir, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { FsError } from '../../base/errno.ts';
import { ifGone } from './system-errors.ts';

export interface FileSystemSpace {
  readonly totalBytes: number;
  /** Bytes that this process may still write. */
  readonly availableBytes: number;
}

/** The fields of statfs(2) that tell the space. Older versions of Node.js lack `frsize`. */
export interface BlockCounts {
  readonly bsize: number;
  readonly frsize?: number;
  readonly blocks: number;
  readonly bavail: number;
}

/**
 * A larger `bsize` may be the best size of a transfer, as on shared folders of virtual machines.
 */
const PLAIN_BLOCK_BYTES_MAX = 4096;
const STAT_TIMEOUT_MS = 5_000;

/** By directory. A process asks about a few, and their unit never changes. */
const units = new Map<string, Promise<number>>();

/** The space of the file system that has `directory`. Throws the errors of statfs(2). */
export async function fileSystemSpace(directory: string): Promise<FileSystemSpace> {
  return await spaceOf(await statfs(directory), directory);
}

/** statfs(2) counts in units of `f_frsize`. */
export async function spaceOf(counts: BlockCounts, directory: string): Promise<FileSystemSpace> {
  const { bsize, frsize = 0, blocks, bavail } = counts;
  let unit = frsize > 0 ? frsize : bsize;
  if (frsize === 0 && bsize > PLAIN_BLOCK_BYTES_MAX) {
    if (!units.has(directory)) units.set(directory, askUnit(directory, bsize));
    unit = (await units.get(directory)) ?? bsize;
  }
  return { totalBytes: blocks * unit, availableBytes: bavail * unit };
}

async function askUnit(directory: string, fallback: number): Promise<number> {
  try {
    const args = ['-f', '-c', '%S', '--', directory];
    const { stdout } = await promisify(execFile)('stat', args, { timeout: STAT_TIMEOUT_MS });
    return Number.parseInt(stdout, 10) || fallback;
  } catch {
    return fallback; // this machine has no stat(1)
  }
}

/** Bytes that the files below `directory` take on the disk. Files may vanish meanwhile. */
export async function folderBytes(directory: string): Promise<number> {
  const entries = await readdir(directory, { withFileTypes: true }).catch(ifGone([]));
  const sizes = await Promise.all(
    entries.map((entry) => {
      const path = join(directory, entry.name);
      return entry.isDirectory() ? folderBytes(path) : allocatedBytes(path);
    }),
  );
  return sizes.reduce((sum, bytes) => sum + bytes, 0);
}

function allocatedBytes(path: string): Promise<number> {
  return lstat(path).then(({ blocks }) => blocks * 512, ifGone(0));
}

/** Whether an error of a system call means that the disk or the quota is full. */
export function isDiskFull(thrown: unknown): boolean {
  const { code } = thrown as NodeJS.ErrnoException;
  return code === 'ENOSPC' || code === 'EDQUOT';
}

/** The error of a system call as ENOSPC or EIO. */
export function fileError(thrown: unknown): FsError {
  if (thrown instanceof FsError) return thrown;
  return new FsError(isDiskFull(thrown) ? 'ENOSPC' : 'EIO', (thrown as Error).message, { cause: thrown });
}
