import { posix } from 'node:path';
import { isWithin } from '../src/base/is-within.ts';
import { pathOfSteps } from '../src/client/files/subdirectory.ts';
import { isRingfs, type MountEntry, rootOf } from './mount-point.ts';
import { type ServedFileSystem, servedMounts, sharedOfUser } from './serving-process.ts';
import { ownUid } from './user-folder.ts';

/** Another file system of the same cluster on this machine, without `nosharecache`. */
export interface Neighbour {
  readonly served: ServedFileSystem;
  readonly ownerUid: number;
  /** Its mount points that no other mount covers. There is at least one. */
  readonly entries: readonly MountEntry[];
  /** One of them that shows some of the wanted files to the same users. */
  readonly overlap: MountEntry | undefined;
}

/** The directories from the root of the key down to that of the file system, in the whole tree. */
function wayOf({ client, steps = [] }: ServedFileSystem): { path: string; ino: number | undefined }[] {
  const top = { path: posix.resolve('/', client?.root?.path ?? ''), ino: client?.root?.ino };
  const below = steps.map(({ ino }, at) => ({
    path: posix.join(top.path, pathOfSteps(steps.slice(0, at + 1))),
    ino,
  }));
  return [top, ...below];
}

/** The path in the whole tree of the directory `root` of the file system `served`. */
export const pathInTree = (served: ServedFileSystem, root: string): string =>
  posix.resolve(wayOf(served).at(-1)!.path, `.${root}`);

/**
 * Whether the directory `root` of the file system `served` lies in the wanted directory, or above
 * it. A record has the names of its own time, so inode numbers decide where they can.
 */
export function overlaps(wanted: ServedFileSystem, served: ServedFileSystem, root: string): boolean {
  const way = wayOf(wanted);
  const [keyRoot, own, other] = [way[0]!, way.at(-1)!, wayOf(served).at(-1)!];
  const onWay = way.find(({ ino }) => ino === other.ino);
  if (onWay === undefined) {
    if (wayOf(served).some(({ ino }) => ino === own.ino)) return true;
    // Another directory has taken the name.
    if (isWithin(other.path, keyRoot.path) && isWithin(own.path, other.path)) return false;
  }
  const shown = posix.resolve((onWay ?? other).path, `.${root}`);
  return isWithin(shown, own.path) || isWithin(own.path, shown);
}

/** Root finds the mounts of all users. Another user finds their own, and those of root. */
export async function neighboursOf(
  wanted: ServedFileSystem,
  mounts: readonly MountEntry[],
): Promise<Neighbour[]> {
  const onTop = new Map(mounts.map((entry) => [entry.mountPoint, entry]));
  const visible = [...onTop.values()].filter(isRingfs);
  const own = await servedMounts();
  const found: Neighbour[] = [];
  for (const device of new Set(visible.map((entry) => entry.device))) {
    const entries = visible.filter((entry) => entry.device === device);
    const { ownerUid = 0 } = entries[0]!;
    const served =
      ownerUid === ownUid()
        ? own.find((each) => each.device === device)?.shared
        : await sharedOfUser(device, ownerUid);
    if (served?.clusterId !== wanted.clusterId) continue;
    const hasSameUsers = ownerUid === ownUid() || served.allowOther === true || wanted.allowOther === true;
    const overlap = entries.find((entry) => hasSameUsers && overlaps(wanted, served, rootOf(entry)));
    found.push({ served, ownerUid, entries, overlap });
  }
  return found;
}
