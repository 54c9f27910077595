import { S3 } from '@aws-sdk/client-s3';
import type { Ino } from '../../../src/base/ids.ts';
import { identityOf } from '../../../src/core/access/person.ts';
import { HttpServer } from '../../../src/io/http/http-server.ts';
import { systemRandom } from '../../../src/io/os/system-random.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import type { S3Access, S3Keys } from '../../../src/protocols/s3/access.ts';
import { S3Service } from '../../../src/protocols/s3/s3-service.ts';
import { GatewayFixture } from './gateway-fixture.ts';

export const SECRET = 'a secret of the tests';

/** Keys whose buckets are in a directory of their own. */
export const HOMES = new Map<string, Ino>();

/**
 * Keys that are buckets' names may use that bucket, `reader` may read all, and `all` everything.
 * `person` has the permissions of the user 9.
 */
const KEYS: S3Keys = {
  find: (accessKey) => {
    const home = HOMES.get(accessKey);
    if (home !== undefined) {
      return Promise.resolve({ secret: SECRET, mayRead: () => true, mayWrite: () => true, root: home });
    }
    if (accessKey === 'person') {
      const person = { owner: { uid: 9, gid: 9 }, identity: identityOf(9, 9) };
      return Promise.resolve({ secret: SECRET, mayRead: () => true, mayWrite: () => true, ...person });
    }
    const may = (bucket: string): boolean => accessKey === 'all' || accessKey === bucket;
    const access: S3Access = {
      secret: SECRET,
      mayRead: (bucket) => accessKey === 'reader' || may(bucket),
      mayWrite: may,
    };
    return Promise.resolve(accessKey === 'nobody' ? undefined : access);
  },
};

/** S3 and HTTP over the same cluster in memory, with a client that was not written here. */
export class S3Fixture {
  readonly http: GatewayFixture;
  readonly server: HttpServer;
  readonly service: S3Service;
  port = 0;
  readonly #clients: S3[] = [];

  private constructor(http: GatewayFixture, keys: S3Keys | undefined, lenient: boolean) {
    this.http = http;
    const { logger } = http;
    const timers = new SystemTimers();
    this.service = new S3Service({ logger, timers, random: systemRandom, keys }, http.gateway.context, {
      root: '/',
      lenient,
    });
    this.server = new HttpServer({ logger, timers }, this.service);
  }

  static async start({ open = false, lenient = false } = {}): Promise<S3Fixture> {
    const fixture = new S3Fixture(await GatewayFixture.start(), open ? undefined : KEYS, lenient);
    fixture.port = await fixture.server.listen('127.0.0.1:0');
    return fixture;
  }

  client(accessKeyId = 'all', secretAccessKey = SECRET): S3 {
    const client = new S3({
      endpoint: `http://127.0.0.1:${this.port}`,
      region: 'us-east-1',
      forcePathStyle: true,
      maxAttempts: 1,
      credentials: { accessKeyId, secretAccessKey },
    });
    this.#clients.push(client);
    return client;
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.destroy();
    await this.server.close();
    await this.http.close();
  }
}
