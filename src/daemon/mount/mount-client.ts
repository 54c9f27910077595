/** The options of a mount, and the client that they lead to. */
import { hostname } from 'node:os';
import path from 'node:path';
import type { FuseblkChoice, MountFlags } from '../../../mount/front-end.ts';
import type { ServedCache, ServedFileSystem } from '../../../mount/serving-process.ts';
import { splitSource } from '../../../mount/source.ts';
import { type MechanismSwitches, switchedOff } from '../../client/meta/mechanisms.ts';
import { type Squash, squashText } from '../../client/vfs/squash/identity.ts';
import { CLIENT_NAME_BYTES_MAX } from '../../core/rules/limits.ts';
import { BLOCK_THREADS } from '../../io/threads/thread-pool.ts';
import { limitHeapGrowth } from '../../io/unstable/heap-growth.ts';
import { logSwitches } from '../../io/unstable/switches.ts';
import { TreeClient } from '../../library/tree-client.ts';
import type { DriverChoice } from '../../text/values.ts';

export interface MountOptions extends MountFlags, MechanismSwitches {
  /** host:port of meta servers. */
  readonly addresses: readonly string[];
  /** The file with the keys of this process. */
  readonly key?: string | undefined;
  /** The file of the log. Undefined: standard error. */
  readonly log?: string | undefined;
  readonly mountPoint: string;
  readonly driver: DriverChoice;
  readonly cacheBytes: number;
  /** Keep what was read in this folder too, up to the given size. */
  readonly cacheDirectory?: string | undefined;
  readonly cacheDirectoryBytes?: number;
  /** Undefined: the number follows the cores. */
  readonly blockThreads?: number | undefined;
  /** Time limit of an operation while no server answers. */
  readonly timeoutMs: number;
  readonly allowOther: boolean;
  /** Scope of flock and fcntl locks: all mounts, or this one. fuse-native has only `local`. */
  readonly locks: 'cluster' | 'local';
  /** Share one file system with other mounts of the cluster on this machine. */
  readonly shareCache: boolean;
  /** Names the directory of the tree. Shown as the device by mount(8) and df(1). */
  readonly source: string;
  /** Reach the leader through other servers while there is no direct connection. */
  readonly followers: 'on' | 'off';
  /** always: every call waits for the cluster. fsync: only those that promise durability. */
  readonly durable: 'always' | 'fsync';
  readonly fuseblk: FuseblkChoice;
  /** The snapshot to show in place of the present. */
  readonly at?: string | undefined;
  /** The name of the hidden directory with the snapshots. Undefined: there is none. */
  readonly snapshotDirectory?: string | undefined;
  readonly squash?: Squash | undefined;
  /** Record what a successor of this process needs. */
  readonly intentLog: boolean;
}

/** Undefined if no other mount may share it. */
export function servedFileSystem(
  { clusterId, steps, rights }: TreeClient,
  options: MountOptions,
): ServedFileSystem | undefined {
  // Another mount may have the rights of another client.
  if (!options.shareCache || rights !== undefined) return undefined;
  const { allowOther, locks, durable, squash } = options;
  return {
    clusterId,
    allowOther,
    locks,
    durable,
    without: switchedOff(options),
    ...(steps.length > 0 && { steps }),
    ...(squash && { squash: squashText(squash) }),
  };
}

/** A session outlasts the workers, so that of a kept mount has the pid of the keeper. */
export const clientNameOf = (mountPoint: string, pid = process.pid): string =>
  `${hostname()}:${pid}:${mountPoint}`.slice(0, CLIENT_NAME_BYTES_MAX);

export async function connect(
  mount: MountOptions,
  clientName: string,
  components: Parameters<typeof TreeClient.connect>[0],
  signal: AbortSignal | undefined,
): Promise<TreeClient> {
  logSwitches(components.logger);
  limitHeapGrowth('client');
  BLOCK_THREADS.configure(components.logger, mount.blockThreads);
  const { addresses, timeoutMs, cacheBytes, followers, durable } = mount;
  const options = {
    addresses,
    clientName,
    timeoutMs,
    diskCache: cacheOf(mount),
    cacheBytes,
    followers: followers === 'on',
    worksAhead: durable === 'fsync' && mount.at === undefined,
    without: switchedOff(mount),
    at: mount.at,
    directory: splitSource(mount.source).directory,
  };
  return await TreeClient.connect(components, options, signal);
}

export function cacheOf({
  addresses,
  key,
  cacheDirectory,
  cacheDirectoryBytes = 0,
}: MountOptions): ServedCache | undefined {
  if (cacheDirectory === undefined) return undefined;
  return {
    addresses,
    key: key && path.resolve(key),
    directory: cacheDirectory,
    bytesMax: cacheDirectoryBytes,
  };
}
