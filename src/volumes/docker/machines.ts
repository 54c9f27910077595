/**
 * Docker knows only the containers of its own machine. So each machine that starts one on a volume
 * leaves an empty file beside the volume's record. A lock would not do, because stopped containers
 * and machines need their volumes too.
 */
import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { posix } from 'node:path';
import { unless } from '../../base/errno.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import type { Files } from '../../library/index.ts';
import { digest } from '../layout.ts';
import { VolumeError } from '../volume-error.ts';
import type { Volume } from '../volumes.ts';

const NAMES_SHOWN_MAX = 3;

const folderOfMachines = ({ path }: Volume): string => posix.join(posix.dirname(path), 'machines');

/** Machines may share a host name, and clones may share an id. */
function ownName(): string {
  const id = ifReadable(() => readFileSync('/etc/machine-id', 'utf8')) ?? '';
  return `${encodeURIComponent(hostname())}+${digest(`ringfs ${id}`, 8)}`;
}

/** Notes that this machine uses the volume. Idempotent. */
export async function noteUse(tree: Files, volume: Volume): Promise<void> {
  const folder = folderOfMachines(volume);
  const file = posix.join(folder, ownName());
  if (await tree.exists(file)) return;
  // `parents` would make the folder of a deleted volume again.
  await tree.mkdir(folder).catch(unless('EEXIST'));
  await tree.write(file, '');
}

/** Ends the use by this machine. Throws VolumeError if the volume has other users. */
export async function endUse(tree: Files, volume: Volume): Promise<void> {
  const folder = folderOfMachines(volume);
  const others: string[] = [];
  if (await tree.exists(folder)) {
    await tree.remove(posix.join(folder, ownName())).catch(unless('ENOENT'));
    for await (const { name } of tree.list(folder)) {
      if (others.push(name.split('+')[0]!) === NAMES_SHOWN_MAX) break;
    }
  }
  if (volume.claim !== undefined) others.push(`the claim ${volume.claim} in Kubernetes`);
  if (others.length === 0) return;
  throw new VolumeError(
    'FAILED_PRECONDITION',
    `the volume ${volume.name} stays, because it is also used by ${others.join(', ')}`,
    `remove it there too, or delete it for all with: ringfs volume delete ${volume.handle}`,
  );
}
