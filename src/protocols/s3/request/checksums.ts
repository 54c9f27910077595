import { createHash } from 'node:crypto';
import { Crc32, Crc32c, Crc64Nvme } from '@aws-sdk/checksums/crc';
import { Xxh3_64, Xxh3_128, Xxh64 } from '@aws-sdk/checksums/xxh';
import type { HttpRequest } from '../../../ports/http.ts';
import { S3Error } from '../errors.ts';

interface Checksum {
  update(data: Uint8Array): void;
  digest(): Promise<Uint8Array> | Uint8Array;
}

/** The checksums of `x-amz-checksum-*`. */
const ALGORITHMS = {
  crc32: (): Checksum => new Crc32(),
  crc32c: (): Checksum => new Crc32c(),
  crc64nvme: (): Checksum => new Crc64Nvme(),
  md5: (): Checksum => createHash('md5'),
  sha1: (): Checksum => createHash('sha1'),
  sha256: (): Checksum => createHash('sha256'),
  sha512: (): Checksum => createHash('sha512'),
  xxhash64: (): Checksum => new Xxh64(),
  xxhash3: (): Checksum => new Xxh3_64(),
  xxhash128: (): Checksum => new Xxh3_128(),
} as const;

export type Algorithm = keyof typeof ALGORITHMS;

export const CHECKSUM_PREFIX = 'x-amz-checksum-';
/** Headers with that prefix that are no checksums. */
const SETTINGS: readonly string[] = ['algorithm', 'mode', 'type'];

/** Checksums by algorithm, in base64. One of the checksums of N parts ends with `-N`. */
export type Checksums = Readonly<Record<string, string>>;

export const isAlgorithm = (name: string): name is Algorithm => Object.hasOwn(ALGORITHMS, name);

export const newChecksum = (algorithm: Algorithm): Checksum => ALGORITHMS[algorithm]();

export const base64Digest = async (checksum: Checksum): Promise<string> =>
  Buffer.from(await checksum.digest()).toString('base64');

/** Throws NotImplemented: a client must not believe that its checksum was checked. */
export function algorithmNamed(name: string): Algorithm {
  const algorithm = name.trim().toLowerCase();
  if (isAlgorithm(algorithm)) return algorithm;
  const known = Object.keys(ALGORITHMS).join(', ');
  throw new S3Error('NotImplemented', `the checksum ${JSON.stringify(name)} is not supported; use ${known}`);
}

/** The algorithms of the checksums among these names of headers. Throws NotImplemented. */
const algorithmsIn = (names: readonly string[]): Algorithm[] =>
  names
    .filter((name) => name.startsWith(CHECKSUM_PREFIX))
    .map((name) => name.slice(CHECKSUM_PREFIX.length))
    .filter((name) => !SETTINGS.includes(name))
    .map(algorithmNamed);

/** The checksums in the headers of a request. Throws NotImplemented. */
export const checksumsOf = (headers: HttpRequest['headers']): Checksums =>
  Object.fromEntries(
    algorithmsIn(Object.keys(headers)).flatMap((name) => {
      const value = headers[CHECKSUM_PREFIX + name];
      return value === undefined ? [] : [[name, value]];
    }),
  );

export type ChecksumType = 'COMPOSITE' | 'FULL_OBJECT';

export const checksumType = (checksums: Checksums): ChecksumType | undefined => {
  const [value] = Object.values(checksums);
  if (value === undefined) return undefined;
  return value.includes('-') ? 'COMPOSITE' : 'FULL_OBJECT';
};

export const checksumHeaders = (checksums: Checksums, type?: ChecksumType): Record<string, string> => ({
  ...Object.fromEntries(Object.entries(checksums).map(([name, value]) => [CHECKSUM_PREFIX + name, value])),
  ...(type && { [`${CHECKSUM_PREFIX}type`]: type }),
});

/** The name of a checksum in XML, such as `ChecksumCRC32`. */
export const checksumElement = (algorithm: string): string => `Checksum${algorithm.toUpperCase()}`;

export const checksumElements = (checksums: Checksums, type?: ChecksumType): Record<string, string> => ({
  ...Object.fromEntries(Object.entries(checksums).map(([name, value]) => [checksumElement(name), value])),
  ...(type && { ChecksumType: type }),
});

/** Compares a body with its checksums, which come before it or after it. */
export class ChecksumCheck {
  readonly #running: ReadonlyMap<Algorithm, Checksum>;
  readonly #headers: Checksums;
  readonly #claimed: ReadonlySet<Algorithm>;

  /** `also` is computed even if the client sends no such checksum. Throws NotImplemented. */
  constructor(headers: HttpRequest['headers'], also: Algorithm | undefined) {
    this.#headers = checksumsOf(headers);
    const announced = (headers['x-amz-trailer'] ?? '').split(',').map((name) => name.trim().toLowerCase());
    this.#claimed = new Set([...Object.keys(this.#headers).filter(isAlgorithm), ...algorithmsIn(announced)]);
    const all = new Set([...this.#claimed, ...(also === undefined ? [] : [also])]);
    this.#running = new Map([...all].map((name) => [name, newChecksum(name)]));
  }

  update(data: Uint8Array): void {
    for (const checksum of this.#running.values()) checksum.update(data);
  }

  /** Called after the body. Returns the checksums. Throws BadDigest, InvalidRequest. */
  async check(trailer: ReadonlyMap<string, string>): Promise<Checksums> {
    const unannounced = algorithmsIn([...trailer.keys()]).find((name) => !this.#claimed.has(name));
    if (unannounced !== undefined) {
      throw new S3Error('InvalidRequest', `x-amz-trailer does not name the ${unannounced} of the trailer`);
    }
    const found: Record<string, string> = {};
    for (const [name, checksum] of this.#running) {
      const value = await base64Digest(checksum);
      const wanted = this.#headers[name] ?? trailer.get(CHECKSUM_PREFIX + name);
      if (this.#claimed.has(name) && wanted !== value) {
        throw new S3Error(
          'BadDigest',
          `the ${name} of the body is ${value}, and not ${wanted ?? 'in the trailer'}`,
        );
      }
      found[name] = value;
    }
    return found;
  }
}
