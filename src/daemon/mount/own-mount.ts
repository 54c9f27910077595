/** A process that needs a path in its own mount would wait for itself. */
import { realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import type { KeptMount } from '../../../mount/keeper/kept-mount.ts';
import { mountPointsOf } from '../../../mount/mount-point.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { leadsInto } from '../../io/os/leads-into.ts';
import { NO_HOME, ownHome } from '../../io/os/own-account.ts';

/** The loader, Node.js or a worker looks into each of their paths, which colons separate. */
const PATH_VARIABLES = [
  'LD_LIBRARY_PATH',
  'NODE_COMPILE_CACHE',
  'NODE_EXTRA_CA_CERTS',
  'NODE_PATH',
  'OPENSSL_CONF',
  'PATH',
  'RINGFS_UNSENT_DIR',
];
const TEMPORARY_FOLDERS = ['/tmp', '/var/tmp', '/dev/shm'];

/** All mount points of a file system. It accesses none of them. */
export const directoriesOf = (kept: KeptMount | undefined): Promise<string[]> =>
  mountPointsOf(kept?.state.attachment?.deviceNumber ?? '');

/** The same for a file system that is not mounted yet. */
export const futureDirectories = (mountPoint: string): string[] => [
  ifReadable(() => realpathSync.native(mountPoint)) ?? mountPoint,
];

/** Names the first of `files` that the mount would hide, or have to serve. */
export function problemOfPaths(
  files: readonly (string | undefined)[],
  directories: readonly string[],
): string | undefined {
  const file = files.find((each) => each !== undefined && leadsInto(each, directories));
  return file && `${file} lies in the mount, which would wait for itself`;
}

/** The home for the log and the unsent changes of a mount. */
export function homeOutside(directories: readonly string[]): string {
  const home = ownHome() ?? NO_HOME;
  return leadsInto(`${home}/.local/state/ringfs`, directories) ? NO_HOME : home;
}

/**
 * Moves the environment and the working directory of this process out of the mount. Returns the
 * changed variables, for the keeper.
 */
export function leaveOwnMount(directories: readonly string[]): Record<string, string> {
  const isOutside = (path: string): boolean => !leadsInto(path, directories);
  const changes: Record<string, string> = {};
  for (const name of PATH_VARIABLES) {
    const paths = process.env[name]?.split(':') ?? [];
    if (!paths.every(isOutside)) changes[name] = paths.filter(isOutside).join(':');
  }
  if (homeOutside(directories) === NO_HOME) changes['HOME'] = NO_HOME;
  if (!isOutside(tmpdir())) changes['TMPDIR'] = TEMPORARY_FOLDERS.find(isOutside) ?? '/';
  if (!isOutside('/proc/self/cwd')) changes['PWD'] = '/';
  Object.assign(process.env, changes);
  if (changes['PWD'] !== undefined) process.chdir(changes['PWD']);
  return changes;
}
