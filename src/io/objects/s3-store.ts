import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { forEachLimited, Semaphore } from '../../base/async.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { MIB } from '../../base/limits.ts';
import { bucketUrl } from '../../core/tiers/names.ts';
import type { Bucket } from '../../gen/ringfs/v1/tiers.ts';
import { type ByteRange, type ObjectStore, ObjectStoreError } from '../../ports/object-store.ts';
import { NO_HOME, ownHome } from '../os/own-account.ts';
import type * as Sdk from './aws-sdk.ts';
import { reasonOf, type S3Failure } from './s3-failure.ts';

const REQUESTS_IN_FLIGHT_MAX = 32;
const DELETES_IN_FLIGHT_MAX = 8;
const CONNECT_TIMEOUT_MS = 5_000;
const SILENCE_MS_DEFAULT = 30_000;
/** RingFS writes no larger object. */
const OBJECT_BYTES_MAX = 256 * MIB;
/** A key file that has changed takes effect after this time. */
const KEY_MS = 10_000;
/** The SDK asks for a key again when it expires within this time. */
const SDK_REFRESH_MS = 300_000;

interface Opened {
  readonly sdk: typeof Sdk;
  readonly client: Sdk.S3Client;
}

/**
 * Objects below a prefix of an S3 bucket. The SDK retries, and slows down when the store throttles.
 */
export class S3Store implements ObjectStore {
  readonly #bucket: Bucket;
  readonly #prefix: string;
  readonly #silenceMs: number;
  readonly #requests = new Semaphore(REQUESTS_IN_FLIGHT_MAX);
  #opened: Promise<Opened> | undefined;
  #closed = false;

  constructor(bucket: Bucket, { silenceMs = SILENCE_MS_DEFAULT }: { readonly silenceMs?: number } = {}) {
    this.#bucket = bucket;
    this.#prefix = bucket.prefix === '' ? '' : `${bucket.prefix}/`;
    this.#silenceMs = silenceMs;
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    const input = { ...this.#place(name), Body: bytes, ContentMD5: hash('md5', bytes, 'base64') };
    await this.#ask(({ sdk, client }) => client.send(new sdk.PutObjectCommand(input)));
  }

  get(name: string, range?: ByteRange): Promise<Uint8Array | undefined> {
    const input = {
      ...this.#place(name),
      Range: range && `bytes=${range.offset}-${range.offset + range.length - 1}`,
    };
    return this.#ask(async ({ sdk, client }) => {
      try {
        const { Body, ContentRange } = await client.send(new sdk.GetObjectCommand(input));
        const bytes = await this.#readAll(Body as IncomingMessage);
        // HTTP allows a server to ignore a range.
        return range && ContentRange === undefined
          ? bytes.subarray(range.offset, range.offset + range.length)
          : bytes;
      } catch (error) {
        if ((error as Error).name === 'NoSuchKey') return undefined;
        if ((error as S3Failure).$metadata?.httpStatusCode === 416) return EMPTY_BYTES;
        throw error;
      }
    });
  }

  /** The time limit of the SDK ends with the head of the answer. */
  async #readAll(body: IncomingMessage): Promise<Uint8Array> {
    const silence = setTimeout(() => body.destroy(new Error('its answer has stalled')), this.#silenceMs);
    try {
      const parts: Uint8Array[] = [];
      let bytes = 0;
      for await (const part of body as AsyncIterable<Uint8Array>) {
        silence.refresh();
        parts.push(part);
        bytes += part.length;
        if (bytes > OBJECT_BYTES_MAX) throw new Error('its answer is too long');
      }
      return Buffer.concat(parts);
    } finally {
      clearTimeout(silence);
    }
  }

  /** One request for each, because stores differ in the checksum that they demand for many. */
  delete(names: readonly string[]): Promise<void> {
    return forEachLimited(names, DELETES_IN_FLIGHT_MAX, (name) =>
      this.#ask(async ({ sdk, client }) => {
        await client.send(new sdk.DeleteObjectCommand(this.#place(name))).catch((error: Error) => {
          if (error.name !== 'NoSuchKey') throw error;
        });
      }),
    );
  }

  async *list(prefix: string, after = ''): AsyncIterableIterator<string> {
    const start = { Bucket: this.#bucket.name, Prefix: this.#prefix + prefix };
    let next: { StartAfter?: string; ContinuationToken?: string } | undefined =
      after === '' ? {} : { StartAfter: this.#prefix + after };
    while (next !== undefined) {
      const input: ConstructorParameters<typeof Sdk.ListObjectsV2Command>[0] = { ...start, ...next };
      const page = await this.#ask(({ sdk, client }) => client.send(new sdk.ListObjectsV2Command(input)));
      for (const { Key = '' } of page.Contents ?? []) {
        const name = Key.slice(this.#prefix.length);
        if (Key.startsWith(start.Prefix) && name > after && !name.endsWith('/')) yield name;
      }
      next =
        page.IsTruncated && page.NextContinuationToken
          ? { ContinuationToken: page.NextContinuationToken }
          : undefined;
    }
  }

  /** Many stores lack these requests, and many keys the right. */
  async warnings(): Promise<string[]> {
    const input = { Bucket: this.#bucket.name };
    const [versioning, lifecycle] = await Promise.all([
      this.#ask(({ sdk, client }) => client.send(new sdk.GetBucketVersioningCommand(input))).catch(
        () => undefined,
      ),
      this.#ask(({ sdk, client }) =>
        client.send(new sdk.GetBucketLifecycleConfigurationCommand(input)),
      ).catch(() => undefined),
    ]);
    const acts = lifecycle?.Rules?.some(
      ({ Status, Expiration, Transitions }) =>
        Status === 'Enabled' && (Expiration?.Days ?? Expiration?.Date ?? Transitions),
    );
    return [
      ...(versioning?.Status === 'Enabled' ? ['the bucket keeps versions, so deleted data stays in it'] : []),
      ...(acts
        ? ['the bucket has lifecycle rules; one that deletes or archives these objects loses their content']
        : []),
    ];
  }

  close(): void {
    this.#closed = true;
    void this.#opened?.then(
      ({ client }) => client.destroy(),
      () => undefined,
    );
  }

  #place(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#bucket.name, Key: this.#prefix + name };
  }

  async #ask<T>(request: (opened: Opened) => Promise<T>): Promise<T> {
    try {
      return await this.#requests.run(async () => {
        if (this.#closed) throw new Error('closed');
        this.#opened ??= this.#open();
        return await request(await this.#opened);
      });
    } catch (cause) {
      const { endpoint, profile } = this.#bucket;
      const place = `${bucketUrl(this.#bucket)}${endpoint === '' ? '' : ` at ${endpoint}`}`;
      throw new ObjectStoreError(`${place}: ${reasonOf(cause as S3Failure, profile)}`, { cause });
    }
  }

  async #open(): Promise<Opened> {
    // Otherwise the SDK warns of the age of Node.js 20.
    process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
    // The SDK looks for ~/.aws, and throws for a uid that has no home.
    if (ownHome() === undefined) process.env['HOME'] = NO_HOME;
    const sdk = await import('./aws-sdk.ts');
    const { endpoint, region, profile } = this.#bucket;
    const client = new sdk.S3Client({
      region,
      ...(endpoint !== '' && { endpoint, forcePathStyle: true }),
      // All nodes must mean the same store, whatever their own settings say.
      ignoreConfiguredEndpointUrls: true,
      credentials: () => keyOf(sdk, profile),
      defaultsMode: 'standard',
      retryMode: 'adaptive',
      // Some stores refuse the newer checksums.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      expectContinueHeader: false,
      requestHandler: { connectionTimeout: CONNECT_TIMEOUT_MS, socketTimeout: this.#silenceMs },
    });
    return { sdk, client };
  }
}

/** Unlike the default of the SDK, it asks a metadata service only if the profile says so. */
async function keyOf(sdk: typeof Sdk, profile: string): ReturnType<ReturnType<typeof Sdk.fromIni>> {
  const {
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_SESSION_TOKEN,
  } = process.env;
  if (profile === '' && accessKeyId && secretAccessKey) {
    return { accessKeyId, secretAccessKey, ...(AWS_SESSION_TOKEN && { sessionToken: AWS_SESSION_TOKEN }) };
  }
  const key = await sdk.fromIni({ ...(profile !== '' && { profile }), ignoreCache: true })();
  return { ...key, expiration: key.expiration ?? new Date(Date.now() + SDK_REFRESH_MS + KEY_MS) };
}
