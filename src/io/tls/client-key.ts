import { type KeyObject, randomBytes, X509Certificate } from 'node:crypto';
import { type Principal, principalOf } from '../../core/rules/access.ts';
import type { TlsIdentity } from '../../ports/transport-keys.ts';
import type { Certificates, ClusterKey } from './cluster-key.ts';
import { KeyError } from './key-error.ts';
import { whyNoKey } from './key-text.ts';

/**
 * The key file of a client: a private key, its certificate, and the authorities of the cluster, as
 * PEM texts. `ringfs client revoke` ends it, so its certificate need not expire soon.
 */

const YEAR_MS = 365 * 86_400_000;
const CLIENT_KEY_MS = 10 * YEAR_MS;
const KEY_ID_BYTES = 16;
const BLOCK = /-----BEGIN ([A-Z ]+)-----[^-]+-----END \1-----\n?/g;
const URI_PREFIX = 'URI:';

interface ClientKey {
  readonly principal: Principal;
  readonly identity: TlsIdentity;
}

export function issueClientKey(
  key: ClusterKey,
  name: string,
  nowMs: number,
  keyId: string = randomBytes(KEY_ID_BYTES).toString('hex'),
): ClientKey {
  const principal: Principal = { role: 'client', name, keyId };
  return { principal, identity: key.issue(principal, nowMs, nowMs + CLIENT_KEY_MS) };
}

/** Certificates of the newest cluster key, for the private key that a client has already. */
export const renewedCertificates = (
  key: ClusterKey,
  client: Principal,
  publicKey: KeyObject,
  nowMs: number,
): Certificates => key.certificatesFor(client, publicKey, nowMs, nowMs + CLIENT_KEY_MS);

export const formatClientKey = ({ identity }: ClientKey): string =>
  `${identity.privateKey}${identity.certificates}${identity.authorities}`;

/** Reads the text of a key file. Throws KeyError. */
export function parseClientKey(text: string): ClientKey {
  const blocks = [...text.matchAll(BLOCK)].map(([pem, label]) => ({ pem, label }));
  const privateKey = blocks.find(({ label }) => label === 'PRIVATE KEY')?.pem;
  const certificates = blocks.filter(({ label }) => label === 'CERTIFICATE').map(({ pem }) => pem);
  try {
    const [own, ...others] = certificates.map((pem) => ({ pem, x509: new X509Certificate(pem) }));
    const principal = own && principalOfName(own.x509.subjectAltName);
    if (privateKey === undefined || own === undefined || principal === undefined) {
      throw new KeyError(whyNoKey(text));
    }
    const isRoot = ({ x509 }: { x509: X509Certificate }): boolean => x509.issuer === x509.subject;
    const textOf = (some: readonly { pem: string }[]): string => some.map(({ pem }) => pem).join('');
    return {
      principal,
      identity: {
        privateKey,
        certificates: textOf([own, ...others.filter((each) => !isRoot(each))]),
        authorities: textOf(others.filter(isRoot)),
        expiresMs: Date.parse(own.x509.validTo),
      },
    };
  } catch (error) {
    throw error instanceof KeyError
      ? error
      : new KeyError(`a certificate is damaged: ${(error as Error).message}`);
  }
}

/** Reads `subjectaltname` as Node writes it. Undefined if it names no principal. */
export const principalOfName = (name: string | undefined): Principal | undefined =>
  name?.startsWith(URI_PREFIX) === true ? principalOf(name.slice(URI_PREFIX.length)) : undefined;
