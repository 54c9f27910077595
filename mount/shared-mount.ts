import { pathOfSteps } from '../src/client/files/subdirectory.ts';
import type { Timers } from '../src/ports/clock.ts';
import { bindPart, OutOfReach, type Part } from './bind-part.ts';
import type { FuseblkChoice, MountFlags } from './front-end.ts';
import { mountOn } from './guard/mount-on.ts';
import {
  findDeadMount,
  findMount,
  MountError,
  mountPointsOf,
  readMounts,
  umountPath,
} from './mount-point.ts';
import { type Neighbour, neighboursOf } from './neighbours.ts';
import { isServed, type ServedFileSystem, servedMounts } from './serving-process.ts';
import { ownUid } from './user-folder.ts';

/**
 * A second mount of a cluster on the same machine is a bind mount of the first. Two separate file
 * systems would show one file with two device numbers. cp(1) and mv(1) compare these numbers to
 * notice that source and target are one file; otherwise they truncate it. So a mount that cannot
 * share is refused if it would show files that the machine has mounted already.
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

type WantedFlags = MountFlags & { readonly fuseblk?: FuseblkChoice };

/** The root of `inner` in `outer`, which has the same key. Undefined if it lies outside. */
function partWithin(outer: ServedFileSystem, { steps = [] }: ServedFileSystem): Part | undefined {
  const root = outer.steps?.at(-1);
  const depth = steps.findIndex(({ ino }) => ino === root?.ino) + 1;
  if (root !== undefined && depth === 0) return undefined;
  const below = steps.slice(depth);
  return { path: pathOfSteps(below), ino: below.at(-1)?.ino };
}

/** A running mount follows its key file, so its record may name an earlier key. */
function haveSameKey({ client: a }: ServedFileSystem, { client: b }: ServedFileSystem): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.name === b.name && a.root?.ino === b.root?.ino && (a.keyId === b.keyId || a.keyFile === b.keyFile);
}

/** Why the wanted mount cannot be a bind mount of the neighbour, as `cause; advice`. */
function obstacleOf(
  { served, ownerUid, entries }: Neighbour,
  wanted: ServedFileSystem,
  flags: WantedFlags,
  conflicts: readonly string[],
): string | undefined {
  if (ownUid() !== 0) {
    return 'already, and only root can mount them twice; use that mount, or a symbolic link into it';
  }
  if (ownerUid !== 0) return `by user ${ownerUid}; unmount that first`;
  if (served.isNative === true) return 'with the driver fuse-native; use that mount';
  if (wanted.isNative === true) {
    return 'already, and the driver fuse-native cannot share them; use that mount';
  }
  if (!haveSameKey(served, wanted)) return 'with another key; use the same key';
  const has = [...conflicts];
  if (served.squash !== wanted.squash) has.push(served.squash ?? 'no_root_squash');
  if (flags.fuseblk === 'on' && entries[0]?.fsType !== 'fuseblk.ringfs') has.push('fuseblk=off');
  return has.length > 0 ? `with ${has.join(',')}; use the same options` : undefined;
}

const refusal = ({ overlap }: Neighbour, obstacle: string): MountError =>
  new MountError(
    'failed',
    `some of these files are mounted on ${overlap?.mountPoint} ${obstacle}, or read about nosharecache in docs/start/mounting.md`,
  );

/**
 * Binds the wanted directory of an existing file system to `path`. Returns undefined if the caller
 * may make a file system of its own. Throws MountError if that would give a file a second identity.
 * `conflicts` names the options of another mount that differ.
 */
export async function shareMount(
  wanted: ServedFileSystem,
  path: string,
  flags: WantedFlags,
  conflicts: (served: ServedFileSystem) => string[],
): Promise<SharedMount | undefined> {
  // A mount that only returns to its place was there first, so no other user can keep it away.
  const returns = (await findDeadMount(path)) !== undefined;
  const neighbours = (await neighboursOf(wanted, await readMounts())).filter(
    ({ ownerUid }) => !returns || ownerUid === 0 || ownerUid === ownUid(),
  );
  const obstacle = (each: Neighbour): string | undefined =>
    obstacleOf(each, wanted, flags, conflicts(each.served));
  const overlapping = neighbours.filter(({ overlap }) => overlap !== undefined);
  for (const each of overlapping) {
    const found = obstacle(each);
    if (found !== undefined) throw refusal(each, found);
  }
  const [first, second] = overlapping;
  if (second !== undefined) {
    throw refusal(second, `and on ${first?.overlap?.mountPoint}, as two file systems; unmount one first`);
  }
  // A directory without an overlap shares too, because a later mount may show both.
  for (const each of first === undefined ? neighbours : [first]) {
    const shared = obstacle(each) === undefined ? await bindFrom(each, wanted, path, flags) : undefined;
    if (shared !== undefined) return shared;
  }
  // The other mount may have been ending.
  if (first === undefined || (await mountPointsOf(first.entries[0]!.device)).length === 0) return undefined;
  throw refusal(
    first,
    'already, but root cannot reach this directory from there; mount the upper directory first',
  );
}

/** Undefined if the neighbour lacks the wanted directory, or gives no access to it. */
async function bindFrom(
  { served, entries }: Neighbour,
  wanted: ServedFileSystem,
  path: string,
  flags: MountFlags,
): Promise<SharedMount | undefined> {
  const part = partWithin(served, wanted);
  if (part === undefined) return undefined;
  const { device, mountPoint: sharedWith } = entries.find(({ root }) => root === '/') ?? entries[0]!;
  try {
    const directory = await mountOn(path, flags, (at) => bindPart(entries, part, at, flags));
    return { directory, device, sharedWith };
  } catch (error) {
    if (error instanceof OutOfReach) return undefined;
    throw error;
  }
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
