import { createHash, createPublicKey, type KeyObject, randomBytes, sign, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import {
  Boolean as Asn1Boolean,
  Set as Asn1Set,
  type BaseBlock,
  BitString,
  Constructed,
  fromBER,
  GeneralizedTime,
  Integer,
  ObjectIdentifier,
  OctetString,
  Primitive,
  Sequence,
  UTCTime,
  Utf8String,
} from 'asn1js';

/** X.509 certificates (RFC 5280) with Ed25519 keys (RFC 8410), or for HTTPS with P-256. */

const OID = {
  ed25519: '1.3.101.112',
  ecdsaWithSha256: '1.2.840.10045.4.3.2',
  commonName: '2.5.4.3',
  basicConstraints: '2.5.29.19',
  keyUsage: '2.5.29.15',
  subjectAltName: '2.5.29.17',
  subjectKeyId: '2.5.29.14',
  authorityKeyId: '2.5.29.35',
  extendedKeyUsage: '2.5.29.37',
  serverAuth: '1.3.6.1.5.5.7.3.1',
} as const;
const CONTEXT = 3;
/** Tags of a GeneralName. */
const NAME_TAG = { dns: 2, uri: 6, ip: 7 } as const;
const SERIAL_BYTES = 16;
/** From this year on, times have four digits for the year (RFC 5280, 4.1.2.5). */
const GENERALIZED_TIME_YEAR = 2050;
/** Bits of KeyUsage with the number of unused ones before them. */
const USAGE = { signs: [0x07, 0x80], issues: [0x02, 0x04] } as const;

export interface Authority {
  readonly name: string;
  readonly key: KeyObject;
}

interface CertificateContent {
  readonly subject: string;
  readonly publicKey: KeyObject;
  readonly notBefore: Date;
  readonly notAfter: Date;
  /** Names the owner. Without it and `hosts`, the certificate is for an authority. */
  readonly uri?: string;
  /** Names and IP addresses of a web server. */
  readonly hosts?: readonly string[];
  /** Default: random. */
  readonly serial?: Uint8Array;
}

const bytesOf = (view: Uint8Array): ArrayBuffer => new Uint8Array(view).buffer;
const encoded = (block: BaseBlock): ArrayBuffer => block.toBER();

/** A certificate that `issuer` signs, as PEM. */
export function issueCertificate(issuer: Authority, content: CertificateContent): string {
  const isForWeb = issuer.key.asymmetricKeyType === 'ec';
  const draft = draftCertificate(issuer.name, content, isForWeb ? createPublicKey(issuer.key) : undefined);
  return draft.withSignature(sign(isForWeb ? 'sha256' : null, draft.toSign, issuer.key));
}

export interface CertificateDraft {
  readonly toSign: Uint8Array;
  /** The certificate as PEM. */
  withSignature(signature: Uint8Array): string;
}

/**
 * With a `serial`, the same arguments give the same bytes. `webIssuer` is the public key of an
 * authority for HTTPS.
 */
export function draftCertificate(
  issuerName: string,
  content: CertificateContent,
  webIssuer?: KeyObject,
): CertificateDraft {
  const oid = webIssuer === undefined ? OID.ed25519 : OID.ecdsaWithSha256;
  const algorithm = new Sequence({ value: [new ObjectIdentifier({ value: oid })] });
  const extensions = [...extensionsOf(content), ...(webIssuer ? webExtensions(content, webIssuer) : [])];
  const { subject, publicKey, notBefore, notAfter } = content;
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  const toSign = new Sequence({
    value: [
      new Constructed({ idBlock: { tagClass: CONTEXT, tagNumber: 0 }, value: [new Integer({ value: 2 })] }),
      new Integer({ valueHex: bytesOf(content.serial ?? newSerial()) }),
      algorithm,
      nameOf(issuerName),
      new Sequence({ value: [timeOf(notBefore), timeOf(notAfter)] }),
      nameOf(subject),
      fromBER(bytesOf(spki)).result,
      new Constructed({
        idBlock: { tagClass: CONTEXT, tagNumber: 3 },
        value: [new Sequence({ value: extensions })],
      }),
    ],
  });
  return {
    toSign: new Uint8Array(encoded(toSign)),
    withSignature: (signature) => {
      const value = [toSign, algorithm, new BitString({ valueHex: bytesOf(signature) })];
      return pemOf('CERTIFICATE', new Uint8Array(encoded(new Sequence({ value }))));
    },
  };
}

/** A positive number, so its first bit is 0; and not 0 in its first byte, which DER would drop. */
function newSerial(): Uint8Array {
  const bytes = randomBytes(SERIAL_BYTES);
  bytes[0] = (bytes[0]! & 0x7f) | 0x40;
  return bytes;
}

function nameOf(commonName: string): Sequence {
  const attribute = new Sequence({
    value: [new ObjectIdentifier({ value: OID.commonName }), new Utf8String({ value: commonName })],
  });
  return new Sequence({ value: [new Asn1Set({ value: [attribute] })] });
}

const timeOf = (date: Date): BaseBlock =>
  date.getUTCFullYear() < GENERALIZED_TIME_YEAR
    ? new UTCTime({ valueDate: date })
    : new GeneralizedTime({ valueDate: date });

function extensionsOf({ uri, hosts }: CertificateContent): Sequence[] {
  const isAuthority = (uri ?? hosts) === undefined;
  const [unused, bits] = isAuthority ? USAGE.issues : USAGE.signs;
  const extensions = [
    extension(
      OID.basicConstraints,
      new Sequence({ value: isAuthority ? [new Asn1Boolean({ value: true })] : [] }),
    ),
    extension(OID.keyUsage, new BitString({ valueHex: bytesOf(new Uint8Array([bits])), unusedBits: unused })),
  ];
  if (isAuthority) return extensions;
  const value = hosts?.map(generalNameOf) ?? [tagged(NAME_TAG.uri, Buffer.from(uri!))];
  return [...extensions, extension(OID.subjectAltName, new Sequence({ value }), hosts === undefined)];
}

const tagged = (tagNumber: number, bytes: Uint8Array): Primitive =>
  new Primitive({ idBlock: { tagClass: CONTEXT, tagNumber }, valueHex: bytesOf(bytes) });

function generalNameOf(host: string): Primitive {
  if (isIP(host) === 0) return tagged(NAME_TAG.dns, Buffer.from(host.replace(/\.$/, '')));
  if (isIP(host) === 4) return tagged(NAME_TAG.ip, Uint8Array.from(host.split('.'), Number));
  // A URL writes each address as groups of hexadecimal digits, with at most one gap.
  const halves = new URL(`https://[${host}]`).hostname.slice(1, -1).split('::');
  const [head = '', tail = ''] = halves.map((half) =>
    half
      .split(':')
      .map((group) => group.padStart(4, '0'))
      .join(''),
  );
  return tagged(NAME_TAG.ip, Buffer.from(head + tail.padStart(32 - head.length, '0'), 'hex'));
}

/** Apple's systems demand the usage, and Python demands the ids of the keys. */
function webExtensions({ publicKey }: CertificateContent, issuer: KeyObject): Sequence[] {
  const idOf = (key: KeyObject): Uint8Array => Buffer.from(fingerprintOf(key), 'hex');
  const usage = new ObjectIdentifier({ value: OID.serverAuth });
  return [
    extension(OID.extendedKeyUsage, new Sequence({ value: [usage] }), false),
    extension(OID.subjectKeyId, new OctetString({ valueHex: bytesOf(idOf(publicKey)) }), false),
    extension(OID.authorityKeyId, new Sequence({ value: [tagged(0, idOf(issuer))] }), false),
  ];
}

/** A reader that does not know a critical extension refuses the certificate. */
const extension = (oid: string, value: BaseBlock, isCritical = true): Sequence =>
  new Sequence({
    value: [
      new ObjectIdentifier({ value: oid }),
      ...(isCritical ? [new Asn1Boolean({ value: true })] : []),
      new OctetString({ valueHex: encoded(value) }),
    ],
  });

function pemOf(label: string, der: Uint8Array): string {
  const lines =
    Buffer.from(der)
      .toString('base64')
      .match(/.{1,64}/g) ?? [];
  return `-----BEGIN ${label}-----\n${lines.join('\n')}\n-----END ${label}-----\n`;
}

/** The first digits of the SHA-256 of a public key, which name it for people. */
export const fingerprintOf = (key: KeyObject): string => digestOf(key).slice(0, 16);

/** 128 bits of that hash, so that no other key with the same digest can be found. */
export function digestOf(key: KeyObject): string {
  const publicKey = key.type === 'public' ? key : createPublicKey(key);
  const der = publicKey.export({ format: 'der', type: 'spki' });
  return createHash('sha256').update(der).digest('hex').slice(0, 32);
}

/** The fingerprints of the keys in all certificates of `pem`. */
export const fingerprintsOfPem = (pem: string): string[] =>
  pem.split(/(?=-----BEGIN CERTIFICATE-----)/).map(fingerprintOfPem);

/** The fingerprint of the key in the first certificate of `pem`. */
export const fingerprintOfPem = (pem: string): string => fingerprintOf(new X509Certificate(pem).publicKey);
