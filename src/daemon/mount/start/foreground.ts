/** The process that serves a mount: a worker of a keeper, or the command itself. */
import { accessSync, constants, existsSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { checkMountable, mountPlaceholder } from '../../../../mount/guard/mount-on.ts';
import { readKept } from '../../../../mount/keeper/kept-mount.ts';
import { type Assignment, DAMAGED_STATUS } from '../../../../mount/keeper/messages.ts';
import { findDeadMount, resolveMount } from '../../../../mount/mount-point.ts';
import { administratorName, useKeys } from '../../../admin/discovery/keys.ts';
import { contactAdvice } from '../../../admin/no-servers.ts';
import { FsError } from '../../../base/errno.ts';
import { createLogger } from '../../../io/log/pino-logger.ts';
import { ifReadable } from '../../../io/os/if-readable.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import { NoServersError } from '../../../library/tree-client.ts';
import type { Logger } from '../../../ports/logger.ts';
import { TakeoverError } from '../../../ports/shared-memory.ts';
import { CliError } from '../../../text/cli-error.ts';
import { abortedAfter, stopSignal } from '../../../text/until-signal.ts';
import { reportToParent } from '../../local-cluster/ringfs-child.ts';
import { listenForMetrics, listenOnceFree } from '../../metrics-listener.ts';
import { leaveAbandoned, leaveDeadMounts } from '../dead-mounts.ts';
import type { KeeperLink } from '../keeper-link.ts';
import { bindingText } from '../key-binding.ts';
import type { MountOptions } from '../mount-client.ts';
import { notStored } from '../mount-link.ts';
import { startMount } from '../mount-process.ts';
import { directoriesOf, futureDirectories, leaveOwnMount, problemOfPaths } from '../own-mount.ts';
import type { RunningMount } from '../serve-mount.ts';
import { checkTakeover, takeOver } from '../take-over.ts';
import { type MountSettings, optionsOf, printReady, withEnvironment } from './settings.ts';

/** Reason of the end of a process whose mount point is served by another one. */
const SHARED = 'shared';
/** Between two attempts, and between two looks at the mount table. */
const PAUSE_MS = 500;

export interface Foreground {
  readonly link: KeeperLink | undefined;
  readonly json?: boolean | undefined;
}

/** Mounts, and serves until the end. Throws CliError. */
export async function runForeground(wanted: MountSettings, foreground: Foreground): Promise<void> {
  const { link } = foreground;
  const settings = withEnvironment(wanted, leaveOwnMount(futureDirectories(wanted.mountPoint)));
  const options = optionsOf(settings);
  const stopped = stopSignal();
  const letGo = link?.letGo ?? new Promise<void>((resolve) => process.once('disconnect', resolve));
  const logger = loggerOf(settings);
  useKeys(options.key, 'admin', administratorName())?.watch(new SystemTimers(), logger);
  const metrics = await listenForMetrics(options.metricsListen, logger);
  try {
    const warnings = await leaveDeadMounts(logger);
    const orphaned = link === undefined ? [] : [link.gone.then(() => 'the end of its keeper')];
    const once = (signal: AbortSignal): Promise<RunningMount> =>
      startMount(options, { logger, link, settings }, signal);
    const start: typeof once = (signal) =>
      options.background ? startInBackground(options, once, logger, signal) : once(signal);
    const mounted = await mountOrExplain(settings.mountPoint, start, Promise.race([stopped, ...orphaned]));
    metrics?.serve(mounted);
    announce(mounted, settings, foreground, warnings);
    // If another process serves this mount point, this one stays only for a supervisor or for its
    // metrics.
    const unneeded =
      mounted.sharedWith === undefined ? [] : [...orphaned, ...(metrics === undefined ? [letGo] : [])];
    await untilEnd(
      mounted,
      settings,
      Promise.race([stopped, ...unneeded.map((end) => end.then(() => SHARED))]),
      logger,
    );
  } finally {
    metrics?.close();
  }
}

/** The work of a worker that follows another one. Throws CliError. */
export async function runAssigned(
  link: KeeperLink,
  assignment: Exclude<Assignment, { role: 'first' }>,
  json?: boolean,
): Promise<void> {
  const { folder } = assignment;
  const settings = assignment.settings as MountSettings;
  const kept = readKept(folder);
  const directories = await directoriesOf(kept);
  // A log that cannot be opened is no reason to give a mount up.
  const log = problemOfPaths([settings.log], directories) === undefined ? settings.log : undefined;
  const logger =
    assignment.role === 'candidate'
      ? loggerOf(settings)
      : (ifReadable(() => loggerOf({ ...settings, log })) ?? loggerOf({ ...settings, log: undefined }));
  if (assignment.role === 'leaver') {
    return await link.send({ type: 'ending', report: leaveAbandoned(folder, assignment.reason, logger) });
  }
  const options = optionsOf(settings);
  const explain = (error: unknown): never => {
    logger.error({ err: error }, 'this worker cannot take the mount over');
    if (error instanceof CliError) throw error;
    throw new CliError(
      (error as Error).message,
      undefined,
      error instanceof TakeoverError ? DAMAGED_STATUS : 1,
    );
  };
  try {
    refuseOwnPaths([options.key], directories);
    useKeys(options.key, 'admin', administratorName())?.watch(new SystemTimers(), logger);
  } catch (error) {
    explain(error);
  }
  if (assignment.role === 'candidate') {
    const old = kept?.state.settings as MountSettings | undefined;
    if (old?.metricsListen !== settings.metricsListen) {
      (await listenForMetrics(settings.metricsListen, logger))?.close();
    }
    if (old?.cacheDirectory !== settings.cacheDirectory) checkCacheDirectory(settings);
    // Each step of the check has a time limit of its own.
    await link.reportProgress(checkTakeover(folder, options, logger), () => performance.now()).catch(explain);
    await link.send({ type: 'checked', folder, settings });
  }
  const succession = await link.go;
  if (succession === undefined) throw new CliError('the keeper has ended');
  const stopped = stopSignal();
  const mounted = await takeOver(folder, options, { link, logger, succession }).catch(explain);
  if (settings.metricsListen !== undefined) void listenOnceFree(settings.metricsListen, mounted, logger);
  announce(mounted, settings, { link, json });
  await untilEnd(mounted, settings, stopped, logger);
}

/** Throws CliError. */
export function refuseOwnPaths(files: readonly (string | undefined)[], directories: readonly string[]): void {
  const problem = problemOfPaths(files, directories);
  if (problem !== undefined) throw new CliError(problem, 'use a local disk');
}

/** A broken cache fails no call, so it would replace a working one in silence. Throws CliError. */
function checkCacheDirectory({ cacheDirectory }: MountSettings): void {
  if (cacheDirectory === undefined) return;
  try {
    makeFolder(cacheDirectory);
    accessSync(cacheDirectory, constants.W_OK | constants.X_OK);
  } catch (error) {
    throw new CliError(`cache-dir cannot be used: ${(error as Error).message}`);
  }
}

/** With `recursive`, Node.js loops for ever where mkdir(2) gives ENOENT, as in /proc. */
function makeFolder(folder: string): void {
  if (existsSync(folder)) return;
  makeFolder(path.dirname(folder));
  mkdirSync(folder, { mode: 0o700 });
}

function announce(
  { driver, mode, limits, sharedWith, keySquash }: RunningMount,
  settings: MountSettings,
  { link, json }: Foreground,
  warnings: readonly string[] = [],
): void {
  const assignment = link?.assignment ?? { role: 'first', prints: process.send === undefined };
  if (assignment.role !== 'first') return;
  const ready = {
    driver,
    mode,
    ...(keySquash && { access: bindingText(keySquash) }),
    ...(warnings.length > 0 && { warnings }),
    ...(limits.length > 0 && { limits }),
    ...(sharedWith === undefined ? {} : { sharedWith }),
  };
  // In the background, the parent process prints this line.
  if (assignment.prints) printReady(settings, { ...ready, log: settings.log }, json);
  reportToParent({ ready });
}

async function untilEnd(
  mounted: RunningMount,
  settings: MountSettings,
  stopped: Promise<string>,
  logger: Logger,
): Promise<void> {
  const options = optionsOf(settings);
  const reason = await Promise.race([stopped, mounted.unmounted.then(() => 'unmounted')]);
  if (reason === SHARED) return;
  logger.info({ reason }, 'stopping');
  const holds = options.hold && (reason === 'SIGTERM' || reason === 'SIGHUP');
  const report = await mounted.stop(() => reportToParent({ released: true }), holds);
  if (report.state !== 'stored') throw notStored(report, options.mountPoint);
  if (reason === 'unmounted' && (await findDeadMount(options.mountPoint)) !== undefined) {
    throw new CliError(`${options.mountPoint} is no longer served`, 'mount it again, or unmount it');
  }
}

function loggerOf(settings: MountSettings): Logger {
  const { log: file, logLevel, logFormat, mountPoint } = optionsOf(settings);
  try {
    return createLogger({
      level: logLevel,
      format: logFormat,
      base: { mount: mountPoint, pid: process.pid },
      file,
    });
  } catch (error) {
    throw new CliError(
      `cannot open the log ${file}: ${(error as Error).message}`,
      'choose another file with -o log=FILE',
    );
  }
}

/** Throws CliError. */
async function mountOrExplain(
  mountPoint: string,
  start: (signal: AbortSignal) => Promise<RunningMount>,
  stopped: Promise<string>,
): Promise<RunningMount> {
  const signal = abortedAfter(stopped);
  try {
    return await start(signal);
  } catch (error) {
    if (signal.aborted) throw new CliError(`stopped by ${await stopped} before it was mounted`);
    if (error instanceof CliError) throw error;
    const hint =
      error instanceof NoServersError
        ? contactAdvice(error, 'check the servers with: ringfs status HOST:PORT')
        : undefined;
    throw new CliError(`cannot mount ${mountPoint}: ${(error as Error).message}`, hint);
  }
}

const isOutage = (error: unknown): error is Error =>
  (error instanceof NoServersError && !error.refused) ||
  (error instanceof FsError && error.code === 'ETIMEDOUT');

/**
 * Repeats `mount` while no server answers. Meanwhile a placeholder keeps programs from the bare
 * directory, and its unmount ends the attempts. Rejects as `mount` does, and with CliError.
 */
async function startInBackground<T>(
  options: MountOptions,
  mount: (signal: AbortSignal) => Promise<T>,
  logger: Logger,
  stop: AbortSignal,
): Promise<T> {
  const { mountPoint } = options;
  const timers = new SystemTimers();
  try {
    return await mount(stop);
  } catch (error) {
    if (!isOutage(error) || stop.aborted) throw error;
    // An earlier command that waits here ends when its own placeholder is gone.
    await checkMountable(mountPoint);
    await mountPlaceholder(mountPoint, logger);
    logger.warn({ reason: error.message }, 'not mounted yet; trying until a server answers');
    reportToParent({ waiting: error.message });
  }
  const over = new AbortController();
  const signal = AbortSignal.any([stop, over.signal]);
  const placeholder = (await resolveMount(mountPoint))?.device;
  const watch = async (): Promise<void> => {
    while ((await resolveMount(mountPoint))?.device === placeholder) await timers.sleep(PAUSE_MS, signal);
  };
  void watch().then(
    () => over.abort(),
    () => {},
  );
  try {
    for (;;) {
      try {
        await timers.sleep(PAUSE_MS, signal);
        return await mount(signal);
      } catch (error) {
        if (over.signal.aborted) throw new CliError(`${mountPoint} was unmounted, or has another mount`);
        if (!isOutage(error)) throw error;
      }
    }
  } finally {
    over.abort();
  }
}
