import { join } from 'node:path';
import { pathOfSteps } from '../src/client/files/subdirectory.ts';
import type { Timers } from '../src/ports/clock.ts';
import type { FuseblkChoice, MountFlags } from './front-end.ts';
import { mountOn } from './guard/mount-on.ts';
import { setMountFlags } from './mount-flags.ts';
import { findMount, MountError, mountPointsOf, runCommand, umountPath } from './mount-point.ts';
import { isServed, recordFolder, type ServedFileSystem, servedMounts } from './serving-process.ts';

/**
 * A second mount of a cluster on the same machine is a bind mount of the first. Two separate file
 * systems would show one file with two device numbers. cp(1) and mv(1) compare these numbers to
 * notice that source and target are one file; otherwise they truncate it.
 */

const CHECK_INTERVAL_MS = 1_000;

/** A mount point whose file system another process serves. */
export interface SharedMount {
  readonly directory: string;
  /** `major:minor` of the file system. */
  readonly device: string;
  /** An older mount point of the same file system. */
  readonly sharedWith: string;
}

/** The path of the root of `inner` in the file system `outer`. Undefined if it lies outside. */
function pathWithin(
  outer: ServedFileSystem,
  { clusterId, steps = [] }: ServedFileSystem,
): string | undefined {
  if (outer.clusterId !== clusterId) return undefined;
  const root = outer.steps?.at(-1);
  const depth = steps.findIndex(({ ino }) => ino === root?.ino) + 1;
  return root !== undefined && depth === 0 ? undefined : pathOfSteps(steps.slice(depth));
}

/**
 * If a mount of this namespace has the wanted directory and squash options, binds it to `path`.
 * Returns undefined if there is none. Throws MountError, also if `conflicts` names options of the
 * other mount.
 */
export async function shareMount(
  wanted: ServedFileSystem,
  path: string,
  flags: MountFlags & { readonly fuseblk?: FuseblkChoice },
  conflicts: (served: ServedFileSystem) => string[],
): Promise<SharedMount | undefined> {
  for (const { device, shared: served } of await servedMounts()) {
    if (served === undefined || served.squash !== wanted.squash) continue;
    const part = pathWithin(served, wanted);
    const [sharedWith] = await mountPointsOf(device, { whole: true });
    if (part === undefined || sharedWith === undefined) continue;
    const has = conflicts(served);
    const type = (await findMount(sharedWith))?.fsType;
    if (flags.fuseblk === 'on' && type !== 'fuseblk.ringfs') has.push('fuseblk=off');
    if (has.length > 0) {
      throw new MountError(
        'failed',
        `this cluster is mounted on ${sharedWith} with ${has.join(',')}; use the same options, or read about nosharecache in docs/start/mounting.md`,
      );
    }
    try {
      const directory = await mountOn(path, flags, (at) =>
        bind({ directory: at, device, sharedWith }, part, flags),
      );
      return { directory, device, sharedWith };
    } catch (error) {
      if (!(error instanceof MountError && error.code === 'not-mounted')) throw error;
    }
  }
  return undefined;
}

/**
 * Throws MountError, with `not-mounted` if the older mount point does not give access to `part`.
 */
async function bind(
  { directory, device, sharedWith }: SharedMount,
  part: string,
  flags: MountFlags,
): Promise<void> {
  const { failed, output } = await runCommand('mount', ['-i', '--bind', join(sharedWith, part), directory]);
  if (failed) {
    // A squashed root may lack the right to reach the part.
    throw new MountError(part === '/' ? 'failed' : 'not-mounted', `mount(8) refused ${directory}: ${output}`);
  }
  const bound = await findMount(directory);
  if (bound?.device !== device || bound.root !== part) {
    // The older mount point was unmounted meanwhile, or another mount covers the part.
    await umountPath(directory, { lazy: true });
    throw new MountError('not-mounted', `${sharedWith} does not show ${part}`);
  }
  await setMountFlags(directory, flags);
}

/**
 * A mount point of root or of this user that shows some of the same files, if there is one.
 */
export async function overlappingMountPoint(own: ServedFileSystem): Promise<string | undefined> {
  const mounts = [...(await servedMounts()), ...(await servedMounts(recordFolder(0)))];
  const same = mounts.filter(
    ({ shared }) =>
      shared !== undefined && (pathWithin(shared, own) ?? pathWithin(own, shared)) !== undefined,
  );
  return (await Promise.all(same.map(({ device }) => mountPointsOf(device)))).flat()[0];
}

/** Resolves once the mount point is gone, or the process that serves it. */
export async function untilSharedEnds(
  { directory, device }: Pick<SharedMount, 'directory' | 'device'>,
  timers: Timers,
): Promise<void> {
  while ((await findMount(directory))?.device === device && (await isServed(device))) {
    await timers.sleep(CHECK_INTERVAL_MS);
  }
}

/**
 * True if `pid` no longer serves `directory`, but stays for other mount points of the file system.
 */
export async function servesOnlyOthers(pid: number, directory: string): Promise<boolean> {
  const own = (await servedMounts()).filter((mount) => mount.pid === pid || mount.keeperPid === pid);
  const mountPoints = (await Promise.all(own.map(({ device }) => mountPointsOf(device)))).flat();
  return mountPoints.length > 0 && !mountPoints.includes(directory);
}

/**
 * Detaches the mount point. Open files keep working, because another process serves them. If that
 * process has died, the mount stays and covers the bare directory. Throws MountError then.
 */
export async function unmountShared({ directory, device }: SharedMount): Promise<void> {
  if ((await findMount(directory))?.device !== device) return;
  if (!(await isServed(device))) {
    throw new MountError('dead-mount', `the process that served ${directory} is gone`);
  }
  await umountPath(directory, { lazy: true });
}
