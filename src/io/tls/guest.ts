import { createPublicKey, type KeyObject, randomBytes, verify, X509Certificate } from 'node:crypto';
import type { KeyWrap, TlsKeys } from '../../ports/transport-keys.ts';
import { type CertificateDraft, draftCertificate, fingerprintOf } from './certificate.ts';
import {
  AUTHORITY_FROM,
  AUTHORITY_SERIAL,
  authorityName,
  type ClusterKey,
  certify,
  derive,
  signingKeyOf,
} from './cluster-key.ts';
import { keyWrapOf } from './key-wrap.ts';

/**
 * A guest is the holder of an invitation. Its certificate opens connections to the servers, but
 * names no principal. The certificate follows from a pass, so it need not travel.
 */

export const SEED_BYTES = 16;
/** The certificate outlives its invitation, so that the leader's clock judges the expiry. */
export const GUEST_GRACE_MS: number = 30 * 86_400_000;

const URI_PREFIX = 'ringfs://guest/';

export interface GuestPass {
  /** The secret of the invitation. It never reaches a server. */
  readonly seed: Uint8Array;
  /** The public key of the cluster's authority. */
  readonly authority: KeyObject;
  /** Of the guest's certificate. */
  readonly signature: Uint8Array;
  /** Unix time. */
  readonly expiresSec: number;
}

/** A guest as a server sees it. */
export interface Guest {
  /** Of its invitation. */
  readonly id: string;
  readonly expiresSec: number;
  /** Whether the newest key in `key` has made the invitation. */
  isInvitedBy(key: ClusterKey): boolean;
}

const keyOf = (seed: Uint8Array): KeyObject => signingKeyOf(seed, 'guest of an invitation');

export const invitationIdOf = ({ seed }: Pick<GuestPass, 'seed'>): string => fingerprintOf(keyOf(seed));

function draftOf({ seed, authority, expiresSec }: Omit<GuestPass, 'signature'>): CertificateDraft {
  const id = invitationIdOf({ seed });
  return draftCertificate(authorityName(authority), {
    subject: `guest ${id}`,
    publicKey: createPublicKey(keyOf(seed)),
    notBefore: AUTHORITY_FROM,
    notAfter: new Date(expiresSec * 1000 + GUEST_GRACE_MS),
    uri: `${URI_PREFIX}${id}`,
    serial: Buffer.concat([AUTHORITY_SERIAL, Buffer.from(id, 'hex')]),
  });
}

export function issuePass(key: ClusterKey, expiresSec: number): GuestPass {
  const unsigned = { seed: randomBytes(SEED_BYTES), authority: key.publicKey, expiresSec };
  return { ...unsigned, signature: key.sign(draftOf(unsigned)) };
}

export const isGenuine = (pass: GuestPass): boolean =>
  verify(null, draftOf(pass).toSign, pass.authority, pass.signature);

/** Keys that trust only servers of the inviting cluster. */
export function guestKeys(pass: GuestPass): TlsKeys {
  const key = keyOf(pass.seed);
  const name = authorityName(pass.authority);
  const identity = {
    privateKey: key.export({ format: 'pem', type: 'pkcs8' }).toString(),
    certificates: draftOf(pass).withSignature(pass.signature),
    // A trust anchor is a name and a public key. Its own signature is not checked (RFC 5280, 6.1).
    authorities: certify({ name, key }, { name, key: pass.authority }),
    expiresMs: pass.expiresSec * 1000 + GUEST_GRACE_MS,
  };
  return { identity: () => identity, onChange: () => () => undefined };
}

/** `der` is a certificate that TLS has accepted. Undefined if it is not that of a guest. */
export function guestOf(der: Uint8Array | undefined): Guest | undefined {
  if (der === undefined) return undefined;
  const certificate = new X509Certificate(der);
  const id = fingerprintOf(certificate.publicKey);
  if (certificate.subjectAltName !== `URI:${URI_PREFIX}${id}`) return undefined;
  return {
    id,
    expiresSec: (Date.parse(certificate.validTo) - GUEST_GRACE_MS) / 1000,
    isInvitedBy: (key) => certificate.verify(key.publicKey),
  };
}

const sealOf = ({ seed }: GuestPass): KeyWrap => keyWrapOf(derive(seed, 'content key of an invitation'));

/** Encrypts the line of a content key, so that servers can keep it for the guest. */
export const sealFor = (pass: GuestPass, line: string): Uint8Array => sealOf(pass).wrap(Buffer.from(line));

/** Throws if `sealed` was changed. */
export const unseal = (pass: GuestPass, sealed: Uint8Array): string =>
  Buffer.from(sealOf(pass).unwrap(sealed)).toString();
