import path from 'node:path';
import type { MountDescription } from '../../../../mount/inspection.ts';
import { describeMount, directoryOf } from '../../../../mount/local-mounts.ts';
import { setMountFlags } from '../../../../mount/mount-flags.ts';
import {
  findMount,
  isRingfs,
  type MountEntry,
  otherMountsOf,
  resolveMount,
} from '../../../../mount/mount-point.ts';
import { splitSource } from '../../../../mount/source.ts';
import { squashText } from '../../../client/vfs/squash/identity.ts';
import { CliError } from '../../../text/cli-error.ts';
import { checkOptionsOfKey, squashBeyond } from '../key-binding.ts';
import { squashOf } from '../options/parse.ts';
import type { ParsedOptions } from '../options/table.ts';
import { durableOf } from '../write-mode.ts';

/** What `ringfs mount` does with a directory that is mounted. */

const wantedSquash = (told: MountDescription | undefined, options: ParsedOptions): string =>
  squashText(squashBeyond(told?.keySquash, squashOf(options)));

/**
 * Implements `mount -o remount`: changes the flags that the kernel has for the mount point. Throws
 * CliError, MountError.
 */
export async function remount(mountPoint: string, options: ParsedOptions): Promise<void> {
  const mounted = await findMount(mountPoint);
  if (mounted === undefined || !isRingfs(mounted)) {
    throw new CliError(`${mountPoint} is not a mounted RingFS`, 'see: findmnt -t fuse.ringfs,fuseblk.ringfs');
  }
  const told = await describeMount(mounted);
  const isHard = told?.isHard === true;
  if (told !== undefined && options.hard === !isHard) {
    throw new CliError(
      `${mountPoint} is a ${isHard ? 'hard' : 'soft'} mount`,
      `to change that, run: ringfs mount --replace ${mountPoint} -o ${isHard ? 'soft' : 'hard'}`,
    );
  }
  const { durable } = options;
  if (
    told?.mode !== undefined &&
    options.at === undefined &&
    !['auto', durableOf(told.mode)].includes(durable)
  ) {
    throw new CliError(
      `${mountPoint} is a ${told.mode.name} mount`,
      `to change that, run: ringfs mount --replace ${mountPoint} -o durable=${durable}`,
    );
  }
  checkOptionsOfKey(told?.keySquash, options);
  const has = told?.squash ?? squashText(undefined);
  const namesSquash = (options.rootSquash ?? options.allSquash) !== undefined;
  if (namesSquash ? has !== wantedSquash(told, options) : has.startsWith('all_') && !options.noDev) {
    throw new CliError(
      `${mountPoint} is mounted with ${has}`,
      'to change that, unmount it and mount it again',
    );
  }
  await setMountFlags(mountPoint, options);
}

/**
 * `mount -a` recognises a line of fstab(5) by its source. The mount table can have another source
 * for a bind mount. So mount(8) asks again for what is mounted already.
 * Returns the description of the mount in that case.
 */
export async function describeIfRepeated(
  source: string,
  mountPoint: string,
  options: ParsedOptions,
): Promise<MountDescription | undefined> {
  const { servers, directory } = splitSource(source);
  if (options.at !== undefined) return undefined;
  const mounted = await resolveMount(mountPoint);
  if (mounted === undefined || !isRingfs(mounted) || mounted.source === source) return undefined;
  if (directory === '/' && (await otherMountsOf(mounted)).length === 0) return undefined;
  const told = await describeMount(mounted);
  if (told === undefined) return undefined;
  const known = [...told.addresses, ...splitSource(mounted.source).servers.split(',')];
  const isSame =
    servers.split(',').some((address) => known.includes(address)) &&
    directoryOf(mounted, told) === path.resolve(directory) &&
    told.keyFile === (options.key && path.resolve(options.key)) &&
    (told.squash ?? squashText(undefined)) === wantedSquash(told, options) &&
    hasFlags(mounted, options);
  if (isSame) checkOptionsOfKey(told.keySquash, options);
  return isSame ? told : undefined;
}

export const hasFlags = (
  { flags }: MountEntry,
  { readOnly, noSuid, noDev, noExec }: ParsedOptions,
): boolean =>
  Object.entries({ ro: readOnly, nosuid: noSuid, nodev: noDev, noexec: noExec }).every(
    ([flag, isWanted]) => flags.includes(flag) === isWanted,
  );
