import { checkMountable } from '../../../../mount/guard/mount-on.ts';
import { seal } from '../../../../mount/guard/seal.ts';
import { warn } from '../../../text/terminal-text.ts';
import { detach } from '../../detach.ts';
import { findOrphan } from '../dead-mounts.ts';
import { KeeperLink } from '../keeper-link.ts';
import { runService } from '../mount-units.ts';
import { ownMountUnit, ownService } from '../systemd.ts';
import { runAssigned, runForeground } from './foreground.ts';
import { defaultMountLog } from './log-file.ts';
import { describeIfRepeated, remount } from './mounted-already.ts';
import { adoptMount, replaceMount } from './replace.ts';
import { followServers } from './servers.ts';
import {
  foregroundArguments,
  type MountFlags,
  optionsOf,
  printReady,
  requestedSettings,
  withMachineKey,
} from './settings.ts';

/** Mounts, in the background unless --foreground is set. Throws CliError. */
export async function runMount(
  words: readonly [string, string | undefined],
  flags: MountFlags,
): Promise<void> {
  const link = KeeperLink.open();
  if (link !== undefined && link.assignment.role !== 'first') {
    return await runAssigned(link, link.assignment);
  }
  const foreground = { link, json: flags.json };
  if (flags.replace === true) {
    return await (flags.foreground === true
      ? adoptMount(words, flags, foreground)
      : replaceMount(words, flags));
  }
  const settings = await withMachineKey(await requestedSettings(words, flags));
  const options = optionsOf(settings);
  const { source, mountPoint } = settings;
  if (options.remount) return await remount(mountPoint, options);
  if (flags.foreground === true) {
    // A supervisor repeats its command after the death of the keeper.
    if (link !== undefined && (await findOrphan(mountPoint)) !== undefined) {
      return await adoptMount([source, mountPoint], { ...flags, key: settings.key }, foreground);
    }
    await prepareMountPoint(mountPoint);
    return await runForeground(settings, foreground);
  }
  const unit = ownService();
  if (unit === undefined) {
    const told = await describeIfRepeated(source, mountPoint, options);
    if (told !== undefined) return printReady(settings, { driver: told.driver, mode: told.mode }, flags.json);
    await prepareMountPoint(mountPoint);
  }
  const args = foregroundArguments(settings);
  const log = options.log ?? defaultMountLog(mountPoint);
  // A service repeats its attempts itself, and must know which one has succeeded.
  const command = unit !== undefined && options.background ? [...args, '-o', 'fg'] : args;
  const mount = async (signal?: AbortSignal): Promise<void> =>
    printReady(settings, { ...(await detach(command, log, signal)), log }, flags.json);
  if (unit === undefined) return await mount();
  const following = followServers(unit, mountPoint);
  try {
    await runService({ unit, mountPoint, args, background: options.background, mount });
  } finally {
    following.abort();
  }
}

/** Throws MountError. */
async function prepareMountPoint(mountPoint: string): Promise<void> {
  if (await checkMountable(mountPoint)) {
    warn(`mounting again: the process that served ${mountPoint} is gone`);
  } else if (ownMountUnit() !== undefined) {
    // With `nofail`, programs start although the servers are out of reach.
    await seal(mountPoint);
  }
}
