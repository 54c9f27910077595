/** The load on S3. AWS's SDK needs more CPU time for a small request than some of the servers. */
import { createHash, createHmac } from 'node:crypto';
import { ACCESS_KEY, type Access, SECRET } from '../row.ts';
import { type Answer, HttpClient } from './http.ts';
import type { Store } from './store.ts';

export const BUCKET = 'bench';
const SIGNED_HEADERS = 'host;x-amz-content-sha256;x-amz-date';
const UNSIGNED = 'UNSIGNED-PAYLOAD';

interface Call {
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
  readonly headers?: Readonly<Record<string, string>>;
  readonly room?: Buffer | undefined;
}

const hmac = (key: Buffer | string, text: string): Buffer => createHmac('sha256', key).update(text).digest();

const fieldOf = ({ body }: Answer, name: string): string | undefined =>
  new RegExp(`<${name}>([^<]+)<`).exec(body.toString())?.[1];

export class S3Store implements Store {
  readonly #client: HttpClient;
  readonly #host: string;
  #signing: { readonly scope: string; readonly key: Buffer | string } | undefined;

  constructor({ s3 }: Access) {
    this.#client = new HttpClient(s3!);
    this.#host = new URL(s3!).host;
  }

  makeBucket(): Promise<Answer> {
    return this.#ask('PUT', '');
  }

  mkdir(): Promise<void> {
    return Promise.resolve();
  }

  put(key: string, body: Buffer): Promise<Answer> {
    return this.#ask('PUT', key, { body });
  }

  async get(key: string, room?: Buffer): Promise<Buffer> {
    return (await this.#ask('GET', key, { room })).body;
  }

  /** Asks for as many bytes as `room` has. */
  async getRange(key: string, start: number, room: Buffer): Promise<Buffer> {
    const headers = { range: `bytes=${start}-${start + room.length - 1}` };
    return (await this.#ask('GET', key, { headers, room })).body;
  }

  remove(key: string): Promise<Answer> {
    return this.#ask('DELETE', key);
  }

  async list(directory: string, token?: string): Promise<string> {
    const query = {
      'list-type': '2',
      prefix: `${directory}/`,
      ...(token && { 'continuation-token': token }),
    };
    const page = await this.#ask('GET', '', { query });
    if (fieldOf(page, 'IsTruncated') !== 'true') return page.body.toString();
    return page.body.toString() + (await this.list(directory, fieldOf(page, 'NextContinuationToken')));
  }

  /** `send` gets the function that uploads the part with an index from 0 on. */
  async putInParts(
    key: string,
    send: (putPart: (index: number, body: Buffer) => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const uploadId = fieldOf(await this.#ask('POST', key, { query: { uploads: '' } }), 'UploadId')!;
    const parts: string[] = [];
    await send(async (index, body) => {
      const { headers } = await this.#ask('PUT', key, {
        query: { uploadId, partNumber: `${index + 1}` },
        body,
      });
      parts[index] = `<Part><ETag>${headers.etag}</ETag><PartNumber>${index + 1}</PartNumber></Part>`;
    });
    const body = Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`);
    // S3 can report a failure of this call with the status 200.
    const end = await this.#ask('POST', key, { query: { uploadId }, body });
    if (fieldOf(end, 'ETag') === undefined) throw new Error(`the upload has failed: ${fieldOf(end, 'Code')}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#client[Symbol.asyncDispose]();
  }

  /** Signs with AWS Signature Version 4. The keys of the rows need no escapes. */
  #ask(method: string, key: string, { query = {}, body, headers, room }: Call = {}): Promise<Answer> {
    const path = key === '' ? BUCKET : `${BUCKET}/${key}`;
    const search = Object.keys(query)
      .sort()
      .map((name) => `${name}=${encodeURIComponent(query[name]!)}`)
      .join('&');
    const date = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
    const scope = `${date.slice(0, 8)}/us-east-1/s3/aws4_request`;
    if (this.#signing?.scope !== scope) {
      this.#signing = { scope, key: scope.split('/').reduce<Buffer | string>(hmac, `AWS4${SECRET}`) };
    }
    const signed = { host: this.#host, 'x-amz-content-sha256': UNSIGNED, 'x-amz-date': date };
    const lines = Object.entries(signed).map(([name, value]) => `${name}:${value}`);
    const canonical = [method, `/${path}`, search, ...lines, '', SIGNED_HEADERS, UNSIGNED].join('\n');
    const digest = createHash('sha256').update(canonical).digest('hex');
    const signature = hmac(this.#signing.key, ['AWS4-HMAC-SHA256', date, scope, digest].join('\n')).toString(
      'hex',
    );
    const authorization = `AWS4-HMAC-SHA256 Credential=${ACCESS_KEY}/${scope}, SignedHeaders=${SIGNED_HEADERS}, Signature=${signature}`;
    return this.#client.ask(
      method,
      search === '' ? path : `${path}?${search}`,
      body,
      { ...headers, ...signed, authorization },
      room,
    );
  }
}
