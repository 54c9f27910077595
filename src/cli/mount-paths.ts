import { realpath, stat } from 'node:fs/promises';
import { constants } from 'node:os';
import path from 'node:path';
import { describeMount, directoryOf, ringfsMountOf } from '../../mount/local-mounts.ts';
import type { MountEntry } from '../../mount/mount-point.ts';

/** For commands that take a path of the tree, or one that leads into a mount of this machine. */

export interface MountPath {
  readonly mount: MountEntry;
  /** The directory of the tree that the mount point shows. */
  readonly top: string;
  /** From the root of the tree, also if the mount shows a subdirectory. */
  readonly path: string;
  /** The nearest directory above it that exists, on this machine and in the tree. */
  readonly anchor: { readonly local: string; readonly path: string };
}

/** Undefined if the path leads into no mount. With two slashes at its start it never does. */
export async function mountPathOf(typed: string, mounts?: string): Promise<MountPath | undefined> {
  if (typed.startsWith('//')) return undefined;
  // A slash at the end follows a link. Its target may be absolute, and so a path of this machine.
  const target = /\/\.?$/.test(typed) ? await realpath(typed).catch(() => undefined) : undefined;
  return (
    (target === undefined ? undefined : await inMount(target, mounts)) ??
    (await inMount(await absolutePath(typed), mounts))
  );
}

/** `link/..` is the directory above the target of the link. */
async function absolutePath(typed: string): Promise<string> {
  const [, upwards, rest = ''] = /^((?:.*\/)?\.\.)(?:\/(.*))?$/s.exec(typed) ?? [];
  if (upwards === undefined) return path.resolve(typed);
  return path.resolve(await realpath(upwards).catch(() => upwards), `./${rest}`);
}

async function inMount(absolute: string, mounts: string | undefined): Promise<MountPath | undefined> {
  const above = await nearestAbove(absolute);
  const local = path.join(above.real, path.relative(above.named, absolute));
  const mount = ringfsMountOf(local, mounts);
  if (mount === undefined) return undefined;
  const top = directoryOf(mount, await describeMount(mount));
  const inTree = (each: string): string => path.join(top, path.relative(mount.mountPoint, each));
  const anchor = local === mount.mountPoint ? local : above.real;
  return { mount, top, path: inTree(local), anchor: { local: anchor, path: inTree(anchor) } };
}

/** The last name is not resolved, because it may be a symbolic link whose past is wanted. */
async function nearestAbove(absolute: string): Promise<{ readonly named: string; readonly real: string }> {
  for (let named = path.dirname(absolute); ; named = path.dirname(named)) {
    const real = await realpath(named).catch(() => undefined);
    if (real !== undefined || named === '/') return { named, real: real ?? named };
  }
}

/** Undefined if the mount does not answer. 0 if its directory was removed. */
export const inodeOfAnchor = ({ anchor }: MountPath): Promise<number | undefined> =>
  stat(anchor.local).then(
    ({ ino }) => ino,
    // libuv has no name for this error.
    ({ errno }: NodeJS.ErrnoException) => (errno === -constants.errno.ESTALE ? 0 : undefined),
  );
