/** Runs the programs that rows time. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { expectSet, type FileSet, readSet } from './file-sets.ts';
import type { Access, Turn } from './row.ts';

/** Returns the standard output. A failure has the end of the standard error in one line. */
export function run(...[program, ...args]: readonly string[]): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const options = { encoding: 'buffer', maxBuffer: Number.POSITIVE_INFINITY } as const;
    execFile(program!, args, options, (error, output, errors) => {
      if (error === null) return resolve(output);
      const reason = errors.toString().trim().split('\n').slice(-2).join(' ') || `status ${error.code}`;
      reject(new Error(`${path.basename(program!)} has failed: ${reason}`));
    });
  });
}

export const ringfs = ({ cli }: Access, ...args: string[]): Promise<Buffer> => run(...cli!, ...args);

/** Copies the content of a folder. A file is on the receiver's disk before the copy ends. */
export const rsync = (from: string, to: string): Promise<Buffer> =>
  run('rsync', '--archive', '--fsync', '--no-whole-file', `${from}/`, to);

/**
 * Checks the directory `/NAME` of a RingFS. It uses no mount, whose leases would slow later rows
 * down.
 */
export async function expectStored(
  turn: Turn,
  name: string,
  set: FileSet,
  cluster = turn.system,
): Promise<void> {
  const copy = `${turn.folder}/${name}-checked-${Date.now()}`;
  await ringfs(cluster, 'get', `/${name}`, copy);
  expectSet(readSet(copy), set);
}
