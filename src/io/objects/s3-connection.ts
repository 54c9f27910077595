import { readFileSync } from 'node:fs';
import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import type { Bucket } from '../../gen/ringfs/v1/tiers.ts';
import { readAwsProfile } from './aws-profile.ts';
import type * as Sdk from './aws-sdk.ts';
import { SettingError } from './s3-failure.ts';

const CONNECT_TIMEOUT_MS = 5_000;
/** A key file that has changed takes effect after this time. */
const KEY_MS = 10_000;
/** The SDK asks for a key again when it expires within this time. */
const SDK_REFRESH_MS = 300_000;

const ignore = (): void => undefined;
/** Without a logger, the chain of credentials writes to the terminal. */
const SILENT = { debug: ignore, info: ignore, warn: ignore, error: ignore };

type Key = Awaited<ReturnType<ReturnType<typeof Sdk.fromIni>>>;

interface Transport {
  readonly httpAgent: HttpAgent;
  readonly httpsAgent: HttpsAgent;
  readonly connectionTimeout: number;
  readonly socketTimeout: number;
}

/** The client of the SDK for one bucket, with the key, proxy and certificates of this machine. */
export class S3Connection {
  readonly sdk: typeof Sdk;
  readonly #bucket: Bucket;
  readonly #transport: Transport;
  readonly #isPathStyle: boolean;
  #region: string;
  #client: Sdk.S3Client | undefined;

  /** Throws SettingError. */
  constructor(sdk: typeof Sdk, bucket: Bucket, silenceMs: number) {
    const { caBundle, addressingStyle } = readAwsProfile(bucket.profile);
    this.sdk = sdk;
    this.#bucket = bucket;
    this.#region = bucket.region;
    this.#isPathStyle = bucket.endpoint === '' ? addressingStyle === 'path' : addressingStyle !== 'virtual';
    this.#transport = transportOf(caBundle, silenceMs);
  }

  get region(): string {
    return this.#region;
  }

  /** The SDK can follow a redirect too, but would send each later request twice. */
  moveTo(region: string): void {
    if (region !== this.#region) this.#client = undefined;
    this.#region = region;
  }

  get client(): Sdk.S3Client {
    const { endpoint } = this.#bucket;
    this.#client ??= new this.sdk.S3Client({
      region: this.#region,
      ...(endpoint !== '' && { endpoint }),
      forcePathStyle: this.#isPathStyle,
      // All nodes must mean the store that the command has chosen, whatever their own settings say.
      ignoreConfiguredEndpointUrls: true,
      credentials: () => this.#key(),
      defaultsMode: 'standard',
      retryMode: 'adaptive',
      // Some stores refuse the newer checksums.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      expectContinueHeader: false,
      requestHandler: this.#transport,
    });
    return this.#client;
  }

  close(): void {
    this.#transport.httpAgent.destroy();
    this.#transport.httpsAgent.destroy();
  }

  /**
   * The order is that of the `aws` command. Unlike the bare chain of the SDK, it never falls back
   * to the role of the machine from a profile that is misspelt or fails.
   */
  async #key(): Promise<Key> {
    const {
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_SESSION_TOKEN,
    } = process.env;
    if (this.#bucket.profile === '' && accessKeyId && secretAccessKey) {
      return { accessKeyId, secretAccessKey, ...(AWS_SESSION_TOKEN && { sessionToken: AWS_SESSION_TOKEN }) };
    }
    const { name, exists, hasCredentials } = readAwsProfile(this.#bucket.profile);
    const advice = `write the profile ${name ?? 'default'} into ~/.aws/credentials`;
    if (name !== undefined && !exists) throw new SettingError(`there is no key: ${advice}`);
    const provider = (hasCredentials ? this.sdk.fromIni : this.sdk.defaultProvider)({
      ...(name !== undefined && { profile: name }),
      ignoreCache: true,
      logger: SILENT,
      clientConfig: { region: this.#region, requestHandler: this.#transport },
    });
    const key = await provider().catch((cause: unknown) => {
      const variables =
        this.#bucket.profile === '' ? 'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or ' : '';
      throw new SettingError(
        hasCredentials
          ? `the profile ${name ?? 'default'} gives no key`
          : `there is no key: ${variables}${advice}, or give this machine a role`,
        { cause },
      );
    });
    return { ...key, expiration: key.expiration ?? new Date(Date.now() + SDK_REFRESH_MS + KEY_MS) };
  }
}

function certificatesIn(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (cause) {
    throw new SettingError('the file of AWS_CA_BUNDLE or ca_bundle cannot be read', { cause });
  }
}

/** As for curl and the `aws` command, a proxy without a scheme speaks HTTP. */
function proxyIn(variable: string): string | undefined {
  const text = process.env[variable.toLowerCase()] || process.env[variable];
  if (!text) return undefined;
  const url = text.includes('://') ? text : `http://${text}`;
  // The URL may have a password, so the error does not quote it.
  if (!URL.canParse(url)) throw new SettingError(`${variable} is no URL`);
  return url;
}

/** Node.js knows `proxyEnv` from the versions 22.21 and 24.5 on. */
function transportOf(caBundle: string | undefined, silenceMs: number): Transport {
  const proxyEnv = {
    HTTP_PROXY: proxyIn('HTTP_PROXY'),
    HTTPS_PROXY: proxyIn('HTTPS_PROXY'),
    NO_PROXY: process.env['no_proxy'] || process.env['NO_PROXY'],
  };
  const options = { keepAlive: true, proxyEnv };
  return {
    httpAgent: new HttpAgent(options),
    httpsAgent: new HttpsAgent({
      ...options,
      ...(caBundle !== undefined && { ca: certificatesIn(caBundle) }),
    }),
    connectionTimeout: CONNECT_TIMEOUT_MS,
    socketTimeout: silenceMs,
  };
}
