import { promisify } from 'node:util';
import {
  type handleUnaryCall,
  Server,
  ServerCredentials,
  type ServiceDefinition,
  status,
} from '@grpc/grpc-js';
import { listenPrivately } from '../os/unix-socket.ts';

/** A function for each method of a generated service. */
export type UnaryHandlers<S extends ServiceDefinition> = {
  readonly [M in keyof S]: (
    request: ReturnType<S[M]['requestDeserialize']>,
  ) => Promise<ReturnType<S[M]['responseDeserialize']>>;
};

export type StatusName = keyof typeof status;

/** The answer to a call whose handler has thrown. */
type Explain = (thrown: unknown, method: string) => { readonly code: StatusName; readonly message: string };

/** Serves unary calls on a Unix socket, without TLS. */
export class LocalServer {
  readonly #server = new Server();
  readonly #explain: Explain;

  constructor(explain: Explain) {
    this.#explain = explain;
  }

  add<S extends ServiceDefinition>(service: S, handlers: UnaryHandlers<S>): this {
    const serve =
      (method: string): handleUnaryCall<unknown, unknown> =>
      ({ request }, answer) => {
        handlers[method]!(request as never).then(
          (reply) => answer(null, reply),
          (thrown: unknown) => {
            const { code, message } = this.#explain(thrown, method);
            answer({ code: status[code], details: message });
          },
        );
      };
    this.#server.addService(
      service,
      Object.fromEntries(Object.keys(service).map((name) => [name, serve(name)])),
    );
    return this;
  }

  /** `file` is absolute. */
  listen(file: string): Promise<void> {
    const bind = promisify(this.#server.bindAsync.bind(this.#server));
    return listenPrivately(file, () => bind(`unix:${file}`, ServerCredentials.createInsecure()));
  }

  close(): void {
    this.#server.forceShutdown();
  }
}
