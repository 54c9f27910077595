import path from 'node:path';
import { unless } from '../../../base/errno.ts';
import { CliError } from '../../../text/cli-error.ts';
import { printable } from '../../../text/terminal-text.ts';
import { describeMount, isOwnMount } from '../../local-mounts.ts';
import { inodeOfAnchor, type MountPath, mountPathOf } from '../../mount-paths.ts';
import type { Session } from './session.ts';

/** The path of the tree for an argument that may lead into a mount. Throws CliError. */
export async function treePathOf(session: Session, typed: string): Promise<string> {
  const found = await mountPathOf(typed);
  if (found !== undefined) await checkSameTree(session, found);
  return found?.path ?? typed;
}

/**
 * Like `treePathOf`, but a path that begins outside of the mount stays one of the tree if the tree
 * has it. With a mount on /data, a setting for the tree's /data must not go to the root.
 */
export async function preferringTree(session: Session, typed: string): Promise<string> {
  const found = await mountPathOf(typed);
  if (found === undefined) return typed;
  const { mountPoint } = found.mount;
  // The path itself may be deleted, so the way to the mount point counts too.
  const way = path.isAbsolute(typed) ? mountPoint : path.relative('.', mountPoint);
  if (leadsDown(way) && leadsDown(typed)) {
    for (const each of [way, typed]) if (await session.files.exists(each)) return typed;
  }
  await checkSameTree(session, found);
  return found.path;
}

const leadsDown = (way: string): boolean => way !== '' && !way.split('/').includes('..');

/** The mount may be of another cluster, of a key with another path, or of a snapshot. */
async function checkSameTree({ client, files }: Session, found: MountPath): Promise<void> {
  const { mount, anchor } = found;
  const told = isOwnMount(mount) ? await describeMount(mount) : undefined;
  const ino = await inodeOfAnchor(found);
  const own = await files.stat(anchor.path).catch(unless('ENOENT', 'ENOTDIR'));
  const isOfCluster = (told?.clusterId ?? client.clusterId) === client.clusterId;
  // libfuse gives 32 bits of the number.
  if (isOfCluster && own !== undefined && (ino === undefined || own.ino >>> 0 === ino >>> 0)) return;
  throw new CliError(
    printable(`${anchor.local} is not ${anchor.path} of the cluster and the key that this command uses`),
    'name the servers and the key of that mount, or write a path of the tree with two slashes: //PATH',
  );
}
