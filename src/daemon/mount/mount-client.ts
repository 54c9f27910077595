/** The options of a mount, and the client that they lead to. */

import { hostname } from 'node:os';
import type { ServedCache, ServedFileSystem } from '../../../mount/serving-process.ts';
import { splitSource } from '../../../mount/source.ts';
import { switchedOff } from '../../client/meta/mechanisms.ts';
import { type Squash, squashText } from '../../client/vfs/squash/identity.ts';
import { CLIENT_NAME_BYTES_MAX } from '../../core/rules/limits.ts';
import { adoptMemoryBudget } from '../../io/os/memory-budget.ts';
import { BLOCK_THREADS } from '../../io/threads/thread-pool.ts';
import { processKeys } from '../../io/tls/process-keys.ts';
import { limitHeapGrowth } from '../../io/unstable/heap-growth.ts';
import { logSwitches } from '../../io/unstable/switches.ts';
import { TreeClient } from '../../library/tree-client.ts';
import { squashBeyond, squashOfKey } from './key-binding.ts';
import { commonOptions } from './options/compare.ts';
import type { ParsedOptions } from './options/table.ts';

export interface MountOptions extends ParsedOptions {
  /** host:port of meta servers. */
  readonly addresses: readonly string[];
  /** Names the directory of the tree. Shown as the device by mount(8) and df(1). */
  readonly source: string;
  readonly mountPoint: string;
  readonly squash: Squash | undefined;
}

/** `steps` lead to its root. Undefined with `nosharecache`. */
export function servedFileSystem(
  { clusterId, rights, steps: own }: TreeClient,
  options: MountOptions,
  steps = own,
): ServedFileSystem | undefined {
  if (!options.shareCache) return undefined;
  const { key: keyFile } = options;
  // Mounts share only with the same key, so its own mapping is the same for all.
  const squash = squashBeyond(squashOfKey(rights), options.squash);
  const root = rights?.subtree && { path: rights.subtree.path, ino: rights.subtree.ino };
  return {
    clusterId,
    ...commonOptions(options),
    ...(steps.length > 0 && { steps }),
    ...(squash && { squash: squashText(squash) }),
    ...(rights && { client: { name: rights.name, keyId: processKeys()?.principal.keyId, keyFile, root } }),
    ...(options.driver === 'fuse-native' && { isNative: true }),
  };
}

/** A session outlasts the workers, so that of a kept mount has the pid of the keeper. */
export const clientNameOf = (mountPoint: string, pid = process.pid): string =>
  `${hostname()}:${pid}:${mountPoint}`.slice(0, CLIENT_NAME_BYTES_MAX);

export async function connect(
  mount: MountOptions,
  clientName: string,
  components: Parameters<typeof TreeClient.connect>[0],
  signal?: AbortSignal,
): Promise<TreeClient> {
  logSwitches(components.logger);
  const given = { cacheBytes: mount.cacheBytes, threads: mount.blockThreads };
  adoptMemoryBudget({ roles: ['client', 'mount'], bytes: mount.memoryBytes, given }, components.logger);
  limitHeapGrowth('client');
  BLOCK_THREADS.configure(components.logger, mount.blockThreads);
  const { addresses, timeoutMs, followers, durable } = mount;
  const options = {
    addresses,
    clientName,
    timeoutMs,
    diskCache: cacheOf(mount),
    followers: followers === 'on',
    worksAhead: durable === 'fsync' && mount.at === undefined,
    mayWorkAhead: mount.at === undefined,
    outlastsSilentMounts: true,
    mapsCallers: true,
    without: switchedOff(mount),
    at: mount.at,
    directory: splitSource(mount.source).directory,
  };
  return await TreeClient.connect(components, options, signal);
}

export function cacheOf(options: MountOptions): ServedCache | undefined {
  const { addresses, key, cacheDirectory: directory, cacheDirectoryBytes: bytesMax } = options;
  return directory === undefined ? undefined : { addresses, key, directory, bytesMax };
}
