import path from 'node:path';
import { askInode } from '../../../../mount/keyless/ask.ts';
import { describeMount, isOwnMount } from '../../../../mount/local-mounts.ts';
import { type FileFlags, type Session, withFiles } from '../../../admin/file-session.ts';
import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isWithin } from '../../../base/is-within.ts';
import { CliError } from '../../../text/cli-error.ts';
import { printable } from '../../../text/terminal-text.ts';
import { ambiguous, refuseWayOut } from '../../ambiguous-paths.ts';
import { inodeOfAnchor, type MountPath, mountPathOf } from '../../mount-paths.ts';

/** For the commands that have no option --timeout. */
const TIMEOUT_SECONDS = 60;

/**
 * The path of the tree for an argument that may lead into a mount. With a mount on /data and a
 * directory /data in the tree, /data/x has two meanings, and is refused. Throws CliError.
 */
export async function treePathOf(session: Session, typed: string): Promise<string> {
  const found = await mountPathOf(typed);
  if (found === undefined) {
    refuseWayOut(typed);
    return typed;
  }
  const { mountPoint } = found.mount;
  const way = path.isAbsolute(typed) ? mountPoint : path.relative('.', mountPoint);
  if (leadsDown(way) && leadsDown(typed)) {
    // The path itself may be deleted, so the place at which it enters the mount counts too.
    const isDirect = isWithin(path.resolve(typed), mountPoint);
    const entrance = isDirect ? way : path.dirname(typed);
    const places = path.resolve('/', entrance) === '/' ? [typed] : [entrance, typed];
    for (const each of places) {
      if (!(await session.files.exists(each))) continue;
      const agrees = isDirect
        ? path.resolve('/', way) === found.top
        : path.resolve('/', typed) === found.path;
      if (agrees) return typed;
      throw ambiguous(typed, found.path);
    }
  }
  await checkSameTree(session, found);
  return found.path;
}

const leadsDown = (way: string): boolean => way !== '' && !way.split('/').includes('..');

/** Throws CliError if the current directory is in a mount of another tree than the command's. */
export async function checkTreeHere({ at: _, ...flags }: Partial<FileFlags>): Promise<void> {
  // The anchor of a name is the directory that has it.
  const found = await mountPathOf('./name');
  if (found === undefined) return;
  await withFiles({ timeout: TIMEOUT_SECONDS, ...flags }, (session) => checkSameTree(session, found));
}

/** The mount may be of another cluster, of a key with another path, or of a snapshot. */
async function checkSameTree(session: Session, found: MountPath): Promise<void> {
  const { mount, anchor } = found;
  const { clusterId } = session.client;
  const told = isOwnMount(mount) ? await describeMount(mount) : undefined;
  if ((told?.clusterId ?? clusterId) === clusterId && (await hasSameAnchor(session, found))) return;
  throw new CliError(
    printable(`${anchor.local} is not ${anchor.path} of the cluster and the key that this command uses`),
    'name the servers and the key of that mount, or write a path of the tree with two slashes: //PATH',
  );
}

async function hasSameAnchor({ client, files }: Session, found: MountPath): Promise<boolean> {
  const ino = await inodeOfAnchor(found);
  const own = await files.stat(found.anchor.path).catch(unless('ENOENT', 'ENOTDIR'));
  if (own === undefined || ino === undefined) return own !== undefined;
  // stat(2) shows the same number for the root of every key.
  const inCluster = numberInCluster(found.anchor.local);
  if (inCluster !== undefined) return inCluster === client.meta.snapshots.numberOf(own.ino as Ino);
  // libfuse gives 32 bits of the number.
  return own.ino >>> 0 === ino >>> 0;
}

/** Undefined if the mount takes no questions. */
function numberInCluster(local: string): number | undefined {
  try {
    return askInode(Buffer.from(local), { $case: 'attr', value: {} }).ino;
  } catch (error) {
    if (error instanceof FsError) return undefined;
    throw error;
  }
}
