import { constants, getPriority, setPriority } from 'node:os';
import type { Part } from '../../../mount/bind-part.ts';
import {
  ControlServer,
  type Conversation,
  type Place,
  type StoreReport,
} from '../../../mount/control-socket.ts';
import {
  type DevfuseComponents,
  DevfuseFrontEnd,
  type KernelConnection,
} from '../../../mount/devfuse/front-end.ts';
import type { FrontEnd, MountFlags, WriteMode } from '../../../mount/front-end.ts';
import { FuseNativeFrontEnd } from '../../../mount/fuse-native/front-end.ts';
import { holdMountPoint } from '../../../mount/guard/mount-on.ts';
import { inspection } from '../../../mount/inspection.ts';
import { findMount, readMounts, sparesAccessTimes } from '../../../mount/mount-point.ts';
import { Profiler } from '../../../mount/profile/profiler.ts';
import type { ServedRecord } from '../../../mount/serving-process.ts';
import { ownUid } from '../../../mount/user-folder.ts';
import { deferred } from '../../base/async.ts';
import { unless } from '../../base/errno.ts';
import { type Ino, ROOT_INO } from '../../base/ids.ts';
import { stepsTo } from '../../client/files/subdirectory.ts';
import type { Squash } from '../../client/vfs/squash/identity.ts';
import { chargedDirectory } from '../../core/namespace/usage/charge.ts';
import { memoryBudget } from '../../io/os/memory-budget.ts';
import type { SystemTimers } from '../../io/os/system-timers.ts';
import { openEventLoopReader } from '../../io/unstable/event-loop-reader.ts';
import type { TreeClient } from '../../library/tree-client.ts';
import type { Logger } from '../../ports/logger.ts';
import type { MetricsSource } from '../../ports/metrics.ts';
import { DataKeeper } from './data-keeper.ts';
import { followRights, squashOfKey } from './key-binding.ts';
import { keyRenewal } from './key-renewal.ts';
import { clientNameOf, type MountOptions } from './mount-client.ts';
import { describer, problemOf } from './mount-description.ts';
import type { Driver } from './mount-driver.ts';
import { fileSystemOf, squashing } from './mount-file-system.ts';
import { limitsOfMount } from './mount-limits.ts';
import type { MountLink } from './mount-link.ts';
import { mountMetrics } from './mount-metrics.ts';
import { MountedDirectories } from './mounted-directories.ts';
import { isHard } from './options/parse.ts';
import { answerCommand, stopMount } from './stop-mount.ts';
import type { Survival } from './survival.ts';
import { localKeeping } from './unsent-changes.ts';
import { untilStored } from './until-stored.ts';
import { settleWriteMode } from './write-mode.ts';

export interface RunningMount extends MetricsSource {
  readonly driver: Driver;
  /** Undefined if a process of an earlier release serves the file system. */
  readonly mode: WriteMode | undefined;
  /** What its key makes of its users. Undefined for a key with root's rights. */
  readonly keySquash: Squash | undefined;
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

type Components = { readonly logger: Logger; readonly timers: SystemTimers };
type ServedOptions = MountOptions & { readonly served: ServedRecord; readonly part?: Part | undefined };

/** A mount that this process serves. */
export async function serveMount(
  client: TreeClient,
  driver: Driver,
  options: ServedOptions,
  { logger, timers, survival }: Components & { readonly survival: Survival },
): Promise<RunningMount> {
  const { meta, blocks, files: vfs } = client;
  const readOnly = options.readOnly === true || client.rights?.readOnly === true;
  const profiler = new Profiler(timers);
  const hard = isHard({ ...options, driver });
  let mounted: Place | undefined;
  const intents = survival.components.memory?.intents;
  // fuse-native does not tell who calls, so it cannot guard the past.
  const fileSystem =
    driver === 'devfuse'
      ? fileSystemOf(client, options, { timers, logger, intents }, () => mounted?.device)
      : vfs;
  const hasLeader = (): boolean => problemOf(client) === undefined;
  const components = {
    fileSystem: squashing(fileSystem, client, options.squash),
    logger,
    timers,
    profiler,
    hasLeader,
    exitLimit: hard
      ? { timeoutMs: options.timeoutMs, stored: () => vfs.stats().writeBack.blocksPut }
      : undefined,
    pollDevice: openEventLoopReader,
    ...survival.components,
  };
  const { inherited } = survival;
  let frontEnd = makeFrontEnd(driver, components, { ...options, readOnly, inherited });
  const directories =
    options.at === undefined ? new MountedDirectories(client, options.part?.ino) : undefined;
  if (inherited === undefined) {
    await directories?.tell();
    await frontEnd.start();
    mounted = await findMount(frontEnd.directory);
  } else if (await survival.unlessEnded(() => frontEnd.start())) {
    mounted = { device: inherited.deviceNumber, ownerUid: ownUid() };
  } else frontEnd = endedFrontEnd(inherited);
  const mode = await settleWriteMode(client, { ...options, driver }, frontEnd, mounted?.device);
  logger.info({ mode: mode.name, reason: mode.reason }, 'the mode of the mount');
  const describe = describer(client, driver, { ...options, hard, mode }, survival);
  // Only programs wait without a limit. The start and the end of the mount keep theirs.
  client.patience.set(hard);
  void frontEnd.unmounted.then(() => client.patience.set(false));
  if (mounted !== undefined) void directories?.follow(mounted.device, frontEnd.unmounted, components);
  client.notesReads = () => !((mounted && sparesAccessTimes(mounted.device)) ?? options.noAtime);
  followRights(
    client,
    keyRenewal(() => meta.servers.addresses, { timers, logger }),
  );
  raisePriority(logger);
  const { mountPoint } = options;
  const converse = (): Conversation => inspection(profiler, describe, (path) => hasUnstored(client, path));
  const { unmounted, stop, ask } = await stopping(client, { frontEnd, mounted }, converse, components);
  await survival.begin(client, ask, frontEnd, { options, logger });
  const takeoverLimit = options.intentLog ? await survival.limit() : undefined;
  const outcome = { driver, isRoot: ownUid() === 0, takeoverLimit, allowOther: frontEnd.allowOther };
  const limits = limitsOfMount(options, outcome);
  if (limits.length > 0) logger.warn({ limits }, 'the mount has limits');
  const { problem } = memoryBudget();
  if (problem !== undefined) limits.push(problem);
  return {
    driver,
    mode,
    keySquash: squashOfKey(client.presentRights),
    limits,
    sharedWith: undefined,
    unmounted,
    async stop(servesOthers, holds) {
      const report = await stop(servesOthers, holds);
      await survival.end(report);
      return report;
    },
    metrics: async () =>
      mountMetrics({
        mountPoint,
        driver,
        ...survival.counts,
        survives: (await survival.limit()) === undefined,
        bindMounts: (await readMounts()).filter(
          (each) => each.device === mounted?.device && each.mountPoint !== frontEnd.directory,
        ).length,
        vfs: vfs.stats(),
        meta: meta.stats(),
        blocks: blocks.stats(),
      }),
    async health() {
      const detail = problemOf(client);
      return detail === undefined ? { status: 'ok', detail: '' } : { status: 'degraded', detail };
    },
  };
}

/** How a mount of this process ends. Commands learn the fate of its data on the control socket. */
async function stopping(
  client: TreeClient,
  { frontEnd, mounted }: { readonly frontEnd: FrontEnd; readonly mounted: Place | undefined },
  converse: () => Conversation,
  { logger, timers }: Components,
): Promise<Pick<RunningMount, 'unmounted' | 'stop'> & Pick<MountLink, 'ask'>> {
  const keeper = new DataKeeper(
    client.files,
    localKeeping(client, clientNameOf(frontEnd.directory), logger),
    timers,
  );
  const ask = keeper.ask.bind(keeper);
  const stopped = deferred();
  const answering = { frontEnd, keeper, stopped: stopped.promise, timers };
  const answer: MountLink['ask'] = (request) => answerCommand(answering, request);
  const control = new ControlServer(timers, answer, converse);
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
    ask: answer,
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
export async function holdOwn(directory: string, device: string | undefined, logger: Logger): Promise<void> {
  if (device === undefined || (await findMount(directory))?.device !== device) return;
  await holdMountPoint(directory, logger).catch((error: unknown) => {
    logger.error({ err: error, directory }, 'no placeholder can be left: the directory becomes a local one');
  });
}

/** For a file system that was unmounted during the takeover. Its data must still be stored. */
function endedFrontEnd({ directory, allowOther }: KernelConnection): FrontEnd {
  const done = (): Promise<void> => Promise.resolve();
  return {
    directory,
    allowOther,
    start: done,
    stop: done,
    unmounted: done(),
    mountPoints: async () => [],
    hasEnded: async () => true,
  };
}

function makeFrontEnd(
  driver: Driver,
  components: DevfuseComponents,
  options: ServedOptions & { readonly inherited: KernelConnection | undefined },
): FrontEnd {
  const { mountPoint: directory, allowOther, readOnly, served, fuseblk, source: fsName } = options;
  const { noSuid, noDev, noExec, noAtime } = options;
  const flags: MountFlags = { readOnly, noSuid, noDev, noExec, noAtime };
  if (driver === 'devfuse') {
    return new DevfuseFrontEnd(components, {
      inboxBytes: memoryBudget().shares.inboxBytes,
      directory,
      allowOther,
      fsName,
      fuseblk,
      remoteLocks: options.locks === 'cluster',
      served,
      part: options.part,
      ...(options.inherited && { inherited: options.inherited }),
      ...flags,
    });
  }
  return new FuseNativeFrontEnd(components, {
    directory,
    allowOther: allowOther && ownUid() === 0,
    served: { shared: served.shared },
    ...flags,
  });
}

/**
 * Lets the thread that answers the kernel run before other work, because programs wait for it with
 * each call. A priority that the user has chosen with nice(1) stays.
 */
function raisePriority(logger: Logger): void {
  if (getPriority() !== constants.priority.PRIORITY_NORMAL) return;
  try {
    setPriority(constants.priority.PRIORITY_HIGH);
  } catch (error) {
    logger.debug({ err: error }, 'the mount keeps the normal priority; raising it needs CAP_SYS_NICE');
  }
}

/**
 * Whether a directory of the mount may have changes that the servers lack. As for quotas, a file
 * belongs to one directory. Needs the servers only if some change is pending. Throws FsError.
 */
async function hasUnstored({ meta, files, steps }: TreeClient, path: string): Promise<boolean> {
  const directories = new Set([...files.dirtyFiles, ...meta.pendingInodes].map(chargedDirectory));
  // A removed file has no directory. Its removal has changed the one that it had.
  directories.delete(0);
  if (directories.size === 0) return false;
  const root = steps.at(-1)?.ino ?? meta.root;
  const wanted = (await stepsTo({ meta, root }, path)).at(-1)?.ino ?? root;
  // The loop also visits the parents that it adds.
  for (const ino of directories) {
    if (ino === wanted) return true;
    if (ino === root || ino === ROOT_INO) continue;
    const attr = await meta.getattr(ino as Ino).catch(unless('ENOENT', 'ESTALE'));
    if (attr !== undefined && attr.parent !== 0) directories.add(attr.parent);
  }
  return false;
}
