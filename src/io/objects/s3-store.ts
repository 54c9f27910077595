import { hash } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type {
  ListObjectsV2Output,
  PutObjectCommandInput,
  ServerSideEncryption,
  StorageClass,
} from '@aws-sdk/client-s3';
import { forEachLimited, Semaphore } from '../../base/async.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { KIB, MIB } from '../../base/limits.ts';
import { bucketUrl } from '../../core/tiers/names.ts';
import type { Bucket } from '../../gen/ringfs/v1/tiers.ts';
import {
  type ByteRange,
  type ObjectStore,
  ObjectStoreError,
  type PutOptions,
} from '../../ports/object-store.ts';
import { NO_HOME, ownHome } from '../os/own-account.ts';
import { SystemTimers } from '../os/system-timers.ts';
import { S3Connection } from './s3-connection.ts';
import {
  BrokenBodyError,
  ListingError,
  reasonOf,
  rightRegionOf,
  type S3Failure,
  statusOf,
} from './s3-failure.ts';
import { S3Retries } from './s3-retries.ts';
import { warningsOf } from './s3-warnings.ts';

const REQUESTS_IN_FLIGHT_MAX = 32;
const DELETES_IN_FLIGHT_MAX = 8;
const SILENCE_MS_DEFAULT = 30_000;
/** RingFS writes no larger object. */
const OBJECT_BYTES_MAX = 256 * MIB;
/** The cheaper storage classes charge for a smaller object as if it had this size. */
const STORAGE_CLASS_BYTES_MIN = 128 * KIB;

export interface S3WriteOptions {
  readonly storageClass?: StorageClass;
  readonly sse?: ServerSideEncryption;
  readonly sseKmsKeyId?: string;
}

interface S3StoreOptions extends S3WriteOptions {
  readonly silenceMs?: number;
  /** How long a request waits for a store that is busy or away. By default it has three tries. */
  readonly patienceMs?: number;
}

type Request<T> = (connection: S3Connection) => Promise<T>;

/** Objects below a prefix of an S3 bucket. The SDK slows down when the store throttles. */
export class S3Store implements ObjectStore {
  readonly #bucket: Bucket;
  readonly #prefix: string;
  readonly #silenceMs: number;
  readonly #writing: S3WriteOptions;
  readonly #requests = new Semaphore(REQUESTS_IN_FLIGHT_MAX);
  readonly #waits = new AbortController();
  readonly #retries: S3Retries;
  #connection: S3Connection | undefined;
  #closed = false;

  constructor(
    bucket: Bucket,
    { silenceMs = SILENCE_MS_DEFAULT, patienceMs = 0, ...writing }: S3StoreOptions = {},
  ) {
    this.#bucket = bucket;
    this.#prefix = bucket.prefix === '' ? '' : `${bucket.prefix}/`;
    this.#silenceMs = silenceMs;
    this.#writing = writing;
    this.#retries = new S3Retries(new SystemTimers(), patienceMs, this.#waits.signal);
    setMaxListeners(0, this.#waits.signal);
  }

  async put(name: string, bytes: Uint8Array, { ifAbsent = false }: PutOptions = {}): Promise<void> {
    const { storageClass, sse, sseKmsKeyId } = this.#writing;
    const input: PutObjectCommandInput = {
      ...this.#place(name),
      Body: bytes,
      ContentMD5: hash('md5', bytes, 'base64'),
      StorageClass: bytes.length < STORAGE_CLASS_BYTES_MIN ? undefined : storageClass,
      ServerSideEncryption: sse,
      SSEKMSKeyId: sseKmsKeyId,
    };
    await this.#ask(async ({ sdk, client }) => {
      try {
        await client.send(new sdk.PutObjectCommand({ ...input, IfNoneMatch: ifAbsent ? '*' : undefined }));
      } catch (error) {
        const status = ifAbsent ? statusOf(error) : undefined;
        // Some stores know no conditions.
        if (status === 501 || status === 400) await client.send(new sdk.PutObjectCommand(input));
        else if (status !== 412) throw error;
      }
    });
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
        if (statusOf(error) === 416) return EMPTY_BYTES;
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
    } catch (cause) {
      throw new BrokenBodyError((cause as Error).message, { cause });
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
    const tokens = new Set<string>();
    while (next !== undefined) {
      const input = { ...start, ...next };
      const page: ListObjectsV2Output = await this.#ask(async ({ sdk, client }) =>
        wholePage(await client.send(new sdk.ListObjectsV2Command(input)), tokens),
      );
      for (const { Key = '' } of page.Contents ?? []) {
        const name = Key.slice(this.#prefix.length);
        if (Key.startsWith(start.Prefix) && name > after && !name.endsWith('/')) yield name;
      }
      next = page.IsTruncated ? { ContinuationToken: page.NextContinuationToken! } : undefined;
      tokens.add(page.NextContinuationToken ?? '');
    }
  }

  async warnings(): Promise<string[]> {
    const input = { Bucket: this.#bucket.name };
    const [versioning, lifecycle] = await Promise.allSettled([
      this.#send(({ sdk, client }) => client.send(new sdk.GetBucketVersioningCommand(input))),
      this.#send(({ sdk, client }) => client.send(new sdk.GetBucketLifecycleConfigurationCommand(input))),
    ]);
    return warningsOf({ endpoint: this.#bucket.endpoint, prefix: this.#prefix, versioning, lifecycle });
  }

  /** The key of the requests. Undefined if it expires, as that of a role does. */
  async lastingKey(): Promise<{ accessKeyId: string; secretAccessKey: string } | undefined> {
    const { accessKeyId, secretAccessKey, sessionToken } = await this.#ask(({ client }) =>
      client.config.credentials(),
    );
    return sessionToken === undefined ? { accessKeyId, secretAccessKey } : undefined;
  }

  /** Requests are still sent, but none waits for the store any more. */
  stopWaiting(): void {
    this.#waits.abort();
  }

  close(): void {
    this.#closed = true;
    this.stopWaiting();
    this.#connection?.close();
  }

  #place(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#bucket.name, Key: this.#prefix + name };
  }

  async #ask<T>(request: Request<T>): Promise<T> {
    try {
      return await this.#retries.run(() => this.#send(request));
    } catch (cause) {
      const { endpoint } = this.#bucket;
      const place = `${bucketUrl(this.#bucket)}${endpoint === '' ? '' : ` at ${endpoint}`}`;
      throw new ObjectStoreError(`${place}: ${reasonOf(cause as S3Failure)}`, { cause });
    }
  }

  #send<T>(request: Request<T>): Promise<T> {
    return this.#requests.run(async () => {
      const connection = this.#connection ?? (await this.#connect());
      if (this.#closed) throw new Error('closed');
      const { region } = connection;
      return await request(connection).catch((error: S3Failure) => {
        const right = rightRegionOf(error) ?? region;
        if (right === region) throw error;
        connection.moveTo(right);
        return request(connection);
      });
    });
  }

  async #connect(): Promise<S3Connection> {
    // Otherwise the SDK warns of the age of Node.js 20.
    process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
    // The SDK looks for ~/.aws, and throws for a uid that has no home.
    if (ownHome() === undefined) process.env['HOME'] = NO_HOME;
    const sdk = await import('./aws-sdk.ts');
    this.#connection ??= new S3Connection(sdk, this.#bucket, this.#silenceMs);
    return this.#connection;
  }
}

/** Status 200 does not prove a listing (ListObjectsV2). `tokens` are those of the earlier pages. */
function wholePage(page: ListObjectsV2Output, tokens: ReadonlySet<string>): ListObjectsV2Output {
  const { IsTruncated, NextContinuationToken: token, KeyCount = 0, Contents = [] } = page;
  if (IsTruncated === undefined) throw new ListingError('a page does not say whether it is the last');
  if (Contents.length < KeyCount || Contents.some(({ Key }) => !Key)) {
    throw new ListingError('a page has fewer names than it says');
  }
  if (!IsTruncated) return page;
  if (!token) throw new ListingError('a page does not lead to the next');
  if (tokens.has(token)) throw new ListingError('its pages repeat');
  return page;
}
