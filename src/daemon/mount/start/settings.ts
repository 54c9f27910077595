import path from 'node:path';
import type { KeptSettings } from '../../../../mount/keeper/kept-mount.ts';
import { splitSource } from '../../../../mount/source.ts';
import { type ChosenCluster, chosenCluster } from '../../../admin/discovery/chosen-cluster.ts';
import { findAddresses } from '../../../admin/discovery/find-servers.ts';
import { machineKeyFor } from '../../../admin/discovery/machine-key.ts';
import { ownClusterAt } from '../../../io/os/own-clusters.ts';
import { usageError } from '../../../text/cli-error.ts';
import { parseLocalPath } from '../../../text/local-path.ts';
import { KEY_VARIABLE } from '../../../text/settings.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import { parseAddresses, parseMemory, parseNamed } from '../../../text/values.ts';
import type { MountOptions } from '../mount-client.ts';
import { driverText } from '../mount-limits.ts';
import { forbiddenChanges } from '../options/compare.ts';
import { droppedPromises, fromMountProgram, parseMountOptions, squashOf } from '../options/parse.ts';
import { localPath, MOUNT_OPTIONS } from '../options/table.ts';
import { ownService } from '../systemd.ts';
import { modeText } from '../write-mode.ts';

export interface MountFlags extends ChosenCluster {
  readonly options?: string;
  readonly mountHelper?: boolean;
  readonly foreground?: boolean;
  readonly replace?: boolean;
  readonly all?: boolean;
  readonly metricsListen?: string;
  readonly json?: boolean;
}

/**
 * What the user has asked for, independent of the working directory and the environment. Later
 * releases read it, so the options stay a text.
 */
export interface MountSettings extends KeptSettings {
  readonly addresses: readonly string[];
  /** The text after -o. The following fields override it, and so do all other paths. */
  readonly options: string;
  readonly key?: string | undefined;
  readonly log?: string | undefined;
  readonly cacheDirectory?: string | undefined;
  readonly metricsListen?: string | undefined;
}

/** `old` with the options of `flags` added. Throws a usage error. */
export function withFlags(old: MountSettings, flags: MountFlags): MountSettings {
  const text = flags.mountHelper === true ? fromMountProgram(flags.options ?? '') : (flags.options ?? '');
  const given = parseMountOptions(text);
  for (const warning of droppedPromises(text)) warn(warning);
  const words = [...old.options.split(','), ...text.split(',')];
  const paths = MOUNT_OPTIONS.filter(({ key, parse }) => parse === localPath && given[key] !== undefined);
  return {
    ...old,
    options: words.filter((word, at) => word !== '' && words.lastIndexOf(word) === at).join(','),
    ...(flags.key !== undefined && { key: flags.key && path.resolve(flags.key) }),
    ...Object.fromEntries(paths.map(({ key }) => [key, given[key]])),
    metricsListen: flags.metricsListen ?? given.metricsListen ?? old.metricsListen,
  };
}

/** Adds variables for the workers, and the RINGFS_DISABLE of this process if it has one. */
export function withEnvironment(settings: MountSettings, variables?: Record<string, string>): MountSettings {
  const disabled = process.env['RINGFS_DISABLE'];
  const own = disabled === undefined ? {} : { RINGFS_DISABLE: disabled };
  return { ...settings, environment: { ...settings.environment, ...variables, ...own } };
}

/** `words` are the servers and the mount point, or only the mount point. Throws CliError. */
export async function requestedSettings(
  words: readonly [string, string | undefined],
  flags: MountFlags,
): Promise<MountSettings> {
  const { source, addresses, directory, key } = await mountRequest(words, flags);
  const options = ownService() !== undefined ? 'hold' : '';
  const settings = withFlags(
    { source, addresses, mountPoint: path.resolve(directory), options },
    { ...flags, key },
  );
  const found = settings.key ?? process.env[KEY_VARIABLE] ?? ownClusterAt(addresses)?.keyFile;
  return { ...settings, key: found && path.resolve(found) };
}

/** For a new mount. A replacement that names no key keeps the one that the mount has. */
export async function withMachineKey(settings: MountSettings): Promise<MountSettings> {
  return { ...settings, key: settings.key ?? (await machineKeyFor(settings.addresses)) };
}

const MEMORY_VARIABLE = 'RINGFS_MOUNT_MEMORY';

/** Throws a usage error. */
export function optionsOf(settings: MountSettings): MountOptions {
  const parsed = parseMountOptions(settings.options);
  const budget = process.env[MEMORY_VARIABLE];
  const memoryBytes =
    parsed.memoryBytes ?? (budget ? parseNamed(MEMORY_VARIABLE, budget, parseMemory) : undefined);
  return { ...parsed, ...settings, memoryBytes, squash: squashOf(parsed) };
}

/** What `--replace` may not change, but would. `isShared`: `wanted` is of a second mount point. */
export function changedFixedOptions(old: MountSettings, wanted: MountSettings, isShared = false): string[] {
  const changed = forbiddenChanges(optionsOf(old), optionsOf(wanted), isShared);
  const rootOf = ({ source }: MountSettings): string => path.resolve(splitSource(source).directory);
  return isShared || rootOf(old) === rootOf(wanted) ? changed : [...changed, 'the directory of the source'];
}

/** The command line that mounts in the foreground, in the same working directory. */
export function foregroundArguments({
  source,
  mountPoint,
  key,
  options,
  metricsListen,
}: MountSettings): string[] {
  return [
    ...['mount', source, mountPoint, '--foreground'],
    ...(key === undefined ? [] : ['--key', key]),
    ...(options === '' ? [] : ['-o', options]),
    ...(metricsListen === undefined ? [] : ['--metrics-listen', metricsListen]),
  ];
}

export function printReady(
  { mountPoint, addresses }: MountSettings,
  { driver, mode, limits, sharedWith, log, warnings, waiting, access }: Record<string, unknown>,
  json = false,
): void {
  if (waiting !== undefined) {
    warn(
      `${mountPoint} is not mounted yet: ${String(waiting)}\n  trying in the background; the log is ${String(log)}`,
    );
    const fields = { mount: mountPoint, servers: addresses, log };
    if (json) process.stdout.write(`waiting ${JSON.stringify(fields)}\n`);
    return;
  }
  for (const warning of Array.isArray(warnings) ? warnings : []) warn(String(warning));
  if (sharedWith !== undefined && mode === undefined) {
    warn(
      `an earlier release serves ${String(sharedWith)}, and ${mountPoint} has its settings: calls may time out, and sync may not wait\n  run: ringfs mount --replace ${String(sharedWith)}`,
    );
  }
  const how =
    sharedWith === undefined
      ? `${driverText(driver, limits)}${log === undefined ? '' : `, log ${String(log)}`}`
      : `the same file system as ${String(sharedWith)}`;
  const line = json
    ? `ready ${JSON.stringify({ mount: mountPoint, driver, mode, servers: addresses, log, sharedWith, limits, access })}`
    : `ready: ${mountPoint} is mounted, ${modeText(mode)}${access === undefined ? '' : `${String(access)}, `}${how}`;
  process.stdout.write(`${line}\n`);
}

/** What `ringfs mount` is to mount, and where. */
export interface MountRequest {
  /** The text that named the servers and their directory. mount(8) shows it as the device. */
  readonly source: string;
  readonly addresses: readonly string[];
  readonly directory: string;
  /** The key file that the options of the cluster name or lead to. */
  readonly key: string | undefined;
}

/** A cluster without keys must not get the key of the variable, here or in a child process. */
async function choose(named: ChosenCluster): Promise<ChosenCluster> {
  const chosen = await chosenCluster(named);
  if (chosen.key === undefined) delete process.env[KEY_VARIABLE];
  return chosen;
}

/** `words` are the servers and the mount point, or only the mount point. Throws CliError. */
export async function mountRequest(
  [first, second]: readonly [string, string | undefined],
  named: ChosenCluster,
): Promise<MountRequest> {
  if (second === undefined && /^[^/]+:\d+(:\/|$)/.test(first)) {
    throw usageError("missing required argument 'dir'", `name a mount point: ringfs mount ${first} DIR`);
  }
  if (second === undefined) {
    const chosen = await choose(named);
    const addresses = findAddresses(chosen);
    return { source: addresses.join(','), addresses, directory: parseLocalPath(first), key: chosen.key };
  }
  const { servers, directory } = splitSource(first);
  if (servers.includes('/') || directory.split('/').includes('..')) {
    throw usageError(
      printable(`invalid source '${first}'`),
      'write HOST:PORT[,HOST:PORT...][:/DIRECTORY], without ..',
    );
  }
  const addresses = parseNamed('the servers', servers, parseAddresses);
  const key = named.data === undefined ? named.key : (await choose({ ...named, servers: undefined })).key;
  return { source: first, addresses, directory: second, key };
}
