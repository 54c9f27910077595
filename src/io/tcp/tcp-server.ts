import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer, type Server as TlsServer } from 'node:tls';
import { GATEWAY_STOP_TIMEOUT_MS, KIB } from '../../base/limits.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { ConnectionHandler } from '../../ports/tcp.ts';
import type { Certificate } from '../http/http-server.ts';
import { splitAddress } from '../http/split-address.ts';
import { TCP_KEEPALIVE_MS, TCP_UNREAD_TIMEOUT_MS } from '../limits.ts';
import type { UserGate } from './user-gate.ts';

/** A client of TLS that has not finished its handshake by then is disconnected. */
const HANDSHAKE_TIMEOUT_MS = 15_000;
/** Replies are written in pieces, because a socket shows progress only at the end of a write. */
const PIECE_BYTES = 256 * KIB;

interface TcpServerComponents {
  readonly logger: Logger;
  readonly timers: Timers;
  /** Undefined: no connection has a refusal. */
  readonly gate?: UserGate | undefined;
}

export interface TcpServerOptions {
  /** Further connections are closed at once. */
  readonly connectionsMax: number;
  /** Undefined: no TLS. */
  readonly certificate?: Certificate | undefined;
}

/** Accepts connections for a handler, and limits how long a client may leave replies unread. */
export class TcpServer {
  readonly #logger: Logger;
  readonly #timers: Timers;
  readonly #handler: ConnectionHandler;
  readonly #gate: UserGate | undefined;
  readonly #server: Server;
  /** With TLS, the sockets beneath. Those in a handshake have no handler yet. */
  readonly #raw = new Set<Socket>();
  readonly #open = new Map<Socket, Promise<void>>();
  /** Connections whose handler waits for input. */
  readonly #idle = new Set<Socket>();
  #closing: Promise<void> | undefined;

  constructor(
    { logger, timers, gate }: TcpServerComponents,
    handler: ConnectionHandler,
    { connectionsMax, certificate }: TcpServerOptions,
  ) {
    this.#logger = logger;
    this.#timers = timers;
    this.#handler = handler;
    this.#gate = gate;
    const options = {
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: TCP_KEEPALIVE_MS,
      allowHalfOpen: true,
    };
    const accept = (socket: Socket): void => this.#accept(socket);
    this.#server =
      certificate === undefined
        ? createServer(options, accept)
        : this.#watchHandshakes(
            createTlsServer({ ...options, ...certificate, handshakeTimeout: HANDSHAKE_TIMEOUT_MS }, accept),
          );
    this.#server.maxConnections = connectionsMax;
  }

  #watchHandshakes(server: TlsServer): TlsServer {
    server.on('connection', (socket: Socket) => {
      this.#raw.add(socket);
      socket.once('close', () => this.#raw.delete(socket));
    });
    return server.on('tlsClientError', (error, socket) => {
      this.#logger.debug({ err: error }, 'a handshake of TLS failed');
      socket.destroy();
    });
  }

  /** For new connections of a server that was made with a certificate. */
  setCertificate(certificate: Certificate): void {
    (this.#server as TlsServer).setSecureContext(certificate);
  }

  get connections(): number {
    return this.#open.size;
  }

  /** Resolves with the port. Rejects with the error of the system. */
  async listen(address: string): Promise<number> {
    this.#server.listen(splitAddress(address));
    await once(this.#server, 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  /** Takes no more input, and gives running requests time to end. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    if (this.#server.listening) this.#server.close();
    const limit = this.#timers.after(GATEWAY_STOP_TIMEOUT_MS, () => {
      for (const socket of this.#open.keys()) socket.destroy();
    });
    // All others end after the reply that their handler is working on.
    for (const socket of this.#idle) socket.destroy();
    await Promise.all(this.#open.values());
    for (const socket of this.#raw) socket.destroy();
    limit.cancel();
  }

  #accept(socket: Socket): void {
    const peer = `${socket.remoteAddress ?? 'unknown'}:${socket.remotePort ?? 0}`;
    socket.on('error', (error) => this.#logger.debug({ err: error, peer }, 'a connection failed'));
    const served = this.#serve(socket, peer)
      .catch((error: unknown) => {
        if (!socket.destroyed) this.#logger.warn({ err: error, peer }, 'a connection is closed');
      })
      .then(() => this.#end(socket));
    this.#open.set(
      socket,
      served.finally(() => this.#open.delete(socket)),
    );
  }

  async #serve(socket: Socket, peer: string): Promise<void> {
    const refusal = await this.#gate?.refusalOf(socket);
    const write = (data: readonly Uint8Array[]): Promise<void> => this.#write(socket, data);
    await this.#handler({ peer, refusal, input: this.#input(socket), write });
  }

  async *#input(socket: Socket): AsyncGenerator<Uint8Array, void> {
    if (this.#closing !== undefined) return;
    this.#idle.add(socket);
    try {
      for await (const data of socket.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>) {
        this.#idle.delete(socket);
        yield data;
        if (this.#closing !== undefined) return;
        this.#idle.add(socket);
      }
    } finally {
      this.#idle.delete(socket);
    }
  }

  /** Closes the connection. Replies that were written still arrive, if the client reads them. */
  async #end(socket: Socket): Promise<void> {
    if (socket.destroyed) return;
    // `once` of node:events would reject if the socket fails first.
    const closed = new Promise((resolve) => socket.once('close', resolve));
    const limit = this.#timers.after(TCP_UNREAD_TIMEOUT_MS, () => socket.destroy());
    socket.end(() => socket.destroy());
    await closed;
    limit.cancel();
  }

  async #write(socket: Socket, data: readonly Uint8Array[]): Promise<void> {
    socket.cork();
    for (const part of data) {
      for (let at = 0; at < part.length; at += PIECE_BYTES) {
        if (socket.writableLength >= PIECE_BYTES) {
          await this.#flush(socket);
          socket.cork();
        }
        socket.write(part.subarray(at, at + PIECE_BYTES));
      }
    }
    await this.#flush(socket);
  }

  async #flush(socket: Socket): Promise<void> {
    socket.uncork();
    if (socket.destroyed) throw new Error('the client has disconnected');
    if (socket.writableNeedDrain) await this.#drain(socket);
  }

  async #drain(socket: Socket): Promise<void> {
    const gone = new AbortController();
    const close = (): void => gone.abort(new Error('the client has disconnected'));
    const limit = this.#timers.after(TCP_UNREAD_TIMEOUT_MS, () =>
      socket.destroy(new Error('the client does not read its replies')),
    );
    socket.once('close', close);
    try {
      await once(socket, 'drain', { signal: gone.signal });
    } finally {
      limit.cancel();
      socket.off('close', close);
    }
  }
}
