import { healthCheckReply } from '../../core/rules/health.ts';
import type {
  HealthCheck,
  HealthCheckReply,
  HealthReply,
  HealthRequest,
  HealthTarget,
} from '../../gen/ringfs/v1/health.ts';
import type { Timers } from '../../ports/clock.ts';
import { type RpcConnection, type RpcConnector, RpcError } from '../../ports/rpc.ts';

/** After this time, a new connection is faster than the next retransmission on the old one. */
const ANSWER_MS_MAX = 4_000;

export interface LaneComponents {
  readonly connector: RpcConnector<HealthRequest, HealthReply>;
  readonly timers: Timers;
  readonly clusterId: string;
}

export interface Answer {
  /** Undefined if there was no valid one. */
  readonly reply: HealthCheckReply | undefined;
  readonly tookMs: number;
}

/**
 * One connection to a server, with one check at a time. A lost frame holds up only its own lane.
 */
export class CheckLane {
  readonly #c: LaneComponents;
  readonly #target: HealthTarget;
  #connection: RpcConnection<HealthRequest, HealthReply> | undefined;
  #isBusy = false;
  #closed = false;
  /** When the unanswered check was sent. */
  sentMs: number | undefined;

  constructor(components: LaneComponents, target: HealthTarget) {
    this.#c = components;
    this.#target = target;
  }

  get isOpen(): boolean {
    return this.#connection?.open === true;
  }

  /**
   * Does nothing while an earlier check is under way. `done` gets undefined without a connection.
   */
  ask(check: HealthCheck, done: (answer: Answer | undefined) => void): void {
    if (this.#isBusy || this.#closed) return;
    this.#isBusy = true;
    void this.#ask(check).then((answer) => {
      this.#isBusy = false;
      if (!this.#closed) done(answer);
    });
  }

  /** The next check gets a new connection. */
  reset(): void {
    this.#connection?.close();
  }

  close(): void {
    this.#closed = true;
    this.reset();
  }

  async #ask(check: HealthCheck): Promise<Answer | undefined> {
    const { connector, timers, clusterId } = this.#c;
    if (!this.isOpen) this.#connection = await connector.connect(this.#target.address).catch(ignoreRpcError);
    const connection = this.#connection;
    if (this.#closed) this.reset();
    if (connection === undefined || this.#closed) return undefined;
    const sentMs = timers.nowMs();
    this.sentMs = sentMs;
    const limit = timers.after(ANSWER_MS_MAX, () => connection.close());
    const reply = (await connection.call({ $case: 'check', value: check }).catch(ignoreRpcError))?.value;
    limit.cancel();
    this.sentMs = undefined;
    const tookMs = timers.nowMs() - sentMs;
    if (reply === undefined) return { reply, tookMs };
    // The address may belong to another server by now.
    const isOwn = reply.server === this.#target.id && reply.clusterId === clusterId;
    if (isOwn && healthCheckReply(reply) === undefined) return { reply, tookMs };
    connection.close();
    return undefined;
  }
}

function ignoreRpcError(error: unknown): undefined {
  if (error instanceof RpcError) return undefined;
  throw error;
}
