import path from 'node:path';
import { describeMount, directoryOf, mountInfo, ringfsMountOf } from '../../mount/local-mounts.ts';
import { isRingfs, type MountEntry, mountOf, parseMountInfo } from '../../mount/mount-point.ts';
import { type CliError, usageError } from '../text/cli-error.ts';
import { printable } from '../text/terminal-text.ts';
import { mountPathOf } from './mount-paths.ts';

/** An argument can mean a path of the tree, and another one through a mount of this machine. */

/** `base` is the directory at which the command's paths begin. */
export function ambiguous(typed: string, onMount: string | undefined, base = '/'): CliError {
  const inTree = path.join(base, typed);
  const spelled = (each: string): string => `//${path.relative(base, each)}`;
  const isOutside = onMount === undefined || spelled(onMount).split('/').includes('..');
  const [message, hint] = isOutside
    ? [`${typed} means ${inTree} in the tree, but another place from here`, `write ${spelled(inTree)}`]
    : [
        `${typed === '' ? "''" : typed} can mean ${onMount}, as on the mount, or ${inTree}`,
        `write ${spelled(onMount)} or ${spelled(inTree)}`,
      ];
  return usageError(printable(message), printable(`${hint}; two slashes always begin a path of the tree`));
}

/**
 * Refuses each argument that leads to another place on this machine than in the tree. It accesses
 * no path that plainly lies in a mount, because that mount may be waiting for its servers.
 * Throws CliError.
 */
export async function refuseAmbiguous(
  paths: readonly string[],
  { base = '/', mounts = mountInfo() }: { readonly base?: string; readonly mounts?: string } = {},
): Promise<void> {
  const entries = parseMountInfo(mounts);
  if (!entries.some(isRingfs)) return;
  const tops = new Map<MountEntry, string>();
  const treePathAt = async (local: string): Promise<string | undefined> => {
    const mount = mountOf(entries, local);
    if (mount === undefined || !isRingfs(mount)) return undefined;
    if (!tops.has(mount)) tops.set(mount, directoryOf(mount, await describeMount(mount)));
    return path.join(tops.get(mount)!, path.relative(mount.mountPoint, local));
  };
  for (const typed of paths.filter((each) => !each.startsWith('//'))) {
    const onMount = (await treePathAt(path.resolve(typed))) ?? (await mountPathOf(typed, mounts))?.path;
    const beginsInMount = !path.isAbsolute(typed) && (await treePathAt(process.cwd())) !== undefined;
    if (onMount === undefined && !beginsInMount) continue;
    if (onMount !== path.resolve(base, `./${typed}`)) throw ambiguous(typed, onMount, base);
  }
}

/** For a path that `mountPathOf` has not found in a mount. Throws CliError if it begins in one. */
export function refuseWayOut(typed: string): void {
  if (!path.isAbsolute(typed) && ringfsMountOf(process.cwd()) !== undefined) {
    throw ambiguous(typed, undefined);
  }
}
