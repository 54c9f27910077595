import { OutOfReach } from '../../../mount/bind-part.ts';
import type { KeptSettings } from '../../../mount/keeper/kept-mount.ts';
import { oneAtATime } from '../../../mount/machine-lock.ts';
import { MountError } from '../../../mount/mount-point.ts';
import { servedMounts } from '../../../mount/serving-process.ts';
import { type SharedMount, shareMount, unmountShared, untilSharedEnds } from '../../../mount/shared-mount.ts';
import { splitSource } from '../../../mount/source.ts';
import { ownUid } from '../../../mount/user-folder.ts';
import { CLIENT_OPERATION_TIMEOUT_MS_DEFAULT } from '../../base/limits.ts';
import { pathOfSteps, stepsTo } from '../../client/files/subdirectory.ts';
import { metaConnector } from '../../io/grpc/connectors.ts';
import { systemRandom } from '../../io/os/system-random.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { unsentFolder } from '../../io/os/unsent-folder.ts';
import type { TreeClient } from '../../library/tree-client.ts';
import type { Logger } from '../../ports/logger.ts';
import { endDeadSessions, recordingSessions } from './dead-sessions.ts';
import type { KeeperLink } from './keeper-link.ts';
import { checkMountOfKey, squashOfKey } from './key-binding.ts';
import { cacheOf, clientNameOf, connect, type MountOptions, servedFileSystem } from './mount-client.ts';
import { chooseDriver, type Driver } from './mount-driver.ts';
import { linkToMount, type MountLink } from './mount-link.ts';
import { conflictsWith } from './options/compare.ts';
import { holdOwn, type RunningMount, serveMount } from './serve-mount.ts';
import { Survival } from './survival.ts';
import { deliverUnsent } from './unsent-changes.ts';
import { untilStored } from './until-stored.ts';

interface StartComponents {
  readonly logger: Logger;
  readonly link: KeeperLink | undefined;
  readonly settings: KeptSettings;
}

/**
 * Mounts the cluster: as a new file system of this process, or as another mount of an existing one
 * (shared-mount.ts). `signal` ends the search for servers. Rejects with MountError, with
 * NoServersError, or with the error of the servers. Call leaveDeadMounts() first.
 */
export async function startMount(
  options: MountOptions,
  components: StartComponents,
  signal?: AbortSignal,
): Promise<RunningMount> {
  const { servers, directory } = splitSource(options.source);
  if (ownUid() === 0 && options.shareCache && options.driver !== 'fuse-native' && directory !== '/') {
    // The root of a file system cannot change. So root serves the whole tree, and binds the
    // directory. A later mount of any other directory can then share the file system.
    try {
      return await mountDirectory({ ...options, source: servers }, directory, components, signal);
    } catch (error) {
      if (!(error instanceof OutOfReach)) throw error;
      components.logger.info({ err: error }, 'the file system will have only the mounted directory');
    }
  }
  return await mountDirectory(options, '/', components, signal);
}

/** The mount point shows the directory `shown` of the source. */
async function mountDirectory(
  options: MountOptions,
  shown: string,
  { logger, link, settings }: StartComponents,
  signal: AbortSignal | undefined,
): Promise<RunningMount> {
  const timers = new SystemTimers();
  const driver = await chooseDriver(options.driver);
  const { mountPoint, intentLog } = options;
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
  const close = (): Promise<void> => client.close().finally(() => survival.discard());
  try {
    const below = await stepsTo({ meta: client.meta }, shown);
    await checkMountOfKey(client, options, driver, [...client.steps, ...below]);
    const part = below.length === 0 ? undefined : { path: pathOfSteps(below), ino: below.at(-1)?.ino };
    const served = { shared: servedFileSystem(client, options), cache: cacheOf(options), kept };
    const own = (): Promise<RunningMount> =>
      serveMount(client, driver, { ...options, served, part }, { logger, timers, survival });
    await settleEarlierMounts(client, options, { timers, logger }, signal);
    const wanted = servedFileSystem(client, options, [...client.steps, ...below]);
    if (wanted === undefined) return await own();
    const flags = { ...options, readOnly: options.readOnly || client.rights?.readOnly === true };
    return await oneAtATime(async () => {
      const shared = await shareMount(wanted, mountPoint, flags, (first) => conflictsWith(first, options));
      if (shared === undefined) return await own();
      const { directory, sharedWith } = shared;
      logger.info({ directory, sharedWith }, 'mounted; the file system is shared with another mount');
      await close();
      const mode = (await servedMounts()).find(({ device }) => device === shared.device)?.shared?.mode;
      return { ...runningShare(shared, timers, logger), mode, keySquash: squashOfKey(client.rights) };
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
function runningShare(
  shared: SharedMount,
  timers: SystemTimers,
  logger: Logger,
): Omit<RunningMount, 'mode' | 'keySquash'> {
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
