import { fromHex } from '../../../src/base/bytes.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { BlockErrorCode, BlockReply, BlockRequest } from '../../../src/gen/ringfs/v1/block.ts';
import type { BlockNodeState } from '../../../src/gen/ringfs/v1/meta.ts';
import type { BlockCopy } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { ReplyBody, RequestBody } from '../../../src/ports/block-messages.ts';
import type { BlockWorkers } from '../../../src/ports/block-workers.ts';
import type { ClientWaits } from '../../../src/ports/client-waits.ts';
import type { RpcConnection } from '../../../src/ports/rpc.ts';
import { BlockServer } from '../../../src/server/block/block-server.ts';
import type { TierAdapters } from '../../../src/server/block/tiers/tiers.ts';
import { VirtualTimers } from '../clock/virtual-timers.ts';
import { MemoryNetwork } from '../net/memory-rpc.ts';
import { RecordingLogger } from '../output/recording-logger.ts';
import { CHECKING_POOL, receivedReply, receivedRequest, releasing } from './checking-pool.ts';
import { MemoryBlockStore } from './memory-block-store.ts';
import type { TestBlock } from './test-blocks.ts';

export interface ClusterNode {
  readonly name: string;
  readonly address: string;
  readonly store: MemoryBlockStore;
  readonly logger: RecordingLogger;
  server: BlockServer;
}

export interface BlockClusterOptions {
  readonly seed?: number;
  readonly virtualNodes?: number;
  readonly replicas?: number;
  readonly latencyMs?: () => number;
  readonly scrubIntervalMs?: number;
  readonly scrubBytesPerSecond?: number;
  readonly waits?: (name: string, timers: VirtualTimers) => ClientWaits;
  readonly reconcile?: (copies: readonly BlockCopy[]) => Promise<number>;
  readonly reconcileIntervalMs?: number;
  readonly tiers?: (name: string) => TierAdapters;
  readonly workers?: (name: string) => BlockWorkers;
  /** Wraps the service of a node. */
  readonly acceptor?: (name: string, acceptor: BlockServer['acceptor']) => BlockServer['acceptor'];
  readonly awaitRegistry?: boolean;
  readonly repairDelayMs?: number;
  readonly repairBytesPerSecond?: number;
}

/** Block servers and a client over stores and a network in memory. Time is virtual. */
export class BlockCluster {
  readonly timers = new VirtualTimers();
  readonly network: MemoryNetwork<BlockRequest, BlockReply>;
  readonly nodes = new Map<string, ClusterNode>();
  /** For each content of a put that was freed, the name of the node. */
  readonly freedBy: string[] = [];
  readonly #options: BlockClusterOptions;
  readonly #connections = new Map<string, RpcConnection<BlockRequest, BlockReply>>();
  readonly #seeds = new Set<string>();
  readonly #ports = new Map<string, number>();
  #starts = 0;

  constructor(options: BlockClusterOptions = {}) {
    this.#options = options;
    this.network = new MemoryNetwork(
      { timers: this.timers },
      {
        latencyMs: options.latencyMs ?? (() => 1),
        copyRequest: receivedRequest,
        copyReply: receivedReply,
      },
    );
  }

  /** Starts nodes. Every node started so far is a seed of all others. */
  start(...names: string[]): void {
    for (const name of names) this.#seeds.add(this.#addressOf(name));
    for (const name of names) {
      const address = this.#addressOf(name);
      const known = this.nodes.get(name);
      const store = known?.store ?? new MemoryBlockStore(name);
      const logger = known?.logger ?? new RecordingLogger();
      const server = new BlockServer(
        {
          store,
          connector: this.network.connector(address),
          ...(this.#options.reconcile && { reconcile: this.#options.reconcile }),
          ...(this.#options.workers && { workers: this.#options.workers(name) }),
          buffers: releasing((view) => {
            this.freedBy.push(name);
            CHECKING_POOL.release(view);
          }),
          ...(this.#options.waits && { waits: this.#options.waits(name, this.timers) }),
          tiers: this.#options.tiers?.(name),
          timers: this.timers,
          random: seededRandom((this.#options.seed ?? 1) * 100 + this.#starts++),
          logger,
        },
        {
          nodeId: name,
          address,
          clusterId: 'test',
          seeds: () => [...this.#seeds],
          virtualNodes: this.#options.virtualNodes ?? 8,
          replicas: this.#options.replicas ?? 3,
          scrubIntervalMs: this.#options.scrubIntervalMs,
          scrubBytesPerSecond: this.#options.scrubBytesPerSecond,
          reconcileIntervalMs: this.#options.reconcileIntervalMs ?? 3_600_000,
          repairDelayMs: this.#options.repairDelayMs ?? 0,
          repairBytesPerSecond: this.#options.repairBytesPerSecond,
          coldBytesMin: 0,
          awaitRegistry: this.#options.awaitRegistry ?? false,
        },
      );
      this.nodes.set(name, { name, address, store, logger, server });
      this.network.listen(address, this.#options.acceptor?.(name, server.acceptor) ?? server.acceptor);
      server.start();
    }
  }

  /** The next start of a stopped node uses another address. The former one stays a seed. */
  move(name: string): void {
    this.#ports.set(name, (this.#ports.get(name) ?? 1) + 1);
  }

  #addressOf(name: string): string {
    return `${name}:${this.#ports.get(name) ?? 1}`;
  }

  /**
   * Sends the registry to all nodes, or only to those in `told`. It lists every started node as
   * alive, except for `changes`.
   */
  tellRegistry(
    changes: Readonly<Record<string, Partial<BlockNodeState> & { readonly domain?: string }>> = {},
    told: readonly string[] = [...this.nodes.keys()],
  ): void {
    const states = [...this.nodes.values()].map(({ name, address }): BlockNodeState => {
      const { domain, ...change } = changes[name] ?? {};
      const virtualNodes = this.#options.virtualNodes ?? 8;
      const info = { id: name, address, capacityBytes: 0, usedBytes: 0, virtualNodes, domain };
      return { info, alive: true, ...change };
    });
    for (const name of told) this.node(name).server.setRegistry(states);
  }

  node(name: string): ClusterNode {
    return this.nodes.get(name)!;
  }

  /** Kills the process of a node. Its store stays. */
  async kill(name: string): Promise<void> {
    const node = this.node(name);
    this.network.kill(node.address);
    this.#connections.delete(node.address);
    await this.timers.resolve(node.server.stop());
  }

  /** Waits until these nodes agree on a ring that has no other members. */
  async untilRing(names: readonly string[], limitMs = 10_000): Promise<void> {
    const wanted = [...names].sort().join();
    await this.timers.until(
      () =>
        names.every((name) => {
          const { server } = this.node(name);
          return server.joined && server.ringNodes().join() === wanted;
        }),
      limitMs,
      `ring of ${wanted}`,
    );
  }

  async call(name: string, body: RequestBody): Promise<ReplyBody> {
    const { address } = this.node(name);
    let connection = this.#connections.get(address);
    if (connection?.open !== true) {
      connection = await this.timers.resolve(this.network.connector('client').connect(address));
      this.#connections.set(address, connection);
      const hello = { $case: 'hello', value: { clusterId: 'test', from: 'client' } } as const;
      await this.timers.resolve(connection.call(hello, { silenceMs: 60_000 }));
    }
    return this.timers.resolve(connection.call(body, { silenceMs: 60_000 }));
  }

  put(name: string, block: TestBlock, replicate = true): Promise<ReplyBody> {
    return this.call(name, {
      $case: 'put',
      value: { blockId: fromHex(block.id), data: block.data, replicate },
    });
  }

  get(name: string, block: TestBlock): Promise<ReplyBody> {
    return this.call(name, { $case: 'get', value: { blockId: fromHex(block.id) } });
  }

  /** Names of the owners of this block, as `name` answers. */
  async owners(name: string, block: TestBlock, count = 3): Promise<string[]> {
    const reply = await this.call(name, { $case: 'findOwners', value: { key: fromHex(block.id), count } });
    if (reply.$case !== 'owners') throw new Error(`findOwners: ${JSON.stringify(reply)}`);
    if (reply.value.done) return reply.value.owners.map((m) => m.nodeId);
    return this.owners(reply.value.nextHop!.nodeId, block, count);
  }

  holders(block: TestBlock): string[] {
    return [...this.nodes.values()].filter((n) => n.store.blocks.has(block.id)).map((n) => n.name);
  }

  async stop(): Promise<void> {
    for (const node of this.nodes.values()) await this.timers.resolve(node.server.stop());
  }
}

export function errorCode(reply: ReplyBody): BlockErrorCode | undefined {
  return reply.$case === 'error' ? reply.value.code : undefined;
}
