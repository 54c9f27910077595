import { generateKeyPairSync } from 'node:crypto';
import type { Certificate } from '../../../src/io/http/http-server.ts';
import { issueCertificate } from '../../../src/io/tls/certificate.ts';

/** A certificate that has signed itself, for the host `subject`. */
export function certificateFor(subject: string): Certificate {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519');
  const [notBefore, notAfter] = [new Date('2020-01-01'), new Date('2099-01-01')];
  const content = { subject, publicKey, notBefore, notAfter, uri: 'test:' };
  const key = privateKey.export({ format: 'pem', type: 'pkcs8' }).toString();
  return { cert: issueCertificate({ name: subject, key: privateKey }, content), key };
}
