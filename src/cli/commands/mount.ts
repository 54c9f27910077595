import { openSync } from 'node:fs';
import path from 'node:path';
import { checkMountable } from '../../../mount/guard/mount-on.ts';
import { seal } from '../../../mount/guard/seal.ts';
import { findDeadMount } from '../../../mount/mount-point.ts';
import { contactAdvice } from '../../admin/no-servers.ts';
import { administratorName, useKeys } from '../../daemon/keys.ts';
import { reportToParent } from '../../daemon/local-cluster/ringfs-child.ts';
import { listenForMetrics } from '../../daemon/metrics-listener.ts';
import { driverText } from '../../daemon/mount/mount-limits.ts';
import { notStored } from '../../daemon/mount/mount-link.ts';
import { type MountOptions, type RunningMount, startMount } from '../../daemon/mount/mount-process.ts';
import { runService } from '../../daemon/mount/mount-units.ts';
import { ownMountUnit, ownService } from '../../daemon/mount/systemd.ts';
import { createLogger } from '../../io/log/pino-logger.ts';
import { ownClusterAt } from '../../io/os/own-clusters.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { NoServersError } from '../../library/tree-client.ts';
import type { Logger } from '../../ports/logger.ts';
import { CliError } from '../../text/cli-error.ts';
import { KEY_VARIABLE } from '../../text/settings.ts';
import type { ChosenCluster } from '../chosen-cluster.ts';
import { detach } from '../detach.ts';
import { defaultMountLog } from '../mount-log.ts';
import { mountRequest } from '../mount-source.ts';
import { type ParsedOptions, parseMountOptions, squashOf } from './mount-options.ts';
import { driverIfRepeated, remount } from './mounted-already.ts';

/** Reason of the end of a process whose mount point is served by another one. */
const SHARED = 'shared';

export interface MountFlags extends ChosenCluster {
  readonly options?: string;
  readonly foreground?: boolean;
  readonly metricsListen?: string;
  readonly json?: boolean;
}

/** Mounts, in the background unless --foreground is set. Throws CliError. */
export async function runMount(
  words: readonly [string, string | undefined],
  flags: MountFlags,
  stopSignal: () => Promise<string>,
): Promise<void> {
  const { source, addresses, directory, key } = await mountRequest(words, flags);
  const options = parseMountOptions(flags.options ?? '');
  const squash = squashOf(options);
  options.metricsListen = flags.metricsListen ?? options.metricsListen;
  options.key ??= key ?? process.env[KEY_VARIABLE] ?? ownClusterAt(addresses)?.keyFile;
  const mountPoint = path.resolve(directory);
  if (options.remount) {
    await remount(mountPoint, options);
    return;
  }
  const unit = flags.foreground === true ? undefined : ownService();
  const print = ({ driver, limits, sharedWith }: Record<string, unknown>, log: string | undefined): void => {
    const how =
      sharedWith === undefined
        ? `${driverText(driver, limits)}${log === undefined ? '' : `, log ${log}`}`
        : `the same file system as ${String(sharedWith)}`;
    const line =
      flags.json === true
        ? `ready ${JSON.stringify({ mount: mountPoint, driver, servers: addresses, log, sharedWith, limits })}`
        : `ready: ${mountPoint} is mounted, ${how}`;
    process.stdout.write(`${line}\n`);
  };
  const stays = flags.foreground === true || unit !== undefined;
  const driver = stays ? undefined : await driverIfRepeated(source, mountPoint, options);
  if (driver !== undefined) {
    print({ driver }, undefined);
    return;
  }
  if (unit === undefined) await prepareMountPoint(mountPoint);
  if (flags.foreground === true) {
    const printReady = (ready: Record<string, unknown>): void => print(ready, options.log);
    const wanted = { addresses, mountPoint, source, squash, ...options };
    await runForeground(wanted, options, printReady, stopSignal());
  } else {
    const args = [
      'mount',
      source,
      mountPoint,
      '--foreground',
      ...(key === undefined ? [] : ['--key', path.resolve(key)]),
      ...(flags.options === undefined ? [] : ['-o', flags.options]),
      ...(unit === undefined ? [] : ['-o', 'hold']),
      ...(options.metricsListen === undefined ? [] : ['--metrics-listen', options.metricsListen]),
    ];
    const log = options.log ?? defaultMountLog(mountPoint);
    const mount = async (): Promise<void> => print(await detach(args, log), log);
    await (unit === undefined ? mount() : runService({ unit, mountPoint, args, mount, stopSignal }));
  }
}

/** Throws MountError. */
async function prepareMountPoint(mountPoint: string): Promise<void> {
  if (await checkMountable(mountPoint)) {
    process.stderr.write(`ringfs: mounting again: the process that served ${mountPoint} is gone\n`);
  } else if (ownMountUnit() !== undefined) {
    // With `nofail`, programs start although the servers are out of reach.
    await seal(mountPoint);
  }
}

function openLog(file: string): number {
  try {
    return openSync(file, 'a', 0o600);
  } catch (error) {
    throw new CliError(
      `cannot open the log ${file}: ${(error as Error).message}`,
      'choose another file with -o log=FILE',
    );
  }
}

async function runForeground(
  options: MountOptions & Pick<ParsedOptions, 'hold'>,
  log: Pick<ParsedOptions, 'log' | 'logLevel' | 'logFormat' | 'metricsListen'>,
  print: (ready: Record<string, unknown>) => void,
  stopSignal: Promise<string>,
): Promise<void> {
  const logger = createLogger({
    level: log.logLevel,
    format: log.logFormat,
    base: { mount: options.mountPoint, pid: process.pid },
    ...(log.log === undefined ? {} : { fd: openLog(log.log) }),
  });
  const keys = useKeys(options.key, 'admin', administratorName());
  keys?.watch(new SystemTimers(), logger);
  const stopping = new AbortController();
  const stopped = stopSignal.then((signal) => {
    stopping.abort();
    return signal;
  });
  const metrics = await listenForMetrics(log.metricsListen, logger);
  try {
    const mounted = await mountOrExplain(options, logger, stopping.signal, stopped);
    metrics?.serve(mounted);
    const { driver, limits, sharedWith } = mounted;
    const ready = {
      driver,
      ...(limits.length > 0 && { limits }),
      ...(sharedWith === undefined ? {} : { sharedWith }),
    };
    // In the background, the parent process prints this line.
    if (process.send === undefined) print(ready);
    const letGo = new Promise<void>((resolve) => process.once('disconnect', resolve));
    reportToParent({ ready });
    const ends = [stopped, mounted.unmounted.then(() => 'unmounted')];
    // Another process serves this mount point. This one stays only for a supervisor or for its
    // metrics.
    if (sharedWith !== undefined && metrics === undefined) ends.push(letGo.then(() => SHARED));
    const reason = await Promise.race(ends);
    if (reason === SHARED) return;
    logger.info({ reason }, 'stopping');
    const holds = options.hold && (reason === 'SIGTERM' || reason === 'SIGHUP');
    const report = await mounted.stop(() => reportToParent({ released: true }), holds);
    if (report.state !== 'stored') throw notStored(report, options.mountPoint);
    if (reason === 'unmounted' && (await findDeadMount(options.mountPoint)) !== undefined) {
      throw new CliError(`${options.mountPoint} is no longer served`, 'mount it again, or unmount it');
    }
  } finally {
    metrics?.close();
  }
}

/** Throws CliError. */
async function mountOrExplain(
  options: MountOptions,
  logger: Logger,
  signal: AbortSignal,
  stopped: Promise<string>,
): Promise<RunningMount> {
  try {
    return await startMount(options, logger, signal);
  } catch (error) {
    if (signal.aborted) throw new CliError(`stopped by ${await stopped} before it was mounted`);
    if (error instanceof CliError) throw error;
    const hint =
      error instanceof NoServersError
        ? contactAdvice(error, 'check the servers with: ringfs status HOST:PORT')
        : undefined;
    throw new CliError(`cannot mount ${options.mountPoint}: ${(error as Error).message}`, hint);
  }
}
