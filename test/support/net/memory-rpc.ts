import { PendingCalls } from '../../../src/io/grpc/pending-calls.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import {
  type BodyOf,
  type RpcAcceptor,
  type RpcCallOptions,
  type RpcConnection,
  type RpcConnectOptions,
  type RpcConnector,
  RpcError,
  type RpcMessage,
  type RpcStreamHandler,
} from '../../../src/ports/rpc.ts';

export interface MemoryNetworkOptions {
  /** One-way latency, asked for each message. Default 0: delivered by a timer without delay. */
  readonly latencyMs?: () => number;
  /** A stream across a partition breaks after this time, as with keepalive. Default 5,000 ms. */
  readonly keepaliveMs?: number;
  /**
   * The named process: its timers, and a function that runs an action there as soon as the process
   * can. Default: the network's timers, and immediately.
   */
  readonly process?: (name: string) => { readonly timers: Timers; run(action: () => void): void };
  /**
   * As with TCP, the end of a stream travels behind its messages, and a partition holds it back.
   * Default: both sides notice it at once.
   */
  readonly endsLate?: boolean | undefined;
  /**
   * Asked for each request. True: the requests behind it arrive in the same read, so no promise
   * reaction runs between them. A real client takes its replies one by one. Default: never.
   */
  readonly bunches?: () => boolean;
  /** Copies messages, for example through their wire form. Default: no copy. */
  readonly copyRequest?: (message: never) => unknown;
  readonly copyReply?: (message: never) => unknown;
}

type Body = { readonly $case: string; readonly value: unknown };

/** The argument of `onDeliver` hooks. */
export interface DeliveredMessage {
  readonly from: string;
  readonly to: string;
  readonly kind: 'request' | 'reply';
  readonly id: number;
  readonly body: Body;
}

interface Stream {
  readonly client: string;
  readonly server: string;
  /** Both sides notice it at once. */
  break(reason: string): void;
  /** The side at `address` ends the stream. */
  endAt(address: string, reason: string): void;
}

/**
 * A network of stream services by address. Like TCP, a stream keeps the order and loses nothing
 * while it is open. A partition holds messages back. It breaks the stream if it lasts longer than
 * the keepalive time.
 */
export class MemoryNetwork<Req extends RpcMessage, Res extends RpcMessage> {
  readonly #timers: Timers;
  readonly #options: MemoryNetworkOptions;
  readonly #listeners = new Map<string, RpcAcceptor<Req, Res>>();
  readonly #streams = new Set<Stream>();
  readonly #cut = new Set<string>();
  readonly #held: { readonly to: string; readonly run: () => void }[] = [];
  /** Test hook: return false to drop the message for good. Its call then times out. */
  onDeliver: ((message: DeliveredMessage) => boolean | undefined) | undefined;

  constructor(components: { readonly timers: Timers }, options: MemoryNetworkOptions = {}) {
    this.#timers = components.timers;
    this.#options = options;
  }

  /** Accepts streams at `address`. */
  listen(address: string, acceptor: RpcAcceptor<Req, Res>): void {
    this.#listeners.set(address, acceptor);
  }

  /**
   * Kills the process at `address`. Its streams break in both directions, and connects are refused.
   */
  kill(address: string): void {
    this.#listeners.delete(address);
    for (const stream of [...this.#streams]) {
      if (stream.client === address || stream.server === address) stream.endAt(address, 'stream broken');
    }
  }

  /** Breaks the streams of `address`, or only those with `peer`. New ones can be opened. */
  breakStreams(address: string, peer?: string): void {
    for (const stream of [...this.#streams]) {
      const ends = [stream.client, stream.server];
      if (ends.includes(address) && (peer === undefined || ends.includes(peer))) {
        stream.break('stream broken');
      }
    }
  }

  /** Blocks all messages between the two groups until `heal`. Connects time out. */
  partition(groupA: readonly string[], groupB: readonly string[]): void {
    for (const a of groupA) {
      for (const b of groupB) {
        this.#cut.add(wayKey(a, b));
        this.#cut.add(wayKey(b, a));
      }
    }
    this.#breakLater();
  }

  /** Blocks messages from `from` to `to`. Messages in the opposite direction still pass. */
  cutOneWay(from: string, to: string): void {
    this.#cut.add(wayKey(from, to));
    this.#breakLater();
  }

  heal(): void {
    this.#cut.clear();
    for (const { to, run } of this.#held.splice(0)) this.#process(to).run(run);
  }

  /** Breaks the streams that are still cut after the keepalive time. */
  #breakLater(): void {
    const across = [...this.#streams].filter((s) => this.#isCut(s.client, s.server));
    this.#timers.after(this.#options.keepaliveMs ?? 5000, () => {
      for (const s of across) if (this.#isCut(s.client, s.server)) s.break('keepalive');
    });
  }

  #isCut(a: string, b: string): boolean {
    return this.#cut.has(wayKey(a, b)) || this.#cut.has(wayKey(b, a));
  }

  #process(name: string): { readonly timers: Timers; run(action: () => void): void } {
    return this.#options.process?.(name) ?? { timers: this.#timers, run: (action) => action() };
  }

  /** A connector for the process at `from`. */
  connector(from: string): RpcConnector<Req, Res> {
    return { connect: (address, options) => this.#connect(from, address, options) };
  }

  async #connect(
    from: string,
    address: string,
    options: RpcConnectOptions<Res> = {},
  ): Promise<RpcConnection<Req, Res>> {
    const { timers } = this.#process(from);
    if (this.#isCut(from, address)) {
      await timers.sleep(options.connectTimeoutMs ?? 2000);
      throw new RpcError('unavailable', `connect to ${address} timed out`);
    }
    await timers.sleep(this.#latency() + this.#latency());
    const acceptor = this.#listeners.get(address);
    if (acceptor === undefined || this.#isCut(from, address)) {
      throw new RpcError('unavailable', `connection refused by ${address}`);
    }
    const stream = new MemoryStream<Req, Res>(
      {
        timers,
        nowMs: () => this.#timers.nowMs(),
        carry: (sender, receiver, at, run) => this.#carry(sender, receiver, at, run),
      },
      {
        client: from,
        server: address,
        connect: options,
        endsLate: this.#options.endsLate === true,
        latencyMs: () => this.#latency(),
        bunches: () => this.#options.bunches?.() === true,
        copyRequest: (this.#options.copyRequest ?? ((m: unknown) => m)) as (m: Req) => Req,
        copyReply: (this.#options.copyReply ?? ((m: unknown) => m)) as (m: Res) => Res,
        deliver: (message) => this.onDeliver?.(message) !== false,
        ended: () => this.#streams.delete(stream),
      },
    );
    this.#streams.add(stream);
    stream.accept(acceptor);
    return stream;
  }

  #latency(): number {
    return this.#options.latencyMs?.() ?? 0;
  }

  /** Runs `run` at time `at`. A partition at that time delays it until `heal`. */
  #carry(from: string, to: string, at: number, run: () => void): void {
    this.#timers.after(at - this.#timers.nowMs(), () => {
      if (this.#cut.has(wayKey(from, to))) this.#held.push({ to, run });
      else this.#process(to).run(run);
    });
  }
}

function wayKey(from: string, to: string): string {
  return `${from} ${to}`;
}

interface StreamComponents {
  /** The timers of the client's process. */
  readonly timers: Timers;
  /** The clock of the network. */
  readonly nowMs: () => number;
  readonly carry: (from: string, to: string, at: number, run: () => void) => void;
}

interface StreamOptions<Req extends RpcMessage, Res extends RpcMessage> {
  readonly client: string;
  readonly server: string;
  readonly connect: RpcConnectOptions<Res>;
  readonly endsLate: boolean;
  readonly latencyMs: () => number;
  readonly bunches: () => boolean;
  readonly copyRequest: (message: Req) => Req;
  readonly copyReply: (message: Res) => Res;
  readonly deliver: (message: DeliveredMessage) => boolean;
  readonly ended: () => void;
}

/** Messages are delivered whole, so no call waits for bytes. */
const NO_TRAFFIC = { sentBytes: 0, receivedBytes: 0 };

class MemoryStream<Req extends RpcMessage, Res extends RpcMessage>
  implements RpcConnection<Req, Res>, Stream
{
  readonly client: string;
  readonly server: string;
  readonly #components: StreamComponents;
  readonly #options: StreamOptions<Req, Res>;
  readonly #calls: PendingCalls<NonNullable<BodyOf<Res>>>;
  #handler: RpcStreamHandler<Req, Res> | undefined;
  #nextId = 1;
  /** As the client sees it. */
  #open = true;
  #isServed = true;
  /** Messages under way. Rounded times alone would let one overtake another by a microsecond. */
  readonly #messagesUp: (() => void)[] = [];
  readonly #messagesDown: (() => void)[] = [];
  #lastUp = 0;
  #lastDown = 0;

  constructor(components: StreamComponents, options: StreamOptions<Req, Res>) {
    this.#components = components;
    this.#options = options;
    this.#calls = new PendingCalls(components.timers, () => NO_TRAFFIC);
    this.client = options.client;
    this.server = options.server;
  }

  accept(acceptor: RpcAcceptor<Req, Res>): void {
    this.#handler = acceptor({
      remote: this.client,
      push: (body) => this.#down(0, body),
      close: () => this.endAt(this.server, 'closed'),
    });
  }

  get open(): boolean {
    return this.#open;
  }

  call(body: NonNullable<BodyOf<Req>>, options: RpcCallOptions = {}): Promise<NonNullable<BodyOf<Res>>> {
    if (!this.#open) return Promise.reject(new RpcError('unavailable', 'stream is closed'));
    if (options.signal?.aborted) return Promise.reject(new RpcError('cancelled', 'aborted'));
    const id = this.#nextId++;
    const reply = this.#calls.add(id, options);
    this.#up(id, body);
    return reply;
  }

  send(body: NonNullable<BodyOf<Req>>): void {
    if (this.#open) this.#up(0, body);
  }

  close(): void {
    this.endAt(this.client, 'closed');
  }

  break(reason: string): void {
    this.#end({ client: true, server: true }, reason);
  }

  endAt(address: string, reason: string): void {
    const client = address === this.client;
    if (!(client ? this.#open : this.#isServed)) return;
    if (this.#options.endsLate) {
      this.#end({ client, server: !client }, reason);
      if (client) this.#carryUp(() => this.break(reason));
      else this.#carryDown(() => this.break(reason));
    } else this.break(reason);
  }

  #end(sides: { readonly client: boolean; readonly server: boolean }, reason: string): void {
    const [client, server] = [sides.client && this.#open, sides.server && this.#isServed];
    if (!client && !server) return;
    this.#open &&= !client;
    this.#isServed &&= !server;
    if (!this.#open && !this.#isServed) this.#options.ended();
    const error = new RpcError('unavailable', `${this.server}: ${reason}`);
    if (client) this.#calls.failAll(error);
    if (server) this.#handler?.onClose();
    if (client) this.#options.connect.onClose?.(error);
  }

  #carryUp(arrive: () => void): void {
    this.#lastUp = Math.max(this.#lastUp, this.#components.nowMs() + this.#options.latencyMs());
    this.#components.carry(this.client, this.server, this.#lastUp, () => {
      const count = this.#options.bunches() ? this.#messagesUp.length : 1;
      for (const each of this.#messagesUp.splice(0, count)) each();
    });
    this.#messagesUp.push(arrive);
  }

  #carryDown(arrive: () => void): void {
    this.#lastDown = Math.max(this.#lastDown, this.#components.nowMs() + this.#options.latencyMs());
    this.#components.carry(this.server, this.client, this.#lastDown, () => this.#messagesDown.shift()?.());
    this.#messagesDown.push(arrive);
  }

  #up(id: number, body: NonNullable<BodyOf<Req>>): void {
    const message = this.#options.copyRequest({ id, body } as unknown as Req) as unknown as { body: Body };
    this.#carryUp(() => {
      if (!this.#isServed) return;
      const delivered = {
        from: this.client,
        to: this.server,
        kind: 'request',
        id,
        body: message.body,
      } as const;
      if (!this.#options.deliver(delivered)) return;
      this.#handler
        ?.onRequest(message.body as never, () => this.#reportProgress(id))
        .then(
          (reply) => {
            if (reply !== undefined && id !== 0) this.#down(id, reply);
          },
          () => this.break('handler failed'),
        );
    });
  }

  #reportProgress(id: number): void {
    const at = this.#components.nowMs() + this.#options.latencyMs();
    this.#components.carry(this.server, this.client, at, () => this.#calls.progress(id));
  }

  #down(id: number, body: NonNullable<BodyOf<Res>>): void {
    if (!this.#isServed) return;
    const message = this.#options.copyReply({ id, body } as unknown as Res) as unknown as { body: Body };
    this.#carryDown(() => {
      if (!this.#open) return;
      const delivered = {
        from: this.server,
        to: this.client,
        kind: 'reply',
        id,
        body: message.body,
      } as const;
      if (!this.#options.deliver(delivered)) return;
      if (id === 0) this.#options.connect.onPush?.(message.body as never);
      else this.#calls.answer(id, message.body as never);
    });
  }
}
