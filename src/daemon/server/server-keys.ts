import { useKeys } from '../../admin/discovery/keys.ts';
import { isLoopback } from '../../base/address.ts';
import { ownClusterAt } from '../../io/os/own-clusters.ts';
import { fingerprintsOfPem } from '../../io/tls/certificate.ts';
import type { KeyRing } from '../../io/tls/key-ring.ts';
import { setProcessKeys } from '../../io/tls/process-keys.ts';
import type { Audit } from '../../ports/audit.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { TransportKeys } from '../../ports/transport-keys.ts';
import { usageError } from '../../text/cli-error.ts';
import type { ServerValues } from './server-settings.ts';

/** Certificates are renewed when they have 60 days left. So this is a fault that has time. */
const EXPIRES_SOON_SEC = 14 * 86_400;

/** A problem with the keys that needs an operator; undefined if there is none. */
export function keyProblem(keys: KeyRing | undefined, clock: Clock): string | undefined {
  if (keys === undefined) return undefined;
  if (keys.problem !== undefined) return `the key file is not used, and earlier keys stay: ${keys.problem}`;
  const expiresSec = Math.floor(keys.identity().expiresMs / 1000);
  if (expiresSec - clock.wallTime().sec > EXPIRES_SOON_SEC) return undefined;
  const date = new Date(expiresSec * 1000).toISOString().slice(0, 10);
  return `the certificate of this server ends on ${date}: check the clock, then restart the server`;
}

/** Notes which keys of the cluster this server accepts, now and after each change. */
export function noteKeys(keys: TransportKeys, audit: Audit): void {
  let before = '';
  const note = (): void => {
    const { authorities } = keys.identity();
    // The certificate was renewed, and the keys are the same.
    if (authorities === before) return;
    before = authorities;
    const details = { accepts: fingerprintsOfPem(authorities) };
    audit.note({ action: 'key.use', outcome: 'done', who: keys.principal, from: 'key file', details });
  };
  note();
  keys.onChange(note);
}

/** For a server without a gateway. Warns now, and whenever the content key comes back. */
export function warnOfContentKey(keys: Pick<TransportKeys, 'contentKey' | 'onChange'>, logger: Logger): void {
  let had = false;
  const check = (): void => {
    const has = keys.contentKey !== undefined;
    if (has && !had) {
      logger.warn(
        {},
        'the key file has the content key, so this server can read all files; it needs that key only for the first start of the cluster, and to serve the gateway: see ringfs key for-servers',
      );
    }
    had = has;
  };
  check();
  keys.onChange(check);
}

/**
 * The keys of a server process, which from then on connects with them. Throws CliError if other
 * machines could reach a server without keys.
 */
export function serverKeys(values: ServerValues, id: string): KeyRing | undefined {
  const { tls, insecure = false, listen, roles, servers = [], join = [] } = values;
  // A gateway or a further server for the user's own `ringfs up` needs no --key.
  const wantsNone = insecure && !roles.includes('gateway');
  const key = values.key ?? (wantsNone ? undefined : ownClusterAt([...servers, ...join])?.keyFile);
  if (key !== undefined && wantsNone) {
    throw usageError(
      '--insecure is for a server without a key, or a gateway without TLS',
      'leave out --insecure or --key',
    );
  }
  if (key === undefined) {
    if (tls !== 'require') throw usageError(`--tls ${tls} needs a key`, 'name its file with --key');
    if (insecure || listen === undefined || isLoopback(listen)) return undefined;
    throw usageError(
      `other machines can reach ${listen}, but this server has no key`,
      join.length > 0
        ? 'copy the key file from one of the other servers, and name it with --key; if they have none, add --insecure'
        : 'name the key of the cluster with --key FILE; a new cluster gets its key once, from: ringfs key new --out FILE; ' +
            'or let everybody who reaches the port do everything, with --insecure',
    );
  }
  const keys = useKeys(key, roles.some((role) => role !== 'gateway') ? 'server' : 'admin', id);
  // The other servers may have no keys yet.
  if (tls === 'allow') setProcessKeys(undefined);
  return keys;
}
