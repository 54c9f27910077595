import { type Client, connectivityState } from '@grpc/grpc-js';
import { Backoff } from '../../base/backoff.ts';
import type { ServerId } from '../../base/ids.ts';
import { MIB } from '../../base/limits.ts';
import { encode } from '../../core/encode.ts';
import { RaftEnvelope } from '../../gen/ringfs/v1/raft.ts';
import { RaftService } from '../../gen/ringfs/v1/service.ts';
import type { Logger } from '../../ports/logger.ts';
import { CONNECTION_SILENCE_MS, MESSAGE_BYTES_MAX } from '../limits.ts';
import { type CallStatus, problemKind } from './connection-problem.ts';
import { type OpenedCall, openCall } from './open-call.ts';
import { type OpenClient, openClient } from './open-client.ts';
import { PortProbe } from './port-probe.ts';
import { type Endpoints, endpointsOf, targetOf } from './resolved-target.ts';

/** Envelopes that wait in the stream of one peer. More are dropped, which Raft allows. */
const QUEUED_ENVELOPES_MAX = 256;
/** Their bytes. All appends that a leader has in flight to one follower need less. */
const QUEUED_BYTES_MAX = 72 * MIB;
const RECONNECT_PAUSE = { minMs: 50, maxMs: 500 };
/**
 * An open stream is compared with DNS this often. The old IP address of a peer can have gone to
 * another server of the cluster, which accepts the stream.
 */
const NAME_CHECK_INTERVAL_MS = 10_000;
/** A lasting failure is examined and logged this often. */
const PROBLEM_INTERVAL_MS = 60_000;

export interface PeerComponents {
  readonly logger: Logger;
  /** Called when the stream of a peer breaks or is full, so that Raft probes the peer first. */
  readonly onUnreachable?: (id: ServerId) => void;
}

/**
 * The outgoing stream to one peer. It reconnects until it is closed, and follows the peer's name.
 */
export class PeerStream {
  readonly #id: ServerId;
  readonly #address: string;
  readonly #components: PeerComponents;
  readonly #nameCheck: NodeJS.Timeout;
  #connection: OpenClient | undefined;
  #endpoints: Endpoints = [];
  #stream: OpenedCall | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** Spans several streams, because each fails at once after a first failure to connect. */
  #connectDeadline: NodeJS.Timeout | undefined;
  readonly #backoff = new Backoff(RECONNECT_PAUSE);
  #quietUntilMs = 0;
  /** Set while the peer has accepted the stream. */
  #accepted: { readonly stream: OpenedCall; unsentBytes: number } | undefined;
  #closed = false;

  constructor(id: ServerId, address: string, components: PeerComponents) {
    this.#id = id;
    this.#address = address;
    this.#components = components;
    this.#nameCheck = setInterval(() => void this.#checkName(), NAME_CHECK_INTERVAL_MS).unref();
    void this.#connect();
  }

  /** The client for other calls to the peer. Rejects if the peer has no IP address. */
  async client(): Promise<Client> {
    return (this.#connection ?? (await this.#open())).client;
  }

  get ready(): boolean {
    return this.#accepted !== undefined;
  }

  /** Undefined unless the peer has accepted the stream on it. */
  get connection(): OpenClient | undefined {
    return this.ready ? this.#connection : undefined;
  }

  /** A server that is starting has no stream yet, and is not worth a wait. */
  probe(): PortProbe | undefined {
    return this.ready ? new PortProbe(this.#endpoints) : undefined;
  }

  send(envelope: RaftEnvelope): void {
    const accepted = this.#accepted;
    if (accepted === undefined) return;
    if (accepted.stream.writableLength >= QUEUED_ENVELOPES_MAX || accepted.unsentBytes >= QUEUED_BYTES_MAX) {
      this.#components.onUnreachable?.(this.#id);
      return;
    }
    const { buffer, byteOffset, length } = encode(RaftEnvelope, envelope);
    if (length > MESSAGE_BYTES_MAX) {
      this.#components.logger.error({ bytes: length, peer: this.#id }, 'raft messages cannot be sent');
      this.#components.onUnreachable?.(this.#id);
      return;
    }
    accepted.unsentBytes += length;
    accepted.stream.write(Buffer.from(buffer, byteOffset, length), () => {
      accepted.unsentBytes -= length;
    });
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#connectDeadline);
    clearInterval(this.#nameCheck);
    this.#stream?.cancel();
    this.#connection?.destroy();
  }

  /** The connection to the IP addresses that the peer has now. */
  async #open(): Promise<OpenClient> {
    const endpoints = await endpointsOf(this.#address);
    if (this.#closed) throw new Error(`the connection to ${this.#id} is closed`);
    const same =
      endpoints.length === this.#endpoints.length && endpoints.every((e) => this.#endpoints.includes(e));
    if (this.#connection !== undefined && same) return this.#connection;
    const connection = openClient(targetOf(endpoints));
    this.#connection?.destroy();
    this.#connection = connection;
    this.#endpoints = endpoints;
    return connection;
  }

  async #connect(): Promise<void> {
    try {
      const connection = await this.#open();
      if (!this.#closed) this.#begin(connection);
    } catch (error) {
      if (this.#closed) return;
      this.#warn((error as Error).message);
      this.#connectLater();
    }
  }

  #begin(connection: OpenClient): void {
    const stream: OpenedCall = openCall(connection.client, RaftService.messages.path, {
      onOpen: () => {
        stream.resume(); // the peer sends no messages
        if (this.#stream !== stream) return;
        this.#accepted = { stream, unsentBytes: 0 };
        this.#backoff.reset();
      },
      onEnd: (ended) => {
        if (!this.ready && !this.#closed) void this.#explain(connection, ended);
        this.#broken(stream);
      },
    });
    this.#stream = stream;
    this.#connectDeadline ??= setTimeout(() => this.#dropStuckClient(), CONNECTION_SILENCE_MS).unref();
  }

  /** grpc-js has no time limit for a handshake, and begins no other one meanwhile. */
  #dropStuckClient(): void {
    this.#connectDeadline = undefined;
    const connection = this.#connection;
    if (connection === undefined || this.ready) return;
    // On a slow link, the headers of a new stream can wait behind a Raft snapshot.
    if (connection.client.getChannel().getConnectivityState(false) === connectivityState.READY) return;
    this.#connection = undefined;
    if (this.#stream !== undefined) this.#broken(this.#stream);
    connection.destroy();
  }

  /** A peer that is only down needs no line: Raft reports silent peers. */
  async #explain(connection: OpenClient, ended: CallStatus): Promise<void> {
    if (performance.now() < this.#quietUntilMs) return;
    const problem = await connection.problem(ended);
    if (problemKind(problem) !== undefined) this.#warn(problem);
  }

  #warn(problem: string): void {
    if (performance.now() < this.#quietUntilMs) return;
    this.#quietUntilMs = performance.now() + PROBLEM_INTERVAL_MS;
    const fields = { peer: this.#id, address: this.#address, problem };
    this.#components.logger.warn(fields, 'cannot connect to a metadata server');
  }

  async #checkName(): Promise<void> {
    const stream = this.#stream;
    if (stream === undefined || !this.ready) return;
    const endpoints = await endpointsOf(this.#address).catch(() => this.#endpoints);
    if (!endpoints.some((endpoint) => this.#endpoints.includes(endpoint))) this.#broken(stream);
  }

  #broken(stream: OpenedCall): void {
    if (this.#stream !== stream) return;
    this.#stream = undefined;
    stream.cancel();
    const wasReady = this.ready;
    this.#accepted = undefined;
    if (this.#closed) return;
    if (wasReady) this.#components.onUnreachable?.(this.#id);
    this.#connectLater();
  }

  #connectLater(): void {
    this.#timer = setTimeout(() => void this.#connect(), this.#backoff.nextMs()).unref();
  }
}
