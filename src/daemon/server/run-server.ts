import { existsSync } from 'node:fs';
import path from 'node:path';
import type { StatusCalls } from '../../admin/server-statuses.ts';
import { deferred } from '../../base/async.ts';
import { REPLICAS_DEFAULT } from '../../base/limits.ts';
import { createLogger } from '../../io/log/pino-logger.ts';
import { adoptMemoryBudget } from '../../io/os/memory-budget.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { BLOCK_THREADS } from '../../io/threads/thread-pool.ts';
import type { Logger } from '../../ports/logger.ts';
import type { MetricsSource } from '../../ports/metrics.ts';
import type { OwnDisk } from '../../ports/own-disk.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { numbered } from '../../text/output.ts';
import { formatPeers, type Peer } from '../../text/values.ts';
import { GATEWAY_VARIABLE } from '../cluster-gateway/gateway-task.ts';
import { tryDisk } from '../disks/disk-marker.ts';
import { diskTask, diskValues, followDisk } from '../disks/disk-node.ts';
import { DiskNodes } from '../disks/disk-nodes.ts';
import { gatewayOptionsOf } from '../gateway/gateway-options.ts';
import type { GatewayProcess, GatewayProcessOptions } from '../gateway/gateway-process.ts';
import { reportToParent } from '../local-cluster/ringfs-child.ts';
import { listenForMetrics } from '../metrics-listener.ts';
import { FAILPOINT_VARIABLE, parseFailpoint } from './failpoint.ts';
import { StartStoppedError } from './first-start.ts';
import { isMember, isUnused, lacksIdentity, storedIdentity } from './identity.ts';
import { clusterToJoin, nameTakenError } from './join.ts';
import { restoreIdentity } from './restore-identity.ts';
import { serverKeys, warnOfContentKey } from './server-keys.ts';
import type { ServerOptions } from './server-options.ts';
import { ServerProcess } from './server-process.ts';
import type { ServerValues } from './server-settings.ts';

function required<T>(value: T | undefined, name: string): T {
  if (value !== undefined) return value;
  throw usageError(`--${name} is missing`, 'see: ringfs server --help');
}

/**
 * Options of the roles meta and block, completed from the identity in the data directory. Throws
 * CliError.
 */
export async function optionsOf(
  values: ServerValues,
  version: string,
  calls?: StatusCalls,
): Promise<ServerOptions> {
  const id = required(values.id, 'id');
  const listen = required(values.listen, 'listen');
  const data = required(values.data, 'data');
  const { join } = values;
  const peers = join === undefined ? required(values.peers, 'peers') : [];
  if (join !== undefined && values.peers !== undefined) {
    throw usageError(
      '--peers starts a new cluster, and --join joins an existing one',
      'use only one of them',
    );
  }
  const self = peers.find((peer) => peer.id === id);
  if (join === undefined && values.roles.includes('meta') && self === undefined) {
    throw usageError(
      `--peers lacks this server, ${id}`,
      `add ${id}=HOST:PORT; use the same --peers for every meta server`,
    );
  }
  const found = storedIdentity(data);
  const stored =
    values.clusterId ?? (found !== undefined && !isUnused(data, found) ? found.clusterId : undefined);
  // A member that has lost its metadata must not come back as if it were new. Therefore a metadata
  // server without metadata asks, even if its directory names the cluster.
  const asks =
    join !== undefined && (stored === undefined || (values.roles.includes('meta') && !isMember(data, found)));
  const told = asks ? await clusterToJoin(id, join, calls) : undefined;
  const { clusterId: joined, isNameTaken = false, knowsMembers = true } = told ?? {};
  if (isNameTaken && values.rejoin !== true) throw nameTakenError(id);
  // It may have voted with a former disk, so it must not pass for a new server.
  if (!knowsMembers && values.rejoin === true && values.roles.includes('meta')) {
    throw new CliError(
      `no server of --join has the metadata, so none can tell whether ${id} was a member`,
      'start a server that has the metadata; if all have lost it, restore a dump or a backup',
    );
  }
  if (joined !== undefined && stored !== undefined && joined !== stored) {
    throw new CliError(
      `--join names servers of the cluster '${joined}', but this server belongs to '${stored}'`,
      'correct --join, --cluster-id or --data',
    );
  }
  const advertise = values.advertise ?? self?.address ?? listen;
  return {
    id,
    roles: values.roles,
    listen,
    advertise,
    data,
    peers,
    rejoin: values.rejoin,
    isNameTaken,
    contacts: join ?? peers.map((peer) => (peer === self ? advertise : peer.address)),
    clusterId: stored ?? joined ?? defaultClusterId(peers),
    ...(values.restores !== undefined && { restores: values.restores }),
    replicas: values.replicas ?? REPLICAS_DEFAULT,
    replicasChosen: values.replicas !== undefined,
    rootOwner: values.rootOwner,
    capacityBytes: values.capacity,
    virtualNodes: values.virtualNodes,
    domain: values.domain,
    gcGraceMs: values.gcGrace === undefined ? undefined : values.gcGrace * 1000,
    scrubIntervalMs: values.scrubInterval && values.scrubInterval * 1000,
    scrubBytesPerSecond: values.scrubRate,
    repairBytesPerSecond: values.repairRate,
    repairDelayMs: values.repairDelay * 1000,
    rebuildDelayMs: values.rebuildDelay * 1000,
    tierCacheBytes: values.tierCache,
    version,
  };
}

/**
 * Servers with the same --peers get the same id. Only a new cluster uses it: its servers may move
 * later.
 */
function defaultClusterId(peers: readonly Peer[]): string {
  return formatPeers(peers).split(',').sort().join(',');
}

/** Writes a damaged or missing ringfs.json again. Returns notes for the log. Throws CliError. */
async function mendIdentity({ id, data, clusterId, join, peers = [] }: ServerValues): Promise<string[]> {
  if (id === undefined || data === undefined || !lacksIdentity(data)) return [];
  const clusterOf = async (): Promise<string> =>
    join === undefined ? defaultClusterId(peers) : (await clusterToJoin(id, join)).clusterId;
  return [
    await restoreIdentity(data, async () => ({ serverId: id, clusterId: clusterId ?? (await clusterOf()) })),
  ];
}

/** Runs the roles of one process until `stopSignal` resolves. Throws CliError. */
export async function runServer(
  given: ServerValues,
  version: string,
  stopSignal: Promise<string>,
): Promise<void> {
  if (process.env[GATEWAY_VARIABLE] !== undefined) {
    const { runGatewayChild } = await import('../cluster-gateway/run-gateway-child.ts');
    return await runGatewayChild(given, version, stopSignal, auditLoggerOf);
  }
  const task = diskTask();
  // The nodes of the disks are processes in the same cgroup.
  const processes = 1 + (given.disk?.length ?? 0);
  if (task === undefined) return await runRoles(given, processes, version, stopSignal);
  const orphaned = new Promise<string>((resolve) =>
    process.once('disconnect', () => resolve('its server has ended')),
  );
  const marker = await tryDisk(task.disk);
  const values = diskValues(given, task, marker);
  // An orderly stop would wait for the disk. No block is acknowledged before it is durable.
  const failed = deferred<never>();
  const onBlockDisk = (disk: OwnDisk): void =>
    followDisk(disk, (reason) => failed.reject(new CliError(reason)));
  // A server that has only disks has no status of its own, so its first node runs the gateway.
  const leavesGateway = task.at > 0 || ownValues(given).roles.some((role) => role !== 'gateway');
  await Promise.race([
    runRoles(values, processes, version, Promise.race([stopSignal, orphaned]), {
      onBlockDisk,
      leavesGateway,
    }),
    failed.promise,
  ]);
}

/**
 * With disks, this process is a block node only if it was one before. Its domain is that of the
 * disks.
 */
function ownValues(values: ServerValues): ServerValues {
  const { disk, roles, data, domain, id } = values;
  if (disk === undefined) return values;
  if (!roles.includes('block')) throw usageError('--disk needs the role block');
  required(values.listen, 'listen');
  const keepsBlocks = data !== undefined && existsSync(path.join(data, 'block'));
  return { ...values, domain: domain ?? id, roles: roles.filter((role) => role !== 'block' || keepsBlocks) };
}

async function runRoles(
  written: ServerValues,
  processes: number,
  version: string,
  stopSignal: Promise<string>,
  ofDisk?: Pick<ServerOptions, 'onBlockDisk' | 'leavesGateway'>,
): Promise<void> {
  const values = ownValues(written);
  let disks: DiskNodes | undefined;
  const failpoint = parseFailpoint(process.env[FAILPOINT_VARIABLE]);
  const isServer = values.roles.some((role) => role !== 'gateway');
  const id = required(values.id, 'id');
  const keys = serverKeys(values, id);
  const acceptsPlain = values.tls !== 'require';
  const notes = isServer ? await mendIdentity(values) : [];
  const options = isServer
    ? {
        ...(await optionsOf(values, version)),
        keys,
        contentKey: keys?.contentKey?.id,
        acceptsPlain,
        diskProblem: () => disks?.problem,
        ...ofDisk,
        ...(failpoint && { failpoint }),
      }
    : undefined;
  const gatewayOptions = gatewayOptionsOf(values, version, options, keys);
  const logger = createLogger({
    level: values.logLevel,
    format: values.logFormat,
    base: { server: id, pid: process.pid },
  });
  for (const note of notes) logger.warn({}, note);
  const roles = values.roles.flatMap((role) => (role === 'gateway' ? ([role, 'client'] as const) : role));
  const given = { cacheBytes: values.httpCache, threads: values.blockThreads };
  adoptMemoryBudget({ roles, bytes: values.memory, part: 1 / processes, given }, logger);
  BLOCK_THREADS.configure(logger, values.blockThreads);
  const auditLogger = auditLoggerOf(values, id);
  keys?.watch(new SystemTimers(), logger);
  if (keys !== undefined && gatewayOptions === undefined) warnOfContentKey(keys, logger);
  const metrics = await listenForMetrics(values.metricsListen, logger);
  try {
    const server = options && (await startServer(options, { logger, auditLogger }, stopSignal));
    if (options !== undefined && server === undefined) return;
    disks = values.disk && new DiskNodes(values.disk, { logger, timers: new SystemTimers() });
    void stopSignal.then(() => disks?.stop());
    await disks?.start(options?.clusterId, values.roles.length > 0);
    const gateway =
      gatewayOptions && (await startGateway(gatewayOptions, { logger, auditLogger }, stopSignal, server));
    if (gatewayOptions !== undefined && gateway === undefined) return;
    const parts = [server, disks, gateway].filter(isDefined);
    metrics?.serve(togetherOf(parts));
    tellReady(id, written, options, gatewayOptions);
    const failed = server?.failed ?? new Promise<never>(() => undefined);
    await serveUntil({ failed, stop: () => stopAll(parts) }, stopSignal, { id, logger });
  } finally {
    await disks?.stop();
    metrics?.close();
  }
}

/** The audit log has all its lines at every `--log-level`. Throws CliError. */
function auditLoggerOf({ auditLog: file, logFormat }: ServerValues, id: string): Logger {
  const base = { server: id, pid: process.pid };
  try {
    return createLogger({ level: 'info', format: file === undefined ? logFormat : 'json', base, file });
  } catch (error) {
    throw new CliError(`cannot write to ${file}: ${(error as Error).message}`, 'correct --audit-log');
  }
}

const isDefined = <T>(value: T | undefined): value is T => value !== undefined;

interface Part extends MetricsSource {
  stop(): Promise<void>;
}

/** The gateway stops first, because its last requests may need the server in this process. */
async function stopAll(parts: readonly Part[]): Promise<void> {
  for (const part of [...parts].reverse()) await part.stop();
}

/** Metrics of all roles of this process. It is healthy if each role is. */
const togetherOf = (parts: readonly Part[]): MetricsSource => ({
  metrics: async () => (await Promise.all(parts.map((part) => part.metrics()))).flat(),
  health: async () => {
    const all = await Promise.all(parts.map((part) => part.health()));
    return all.find(({ status }) => status !== 'ok') ?? { status: 'ok', detail: '' };
  },
});

/**
 * Undefined if `stopSignal` came before the cluster was found. Stops `server` if the gateway does
 * not start. Throws CliError.
 */
async function startGateway(
  options: GatewayProcessOptions,
  { logger, auditLogger }: { readonly logger: Logger; readonly auditLogger: Logger },
  stopSignal: Promise<string>,
  server: ServerProcess | undefined,
): Promise<GatewayProcess | undefined> {
  // Loaded on demand: the gateway is half of the code of a server, and few servers have the role.
  const module = await import('../gateway/gateway-process.ts');
  const gateway = new module.GatewayProcess(options, logger, auditLogger);
  void stopSignal.then(() => gateway.stopWaiting());
  try {
    await gateway.start();
  } catch (error) {
    const stopped = error instanceof StartStoppedError;
    if (stopped) logger.info({}, 'stopping before the cluster was found');
    else logger.error({ err: error }, 'the gateway could not start');
    await stopAll([server, gateway].filter(isDefined));
    if (stopped) return undefined;
    throw error;
  }
  const { listen, redis, addresses, version } = options;
  logger.info({ http: listen, redis: redis?.listen, servers: addresses, version }, 'the gateway is serving');
  return gateway;
}

/** Undefined if `stopSignal` came before the start had ended. Throws CliError. */
async function startServer(
  options: ServerOptions,
  { logger, auditLogger }: { readonly logger: Logger; readonly auditLogger: Logger },
  stopSignal: Promise<string>,
): Promise<ServerProcess | undefined> {
  const server = new ServerProcess(options, logger, auditLogger);
  void stopSignal.then(() => server.stopWaiting());
  try {
    await server.start();
  } catch (error) {
    const stopped = error instanceof StartStoppedError;
    if (stopped) logger.info({}, 'stopping before the start has ended');
    else logger.error({ err: error }, 'the server could not start');
    await server.stop().catch((reason: unknown) => {
      logger.error({ err: reason }, 'the server did not stop cleanly after its failed start');
    });
    if (stopped) return undefined;
    throw error instanceof CliError
      ? error
      : new CliError(`server ${options.id}: ${(error as Error).message}`);
  }
  const { advertise, roles, version } = options;
  logger.info({ address: advertise, roles, version }, 'serving');
  return server;
}

function tellReady(
  id: string,
  { roles, disk }: ServerValues,
  server: ServerOptions | undefined,
  gateway: GatewayProcessOptions | undefined,
): void {
  // Under a supervisor, standard output is the log, and the message to the parent replaces this
  // line.
  if (process.send === undefined) {
    const { listen, certificate, s3, redis, tls } = gateway ?? {};
    const does = [
      server && `listens on ${server.listen}`,
      disk && `has ${numbered(disk.length, 'disk')}`,
      listen && `serves ${certificate ? 'https' : 'http'}://${listen}`,
      s3 && `serves S3 at ${tls?.s3 ? 'https' : 'http'}://${s3.listen}`,
      redis && `serves ${tls?.redis ? 'rediss' : 'redis'}://${redis.listen}`,
    ].filter(isDefined);
    process.stdout.write(`ready: server ${id} (${roles.join(', ')}) ${does.join(' and ')}\n`);
  }
  const served = gateway?.listen ?? gateway?.s3?.listen ?? gateway?.redis?.listen;
  reportToParent({ ready: { address: server?.advertise ?? served } });
}

/**
 * Runs until `stopSignal` or a failure, then stops `server`. Throws CliError after a failure, so
 * that a supervisor starts the process again.
 */
export async function serveUntil(
  server: Pick<ServerProcess, 'failed' | 'stop'>,
  stopSignal: Promise<string>,
  { id, logger }: { readonly id: string; readonly logger: Logger },
): Promise<void> {
  const end = await Promise.race([
    stopSignal.then((reason) => ({ reason, failed: false })),
    server.failed.then((reason) => ({ reason, failed: true })),
  ]);
  const { reason } = end;
  if (!end.failed) {
    logger.info({ reason }, 'stopping');
    await server.stop();
    return;
  }
  logger.fatal({ reason }, 'this server cannot continue and stops');
  try {
    await server.stop();
  } catch (error) {
    logger.error({ err: error }, 'the server did not stop cleanly');
  }
  throw new CliError(`server ${id}: ${reason}`);
}
