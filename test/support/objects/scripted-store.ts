import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import { S3Store } from '../../../src/io/objects/s3-store.ts';
import { type BucketFlags, bucketOf } from '../../../src/text/bucket-url.ts';
import { isolateAwsSettings } from './aws-settings.ts';

export const reply =
  (body: string, status = 200, headers = {}): RequestListener =>
  (incoming, outgoing) =>
    void incoming.resume().on('end', () => outgoing.writeHead(status, headers).end(body));

/** An HTTP server on loopback that answers as a test says, in place of all AWS services. */
export class ScriptedStore {
  /** One for each request. The last one repeats. */
  answers: RequestListener[] = [reply('')];
  readonly requests: IncomingMessage[] = [];
  readonly server = createServer((incoming, outgoing) => {
    this.requests.push(incoming);
    (this.answers.length > 1 ? this.answers.shift()! : this.answers[0]!)(incoming, outgoing);
  });
  readonly #root = mkdtempSync(path.join(tmpdir(), 'ringfs-scripted-'));
  readonly #clients: S3Store[] = [];

  /** The file `config` has the settings, at first with a key. The SDK makes no retries. */
  static it(name: string, body: (store: ScriptedStore, t: TestContext) => Promise<void>): void {
    it(name, async (t) => {
      const store = new ScriptedStore();
      t.after(() => store.#close());
      await once(store.server.listen(0, '127.0.0.1'), 'listening');
      isolateAwsSettings(
        store.write('config', '[default]\naws_access_key_id = filed\naws_secret_access_key = s\n'),
      );
      Object.assign(process.env, { AWS_MAX_ATTEMPTS: '1', AWS_ENDPOINT_URL: store.endpoint });
      await body(store, t);
    });
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  /** `KEY REGION` of each request that was signed since the last call. */
  takeSigners(): string[] {
    return this.requests.splice(0).flatMap(
      ({ headers }) =>
        /Credential=(\w+)\/\d+\/([\w-]+)/
          .exec(headers.authorization ?? '')
          ?.slice(1)
          .join(' ') ?? [],
    );
  }

  write(name: string, text: string): string {
    writeFileSync(path.join(this.#root, name), text);
    return path.join(this.#root, name);
  }

  /** For s3://bucket/p. */
  client(flags: BucketFlags & ConstructorParameters<typeof S3Store>[1] = {}): S3Store {
    this.#clients.push(new S3Store(bucketOf('s3://bucket/p', { endpoint: this.endpoint, ...flags }), flags));
    return this.#clients.at(-1)!;
  }

  #close(): void {
    for (const client of this.#clients) client.close();
    this.server.close().closeAllConnections();
    rmSync(this.#root, { recursive: true });
  }
}
