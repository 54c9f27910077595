import { isLoopback } from '../../base/address.ts';
import { CLIENT_OPERATION_TIMEOUT_MS_DEFAULT } from '../../base/limits.ts';
import type { KeyRing } from '../../io/tls/key-ring.ts';
import { usageError } from '../../text/cli-error.ts';
import type { ServerOptions } from '../server/server-options.ts';
import { ONLY_GATEWAY, type ServerValues } from '../server/server-settings.ts';
import type { GatewayProcessOptions, Protocol, S3Options } from './gateway-process.ts';
import { certificateFilesOf, checkClearText } from './http-certificate.ts';
import type { RedisListenerOptions } from './redis-listener.ts';

/** Only this machine can connect, and the kernel tells which user does. So it needs no login. */
const HTTP_LISTEN_DEFAULT = '127.0.0.1:8080';

const REDIS_ROOT_DEFAULT = '/.redis';

/**
 * Options of the role gateway; undefined without that role. `server` has the options of the other
 * roles in this process. Throws CliError.
 */
export function gatewayOptionsOf(
  values: ServerValues,
  version: string,
  server: ServerOptions | undefined,
  keys?: KeyRing,
): GatewayProcessOptions | undefined {
  if (!values.roles.includes('gateway')) {
    const useless = ONLY_GATEWAY.find((name) => values[name] !== undefined);
    if (useless === undefined) return undefined;
    const flag = useless.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    throw usageError(`--${flag} is for the role gateway`, 'add gateway to --roles, or leave it out');
  }
  if (values.id === undefined) throw usageError('--id is missing', 'give the gateway a name, such as g1');
  const listen = values.httpListen ?? HTTP_LISTEN_DEFAULT;
  const s3 = s3OptionsOf(values);
  const redis = redisOptionsOf(values);
  if (listen === 'none' && (s3 ?? redis) === undefined) {
    throw usageError(
      'the gateway would serve nothing',
      'give it an address with --http-listen, --s3-listen or --redis-listen',
    );
  }
  if (values.httpLogin === true && keys?.clusterKey === undefined) {
    throw usageError('--http-login needs the key of the cluster, which proves tokens', 'name it with --key');
  }
  if (listen !== 'none' && !isLoopback(listen) && values.httpLogin !== true && values.insecure !== true) {
    throw usageError(
      `other machines can reach ${listen}, but the gateway demands no login`,
      'add --http-login, or let everybody who reaches the port do everything, with --insecure',
    );
  }
  const certificate = certificateFilesOf(values);
  const tls = { s3: hasTls(values, 's3'), redis: hasTls(values, 'redis') };
  if (listen !== 'none' && certificate === undefined) checkClearText('HTTP', listen, values);
  if (s3 !== undefined && !tls.s3) checkClearText('S3', s3.listen, values, '--s3-tls');
  if (redis !== undefined && !tls.redis) checkClearText('Redis', redis.listen, values, '--redis-tls');
  return {
    id: values.id,
    version,
    addresses: addressesOf(values, server),
    listen: listen === 'none' ? undefined : listen,
    certificate,
    tls,
    ...guardsOf(values, listen),
    tokenKeys: values.httpLogin === true ? keys : undefined,
    s3,
    redis,
    uid: values.httpUid ?? 0,
    gid: values.httpGid ?? 0,
    hosts: values.httpHosts ?? [],
    timeoutMs: CLIENT_OPERATION_TIMEOUT_MS_DEFAULT,
    alone: server === undefined,
  };
}

/** A certificate serves each protocol that other machines reach. Throws CliError. */
function hasTls(values: ServerValues, protocol: 's3' | 'redis'): boolean {
  const [wanted, listen] = [values[`${protocol}Tls`], values[`${protocol}Listen`]];
  const isReachable = listen !== undefined && !isLoopback(listen);
  if (wanted === undefined) return isReachable && values.httpCert !== undefined;
  if (wanted && listen === undefined) {
    throw usageError(`--${protocol}-listen is missing`, `name the address, or leave --${protocol}-tls out`);
  }
  if (wanted && values.httpCert === undefined) {
    throw usageError(
      `--${protocol}-tls needs a certificate`,
      'name its files with --http-cert and --http-key',
    );
  }
  return wanted;
}

/**
 * A protocol on loopback without a login serves only some users. --insecure opens it to all, unless
 * --local-users names some. Beside a login, --insecure only allows clear text. Throws CliError.
 */
function guardsOf(values: ServerValues, http: string): Pick<GatewayProcessOptions, 'guarded' | 'localUids'> {
  const { httpLogin = false, insecure = false } = values;
  const hasLogin = httpLogin || (values.s3Keys ?? values.redisPasswordFile) !== undefined;
  const { localUsers = insecure && !hasLogin ? 'all' : [] } = values;
  if (localUsers === 'all') return { guarded: [], localUids: [] };
  const withoutLogin: readonly (readonly [Protocol, string | undefined])[] = [
    ['http', httpLogin || http === 'none' ? undefined : http],
    ['s3', httpLogin || values.s3Keys !== undefined ? undefined : values.s3Listen],
    ['redis', values.redisPasswordFile === undefined ? values.redisListen : undefined],
  ];
  const guarded = withoutLogin.flatMap(([protocol, listen]) =>
    listen !== undefined && isLoopback(listen) ? [protocol] : [],
  );
  if (values.localUsers !== undefined && http !== 'none' && !httpLogin && !guarded.includes('http')) {
    throw usageError(
      `--local-users cannot guard ${http}, which other machines reach`,
      'listen on 127.0.0.1, or add --http-login',
    );
  }
  return { guarded, localUids: localUsers };
}

/** Throws CliError. */
function s3OptionsOf(values: ServerValues): S3Options | undefined {
  const { s3Listen: listen, s3Root, s3Keys: keysFile, httpLogin = false } = values;
  if (listen === undefined) {
    if (s3Root === undefined && keysFile === undefined) return undefined;
    throw usageError('--s3-listen is missing', 'name the address of S3, or leave the other S3 options out');
  }
  if (keysFile === undefined && !httpLogin && !isLoopback(listen)) {
    throw usageError(
      `S3 at ${listen} needs access keys, because other machines reach it`,
      'name a file with --s3-keys, add --http-login, or listen on 127.0.0.1',
    );
  }
  return { listen, root: s3Root ?? '/', keysFile, ...(values.s3Lenient === true && { lenient: true }) };
}

/**
 * A gateway that shares its process with a server uses the cluster of that server. It contacts its
 * own metadata server first.
 */
function addressesOf({ servers, roles }: ServerValues, server: ServerOptions | undefined): readonly string[] {
  if (servers !== undefined) return servers;
  if (server === undefined) {
    throw usageError(
      '--servers is missing',
      'name meta servers of the cluster that the gateway is for: --servers HOST:PORT[,HOST:PORT...]',
    );
  }
  return [...new Set([...(roles.includes('meta') ? [server.advertise] : []), ...server.contacts])];
}

/** Throws CliError. */
function redisOptionsOf(values: ServerValues): RedisListenerOptions | undefined {
  const {
    redisListen: listen,
    redisPasswordFile: passwordFile,
    redisRoot: root = REDIS_ROOT_DEFAULT,
  } = values;
  if (listen === undefined) {
    const { redisRoot, redisMaxmemory, redisMaxStaleness } = values;
    if ((passwordFile ?? redisRoot ?? redisMaxmemory ?? redisMaxStaleness) === undefined) return undefined;
    throw usageError(
      '--redis-listen is missing',
      'name the address of the key-value store, such as 127.0.0.1:6379',
    );
  }
  if (passwordFile === undefined && values.httpLogin !== true && !isLoopback(listen)) {
    throw usageError(
      `--redis-listen ${listen} lets other machines connect, and there is no password`,
      'write a password to a file with mode 0600, and name it with --redis-password-file; or add --http-login',
    );
  }
  const staleMsMax = (values.redisMaxStaleness ?? 0) * 1000;
  return { listen, passwordFile, root, memoryBytesMax: values.redisMaxmemory, staleMsMax };
}
