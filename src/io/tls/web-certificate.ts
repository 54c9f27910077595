import { createPrivateKey, generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto';
import type { Certificate } from '../http/http-server.ts';
import { fingerprintOf, issueCertificate } from './certificate.ts';
import { BACKDATED_MS, NEVER } from './cluster-key.ts';

/** Certificates of HTTPS from an authority of the cluster. Browsers do not accept Ed25519. */

/** Apple's systems refuse a certificate that lasts for more than 825 days. */
const CERTIFICATE_MS = 90 * 86_400_000;

const newKeys = () => generateKeyPairSync('ec', { namedCurve: 'P-256' });
const pemOf = (key: KeyObject): string => key.export({ format: 'pem', type: 'pkcs8' }).toString();
const nameOf = (key: KeyObject): string => `RingFS gateways ${fingerprintOf(key)}`;

/** It has no end, because each device would have to be told to trust its successor. */
export function newWebAuthority(nowMs: number): Certificate {
  const { privateKey: key, publicKey } = newKeys();
  const name = nameOf(key);
  const content = { subject: name, publicKey, notBefore: new Date(nowMs - BACKDATED_MS), notAfter: NEVER };
  return { cert: issueCertificate({ name, key }, content), key: pemOf(key) };
}

/** A new key with a certificate for `hosts`, which are names and IP addresses. */
export function issueWebCertificate(
  authority: Certificate,
  hosts: readonly string[],
  nowMs: number,
): Certificate {
  const { privateKey, publicKey } = newKeys();
  const key = createPrivateKey(authority.key);
  const [notBefore, notAfter] = [new Date(nowMs - BACKDATED_MS), new Date(nowMs + CERTIFICATE_MS)];
  const content = { subject: 'RingFS gateway', publicKey, notBefore, notAfter, hosts };
  return { cert: issueCertificate({ name: nameOf(key), key }, content), key: pemOf(privateKey) };
}

/** The end of the first certificate in `pem`, in Unix time. */
export const expiresMsOf = (pem: string): number => Date.parse(new X509Certificate(pem).validTo);
