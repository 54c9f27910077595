import { once } from 'node:events';
import { createServer, type RequestListener, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';

/** Stands before a store on loopback. It counts requests, and can answer in its place. */
export class StoreProxy {
  /** `METHOD path`, with `range` behind it for a part of an object. */
  readonly requests: string[] = [];
  answer: RequestListener | undefined;
  readonly #server: Server;

  private constructor(port: number) {
    this.#server = createServer((incoming, outgoing) => {
      const { method, url = '', headers } = incoming;
      this.requests.push(`${method} ${url.replace(/\?x-id=.*/, '')}${headers.range ? ' range' : ''}`);
      if (this.answer !== undefined) return this.answer(incoming, outgoing);
      const passed = request({ host: '127.0.0.1', port, method, path: url, headers }, (reply) => {
        reply.pipe(outgoing.writeHead(reply.statusCode!, reply.headers));
      });
      incoming.pipe(passed.on('error', () => outgoing.destroy()));
    });
  }

  static async start(port: number): Promise<StoreProxy> {
    const proxy = new StoreProxy(port);
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** The requests for forms since the last call. */
  takeForms(): string[] {
    return this.requests.splice(0).filter((line) => line.includes('/forms/'));
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }
}

/** An error as S3 sends it. */
export const s3Error =
  (status: number, code: string): RequestListener =>
  (incoming, outgoing) => {
    incoming
      .resume()
      .on('end', () =>
        outgoing.writeHead(status).end(`<Error><Code>${code}</Code><Message>no</Message></Error>`),
      );
  };
