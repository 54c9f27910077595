import { X509Certificate } from 'node:crypto';
import { GATEWAY_PORT_DEFAULT } from '../../base/limits.ts';
import type { GatewaySettings } from '../../gen/ringfs/v1/gateway.ts';
import type { Certificate } from '../../io/http/http-server.ts';
import { newWebAuthority } from '../../io/tls/web-certificate.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import type { StoredGateway } from './gateway-setting.ts';

/** What `ringfs gateway enable` changes. */
export interface GatewayChange {
  readonly port?: number | undefined;
  readonly names?: readonly string[] | undefined;
  readonly certificate?: Certificate | undefined;
  readonly newAuthority?: boolean | undefined;
}

type CertificateFields = Pick<GatewaySettings, 'certificate' | 'privateKey' | 'isAuthority'>;

const CERTIFICATES = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

export const lockedError = (): CliError =>
  new CliError(
    'this key does not open the settings of the gateway',
    'use the newest key of the cluster, or begin anew: ringfs gateway enable with --cert or --new-authority',
  );

/** The settings with the gateway enabled. Throws CliError. */
export function enabledSettings(
  { settings: before, isLocked }: Pick<StoredGateway, 'settings' | 'isLocked'>,
  { port, names, certificate, newAuthority = false }: GatewayChange,
  nowMs: number,
): GatewaySettings {
  if (isLocked && certificate === undefined && !newAuthority) throw lockedError();
  const kept = newAuthority ? undefined : before;
  const fields = certificate === undefined ? (kept ?? authorityAt(nowMs)) : checked(certificate, nowMs);
  if (names !== undefined && !fields.isAuthority) {
    throw usageError(
      '--names is for certificates that the cluster makes, and the given one has its own names',
      'leave out --names, or replace that certificate with --new-authority',
    );
  }
  return {
    ...fields,
    isEnabled: true,
    port: port ?? before?.port ?? GATEWAY_PORT_DEFAULT,
    names: [...(names ?? before?.names ?? [])],
  };
}

function authorityAt(nowMs: number): CertificateFields {
  const { cert, key } = newWebAuthority(nowMs);
  return { certificate: cert, privateKey: key, isAuthority: true };
}

function checked({ cert, key }: Certificate, nowMs: number): CertificateFields {
  // The file may have the private key too, and `show` prints the certificate.
  const certificate = `${(cert.match(CERTIFICATES) ?? []).join('\n')}\n`;
  const problem = certificate.trim() === '' ? 'is not in plain PEM' : problemOf(certificate, nowMs);
  if (problem === undefined) return { certificate, privateKey: key, isAuthority: false };
  throw new CliError(`the certificate ${problem}`, 'name another one with --cert');
}

function problemOf(pem: string, nowMs: number): string | undefined {
  const { validFrom, validTo, subjectAltName } = new X509Certificate(pem);
  if (Date.parse(validTo) <= nowMs) return `has ended on ${validTo}`;
  if (Date.parse(validFrom) > nowMs) return `is not valid before ${validFrom}`;
  return subjectAltName === undefined ? 'has no subjectAltName, so browsers refuse it' : undefined;
}
