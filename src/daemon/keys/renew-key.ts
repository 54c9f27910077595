import type { X509Certificate } from 'node:crypto';
import { FsError } from '../../base/errno.ts';
import { msOfInstant } from '../../base/instant.ts';
import { readClient } from '../../core/namespace/client-shelves.ts';
import { credentialsOf, isInForce } from '../../core/namespace/credentials.ts';
import { LEVEL } from '../../core/namespace/level.ts';
import type { RenewedKey, RenewKeyRequest } from '../../gen/ringfs/v1/keys.ts';
import { digestOf } from '../../io/tls/certificate.ts';
import { principalOfName, renewedCertificates } from '../../io/tls/client-key.ts';
import type { ClusterKey } from '../../io/tls/cluster-key.ts';
import type { Timers } from '../../ports/clock.ts';
import { checkLevel } from '../../server/meta/replica/check-level.ts';
import { proposeOrFail } from '../../server/meta/replica/propose.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';

/**
 * Certifies the public key of a client with the newest cluster key. The reply has no secret.
 * `certificate` is the one that TLS has accepted. Throws FsError for a refusal, and what
 * `Replica.propose` throws.
 */
export async function renewKey(
  { replica, timers, key }: { readonly replica: Replica; readonly timers: Timers; readonly key: ClusterKey },
  { trusted }: RenewKeyRequest,
  certificate: X509Certificate,
): Promise<RenewedKey> {
  const principal = principalOfName(certificate.subjectAltName);
  if (principal?.role !== 'client') throw new FsError('EACCES', 'only the key of a client can be renewed');
  const { name, keyId } = principal;
  await replica.readBarrier();
  await checkLevel(replica.state, LEVEL.keyIssuers, 'the renewal of a key needs');
  const client = await readClient(replica.state, name);
  const credential = client && credentialsOf(client).find((each) => each.keyId === keyId);
  if (credential === undefined || credential.isToken === true || !isInForce(client!)) {
    throw new FsError('EACCES', `this key of ${name} is revoked or suspended`);
  }
  const issuer = key.issuerOf(certificate);
  const holder = digestOf(certificate.publicKey);
  // The thief of a cluster key can forge a certificate with this name and id, but not the holder.
  if (credential.holder === undefined ? issuer === undefined : credential.holder !== holder) {
    throw new FsError('EACCES', `the key ${credential.label} of ${name} is bound to another key file`);
  }
  // The issuer changes only when the client shows its new certificate, and so has stored it.
  if (issuer !== undefined && (issuer !== credential.issuer || holder !== credential.holder)) {
    const change = { $case: 'note' as const, value: { keyId, issuer, holder } };
    await proposeOrFail(replica, { $case: 'changeCredentials', value: { name, change } });
  }
  const lacksNothing = issuer === key.fingerprint && trusted.join() === key.fingerprints.join();
  return lacksNothing
    ? { certificates: '', authorities: '' }
    : renewedCertificates(key, principal, certificate.publicKey, msOfInstant(timers.wallTime()));
}
