import { randomUUID } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { StoreReport } from '../../../mount/control-socket.ts';
import { checkMountable, holdMountPoint } from '../../../mount/guard/mount-on.ts';
import { abortMount, findDeadMount, resolveMount, unmountDead } from '../../../mount/mount-point.ts';
import { ClusterClient } from '../../admin/cluster-client.ts';
import { administratorName, keyFileInUse, useKeys } from '../../admin/discovery/keys.ts';
import { isPortFree } from '../../admin/discovery/processes.ts';
import {
  type LocalServer,
  lockStart,
  readRun,
  removeRun,
  runningProcesses,
  writeRun,
} from '../../admin/discovery/run-state.ts';
import { addVoter, upgradeCluster } from '../../admin/members.ts';
import { makeOwnKey } from '../../admin/new-keys.ts';
import { splitAddress } from '../../io/http/split-address.ts';
import { createLogger } from '../../io/log/pino-logger.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { Logger } from '../../ports/logger.ts';
import { CliError } from '../../text/cli-error.ts';
import { numbered } from '../../text/output.ts';
import { formatPeers } from '../../text/values.ts';
import { findOrphan } from '../mount/dead-mounts.ts';
import { chooseDriver } from '../mount/mount-driver.ts';
import { driverText } from '../mount/mount-limits.ts';
import { linkToMount, notStored } from '../mount/mount-link.ts';
import { unmountStale } from '../mount/unmount.ts';
import { untilStored } from '../mount/until-stored.ts';
import { modeText } from '../mount/write-mode.ts';
import { type ChildSpec, LocalProcess } from './local-process.ts';
import { reportToParent } from './ringfs-child.ts';
import { metaServers } from './up-mode.ts';
import {
  prepareS3Keys,
  saveCluster,
  type UpFlags,
  type UpOptions,
  upOptions,
  withHttpPort,
} from './up-options.ts';
import { isUsable } from './up-readiness.ts';

const SERVER_READY_TIMEOUT_MS = 60_000;
/** A new member first copies all metadata. */
const JOIN_TIMEOUT_MS = 300_000;
const UPGRADE_TIMEOUT_MS = 15_000;
const MOUNT_READY_TIMEOUT_MS = 60_000;
const SERVER_STOP_TIMEOUT_MS = 15_000;
const MOUNT_STOP_TIMEOUT_MS = 60_000;
const GATEWAY_STOP_TIMEOUT_MS = 30_000;
const POLL_MS = 200;

/** The processes of a local cluster: servers, mount, and gateway if there is one. */
class LocalCluster {
  readonly #options: UpOptions;
  readonly #logger: Logger;
  readonly #servers: LocalProcess[];
  readonly #mount: LocalProcess;
  readonly #gateway: LocalProcess | undefined;
  #driver: string;
  #stopping = false;
  #hasMounted = false;

  constructor(options: UpOptions, logger: Logger) {
    this.#options = options;
    this.#logger = logger;
    this.#driver = options.driver;
    const components = { logger, timers: new SystemTimers() };
    const save = (): void => {
      try {
        this.saveRun();
      } catch (error) {
        // The restart must go on. `ringfs down` also finds processes that run.json lacks.
        logger.error({ err: error }, 'run.json cannot be written');
      }
    };
    this.#servers = options.cluster.servers.map(
      (server, i) => new LocalProcess(components, serverSpec(options, server, options.metrics[i]), save),
    );
    this.#mount = new LocalProcess(components, mountSpec(options), save);
    if ((options.http ?? options.s3 ?? options.redis) !== undefined) {
      this.#gateway = new LocalProcess(components, gatewaySpec(options), save);
    }
  }

  /** Resolves with the ready line. Rejects with CliError, also if stop() is called meanwhile. */
  async start(): Promise<string> {
    // A server that joins asks the others for its cluster.
    for (const joins of [false, true]) {
      const { servers } = this.#options.cluster;
      const starting = this.#servers.filter((_, i) => (servers[i]?.joins === true) === joins);
      const started = starting.map((server) => server.start());
      this.saveRun();
      await Promise.all(started);
    }
    await this.#addMembers();
    await this.#untilUsable();
    await this.#raiseLevel();
    const mounting = this.#mount.start().then((ready) => {
      this.#hasMounted = true;
      return ready;
    });
    const serving = this.#gateway?.start();
    this.saveRun();
    const [{ driver, mode, limits, warnings }] = await Promise.all([mounting, serving]);
    if (warnings !== undefined) this.#logger.warn({ warnings }, 'an earlier mount may have lost data');
    if (typeof driver === 'string') this.#driver = driver;
    this.saveRun();
    return this.#readyLine(mode, limits);
  }

  /** Servers that a larger mode has given metadata become voters. */
  async #addMembers(): Promise<void> {
    const joining = metaServers(this.#options.cluster.servers).filter(({ joins }) => joins === true);
    if (joining.length === 0) return;
    const client = new ClusterClient(addressesOf(this.#options), JOIN_TIMEOUT_MS);
    for (const server of joining) {
      await addVoter(client, server);
      client.progressed();
    }
  }

  /**
   * All servers run this release. Those that were added by hand may not, which is no reason to
   * fail.
   */
  async #raiseLevel(): Promise<void> {
    const client = new ClusterClient(addressesOf(this.#options), UPGRADE_TIMEOUT_MS);
    try {
      const { before, level } = await upgradeCluster(client, { dryRun: false, force: false });
      if (level > before) this.#logger.info({ before, now: level }, 'raised the cluster level');
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      this.#logger.warn({ reason: error.message }, 'the cluster level stays; see: ringfs cluster upgrade');
    }
  }

  /** Resolves with the fate of the mount's data. Everything keeps running until that is decided. */
  async stop(): Promise<StoreReport> {
    const link = await linkToMount(this.#options.mount);
    const first = await untilStored({ ask: link.ask, timers: new SystemTimers(), logger: this.#logger });
    this.#stopping = true;
    await Promise.all([
      // SIGTERM would leave a placeholder.
      this.#mount.stop('SIGINT', MOUNT_STOP_TIMEOUT_MS),
      this.#gateway?.stop('SIGTERM', GATEWAY_STOP_TIMEOUT_MS),
    ]);
    const report = first.state === 'stored' ? await link.ask('store') : first;
    link.close();
    // The start may have failed because another cluster was mounted there first. A dead mount
    // stays for the next attempt.
    if (this.#hasMounted) await unmountStale(this.#options.mount);
    await Promise.all(this.#servers.map((server) => server.stop('SIGTERM', SERVER_STOP_TIMEOUT_MS)));
    removeRun(this.#options.data);
    this.#logger.info({ data: this.#options.data }, 'stopped');
    return report;
  }

  async #untilUsable(): Promise<void> {
    const addresses = this.#options.cluster.servers.map((server) => server.address);
    const end = performance.now() + SERVER_READY_TIMEOUT_MS;
    while (!(await isUsable(addresses))) {
      if (this.#stopping) throw new CliError('stopped before the servers found each other');
      if (performance.now() > end) {
        throw new CliError(
          'the servers are running, but have not found each other',
          `see their logs in ${path.join(this.#options.data, 'logs')}`,
        );
      }
      await sleep(POLL_MS);
    }
  }

  saveRun(): void {
    if (this.#stopping) return;
    const { data, mount, cluster, insecure } = this.#options;
    const servers = cluster.servers.map(({ id, address }, i) => ({
      id,
      address,
      pid: this.#servers[i]?.pid ?? 0,
    }));
    const gateway = this.#gateway && { gatewayPid: this.#gateway.pid };
    const { pid } = this.#mount;
    writeRun(data, {
      pid: process.pid,
      mount,
      mountPid: pid,
      driver: this.#driver,
      servers,
      ...gateway,
      ...(insecure && { insecure }),
    });
  }

  #readyLine(mode: unknown, limits: unknown): string {
    const { mount, cluster, json, data, http, s3, s3Keys, redis } = this.#options;
    const addresses = cluster.servers.map((server) => server.address).join(',');
    if (json) {
      const { servers, replicas } = cluster;
      // JSON leaves out what is undefined.
      return `ready ${JSON.stringify({ mount, driver: this.#driver, mode, limits, data, servers, replicas, http, s3, s3Keys, redis })}`;
    }
    const protocols = [
      http && `, web page at http://${http}`,
      s3 && `, S3 at http://${s3}`,
      s3Keys && ` with the keys in ${s3Keys}`,
      redis && `, redis://${redis}`,
    ];
    const copies = Math.min(cluster.replicas, cluster.servers.length);
    return `ready: ${mount} is a RingFS of ${numbered(cluster.servers.length, 'server')} (${addresses}), ${numbered(copies, 'replica')}, ${modeText(mode)}${driverText(this.#driver, limits)}${protocols.join('')}`;
  }
}

/** A flag for each value that is defined. */
const flagsOf = (values: Readonly<Record<string, string | undefined>>): string[] =>
  Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : [`--${name}`, value]));

const addressesOf = ({ cluster }: UpOptions): string[] =>
  metaServers(cluster.servers).map((server) => server.address);

function serverSpec(options: UpOptions, server: LocalServer, metrics: string | undefined): ChildSpec {
  const { cluster, data, logLevel } = options;
  const founders = metaServers(cluster.servers).filter(({ joins }) => joins !== true);
  const joins = server.joins === true;
  const flags = flagsOf({
    id: server.id,
    roles: server.blocksOnly === true ? 'block' : 'meta,block',
    listen: server.address,
    peers: joins ? undefined : formatPeers(founders),
    join: joins ? founders.map(({ address }) => address).join(',') : undefined,
    data: path.join(data, server.id),
    'cluster-id': cluster.clusterId,
    key: keyFileInUse(),
    replicas: String(cluster.replicas),
    // The user who starts a cluster may write to it.
    'root-owner': `${process.getuid?.() ?? 0}:${process.getgid?.() ?? 0}`,
    'log-level': logLevel,
    'log-format': 'json',
    'metrics-listen': metrics,
  });
  return {
    name: `server ${server.id}`,
    args: ['server', ...flags],
    logFile: path.join(data, 'logs', `${server.id}.log`),
    readyTimeoutMs: SERVER_READY_TIMEOUT_MS,
  };
}

function mountSpec(options: UpOptions): ChildSpec {
  const { cluster, data, mount, driver, logLevel, mountOptions } = options;
  const settings = [`driver=${driver}`, `log_level=${logLevel}`, 'log_format=json', 'hold'];
  if (mountOptions !== undefined) settings.push(mountOptions);
  const flags = flagsOf({
    options: settings.join(','),
    'metrics-listen': options.metrics[cluster.servers.length],
  });
  return {
    name: `mount ${mount}`,
    args: ['mount', addressesOf(options).join(','), mount, '--foreground', ...flags],
    logFile: path.join(data, 'logs', 'mount.log'),
    readyTimeoutMs: MOUNT_READY_TIMEOUT_MS,
    // A shared mount outlives its child. A directory that was unmounted by hand stays as it is.
    async beforeRestart() {
      // The next keeper adopts a mount that has lost only its keeper.
      if ((await findOrphan(mount)) !== undefined) return;
      if ((await resolveMount(mount)) !== undefined) await holdMountPoint(mount);
    },
    async release() {
      const dead = await findDeadMount(mount);
      if (dead !== undefined) await abortMount(dead);
    },
  };
}

function gatewaySpec(options: UpOptions): ChildSpec {
  const { cluster, data, logLevel, http, s3, redis } = options;
  const flags = flagsOf({
    id: 'gateway',
    roles: 'gateway',
    servers: addressesOf(options).join(','),
    key: keyFileInUse(),
    'http-listen': http ?? 'none',
    's3-listen': s3,
    's3-keys': options.s3Keys,
    'redis-listen': redis,
    'log-level': logLevel,
    'log-format': 'json',
    'metrics-listen': options.metrics[cluster.servers.length + 1],
  });
  return {
    name: 'gateway',
    args: ['server', ...flags, ...options.access],
    logFile: path.join(data, 'logs', 'gateway.log'),
    readyTimeoutMs: MOUNT_READY_TIMEOUT_MS,
  };
}

/** Finds predictable errors before any process is started. Throws CliError, MountError. */
async function checkBeforeStart(options: UpOptions): Promise<void> {
  const { data, mount, cluster } = options;
  const run = readRun(data);
  if (run !== undefined) {
    const pids = runningProcesses(run);
    if (pids.length > 0) {
      throw new CliError(
        `${data} is in use by running processes (${pids.join(', ')})`,
        `stop them with: ringfs down --data ${data}`,
      );
    }
    // Another cluster may be mounted there by now.
    const [before, now] = await Promise.all([resolveMount(run.mount), resolveMount(mount)]);
    if (before?.mountPoint !== now?.mountPoint) await unmountDead(run.mount);
  }
  if (options.mountIsDefault && (await resolveMount(mount)) === undefined) {
    mkdirSync(mount, { recursive: true });
  }
  await checkMountable(mount);
  await chooseDriver(options.driver);
  for (const { id, address } of cluster.servers) await checkPort(address, `server ${id}`, '--base-port');
  if (options.http !== undefined) await checkPort(options.http, 'the gateway', '--http-port');
  if (options.s3 !== undefined) await checkPort(options.s3, 'S3', '--s3-port');
  if (options.redis !== undefined) await checkPort(options.redis, 'the key-value store', '--redis-port');
  for (const address of options.metrics) await checkPort(address, 'metrics', '--metrics-base-port');
}

async function checkPort(address: string, user: string, flag: string): Promise<void> {
  const { host, port } = splitAddress(address);
  if (await isPortFree(host, port)) return;
  throw new CliError(
    `port ${port} for ${user} is in use`,
    `choose other ports with ${flag}; to see what listens there: ss -ltnp 'sport = ${port}'`,
  );
}

/** Writes the files of the data directory, up to run.json. Starts no process. Throws CliError. */
async function prepare(
  flags: UpFlags,
  logger: Logger,
): Promise<{ options: UpOptions; cluster: LocalCluster }> {
  // Wrong flags are refused before the directory is made.
  const unlock = lockStart(upOptions(flags, randomUUID).data);
  try {
    // Another `ringfs up` may have made the cluster before the lock was taken.
    const options = upOptions(flags, randomUUID);
    await checkBeforeStart(options);
    if (options.s3Keys !== undefined) await prepareS3Keys(options.data, options.s3Keys, logger);
    saveCluster(options);
    const key = options.insecure ? undefined : makeOwnKey(options.data, options.encrypt);
    // The mount inherits it. Servers get it as a flag, which also wins over RINGFS_CONFIG.
    useKeys(key, 'admin', administratorName())?.watch(new SystemTimers());
    const cluster = new LocalCluster(options, logger);
    cluster.saveRun();
    return { options, cluster };
  } finally {
    unlock();
  }
}

/** Runs until `stopSignal` resolves. */
export async function runUp(flags: UpFlags, stopSignal: Promise<string>): Promise<void> {
  const logger = createLogger({ level: flags.logLevel, format: 'auto' });
  const { options, cluster } = await prepare(await withHttpPort(flags), logger);
  let report: StoreReport;
  try {
    const stopped = stopSignal.then((signal) => {
      throw new CliError(`stopped by ${signal} before it was ready`);
    });
    const line = await Promise.race([cluster.start(), stopped]);
    process.stdout.write(`${line}\n`);
    reportToParent({ ready: { line } });
    await stopSignal;
  } finally {
    report = await cluster.stop();
  }
  if (report.state !== 'stored') throw notStored(report, options.mount);
}
