/** Whether a mount writes behind. By default it does so only if the kernel tells it of sync(2). */
import {
  decideFuseblk,
  type FuseblkMachine,
  hasFuseblkSync,
  ownMachine,
} from '../../../mount/devfuse/fuseblk.ts';
import { sourceName } from '../../../mount/devfuse/loop-device.ts';
import type { FrontEnd, WriteMode } from '../../../mount/front-end.ts';
import { readMounts } from '../../../mount/mount-point.ts';
import { recordServing, type ServedRecord } from '../../../mount/serving-process.ts';
import type { TreeClient } from '../../library/tree-client.ts';
import type { MountOptions } from './mount-client.ts';

/** What the kernel has made of a mount. */
export interface KernelSide {
  /** Undefined if the mount table does not show the file system. */
  readonly fsType: string | undefined;
  /** The kernel has offered FUSE_HAS_SYNCFS. */
  readonly hasSyncfs: boolean;
}

type Choices = Pick<MountOptions, 'durable' | 'driver' | 'fuseblk' | 'source' | 'at'>;

/** Undefined if sync(2) reaches the mount. Otherwise a clause that follows "because". */
function whySyncIsUnheard(
  { driver, fuseblk, source }: Choices,
  { fsType, hasSyncfs }: KernelSide,
  machine: FuseblkMachine,
): string | undefined {
  if (driver === 'fuse-native') return 'it has the driver fuse-native';
  // The kernel offers the flag to all, and honours it only for the machine's root.
  if (hasSyncfs && machine.isRoot && machine.inInitialUserNamespace) return undefined;
  if (!machine.isRoot) return 'an ordinary user has mounted it';
  if (!hasFuseblkSync(machine.kernel)) return 'Linux is older than 6.18';
  if (fsType?.startsWith('fuseblk') === true) return undefined;
  if (!machine.inInitialNamespaces) return 'it runs in a container or mount namespace';
  if (fuseblk === 'off') return 'it has the option fuseblk=off';
  if (sourceName(source) !== source) return 'its source has a slash or is too long for the type fuseblk';
  const { isChosen, reason } = decideFuseblk(machine);
  return isChosen ? 'it could not get the type fuseblk' : reason;
}

export function decideWriteMode(
  choices: Choices,
  kernel: KernelSide,
  machine: FuseblkMachine = ownMachine(),
): WriteMode {
  const unheard = whySyncIsUnheard(choices, kernel, machine);
  const hearsSync = unheard === undefined;
  const mode = (name: WriteMode['name'], reason: string): WriteMode => ({ name, reason, hearsSync });
  if (choices.at !== undefined) return mode('synchronous', 'it is read-only');
  if (choices.durable === 'always') return mode('synchronous', 'chosen by durable=always');
  if (choices.durable === 'fsync') {
    return mode('write-behind', `chosen by async or durable=fsync${hearsSync ? '' : '; sync does not wait'}`);
  }
  return hearsSync
    ? mode('write-behind', 'the kernel passes sync on')
    : mode('synchronous', `the kernel does not pass sync on, because ${unheard}`);
}

/** For the file system with this device number. Does not access it. */
export async function writeModeOf(
  choices: Choices,
  device: string | undefined,
  hasSyncfs = false,
): Promise<WriteMode> {
  const fsType = (await readMounts()).find((each) => each.device === device)?.fsType;
  return decideWriteMode(choices, { fsType, hasSyncfs });
}

/** The option `durable` that has this mode whatever the kernel does. */
export const durableOf = ({ name }: WriteMode): 'fsync' | 'always' =>
  name === 'write-behind' ? 'fsync' : 'always';

/**
 * To be called once the front end has started. Until then, a mount with `durable=auto` is
 * synchronous. Further mount points find the mode in the record of the file system.
 */
export async function settleWriteMode(
  { meta }: TreeClient,
  options: Choices & { readonly served: ServedRecord },
  frontEnd: Pick<FrontEnd, 'hasSyncfs' | 'hasEnded'>,
  device: string | undefined,
): Promise<WriteMode> {
  const mode = await writeModeOf(options, device, frontEnd.hasSyncfs);
  if (mode.name === 'write-behind') void meta.workAhead();
  const { served } = options;
  if (device !== undefined && served.shared !== undefined && !(await frontEnd.hasEnded())) {
    const shared = { ...served.shared, durable: durableOf(mode), mode };
    // The front end has logged why its own record failed.
    await recordServing(device, { ...served, shared }).catch(() => undefined);
  }
  return mode;
}

/** For a ready line. `mode` comes from another process. */
export function modeText(mode: unknown): string {
  const { name, reason } = (mode ?? {}) as Partial<WriteMode>;
  return name === undefined ? '' : `${name} (${reason}), `;
}
