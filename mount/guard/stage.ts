import { mkdir, mkdtemp, rmdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { MountError, runCommand, umountPath } from '../mount-point.ts';

/**
 * Mounts on the given empty directory, which may be a stage and not the final mount point. Leaves
 * nothing mounted if it rejects.
 */
export type Attach = (directory: string) => Promise<void>;

/** Runs mount(8) without helpers, and without an access to the paths. Throws MountError. */
export async function runMount(...args: string[]): Promise<void> {
  const { failed, output } = await runCommand('mount', ['-i', '-c', ...args]);
  if (failed) throw new MountError('failed', `mount ${args.join(' ')} failed: ${output}`);
}

/**
 * Runs `work` with a stage: a folder whose mounts no other namespace sees, and which ends with all
 * of them. Needs root. Throws MountError.
 */
export async function withStage<T>(work: (stage: string) => Promise<T>): Promise<T> {
  const stage = await makeFolder();
  try {
    await runMount('-t', 'tmpfs', '-o', 'mode=700', '--make-private', 'ringfs-stage', stage);
    try {
      return await work(stage);
    } finally {
      // Otherwise the unmount would propagate to the copies that `work` has put in place.
      await runMount('--make-rprivate', stage);
      await umountPath(stage, { lazy: true });
    }
  } finally {
    await rmdir(stage).catch(() => {});
  }
}

/** A container with a read-only root file system may have only /dev/shm. */
async function makeFolder(): Promise<string> {
  const parents = ['/run', '/dev/shm', tmpdir()];
  for (const parent of parents) {
    const folder = await mkdtemp(join(parent, 'ringfs-stage-')).catch(() => undefined);
    if (folder !== undefined) return folder;
  }
  throw new MountError('failed', `one of ${parents.join(', ')} must be writable to replace a mount`);
}

/**
 * A second path of the bare directory of a mount point, for as long as the stage lasts. A bind
 * mount of the parent lacks the mounts below it. Throws MountError.
 */
export async function bareDirectory(stage: string, mountPoint: string): Promise<string> {
  const view = join(stage, 'parent');
  await mkdir(view);
  await runMount('--bind', dirname(mountPoint), view);
  return join(view, basename(mountPoint));
}
