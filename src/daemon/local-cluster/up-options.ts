import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { readMachineFiles } from '../../admin/discovery/machine-clusters.ts';
import { isPortFree } from '../../admin/discovery/processes.ts';
import { type ClusterFile, readCluster, writeCluster } from '../../admin/discovery/run-state.ts';
import { hasContentKey } from '../../admin/new-keys.ts';
import { clusterRefusal, IDENTITY_FILE } from '../../admin/old-release.ts';
import { REPLICAS_DEFAULT } from '../../base/limits.ts';
import { splitAddress } from '../../io/http/split-address.ts';
import type { LogLevel } from '../../io/log/pino-logger.ts';
import { configDirectory } from '../../io/os/config-directory.ts';
import { ownKeyFile } from '../../io/os/own-clusters.ts';
import { writeStateFileSync } from '../../io/os/state-file.ts';
import type { Logger } from '../../ports/logger.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { numbered } from '../../text/output.ts';
import type { DriverChoice } from '../../text/values.ts';
import type { LocalUsers } from '../gateway/local-users.ts';
import { S3KeysFile } from '../gateway/s3-keys-file.ts';
import { grown, inMode, type Mode, serversFor } from './up-mode.ts';

const PORT_FIRST = 8080;
const PORTS_TRIED_MAX = 100;

export interface UpFlags {
  readonly nodes?: number;
  readonly mode?: Mode | undefined;
  readonly data: string;
  readonly mount?: string;
  readonly driver: DriverChoice;
  readonly replicas?: number;
  readonly basePort?: number;
  readonly metricsBasePort?: number;
  /** `auto`: a free one, which withHttpPort chooses. */
  readonly httpPort?: number | 'auto';
  readonly insecure?: boolean;
  readonly encrypt?: boolean;
  readonly redisPort?: number;
  readonly s3Port?: number;
  /** `true`: the file in the data directory. */
  readonly s3Keys?: string | true;
  readonly localUsers?: LocalUsers;
  readonly httpLogin?: boolean;
  readonly redisPasswordFile?: string;
  readonly detach?: boolean;
  readonly json?: boolean;
  readonly logLevel: LogLevel;
  readonly options?: string;
}

export interface UpOptions extends Pick<UpFlags, 'data' | 'driver' | 'logLevel'> {
  readonly mount: string;
  /** The default mount point is created if missing. One that the user names must exist. */
  readonly mountIsDefault: boolean;
  readonly cluster: ClusterFile;
  /** Without keys. */
  readonly insecure: boolean;
  readonly encrypt: boolean;
  readonly json: boolean;
  readonly mountOptions: string | undefined;
  /** Addresses of the gateway. There is none if all are undefined. */
  readonly http: string | undefined;
  readonly s3: string | undefined;
  readonly redis: string | undefined;
  /** File with the access keys of S3. */
  readonly s3Keys: string | undefined;
  /** Flags of the gateway that say whom it serves. */
  readonly access: readonly string[];
  /**
   * Metrics addresses of the servers, the mount and the gateway, in this order. Empty: no metrics.
   */
  readonly metrics: readonly string[];
}

const NODES_DEFAULT = 3;
const BASE_PORT_DEFAULT = 7400;
const HOST = '127.0.0.1';
const PORT_MAX = 65_535;

/**
 * Options of a new cluster, or of the cluster in the data directory. Throws CliError if the flags
 * contradict that one.
 */
export function upOptions(flags: UpFlags, newClusterId: () => string): UpOptions {
  if (flags.encrypt === true && flags.insecure === true) {
    throw usageError('--encrypt needs keys', 'leave out --insecure or --encrypt');
  }
  const data = path.resolve(flags.data);
  const existing = readCluster(data);
  const unmigrated = clusterRefusal(data, existing?.servers ?? []);
  if (unmigrated !== undefined) throw unmigrated;
  if (existing === undefined && existsSync(path.join(data, IDENTITY_FILE))) {
    throw new CliError(`${data} is the data directory of a server`, 'name another directory with --data');
  }
  if (flags.encrypt === true && existing !== undefined && !hasContentKey(data)) {
    throw new CliError(
      `the cluster in ${data} is not encrypted, and cannot become so`,
      'leave out --encrypt, or make another cluster and copy the files',
    );
  }
  if (flags.encrypt === true && existsSync(ownKeyFile(data)) && !hasContentKey(data)) {
    throw new CliError(
      `${ownKeyFile(data)} has no content key, so the new cluster would not be encrypted`,
      'move this file away, or leave out --encrypt',
    );
  }
  const cluster =
    existing === undefined ? newCluster(flags, newClusterId()) : sameCluster(flags, existing, data);
  if (existing === undefined) refuseServerPort(cluster);
  return {
    data,
    mount: path.resolve(flags.mount ?? path.join(data, 'mnt')),
    mountIsDefault: flags.mount === undefined,
    driver: flags.driver,
    cluster,
    insecure: flags.insecure === true,
    encrypt: flags.encrypt === true,
    json: flags.json === true,
    logLevel: flags.logLevel,
    mountOptions: flags.options,
    http: flags.httpPort === undefined ? undefined : `${HOST}:${flags.httpPort}`,
    s3: flags.s3Port === undefined ? undefined : `${HOST}:${flags.s3Port}`,
    redis: flags.redisPort === undefined ? undefined : `${HOST}:${flags.redisPort}`,
    s3Keys: s3KeysFile(flags, data),
    access: accessFlags(flags),
    metrics: metricsAddresses(flags, cluster.servers.length),
  };
}

/** Throws CliError. */
function s3KeysFile({ s3Keys, s3Port }: UpFlags, data: string): string | undefined {
  if (s3Keys === undefined) return undefined;
  if (s3Port === undefined) throw usageError('--s3-keys is for S3', 'add --s3-port');
  return s3Keys === true ? ownS3KeysFile(data) : path.resolve(s3Keys);
}

/** Throws CliError. */
function accessFlags(flags: UpFlags): readonly string[] {
  const {
    httpLogin = false,
    insecure = false,
    redisPasswordFile,
    localUsers = insecure ? 'all' : undefined,
  } = flags;
  if (httpLogin && insecure) {
    throw usageError('--http-login needs keys', 'leave out --insecure or --http-login');
  }
  if (httpLogin && (flags.httpPort ?? flags.s3Port) === undefined) {
    throw usageError('--http-login is for HTTP and S3', 'add --http-port or --s3-port');
  }
  if (redisPasswordFile !== undefined && flags.redisPort === undefined) {
    throw usageError('--redis-password-file is for the key-value store', 'add --redis-port');
  }
  return [
    ...(localUsers === undefined ? [] : ['--local-users', String(localUsers)]),
    ...(httpLogin ? ['--http-login=yes'] : []),
    ...(redisPasswordFile === undefined ? [] : ['--redis-password-file', path.resolve(redisPasswordFile)]),
  ];
}

function newCluster(flags: UpFlags, clusterId: string): ClusterFile {
  const { mode, basePort = BASE_PORT_DEFAULT } = flags;
  const nodes = mode === undefined ? (flags.nodes ?? NODES_DEFAULT) : serversFor(mode, flags.nodes);
  const { replicas = mode === undefined ? Math.min(REPLICAS_DEFAULT, nodes) : REPLICAS_DEFAULT } = flags;
  if (flags.replicas !== undefined && replicas > nodes) {
    throw usageError(
      `--replicas ${replicas} needs at least as many nodes; there ${nodes === 1 ? 'is' : 'are'} ${nodes}`,
    );
  }
  const cluster: ClusterFile = { format: 1, clusterId, replicas, servers: serversFrom(basePort, nodes) };
  return mode === undefined ? cluster : inMode(cluster, mode);
}

/** The machine's own server may be stopped, and could then not start again. Throws CliError. */
function refuseServerPort({ servers }: ClusterFile): void {
  const own = readMachineFiles(configDirectory()).clusters.find(({ kind }) => kind === 'server');
  if (own === undefined) return;
  const { port } = splitAddress(own.servers[0] ?? '');
  if (!servers.some(({ address }) => splitAddress(address).port === port)) return;
  throw new CliError(
    `port ${port} belongs to the server of ${own.file}`,
    'commands reach its cluster without ringfs up; for a separate trial cluster, choose other ports with --base-port',
  );
}

function serversFrom(basePort: number, nodes: number): ClusterFile['servers'] {
  const servers = addressesFrom(basePort, nodes, '--base-port').map((address, i) => ({
    id: `s${i + 1}`,
    address,
  }));
  return servers as ClusterFile['servers'];
}

/** One address for each server, for the mount, and for the gateway if there is one. */
function metricsAddresses(flags: UpFlags, servers: number): readonly string[] {
  const { metricsBasePort, httpPort, s3Port, redisPort } = flags;
  if (metricsBasePort === undefined) return [];
  const processes = servers + ((httpPort ?? s3Port ?? redisPort) === undefined ? 1 : 2);
  return addressesFrom(metricsBasePort, processes, '--metrics-base-port');
}

function addressesFrom(basePort: number, count: number, flag: string): readonly string[] {
  const last = PORT_MAX - count + 1;
  if (basePort > last) {
    throw usageError(
      `${flag} ${basePort} leaves no room for ${count} ports`,
      `choose ${last} or a lower port`,
    );
  }
  return Array.from({ length: count }, (_, i) => `${HOST}:${basePort + i}`);
}

function sameCluster(flags: UpFlags, existing: ClusterFile, data: string): ClusterFile {
  if (flags.mode !== undefined) {
    const firstPort = splitAddress(existing.servers[0]!.address).port;
    const larger = grown(existing, flags.mode, data, (i) => `${HOST}:${firstPort + i}`);
    return sameCluster({ ...flags, mode: undefined }, larger, data);
  }
  const nodes = existing.servers.length;
  if (flags.nodes !== undefined && flags.nodes !== nodes) {
    throw new CliError(
      `${data} holds a cluster of ${numbered(nodes, 'server')}, not ${flags.nodes}`,
      'leave --nodes out, or use another --data directory',
    );
  }
  if (flags.replicas !== undefined && flags.replicas !== existing.replicas) {
    throw new CliError(
      `${data} holds a cluster with ${numbered(existing.replicas, 'replica')}, not ${flags.replicas}`,
      'leave --replicas out, or use another --data directory',
    );
  }
  const { basePort } = flags;
  if (basePort === undefined) return existing;
  const moved = serversFrom(basePort, nodes);
  if (existing.servers.every(({ address }, i) => address === moved[i]?.address)) return existing;
  if (existing.servers.some(({ joins }) => joins === true)) {
    throw new CliError(
      `${data} holds a cluster that has grown, and its servers keep their ports`,
      'leave --base-port out',
    );
  }
  const servers = existing.servers.map((server, i) => ({ ...server, address: moved[i]!.address }));
  return { ...existing, servers: servers as ClusterFile['servers'] };
}

/** Stores a new cluster, or new addresses of an existing one. */
export const saveCluster = ({ data, cluster }: UpOptions): void => writeCluster(data, cluster);

/** Replaces `--http-port auto` by a free port that nothing else of the cluster will use. */
export async function withHttpPort(flags: UpFlags): Promise<UpFlags> {
  if (flags.httpPort !== 'auto') return flags;
  const { cluster, metrics, s3, redis } = upOptions({ ...flags, httpPort: PORT_FIRST }, () => '');
  const addresses = [...cluster.servers.map(({ address }) => address), ...metrics, s3, redis];
  const used = new Set(addresses.flatMap((address) => (address ? [splitAddress(address).port] : [])));
  for (let port = PORT_FIRST; port < PORT_FIRST + PORTS_TRIED_MAX; port++) {
    if (!used.has(port) && (await isPortFree('127.0.0.1', port))) return { ...flags, httpPort: port };
  }
  throw new CliError(`no port from ${PORT_FIRST} on is free for the web page`, 'choose one with --http-port');
}

/** The file of `ringfs up --s3-keys`. */
const ownS3KeysFile = (data: string): string => path.join(data, 'keys', 's3-keys.yaml');

/**
 * Gives the cluster in `data` a random key if `file` is its own one and is missing. Throws CliError
 * if the file cannot be used.
 */
export async function prepareS3Keys(data: string, file: string, logger: Logger): Promise<void> {
  if (file === ownS3KeysFile(data) && !existsSync(file)) {
    // As long as the keys of AWS, and without characters that a shell or a URL would mind.
    const [accessKey, secretKey] = [randomBytes(7), randomBytes(20)].map((bytes) => bytes.toString('hex'));
    const text = `keys:\n  - accessKey: RINGFS${accessKey?.toUpperCase()}\n    secretKey: ${secretKey}\n`;
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    // A full disk must not leave half a file under the final name.
    writeStateFileSync(file, text, 0o600);
  }
  await S3KeysFile.open(file, logger);
}
