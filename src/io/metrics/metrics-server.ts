import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Logger } from '../../ports/logger.ts';
import type { Health, MetricsSource } from '../../ports/metrics.ts';
import { splitAddress } from '../http/split-address.ts';
import { METRICS_CONNECTIONS_MAX, METRICS_REQUEST_TIMEOUT_MS } from '../limits.ts';
import { memoryMetrics } from '../os/memory-budget.ts';
import { BLOCK_THREADS } from '../threads/thread-pool.ts';
import { PrometheusText } from './prometheus.ts';

const STARTING: MetricsSource = {
  metrics: () => Promise.resolve([]),
  health: () => Promise.resolve({ status: 'starting', detail: '' }),
};

/**
 * Serves GET /metrics for Prometheus and GET /healthz for health checks. /healthz answers 200 if
 * all is well, otherwise 503 and the reason. /healthz?serving also accepts a process that serves
 * despite its problem.
 */
export class MetricsServer {
  readonly #logger: Logger;
  readonly #server: Server;
  readonly #text = new PrometheusText();
  #source = STARTING;
  /** The text that is being rendered. Requests that come meanwhile get the same one. */
  #rendering: Promise<string> | undefined;

  constructor({ logger }: { readonly logger: Logger }) {
    this.#logger = logger;
    this.#server = createServer((request, response) => {
      const [path = '', query] = (request.url ?? '').split('?');
      if (path !== '/metrics' && path !== '/healthz') {
        send(response, 404, 'there are only /metrics and /healthz\n');
      } else if (request.method !== 'GET' && request.method !== 'HEAD') send(response, 405, 'only GET\n');
      else {
        const answer =
          path === '/metrics' ? this.#metrics(response) : this.#health(response, query === 'serving');
        answer.catch((error: unknown) => {
          this.#logger.warn({ err: error, path }, 'metrics could not be served');
          send(response, 500, `${(error as Error).message}\n`);
        });
      }
    });
    this.#server.maxConnections = METRICS_CONNECTIONS_MAX;
    this.#server.requestTimeout = METRICS_REQUEST_TIMEOUT_MS;
    this.#server.headersTimeout = METRICS_REQUEST_TIMEOUT_MS;
  }

  /**
   * Listens. Until `serve` is called, /healthz answers that the process is starting. Resolves with
   * the port, which differs from the given one only for port 0. Rejects with the error of the
   * system.
   */
  async listen(address: string): Promise<number> {
    await once(this.#server.listen(splitAddress(address)), 'listening');
    this.#server.on('error', (error) => this.#logger.warn({ err: error }, 'the metrics listener failed'));
    return (this.#server.address() as AddressInfo).port;
  }

  serve(source: MetricsSource): void {
    this.#source = source;
  }

  async #metrics(response: ServerResponse): Promise<void> {
    this.#rendering ??= this.#render().finally(() => {
      this.#rendering = undefined;
    });
    send(response, 200, await this.#rendering, this.#text.contentType);
  }

  async #render(): Promise<string> {
    return await this.#text.render([
      ...(await this.#source.metrics()),
      ...BLOCK_THREADS.metrics(),
      ...memoryMetrics(),
    ]);
  }

  async #health(response: ServerResponse, isServingEnough: boolean): Promise<void> {
    const { status, detail, serves }: Health = await this.#source.health();
    const isGood = status === 'ok' || (isServingEnough && serves === true);
    send(response, isGood ? 200 : 503, `${detail === '' ? status : `${status}: ${detail}`}\n`);
  }

  /** Ends all connections. Idempotent. */
  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}

/**
 * Ends the connection. Collectors come seldom, and one that came back on an idle connection could
 * find that the server had just closed it.
 */
function send(response: ServerResponse, status: number, text: string, type = 'text/plain; charset=utf-8') {
  response.writeHead(status, {
    'content-type': type,
    'content-length': Buffer.byteLength(text),
    connection: 'close',
  });
  response.end(text);
}
