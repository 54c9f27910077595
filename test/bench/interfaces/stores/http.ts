/**
 * The load on HTTP and WebDAV. It uses node:http, because fetch needs several times the CPU time.
 */
import { Agent, type IncomingHttpHeaders, request } from 'node:http';
import type { Access } from '../row.ts';
import type { Store } from './store.ts';

type Headers = Readonly<Record<string, string>>;

export interface Answer {
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export class HttpClient {
  readonly #agent = new Agent({ keepAlive: true });
  readonly #base: URL;
  readonly #headers: Headers;

  constructor(base: string, token?: string) {
    this.#base = new URL(base);
    this.#headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  }

  /**
   * `path` is below the base, and has no leading slash. Throws unless the status is 2xx. The answer
   * goes into `room` if that is given, because new memory costs a load more than the transfer.
   */
  ask(method: string, path: string, body?: Buffer, headers?: Headers, room?: Buffer): Promise<Answer> {
    const { hostname: host, port, pathname } = this.#base;
    const options = {
      agent: this.#agent,
      host,
      port,
      method,
      path: `${pathname.replace(/\/$/, '')}/${path}`,
      headers: { ...this.#headers, ...headers },
    };
    return new Promise((resolve, reject) => {
      const sent = request(options, (response) => {
        const pieces: Buffer[] = [];
        let length = 0;
        response.on('error', reject).on('data', (piece: Buffer) => {
          if (room === undefined) pieces.push(piece);
          else piece.copy(room, Math.min(length, room.length));
          length += piece.length;
        });
        response.on('end', () => {
          if (length > (room?.length ?? length)) return reject(new Error(`${path} has ${length} bytes`));
          const all = room?.subarray(0, length) ?? Buffer.concat(pieces);
          if (response.statusCode! < 300) return resolve({ headers: response.headers, body: all });
          reject(
            new Error(
              `${method} ${path} has the status ${response.statusCode}: ${all.toString('utf8', 0, 200)}`,
            ),
          );
        });
      });
      sent.on('error', reject).end(body);
    });
  }

  async get(path: string, room?: Buffer): Promise<Buffer> {
    return (await this.ask('GET', path, undefined, undefined, room)).body;
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#agent.destroy();
    return Promise.resolve();
  }
}

export function davStore({ dav, token }: Access): Store {
  const client = new HttpClient(dav!, token);
  return {
    mkdir: (directory) => client.ask('MKCOL', directory),
    put: (path, content) => client.ask('PUT', path, content),
    get: (path, room) => client.get(path, room),
    list: async (directory) =>
      String((await client.ask('PROPFIND', `${directory}/`, undefined, { depth: '1' })).body),
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  };
}

/** RingFS's `/v1/files`, or the filer of SeaweedFS, which makes directories by itself. */
export function httpStore({ files, page, token }: Access): Omit<Store, 'list'> {
  const client = new HttpClient(files!, token);
  return {
    async mkdir(directory) {
      if (page === undefined) return;
      await using routes = new HttpClient(page, token);
      await routes.ask('POST', `v1/mkdir/${directory}`);
    },
    put: (path, content) => client.ask('PUT', path, content),
    get: (path, room) => client.get(path, room),
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  };
}
