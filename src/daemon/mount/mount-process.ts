import type { KeptSettings } from '../../../mount/keeper/kept-mount.ts';
import { oneAtATime } from '../../../mount/machine-lock.ts';
import { MountError } from '../../../mount/mount-point.ts';
import { type ServedFileSystem, servedMounts } from '../../../mount/serving-process.ts';
import {
  overlappingMountPoint,
  type SharedMount,
  shareMount,
  unmountShared,
  untilSharedEnds,
} from '../../../mount/shared-mount.ts';
import { ownUid } from '../../../mount/user-folder.ts';
import { CLIENT_OPERATION_TIMEOUT_MS_DEFAULT } from '../../base/limits.ts';
import { metaConnector } from '../../io/grpc/connectors.ts';
import { systemRandom } from '../../io/os/system-random.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { unsentFolder } from '../../io/os/unsent-folder.ts';
import type { TreeClient } from '../../library/tree-client.ts';
import type { Logger } from '../../ports/logger.ts';
import { endDeadSessions, recordingSessions } from './dead-sessions.ts';
import type { KeeperLink } from './keeper-link.ts';
import { cacheOf, clientNameOf, connect, type MountOptions, servedFileSystem } from './mount-client.ts';
import { chooseDriver, type Driver } from './mount-driver.ts';
import { linkToMount, type MountLink } from './mount-link.ts';
import { conflictsWith } from './options/compare.ts';
import { holdOwn, type RunningMount, serveMount } from './serve-mount.ts';
import { Survival } from './survival.ts';
import { deliverUnsent } from './unsent-changes.ts';
import { untilStored } from './until-stored.ts';

/**
 * Mounts the cluster: as a new file system of this process, or as another mount of an existing one
 * (shared-mount.ts). `signal` ends the search for servers. Rejects with MountError, with
 * NoServersError, or with the error of the servers. Call leaveDeadMounts() first.
 */
export async function startMount(
  options: MountOptions,
  {
    logger,
    link,
    settings,
  }: { readonly logger: Logger; readonly link: KeeperLink | undefined; readonly settings: KeptSettings },
  signal?: AbortSignal,
): Promise<RunningMount> {
  const timers = new SystemTimers();
  const driver = await chooseDriver(options.driver);
  const { mountPoint, intentLog } = options;
  const isRoot = ownUid() === 0;
  checkDriver(driver, options);
  const survival = Survival.ofNewMount(link, settings, { driver, intentLog });
  const kept = survival.folder;
  const onSession = recordingSessions(logger, kept);
  const components = { timers, logger, onSession, intents: survival.components.memory?.intents };
  // Nothing is mounted if the cluster is unreachable.
  const client = await connect(options, clientNameOf(mountPoint, link?.pid), components, signal).catch(
    (error: unknown) => {
      survival.discard();
      throw error;
    },
  );
  const own = (shared?: ServedFileSystem, separateFrom?: string): Promise<RunningMount> =>
    serveMount(
      client,
      { driver, isRoot, separateFrom },
      { ...options, served: { shared, cache: cacheOf(options), kept } },
      { logger, timers, survival },
    );
  const close = (): Promise<void> => client.close().finally(() => survival.discard());
  try {
    await settleEarlierMounts(client, options, { timers, logger }, signal);
    const served = servedFileSystem(client, options);
    if (driver === 'fuse-native' || served === undefined) return await own();
    if (!isRoot) return await own(served, await overlappingMountPoint(served));
    return await oneAtATime(async () => {
      const shared = await shareMount(served, mountPoint, options, (first) => conflictsWith(first, options));
      if (shared === undefined) return await own(served, await overlappingMountPoint(served));
      const { directory, sharedWith } = shared;
      logger.info({ directory, sharedWith }, 'mounted; the file system is shared with another mount');
      await close();
      const mode = (await servedMounts()).find(({ device }) => device === shared.device)?.shared?.mode;
      return { ...runningShare(shared, timers, logger), mode };
    });
  } catch (error) {
    await close();
    throw error;
  }
}

/** Ends the sessions of this machine's dead mounts, and stores their unsent changes. */
async function settleEarlierMounts(
  client: TreeClient,
  options: MountOptions,
  { timers, logger }: { readonly timers: SystemTimers; readonly logger: Logger },
  signal: AbortSignal | undefined,
): Promise<void> {
  const clientName = clientNameOf(options.mountPoint);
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
}

/** Throws MountError if the driver cannot keep the promise of an option. */
function checkDriver(driver: Driver, { fuseblk, squash, hard }: MountOptions): void {
  if ((driver === 'fuse-native' || ownUid() !== 0) && fuseblk === 'on') {
    throw new MountError('failed', 'fuseblk=on needs root and the driver devfuse');
  }
  // That driver does not pass on signals, so nothing would end a wait.
  if (driver === 'fuse-native' && hard) throw new MountError('failed', 'hard needs the driver devfuse');
  if (driver === 'fuse-native' && squash !== undefined) {
    throw new MountError('failed', `${squash.users}_squash needs the driver devfuse`);
  }
}

/** A mount that another process serves. The metrics are there, too. */
function runningShare(shared: SharedMount, timers: SystemTimers, logger: Logger): Omit<RunningMount, 'mode'> {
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
