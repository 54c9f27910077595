import path from 'node:path';
import { InvalidArgumentError } from 'commander';
import {
  BLOCK_THREADS_MAX,
  GC_GRACE_MS_DEFAULT,
  REBUILD_DELAY_MS_DEFAULT,
  REPLICAS_DEFAULT,
  VIRTUAL_NODES_DEFAULT,
  VIRTUAL_NODES_MAX,
} from '../../base/limits.ts';
import { parseLocalPath } from '../../text/local-path.ts';
import { KEY_VARIABLE, setting, type Values, withDefault } from '../../text/settings.ts';
import {
  duration,
  integer,
  oneOf,
  parseAddress,
  parseAddresses,
  parseDomain,
  parseDuration,
  parseHosts,
  parseLogFormat,
  parseLogLevel,
  parseMemory,
  parseOwner,
  parsePeers,
  parseRoles,
  parseServerId,
  parseSize,
  parseSwitch,
  parseTreeFolder,
  parseUserId,
  REPLICAS_MAX,
  type Role,
  space,
  type TlsMode,
} from '../../text/values.ts';
import { LOCAL_USERS_FLAG, LOCAL_USERS_HELP, parseLocalUsers } from '../gateway/local-users.ts';
import { RATE_BYTES_PER_SECOND_MIN } from '../limits.ts';

const DAY_SECONDS = 86_400;
const YEAR_SECONDS = 365 * DAY_SECONDS;

function parseRate(text: string): number {
  const rate = parseSize(text);
  if (rate >= RATE_BYTES_PER_SECOND_MIN) return rate;
  throw new InvalidArgumentError(`Write at least ${RATE_BYTES_PER_SECOND_MIN / 1024}K.`);
}

function parseTreeDirectory(value: string): string {
  if (/^(\/[^/\0]+)+$/.test(value) && !/\/\.{1,2}(\/|$)/.test(value)) return value;
  throw new InvalidArgumentError('Write an absolute path of the tree, such as /.redis.');
}

function parseDisks(list: string, before: readonly string[] = []): readonly string[] {
  const disks = [...before, ...list.split(',').map((each) => path.resolve(parseLocalPath(each)))];
  if (new Set(disks).size === disks.length) return disks;
  throw new InvalidArgumentError('Name each disk once.');
}

const parseAddressOrNone = (address: string): string =>
  address === 'none' ? address : parseAddress(address);

const text = (value: string): string => value;

/** Every setting of `ringfs server`. */
export const SERVER_SETTINGS = {
  id: setting('--id <name>', 'name of this server in the cluster; required', parseServerId),
  roles: withDefault<readonly Role[]>(
    setting('--roles <list>', 'any of meta, block and gateway', parseRoles),
    ['meta', 'block'],
  ),
  listen: setting('--listen <host:port>', 'address to listen on; required but for a gateway', parseAddress),
  advertise: setting(
    '--advertise <host:port>',
    'address at which others reach this server (default: its address in --peers, else --listen)',
    parseAddress,
  ),
  data: setting('--data <dir>', 'data directory of this server; required but for a gateway', parseLocalPath),
  disk: setting(
    '--disk <dir,...>',
    'run a block node on each of these disks, at the ports after that of --listen; may be repeated: see ringfs disk add',
    parseDisks,
  ),
  peers: setting(
    '--peers <id=host:port,...>',
    'all meta servers of a new cluster, the same list on each server',
    parsePeers,
  ),
  join: setting(
    '--join <host:port,...>',
    'servers of an existing cluster, instead of --peers; a meta server then needs: ringfs cluster add',
    parseAddresses,
  ),
  rejoin: setting(
    '--rejoin [yes|no]',
    'if the data directory is empty and the cluster knows this --id, take it for a new disk, and fetch the metadata from the other servers',
    parseSwitch,
  ),
  clusterId: setting(
    '--cluster-id <name>',
    'identity of the cluster (default: as in the data directory; for a new cluster, made from --peers)',
    text,
  ),
  restores: setting(
    '--restores <identity>',
    'ringfs init --restore sets this for the first start: the new cluster continues that one, and waits for its backup',
    text,
  ),
  key: setting(
    '--key <file>',
    'key of the cluster, the same on all servers: see ringfs key --help',
    parseLocalPath,
    KEY_VARIABLE,
  ),
  tls: withDefault(
    setting(
      '--tls <mode>',
      'allow, prefer or require; the first two are for giving keys to a running cluster',
      oneOf<TlsMode>(['allow', 'prefer', 'require']),
    ),
    'require',
  ),
  insecure: setting(
    '--insecure [yes|no]',
    'serve other machines without TLS, as behind a proxy; a given key or login stays in force; without one, everybody who reaches the port may do everything',
    parseSwitch,
  ),
  replicas: setting(
    '--replicas <n>',
    `copies of each block (default: ${REPLICAS_DEFAULT})`,
    integer(1, REPLICAS_MAX),
  ),
  rootOwner: setting(
    '--root-owner <uid:gid>',
    'owner of the root directory of a new cluster; the same on all servers (default: 0:0)',
    parseOwner,
  ),
  capacity: setting(
    '--capacity <size>',
    'bytes that this node may store (default: the size of the disk)',
    space('capacity'),
  ),
  virtualNodes: withDefault(
    setting('--virtual-nodes <n>', 'positions on the ring', integer(1, VIRTUAL_NODES_MAX)),
    VIRTUAL_NODES_DEFAULT,
  ),
  domain: setting(
    '--domain <name>',
    'failure domain, such as a rack; copies of a block go to different domains (default: none)',
    parseDomain,
  ),
  gcGrace: setting(
    '--gc-grace <seconds>',
    `time for which deleted data is kept, such as 600, 36h or 14d; the longest of all meta servers holds (default: ${GC_GRACE_MS_DEFAULT / 1000}, and less while space is short)`,
    parseDuration,
  ),
  repairRate: setting(
    '--repair-rate <size>',
    'bytes per second that repair sends while it delays clients; otherwise four times as many (default: enough to replace a node within a day)',
    parseRate,
  ),
  repairDelay: withDefault(
    setting(
      '--repair-delay <seconds>',
      'time for which repair waits for a node to come back, such as 10m; last copies never wait',
      duration(0, DAY_SECONDS),
    ),
    0,
  ),
  rebuildDelay: withDefault(
    setting(
      '--rebuild-delay <seconds>',
      'time for which the fragments of an erasure code wait for their node to come back',
      duration(0, DAY_SECONDS),
    ),
    REBUILD_DELAY_MS_DEFAULT / 1000,
  ),
  tierCache: setting(
    '--tier-cache <size>',
    'disk space for what was read from a bucket (default: a tenth of the capacity)',
    space('tier-cache'),
  ),
  memory: setting(
    '--memory <size>',
    'budget of this process, of which caches and buffers take shares (default: the limit of its cgroup, or half of the machine)',
    parseMemory,
  ),
  blockThreads: setting(
    '--block-threads <n>',
    'most threads for large blocks of the role gateway; 0: none (default: one for each core, up to 8)',
    integer(0, BLOCK_THREADS_MAX),
  ),
  scrubRate: setting(
    '--scrub-rate <size>',
    'bytes per second that the scrubber reads (default: enough for a pass within two weeks)',
    parseRate,
  ),
  scrubInterval: setting(
    '--scrub-interval <seconds>',
    'pause between two passes of the scrubber (default: a pass begins each week)',
    duration(1, YEAR_SECONDS),
  ),
  servers: setting(
    '--servers <host:port,...>',
    'gateway: meta servers of its cluster (default: those of --peers or --join)',
    parseAddresses,
  ),
  localUsers: setting(LOCAL_USERS_FLAG, `gateway: ${LOCAL_USERS_HELP}`, parseLocalUsers),
  httpListen: setting(
    '--http-listen <host:port>',
    'gateway: address of HTTP, or none (default: 127.0.0.1:8080)',
    parseAddressOrNone,
  ),
  httpLogin: setting(
    '--http-login [yes|no]',
    'gateway: demand a token of a client: see ringfs client add --token (default: no)',
    parseSwitch,
  ),
  httpCert: setting(
    '--http-cert <file>',
    'gateway: certificate of HTTPS, S3 and Redis, as PEM; needed if other machines connect',
    parseLocalPath,
  ),
  httpKey: setting('--http-key <file>', 'gateway: private key of that certificate, as PEM', parseLocalPath),
  httpUid: setting('--http-uid <uid>', 'gateway: owner of new files (default: 0)', parseUserId),
  httpGid: setting('--http-gid <gid>', 'gateway: group of new files (default: 0)', parseUserId),
  httpHosts: setting(
    '--http-hosts <name,...>',
    'gateway: host names that browsers may use, besides its addresses and localhost',
    parseHosts,
  ),
  httpCache: setting(
    '--http-cache <size>',
    'gateway: memory for cached blocks (default: a share of --memory, up to 256M)',
    space('http-cache'),
  ),
  redisListen: setting(
    '--redis-listen <host:port>',
    'gateway: address of the key-value store, for clients of Redis (default: none)',
    parseAddress,
  ),
  redisPasswordFile: setting(
    '--redis-password-file <file>',
    'gateway: file with the password for Redis clients; other machines need it, or --http-login',
    parseLocalPath,
  ),
  redisTls: setting(
    '--redis-tls [yes|no]',
    'gateway: TLS for Redis clients, with the certificate of --http-cert (default: yes, except on loopback)',
    parseSwitch,
  ),
  redisRoot: setting(
    '--redis-root <path>',
    'gateway: directory of the tree that has the keys (default: /.redis)',
    parseTreeDirectory,
  ),
  redisMaxmemory: setting(
    '--redis-maxmemory <size>',
    'gateway: bytes of each database; beyond it, the keys least recently used are deleted (default: no limit)',
    space('redis-maxmemory'),
  ),
  redisMaxStaleness: setting(
    '--redis-max-staleness <seconds>',
    'gateway: greatest age of answers after READONLY, while no leader answers (default: 0)',
    duration(0, DAY_SECONDS),
  ),
  s3Listen: setting('--s3-listen <host:port>', 'gateway: address of S3 (default: none)', parseAddress),
  s3Root: setting(
    '--s3-root <dir>',
    'gateway: folder of the tree whose directories are the buckets (default: /)',
    parseTreeFolder,
  ),
  s3Keys: setting(
    '--s3-keys <file>',
    'gateway: access keys of S3; without them, S3 serves only this machine: see --local-users',
    parseLocalPath,
  ),
  s3Tls: setting(
    '--s3-tls [yes|no]',
    'gateway: HTTPS for S3, with the certificate of --http-cert (default: yes, except on loopback)',
    parseSwitch,
  ),
  s3Lenient: setting(
    '--s3-lenient [yes|no]',
    'gateway: count the parts of an upload for its bucket only when it is completed (default: no)',
    parseSwitch,
  ),
  metricsListen: setting(
    '--metrics-listen <host:port>',
    'address of /metrics for Prometheus, and of /healthz (default: none)',
    parseAddress,
  ),
  logLevel: withDefault(
    setting('--log-level <level>', 'trace, debug, info, warn, error, fatal or silent', parseLogLevel),
    'info',
  ),
  auditLog: setting(
    '--audit-log <file>',
    'file for changes of the cluster and refused requests (default: they are in the log)',
    parseLocalPath,
  ),
  logFormat: withDefault(setting('--log-format <format>', 'auto, json or pretty', parseLogFormat), 'auto'),
};

export type ServerValues = Values<typeof SERVER_SETTINGS>;

/** Settings that are refused without the role gateway. */
export const ONLY_GATEWAY = [
  'servers',
  'localUsers',
  'httpListen',
  'httpLogin',
  'httpCert',
  'httpKey',
  'httpUid',
  'httpGid',
  'httpHosts',
  'httpCache',
  's3Listen',
  's3Root',
  's3Keys',
  's3Tls',
  's3Lenient',
  'redisListen',
  'redisPasswordFile',
  'redisTls',
  'redisRoot',
  'redisMaxmemory',
  'redisMaxStaleness',
] as const;
