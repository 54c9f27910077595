import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
  sign,
  type X509Certificate,
} from 'node:crypto';
import { type Principal, uriOf } from '../../core/rules/access.ts';
import type { KeyWrap, TlsIdentity } from '../../ports/transport-keys.ts';
import { formatClientToken, formatLinkSecret, parseClientToken, parseLinkSecret } from './bearer-secrets.ts';
import { type Authority, type CertificateDraft, fingerprintOf, issueCertificate } from './certificate.ts';
import { isContentKey } from './content-key.ts';
import { KeyError } from './key-error.ts';
import { whyNoKey } from './key-text.ts';
import { keyWrapOf } from './key-wrap.ts';

/**
 * The key of a cluster: `rfs1.` and 32 random bytes in base64url. Every server derives the same
 * certificate authority from it, and issues its own certificate. So no server has to be first, and
 * nobody has to run an authority.
 *
 * While a key is replaced, its file has two lines: the new key, and the old one. The certificates
 * then come from the new authority, which the old one has certified. So they are accepted by
 * processes that know only one of the keys, whichever it is.
 */

const PREFIX = 'rfs1.';
export const SECRET_BYTES = 32;
const KEYS_MAX = 2;
/** An Ed25519 private key in PKCS #8 is its 32 bytes behind this header (RFC 8410). */
const PKCS8_HEADER = Buffer.from('302e020100300506032b657004220420', 'hex');

const DAY_MS = 86_400_000;
/** Clocks of other machines may be behind. */
export const BACKDATED_MS = DAY_MS;
/** Fixed, so that all servers make the same certificate. */
export const AUTHORITY_FROM = new Date('2020-01-01T00:00:00Z');
/** Means "no end" (RFC 5280, 4.1.2.5). */
export const NEVER = new Date('9999-12-31T23:59:59Z');
export const AUTHORITY_SERIAL = new Uint8Array([1]);

export const formatClusterKey = (secret: Uint8Array): string =>
  `${PREFIX}${Buffer.from(secret).toString('base64url')}`;

/** `text` is a key file or one of its lines. The PEM file of a client may have any other lines. */
export const isClusterKey = (text: string): boolean =>
  text.trimStart().startsWith(PREFIX) || (text.includes(`\n${PREFIX}`) && !text.includes('-----BEGIN'));

/** Encrypts the secrets among the settings that the cluster stores, so that no dump shows them. */
export interface SettingsWrap {
  seal(plain: Uint8Array): Uint8Array;
  /** Undefined if no key fits. With `hasOldKey`, the caller must seal them again. */
  open(sealed: Uint8Array): { readonly plain: Uint8Array; readonly hasOldKey: boolean } | undefined;
}

/** `wraps` has that of the newest key first. */
const settingsWrapOf = (wraps: readonly KeyWrap[]): SettingsWrap => ({
  seal: (plain) => wraps[0]!.wrap(plain),
  open(sealed) {
    for (const [at, wrap] of wraps.entries()) {
      try {
        return { plain: wrap.unwrap(sealed), hasOldKey: at > 0 };
      } catch {
        // Another key has sealed them.
      }
    }
    return undefined;
  },
});

export type Certificates = Pick<TlsIdentity, 'certificates' | 'authorities'>;

export class ClusterKey {
  /** For the content keys in the records of invitations. A rotation ends those invitations. */
  readonly invitationWrap: KeyWrap;
  readonly settingsWrap: SettingsWrap;
  /** The lines of the keys in a key file. Here and below, the newest key is the first. */
  readonly lines: readonly string[];
  readonly fingerprints: readonly string[];
  readonly #authorities: readonly Authority[];
  readonly #tokenSecrets: readonly Uint8Array[];
  readonly #linkKeys: readonly Uint8Array[];
  #singles: readonly ClusterKey[] | undefined;

  private constructor(secrets: readonly Uint8Array[]) {
    this.lines = secrets.map(formatClusterKey);
    this.#authorities = secrets.map(authorityOf);
    this.fingerprints = this.#authorities.map(({ key }) => fingerprintOf(key));
    this.#tokenSecrets = secrets.map((secret) => derive(secret, 'tokens of clients'));
    this.#linkKeys = secrets.map((secret) => derive(secret, 'secrets of links'));
    this.invitationWrap = keyWrapOf(derive(secrets[0]!, 'records of invitations'));
    this.settingsWrap = settingsWrapOf(secrets.map((secret) => keyWrapOf(derive(secret, 'settings'))));
  }

  /** Reads the text of a key file. Throws KeyError. */
  static parse(text: string): ClusterKey {
    if (!isClusterKey(text)) {
      throw new KeyError(
        text.includes('-----BEGIN') ? 'it is a PEM file, as the key of a client is' : whyNoKey(text),
      );
    }
    const secrets = text
      .split('\n')
      .flatMap((line, i) => (line.trim() === '' || isContentKey(line) ? [] : [secretOf(line, i + 1)]));
    if (secrets.length > KEYS_MAX) {
      throw new KeyError(`a key of a cluster has one line, or ${KEYS_MAX} while it is replaced`);
    }
    return new ClusterKey(secrets);
  }

  /** Names the newest key. */
  get fingerprint(): string {
    return this.fingerprints[0]!;
  }

  /** Each of the keys alone. */
  get singles(): readonly ClusterKey[] {
    this.#singles ??= this.lines.length === 1 ? [this] : this.lines.map((line) => ClusterKey.parse(line));
    return this.#singles;
  }

  get #current(): Authority {
    return this.#authorities[0]!;
  }

  /** The public key of the newest authority. */
  get publicKey(): KeyObject {
    return createPublicKey(this.#current.key);
  }

  /** The key file of a server: all keys of the cluster, and no content key. */
  serverFile(): string {
    return `${this.lines.join('\n')}\n`;
  }

  /** The fingerprint of the key that has signed `certificate`. Undefined if none of these has. */
  issuerOf(certificate: X509Certificate): string | undefined {
    return this.fingerprints.find((_, at) => certificate.verify(createPublicKey(this.#authorities[at]!.key)));
  }

  /** The signature of the newest authority. */
  sign({ toSign }: CertificateDraft): Uint8Array {
    return sign(null, toSign, this.#current.key);
  }

  /** The token of a client for gateways. */
  tokenOf(client: Principal): string {
    return formatClientToken(this.#tokenSecrets[0]!, client);
  }

  /** Undefined if the token was not made with this key. */
  principalOfToken(token: string): Principal | undefined {
    return parseClientToken(this.#tokenSecrets, token);
  }

  secretOfLink(id: string): string {
    return formatLinkSecret(this.#linkKeys[0]!, id);
  }

  /** The id of a link. Undefined if the secret was not made with this key. */
  linkOfSecret(secret: string): string | undefined {
    return parseLinkSecret(this.#linkKeys, secret);
  }

  /** A new private key with a certificate for `principal`, valid until `untilMs` of Unix time. */
  issue(principal: Principal, nowMs: number, untilMs: number): TlsIdentity {
    const { privateKey, publicKey } = generateKeyPairSync('ed25519');
    return {
      privateKey: privateKey.export({ format: 'pem', type: 'pkcs8' }).toString(),
      ...this.certificatesFor(principal, publicKey, nowMs, untilMs),
      expiresMs: untilMs,
    };
  }

  /** Like `issue`, for a key that exists. */
  certificatesFor(principal: Principal, publicKey: KeyObject, nowMs: number, untilMs: number): Certificates {
    const certificate = issueCertificate(this.#current, {
      subject: `${principal.role} ${principal.name}`,
      publicKey,
      notBefore: new Date(nowMs - BACKDATED_MS),
      notAfter: new Date(untilMs),
      uri: uriOf(principal),
    });
    const [, ...older] = this.#authorities;
    return {
      certificates: [certificate, ...older.map((issuer) => certify(issuer, this.#current))].join(''),
      authorities: this.#authorities.map((authority) => certify(authority, authority)).join(''),
    };
  }
}

function secretOf(line: string, lineNumber: number): Uint8Array {
  const text = line.trim();
  const secret = Buffer.from(text.slice(PREFIX.length), 'base64url');
  // A shortened or changed text must not silently become another key.
  if (!text.startsWith(PREFIX) || secret.length !== SECRET_BYTES || formatClusterKey(secret) !== text) {
    const { length } = formatClusterKey(new Uint8Array(SECRET_BYTES));
    const cause = text.startsWith(PREFIX)
      ? `it was changed or cut; it has ${text.length} characters, and a key has ${length}`
      : 'a comment begins with #';
    throw new KeyError(
      `line ${lineNumber} is not '${PREFIX}' with ${SECRET_BYTES} bytes in base64url: ${cause}`,
    );
  }
  return secret;
}

export const derive = (secret: Uint8Array, purpose: string): Uint8Array =>
  new Uint8Array(hkdfSync('sha256', secret, 'ringfs', purpose, SECRET_BYTES));

function authorityOf(secret: Uint8Array): Authority {
  const key = signingKeyOf(secret, 'certificate authority');
  return { name: authorityName(key), key };
}

export function signingKeyOf(secret: Uint8Array, purpose: string): KeyObject {
  const key = Buffer.concat([PKCS8_HEADER, derive(secret, purpose)]);
  return createPrivateKey({ key, format: 'der', type: 'pkcs8' });
}

export const authorityName = (key: KeyObject): string => `RingFS cluster ${fingerprintOf(key)}`;

/** The certificate of an authority, signed by itself or by another one. */
export const certify = (issuer: Authority, subject: Authority): string =>
  issueCertificate(issuer, {
    subject: subject.name,
    publicKey: subject.key.type === 'public' ? subject.key : createPublicKey(subject.key),
    notBefore: AUTHORITY_FROM,
    notAfter: NEVER,
    serial: AUTHORITY_SERIAL,
  });
