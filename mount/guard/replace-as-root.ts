import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { defined } from '../../src/base/assert.ts';
import { oneAtATime } from '../machine-lock.ts';
import {
  detachTopmost,
  findMount,
  isDead,
  layersAt,
  type MountEntry,
  MountError,
  mountOf,
  readMounts,
  runCommand,
} from '../mount-point.ts';
import { type Attach, bareDirectory, runMount, withStage } from './stage.ts';

/**
 * Serialises the changes of propagation. They concern all mounts, so this is not in `rootFolder`.
 */
const LOCK_FILE = '/run/ringfs/replace.lock';

/** Puts a new mount in the place of `old`. Never uncovers the bare directory. Throws MountError. */
export function replaceAsRoot(old: MountEntry, attach: Attach): Promise<void> {
  return withStage(async (stage) => {
    const staged = join(stage, 'new');
    await mkdir(staged);
    await attach(staged);
    try {
      // A bind mount would stay a peer of its source, and get every mount made over that.
      await runMount('--make-private', staged);
      await oneAtATime(() => swap(staged, old), LOCK_FILE);
    } finally {
      // The end of the stage would leave the entry of this mount in the table of mount(8).
      await detachTopmost(staged);
    }
  });
}

async function swap(staged: string, old: MountEntry): Promise<void> {
  const { mountPoint } = old;
  if ((await findMount(mountPoint))?.device !== old.device) {
    throw new MountError('mounted', `another program has mounted or unmounted ${mountPoint} meanwhile`);
  }
  const layers = await layersAt(mountPoint);
  const refusal = await mountBeneath(staged, mountPoint).catch((error: unknown) => error);
  if ((await layersAt(mountPoint)) > layers) {
    for (let i = 0; i < layers; i++) await detachTopmost(mountPoint);
    return;
  }
  // The parent cannot be bound, as in a user namespace that has inherited mounts below it.
  if (!(await isDead(mountPoint, old))) {
    throw new MountError('failed', `the mount on ${mountPoint} cannot be replaced`, { cause: refusal });
  }
  for (let i = 1; i < layers; i++) await detachTopmost(mountPoint);
  await runMount('--bind', staged, mountPoint);
}

/**
 * Since Linux 4.11, a mount that propagates to an occupied mount point goes beneath the mounts
 * there. So this mounts on the bare directory in a peer of the parent. MOVE_MOUNT_BENEATH does the
 * same, but needs Linux 6.5.
 */
async function mountBeneath(source: string, mountPoint: string): Promise<void> {
  const parent = defined(mountOf(await readMounts(), dirname(mountPoint)), 'the parent mount').mountPoint;
  const { failed, output } = await runCommand('findmnt', ['-n', '-o', 'PROPAGATION', '--mountpoint', parent]);
  const propagation = output.slice(output.lastIndexOf('\n') + 1);
  if (failed || propagation.includes('unbindable')) throw new MountError('failed', `${parent}: ${output}`);
  const isShared = propagation.includes('shared');
  if (!isShared) await runMount('--make-shared', parent);
  try {
    await withStage(async (stage) => runMount('--bind', source, await bareDirectory(stage, mountPoint)));
  } finally {
    if (!isShared) await runMount(propagation.includes('slave') ? '--make-slave' : '--make-private', parent);
  }
}
