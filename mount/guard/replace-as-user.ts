import { chmod, mkdtemp, open, readdir, rmdir, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Logger } from '../../src/ports/logger.ts';
import { type CommandResult, MountError, runCommand, umountPath } from '../mount-point.ts';
import type { Attach } from './stage.ts';

/**
 * Puts a new mount in the place of the one on `mountPoint`. fusermount3(1) cannot mount over a dead
 * mount. So it mounts on a sibling, and the two directories exchange their names. Throws
 * MountError.
 */
export async function replaceAsUser(mountPoint: string, attach: Attach, logger?: Logger): Promise<void> {
  const sibling = await mkdtemp(join(dirname(mountPoint), '.ringfs-stage-')).catch(() => undefined);
  try {
    if (sibling !== undefined && (await canExchange(sibling, mountPoint))) {
      await replaceByExchange(sibling, mountPoint, attach);
    } else await replaceWithGap(mountPoint, attach, logger);
  } finally {
    if (sibling !== undefined) await rmdir(sibling).catch(() => {});
  }
}

function exchange(sibling: string, mountPoint: string, times: number): Promise<CommandResult> {
  // This flag keeps the debugger shut. Others, such as -e, would run another program.
  const flags = process.execArgv.filter((flag) => flag.startsWith('--inspect-port='));
  const program = [process.execPath, ...flags, join(import.meta.dirname, 'exchange-names.js')];
  const args = [dirname(mountPoint), basename(mountPoint), basename(sibling), String(times)];
  return runCommand('unshare', ['--user', '--map-root-user', '--mount', ...program, ...args]);
}

/** Exchanges the names and takes that back. The sibling admits no program meanwhile. */
async function canExchange(sibling: string, mountPoint: string): Promise<boolean> {
  await chmod(sibling, 0);
  const { failed } = await exchange(sibling, mountPoint, 2);
  await chmod(sibling, 0o700);
  return !failed;
}

async function replaceByExchange(sibling: string, mountPoint: string, attach: Attach): Promise<void> {
  await using bare = await open(sibling);
  await attach(sibling);
  const { failed, output } = await exchange(sibling, mountPoint, 1);
  await umountPath(sibling, { lazy: true });
  if (failed) throw new MountError('failed', `the mount on ${mountPoint} cannot be replaced: ${output}`);
  await bare.chmod((await stat(sibling)).mode);
}

/**
 * The last resort: the bare directory shows between two runs of fusermount3. Files of that moment
 * are copied into the mount. They also stay, because a program may still have them open.
 */
async function replaceWithGap(mountPoint: string, attach: Attach, logger?: Logger): Promise<void> {
  await umountPath(mountPoint, { lazy: true });
  await using bare = await open(mountPoint);
  await attach(mountPoint);
  const hidden = `/proc/${process.pid}/fd/${bare.fd}`;
  const names = await readdir(hidden);
  if (names.length === 0) return;
  const sources = names.map((name) => join(hidden, name));
  const { output } = await runCommand('cp', ['-R', '-n', ...sources, mountPoint]);
  logger?.error(
    { mountPoint, names, copyErrors: output },
    'programs wrote to the local directory beneath the mount; new names were copied, unmount to see the rest',
  );
}
