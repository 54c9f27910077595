import { hostname } from 'node:os';
import path from 'node:path';
import { ControlServer, type Conversation, type StoreReport } from '../../../mount/control-socket.ts';
import { type DevfuseComponents, DevfuseFrontEnd } from '../../../mount/devfuse/front-end.ts';
import type { FrontEnd, FuseblkChoice, MountFlags } from '../../../mount/front-end.ts';
import { FuseNativeFrontEnd } from '../../../mount/fuse-native/front-end.ts';
import { holdMountPoint } from '../../../mount/guard/mount-on.ts';
import { inspection } from '../../../mount/inspection.ts';
import { oneAtATime } from '../../../mount/machine-lock.ts';
import { findMount, type MountEntry, MountError } from '../../../mount/mount-point.ts';
import { Profiler } from '../../../mount/profile/profiler.ts';
import type { ServedCache, ServedFileSystem, ServedRecord } from '../../../mount/serving-process.ts';
import {
  overlappingMountPoint,
  type SharedMount,
  shareMount,
  unmountShared,
  untilSharedEnds,
} from '../../../mount/shared-mount.ts';
import { splitSource } from '../../../mount/source.ts';
import { ownUid } from '../../../mount/user-folder.ts';
import { deferred } from '../../base/async.ts';
import { CLIENT_OPERATION_TIMEOUT_MS_DEFAULT } from '../../base/limits.ts';
import { type MechanismSwitches, switchedOff } from '../../client/meta/mechanisms.ts';
import type { MetaClientComponents } from '../../client/meta/options.ts';
import { type Squash, squashText } from '../../client/vfs/squash/identity.ts';
import { CLIENT_NAME_BYTES_MAX } from '../../core/rules/limits.ts';
import { metaConnector } from '../../io/grpc/connectors.ts';
import { systemRandom } from '../../io/os/system-random.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { unsentFolder } from '../../io/os/unsent-folder.ts';
import { BLOCK_THREADS } from '../../io/threads/thread-pool.ts';
import { openEventLoopReader } from '../../io/unstable/event-loop-reader.ts';
import { limitHeapGrowth } from '../../io/unstable/heap-growth.ts';
import { logSwitches } from '../../io/unstable/switches.ts';
import { TreeClient } from '../../library/tree-client.ts';
import type { Logger } from '../../ports/logger.ts';
import type { MetricsSource } from '../../ports/metrics.ts';
import type { DriverChoice } from '../../text/values.ts';
import { DataKeeper } from './data-keeper.ts';
import { endDeadSessions, recordingSessions } from './dead-sessions.ts';
import { describer, problemOf } from './mount-description.ts';
import { chooseDriver, type Driver } from './mount-driver.ts';
import { fileSystemOf, squashing } from './mount-file-system.ts';
import { limitsOfMount, type MountOutcome } from './mount-limits.ts';
import { linkToMount, type MountLink } from './mount-link.ts';
import { mountMetrics } from './mount-metrics.ts';
import { raisePriority } from './mount-priority.ts';
import { MountedDirectories } from './mounted-directories.ts';
import { answerCommand, stopMount } from './stop-mount.ts';
import { deliverUnsent, localKeeping } from './unsent-changes.ts';
import { untilStored } from './until-stored.ts';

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
}

export interface RunningMount extends MetricsSource {
  readonly driver: Driver;
  /** See limitsOfMount(). */
  readonly limits: readonly string[];
  /** Another mount point of the same file system, if another process serves both. */
  readonly sharedWith: string | undefined;
  /** Resolves once the directory is unmounted, by any program, or a command has given it up. */
  readonly unmounted: Promise<void>;
  /**
   * See stopMount(). It calls `servesOthers` if the process must stay for other mounts of the file
   * system. With `holds`, a placeholder stays on the directory.
   */
  stop(servesOthers?: () => void, holds?: boolean): Promise<StoreReport>;
}

/**
 * Mounts the cluster: as a new file system of this process, or as another mount of an existing one
 * (shared-mount.ts). `signal` ends the search for servers. Rejects with MountError, with
 * NoServersError, or with the error of the servers.
 */
export async function startMount(
  options: MountOptions,
  logger: Logger,
  signal?: AbortSignal,
): Promise<RunningMount> {
  const timers = new SystemTimers();
  const clientName = clientNameOf(options.mountPoint);
  const chosen = await chooseDriver(options.driver);
  const { driver } = chosen;
  const isRoot = ownUid() === 0;
  checkDriver(driver, options);
  // Nothing is mounted if the cluster is unreachable.
  const client = await connect(
    options,
    clientName,
    { timers, logger, onSession: recordingSessions(logger) },
    signal,
  );
  const { mountPoint, shareCache } = options;
  const own = (shared?: ServedFileSystem, separateFrom?: string): Promise<RunningMount> =>
    serveMount(
      client,
      { ...chosen, isRoot, separateFrom },
      { ...options, served: { shared, cache: cacheOf(options) } },
      { logger, timers },
    );
  try {
    await endDeadSessions(
      { connector: metaConnector(), timers, random: systemRandom, logger },
      {
        addresses: options.addresses,
        clientName,
        own: client.meta.ticket,
        followers: options.followers === 'on',
      },
      signal,
    );
    if (options.readOnly !== true) {
      // The replay waits until the delegations of the earlier mount have ended.
      const timeoutMs = Math.max(options.timeoutMs, CLIENT_OPERATION_TIMEOUT_MS_DEFAULT);
      const courier = (): Promise<TreeClient> =>
        connect({ ...options, timeoutMs, durable: 'fsync' }, clientName, { timers, logger }, signal);
      await deliverUnsent({ mount: client, connect: courier, logger, signal }, unsentFolder());
    }
    // Another mount may have the rights of another client.
    const mayShare = shareCache && client.rights === undefined;
    if (driver === 'fuse-native' || !mayShare) return await own();
    const served = servedFileSystem(client, options);
    if (!isRoot) return await own(served, await overlappingMountPoint(served));
    return await oneAtATime(async () => {
      const shared = await shareMount(served, mountPoint, options);
      if (shared === undefined) return await own(served, await overlappingMountPoint(served));
      const { directory, sharedWith } = shared;
      logger.info({ directory, sharedWith }, 'mounted; the file system is shared with another mount');
      await client.close();
      return runningShare(shared, timers, logger);
    });
  } catch (error) {
    await client.close();
    throw error;
  }
}

/** Throws MountError if the driver cannot keep the promise of an option. */
function checkDriver(driver: Driver, { fuseblk, squash }: MountOptions): void {
  if ((driver === 'fuse-native' || ownUid() !== 0) && fuseblk === 'on') {
    throw new MountError('failed', 'fuseblk=on needs root and the driver devfuse');
  }
  if (driver === 'fuse-native' && squash !== undefined) {
    throw new MountError('failed', `${squash.users}_squash needs the driver devfuse`);
  }
}

function servedFileSystem({ clusterId, steps }: TreeClient, options: MountOptions): ServedFileSystem {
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

const clientNameOf = (mountPoint: string): string =>
  `${hostname()}:${process.pid}:${mountPoint}`.slice(0, CLIENT_NAME_BYTES_MAX);

/** A mount that this process serves. */
async function serveMount(
  client: TreeClient,
  outcome: Omit<MountOutcome, 'allowOther'>,
  options: MountOptions & { readonly served: ServedRecord },
  { logger, timers }: { readonly logger: Logger; readonly timers: SystemTimers },
): Promise<RunningMount> {
  const { meta, blocks, files: vfs } = client;
  const { driver } = outcome;
  const readOnly = options.readOnly === true || client.rights?.readOnly === true;
  const profiler = new Profiler(timers);
  const describe = describer(client, driver, options);
  let mounted: MountEntry | undefined;
  // fuse-native does not tell who calls, so it cannot guard the past.
  const fileSystem =
    driver === 'devfuse' ? fileSystemOf(client, options, { timers, logger }, () => mounted?.device) : vfs;
  const hasLeader = (): boolean => problemOf(client) === undefined;
  const components = {
    fileSystem: squashing(fileSystem, options.squash),
    logger,
    timers,
    profiler,
    hasLeader,
    pollDevice: openEventLoopReader,
  };
  const frontEnd = makeFrontEnd(driver, components, { ...options, readOnly });
  const directories = options.at === undefined ? new MountedDirectories(client) : undefined;
  await directories?.tell();
  await frontEnd.start();
  mounted = await findMount(frontEnd.directory);
  if (mounted !== undefined) void directories?.follow(mounted.device, frontEnd.unmounted, components);
  raisePriority(logger);
  const { mountPoint } = options;
  const limits = limitsOfMount(options, { ...outcome, allowOther: frontEnd.allowOther });
  if (limits.length > 0) logger.warn({ limits }, 'the mount has limits');
  return {
    driver,
    limits,
    sharedWith: undefined,
    ...(await stopping(client, { frontEnd, mounted }, () => inspection(profiler, describe), {
      logger,
      timers,
    })),
    metrics: async () =>
      mountMetrics({ mountPoint, driver, vfs: vfs.stats(), meta: meta.stats(), blocks: blocks.stats() }),
    async health() {
      const detail = problemOf(client);
      return detail === undefined ? { status: 'ok', detail: '' } : { status: 'degraded', detail };
    },
  };
}

/** How a mount of this process ends. Commands learn the fate of its data on the control socket. */
async function stopping(
  client: TreeClient,
  { frontEnd, mounted }: { readonly frontEnd: FrontEnd; readonly mounted: MountEntry | undefined },
  converse: () => Conversation,
  { logger, timers }: { readonly logger: Logger; readonly timers: SystemTimers },
): Promise<Pick<RunningMount, 'unmounted' | 'stop'>> {
  const keeper = new DataKeeper(
    client.files,
    localKeeping(client, clientNameOf(frontEnd.directory), logger),
    timers,
  );
  const ask = keeper.ask.bind(keeper);
  const stopped = deferred();
  const answering = { frontEnd, keeper, stopped: stopped.promise, timers };
  const control = new ControlServer(timers, (request) => answerCommand(answering, request), converse);
  try {
    if (mounted !== undefined) await control.listen(mounted);
  } catch (error) {
    logger.warn({ err: error }, 'there is no control socket: ringfs umount waits only for closed files');
  }
  void frontEnd.unmounted.then(() => {
    control.withdraw();
    keeper.unmounted();
  });
  const store = (leave?: () => boolean): Promise<StoreReport> =>
    untilStored({ ask, leave, wake: keeper.givenUp, timers, logger });
  const close = (): Promise<void> => client.close();
  return {
    unmounted: Promise.race([frontEnd.unmounted, keeper.givenUp]),
    async stop(servesOthers, holds = false) {
      const hold = (): Promise<void> => holdOwn(frontEnd.directory, mounted?.device, logger);
      const parts = { frontEnd, store, keeper, close, timers, logger, ...(holds && { hold }) };
      const report = await stopMount({ ...parts, ...(servesOthers && { servesOthers }) });
      stopped.resolve();
      await control.close(report);
      return report;
    },
  };
}

/** Leaves a placeholder, unless the directory no longer shows this device. Never rejects. */
async function holdOwn(directory: string, device: string | undefined, logger: Logger): Promise<void> {
  if (device === undefined || (await findMount(directory))?.device !== device) return;
  await holdMountPoint(directory, logger).catch((error: unknown) => {
    logger.error({ err: error, directory }, 'no placeholder can be left: the directory becomes a local one');
  });
}

/** A mount that another process serves. The metrics are there, too. */
function runningShare(shared: SharedMount, timers: SystemTimers, logger: Logger): RunningMount {
  return {
    driver: 'devfuse',
    limits: [],
    sharedWith: shared.sharedWith,
    unmounted: untilSharedEnds(shared, timers),
    async stop(_servesOthers, holds = false) {
      const link = await linkToMount(shared.directory);
      // The data belongs to the other process, so this one can only stop waiting for it.
      const ask: MountLink['ask'] = async (request) =>
        request === 'store'
          ? await link.ask(request)
          : { state: 'pending', reason: 'the wait was interrupted' };
      const report = await untilStored({ ask, timers, logger });
      link.close();
      if (holds) await holdOwn(shared.directory, shared.device, logger);
      await unmountShared(shared);
      return report;
    },
    metrics: async () => [],
    health: async () => ({ status: 'ok', detail: '' }),
  };
}

async function connect(
  mount: MountOptions,
  clientName: string,
  components: Pick<MetaClientComponents, 'timers' | 'logger' | 'onSession'>,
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

function cacheOf({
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

function makeFrontEnd(
  driver: Driver,
  components: DevfuseComponents,
  options: MountOptions & { readonly served: ServedRecord },
): FrontEnd {
  const { mountPoint: directory, allowOther, readOnly = false, served, fuseblk, source: fsName } = options;
  const { noSuid = false, noDev = false, noExec = false } = options;
  const flags: MountFlags = { readOnly, noSuid, noDev, noExec };
  if (driver === 'devfuse') {
    return new DevfuseFrontEnd(components, {
      directory,
      allowOther,
      fsName,
      fuseblk,
      remoteLocks: options.locks === 'cluster',
      served,
      ...flags,
    });
  }
  return new FuseNativeFrontEnd(components, {
    directory,
    allowOther: allowOther && ownUid() === 0,
    ...flags,
  });
}
