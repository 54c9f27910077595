/** `ringfs mount --replace`: this program takes over a mount that programs are using. */
import path from 'node:path';
import { isConnected } from '../../../../mount/keeper/holder.ts';
import { askKeeper, connectToKeeper } from '../../../../mount/keeper/keeper-socket.ts';
import {
  isAlive,
  type KeptMount,
  type KeptState,
  type Program,
} from '../../../../mount/keeper/kept-mount.ts';
import { ownProgram } from '../../../../mount/keeper/kept-program.ts';
import { describeMount, fileSystemMounts, isOwnMount } from '../../../../mount/local-mounts.ts';
import { isRingfs, type MountEntry, resolveMount } from '../../../../mount/mount-point.ts';
import { isServed, keptMount, servedMounts } from '../../../../mount/serving-process.ts';
import { VERSION } from '../../../base/version.ts';
import { readProc } from '../../../io/os/if-readable.ts';
import { parseSwitches } from '../../../io/unstable/switches.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { parseLocalPath } from '../../../text/local-path.ts';
import { numbered } from '../../../text/output.ts';
import { warn } from '../../../text/terminal-text.ts';
import { detach } from '../../detach.ts';
import { recordService } from '../mount-units.ts';
import { directoriesOf, leaveOwnMount } from '../own-mount.ts';
import { ownService } from '../systemd.ts';
import { problemOfSuccession } from '../takeover-checks.ts';
import { type Foreground, refuseOwnPaths, runAssigned } from './foreground.ts';
import { defaultMountLog } from './log-file.ts';
import { hasFlags } from './mounted-already.ts';
import {
  changedFixedOptions,
  foregroundArguments,
  type MountFlags,
  type MountSettings,
  optionsOf,
  requestedSettings,
  withEnvironment,
  withFlags,
  withMachineKey,
} from './settings.ts';

type Words = readonly [string, string | undefined];

const REMOUNT = 'unmount it and mount it again';

/** Asks the keeper, or starts a new one if it has died. Throws CliError. */
export async function replaceMount(words: Words, flags: MountFlags): Promise<void> {
  const { mounted, kept, settings } = await plan(words, flags);
  const { mountPoint } = mounted;
  const keeper = await connectToKeeper(kept);
  if (keeper === undefined) await startKeeper(words, flags, kept, settings);
  else {
    const problem = await askKeeper(keeper, {
      type: 'replace',
      program: programFor(kept, settings),
      settings,
    });
    keeper.close();
    if (problem !== undefined) {
      const end = (await isConnected(kept.folder)) ? '' : ', and is no longer served';
      throw new CliError(
        `${mountPoint} was not replaced${end}: ${problem}`,
        'see its log, and: ringfs doctor',
      );
    }
  }
  const unit = ownService();
  if (unit !== undefined && words[1] !== undefined) {
    const started = await withMachineKey(await requestedSettings(words, flags));
    await recordService(unit, foregroundArguments(started));
  }
  const line =
    flags.json === true
      ? JSON.stringify({ replaced: mountPoint, version: VERSION })
      : `replaced: ${mountPoint} is served by RingFS ${VERSION}`;
  process.stdout.write(`${line}\n`);
}

/** The `ringfs` script has chosen the options of V8 without the RINGFS_DISABLE of the mount. */
function programFor({ state }: KeptMount, { environment }: MountSettings): Program {
  const isInherited = process.env['RINGFS_DISABLE'] === undefined;
  const isPlain = parseSwitches(environment?.['RINGFS_DISABLE'] ?? '').includes('v8-flags');
  return { ...ownProgram(), ...(isInherited && isPlain && { flags: state.program.flags }) };
}

/** Throws CliError. */
async function startKeeper(
  words: Words,
  { options, key, metricsListen }: MountFlags,
  kept: KeptMount,
  settings: MountSettings,
): Promise<void> {
  const given = Object.entries({ '-o': options, '--key': key, '--metrics-listen': metricsListen });
  const args = [...words, '--foreground', '--replace', ...given.filter(([, value]) => value).flat()];
  const log = settings.log ?? defaultMountLog(settings.mountPoint);
  refuseOwnPaths([log], await directoriesOf(kept));
  await detach(['mount', ...args.filter((arg) => arg !== undefined)], log);
}

/** With --foreground: the keeper of this process replaces the old keeper too. Throws CliError. */
export async function adoptMount(words: Words, flags: MountFlags, { link, json }: Foreground): Promise<void> {
  const { kept, settings: planned } = await plan(words, flags);
  if (link === undefined) throw new CliError('--replace needs the npm package koffi');
  const directories = await directoriesOf(kept);
  refuseOwnPaths(['/proc/self/fd/1', '/proc/self/fd/2'], directories);
  // A new keeper has the environment of its own command.
  const settings = withEnvironment({ ...planned, environment: {} }, leaveOwnMount(directories));
  await runAssigned(link, { role: 'candidate', folder: kept.folder, settings }, json);
}

/** Replaces each file system once, or names it as skipped. Throws CliError after trying all. */
export async function replaceAll({ json = false }: MountFlags): Promise<void> {
  let failures = 0;
  for (const mounted of fileSystemMounts()) {
    const { mountPoint } = mounted;
    const reason = await reasonToSkip(mounted);
    if (reason !== undefined) warn(`${mountPoint} is skipped: ${reason}`);
    else {
      await replaceMount([mountPoint, undefined], { json }).catch((error: unknown) => {
        failures++;
        warn((error as Error).message);
      });
    }
  }
  if (failures > 0) throw new CliError(`${numbered(failures, 'mount')} could not be replaced`);
}

async function reasonToSkip(mounted: MountEntry): Promise<string | undefined> {
  if (!isOwnMount(mounted)) return `it was mounted by user ${mounted.ownerUid ?? 0}`;
  const pid = (await servedMounts()).find(({ device }) => device === mounted.device)?.pid;
  if (pid === undefined) return 'no process of this machine or container serves it';
  const entry = (await keptMount(mounted))?.state.program.entry;
  const words = entry === undefined ? readProc(`${pid}/cmdline`).split('\0') : [entry];
  if (words.includes(ownProgram().entry)) return undefined;
  return `it runs another installation; for this one, run: ringfs mount --replace ${mounted.mountPoint}`;
}

/** With a source, the options are complete. Without one, they are added to those of the mount. */
async function plan(
  words: Words,
  flags: MountFlags,
): Promise<{ mounted: MountEntry; kept: KeptMount; settings: MountSettings }> {
  if ((flags.servers ?? flags.data) !== undefined) {
    throw usageError(
      '--replace takes neither --servers nor --data',
      'write: ringfs mount --replace [SERVERS] DIR',
    );
  }
  const directory = path.resolve(parseLocalPath(words[1] ?? words[0]));
  const mounted = await resolveMount(directory);
  if (mounted === undefined || !isRingfs(mounted)) {
    throw new CliError(`${directory} is not a mounted RingFS`, 'see: findmnt -t fuse.ringfs,fuseblk.ringfs');
  }
  const kept = await replaceable(mounted);
  refuseOldKeeper(directory, kept.state);
  const old = kept.state.settings as MountSettings;
  const wanted = words[1] === undefined ? withFlags(old, flags) : await requestedSettings(words, flags);
  // As at its start, a further mount point has no say in the options of the worker.
  const isShared = words[1] !== undefined && mounted.mountPoint !== kept.state.attachment?.directory;
  const changed = changedFixedOptions(old, wanted, isShared);
  if (isShared && !hasFlags(mounted, optionsOf(wanted))) changed.push('ro, suid, dev and exec');
  if (changed.length > 0) {
    const advice = `${REMOUNT}; root can change ro, suid, dev and exec with -o remount`;
    throw usageError(`${changed.join(', ')} cannot change in a replacement of ${directory}`, advice);
  }
  const chosen = isShared ? old : { ...wanted, mountPoint: old.mountPoint, key: wanted.key ?? old.key };
  // A complete command line also drops an earlier RINGFS_DISABLE.
  const reset = words[1] === undefined || isShared ? {} : { RINGFS_DISABLE: '' };
  const settings = withEnvironment({ ...chosen, environment: old.environment }, reset);
  refuseOwnPaths([settings.log, settings.cacheDirectory], await directoriesOf(kept));
  const problem = await problemOfSuccession(kept.folder, { program: ownProgram(), key: settings.key });
  if (problem !== undefined) throw new CliError(`${directory} was not replaced: ${problem}`);
  return { mounted, kept, settings };
}

/** Throws CliError while a keeper runs that cannot start a worker of this release. */
export function refuseOldKeeper(directory: string, state: Pick<KeptState, 'keeper' | 'keepsPackages'>): void {
  if (state.keepsPackages === true || !isAlive(state.keeper)) return;
  throw new CliError(
    `${directory} was not replaced: its keeper runs a RingFS before 0.4.0`,
    `run kill -KILL ${state.keeper.pid} and this command again; if a supervisor watches that process, ${REMOUNT}`,
  );
}

async function replaceable(mounted: MountEntry): Promise<KeptMount> {
  const { mountPoint, device, ownerUid = 0 } = mounted;
  if (!isOwnMount(mounted)) {
    throw new CliError(`${mountPoint} was mounted by user ${ownerUid}`, 'replace it as that user');
  }
  const kept = await keptMount(mounted);
  if (kept !== undefined && (await isConnected(kept.folder))) return kept;
  const told = await describeMount(mounted);
  if (told === undefined && !(await isServed(device))) {
    throw new CliError(
      `no process of this machine or container serves ${mountPoint}`,
      'if it is dead, mount it again without --replace',
    );
  }
  const why =
    told === undefined
      ? 'its process does not answer'
      : (told.takeoverLimit ?? 'an earlier release has mounted it');
  throw new CliError(`${mountPoint} has no keeper, so it cannot be replaced: ${why}`, REMOUNT);
}
