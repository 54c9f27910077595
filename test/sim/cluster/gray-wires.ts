import type { HealthReply, HealthRequest } from '../../../src/gen/ringfs/v1/health.ts';
import { HealthCheck, HealthCheckReply } from '../../../src/gen/ringfs/v1/health.ts';
import { RaftMessage } from '../../../src/gen/ringfs/v1/raft.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import { type RpcConnector, RpcError } from '../../../src/ports/rpc.ts';
import type { MemoryNetwork } from '../../support/net/memory-rpc.ts';

const FRAME_BYTES = 1_400;
const RETRANSMIT_MS = 400;

/**
 * Loss that depends on the size, between servers. As with TCP, a message that does not fit through
 * a black hole holds up all that follow it on its stream.
 */
export class GrayWires {
  readonly network: MemoryNetwork<HealthRequest, HealthReply>;
  /** The addresses whose switch ports drop full frames. */
  readonly #holes = new Set<string>();
  /** Raft's messages are small here. A lower limit lets its streams get stuck too. */
  #raftBytesMax = FRAME_BYTES;
  readonly #stuckStreams = new Set<string>();

  constructor(network: MemoryNetwork<HealthRequest, HealthReply>) {
    this.network = network;
  }

  openHoles(addresses: readonly string[], raftBytesMax: number): void {
    for (const address of addresses) this.#holes.add(address);
    this.#raftBytesMax = raftBytesMax;
  }

  mend(): void {
    this.#holes.clear();
    this.#stuckStreams.clear();
  }

  passes(message: RaftMessage, from: string, to: string): boolean {
    if (!this.#holes.has(from) && !this.#holes.has(to)) return true;
    const stream = `${from} ${to}`;
    if (RaftMessage.encode(message).finish().length > this.#raftBytesMax) this.#stuckStreams.add(stream);
    return !this.#stuckStreams.has(stream);
  }

  connector(from: string, timers: Timers): RpcConnector<HealthRequest, HealthReply> {
    return {
      connect: async (to, options) => {
        const real = await this.network.connector(from).connect(to, options);
        const carry = async (bytes: () => number): Promise<void> => {
          while ((this.#holes.has(from) || this.#holes.has(to)) && bytes() > FRAME_BYTES) {
            await timers.sleep(RETRANSMIT_MS);
            if (!real.open) throw new RpcError('unavailable', 'the stream is closed');
          }
        };
        return {
          get open() {
            return real.open;
          },
          close: () => real.close(),
          send: (body) => real.send(body),
          call: async (body) => {
            await carry(() => HealthCheck.encode(body.value).finish().length);
            const reply = await real.call(body);
            await carry(() => HealthCheckReply.encode(reply.value).finish().length);
            return reply;
          },
        };
      },
    };
  }
}
