import { Backoff } from '../../base/backoff.ts';
import { FsError } from '../../base/errno.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import { BLOCK_CONNECT_TIMEOUT_MS, BULK_BYTES_MIN, SMALL_RING_NODES_MAX } from '../../base/limits.ts';
import { Patience } from '../../base/patience.ts';
import type { Random } from '../../base/random.ts';
import {
  BlockErrorCode,
  type BlockHelloReply,
  type BlockReply,
  type BlockRequest,
  type NodeOrigin,
} from '../../gen/ringfs/v1/block.ts';
import type { ReplyBody, RequestBody } from '../../ports/block-messages.ts';
import type { StoreFiles } from '../../ports/block-store.ts';
import type { BlockWorkers } from '../../ports/block-workers.ts';
import type { TimerHandle, Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { type RpcCallOptions, type RpcConnection, type RpcConnector, RpcError } from '../../ports/rpc.ts';
import { NODE_BACKOFF, NODE_DOWN_MS, NODE_IDLE_MS, NODE_STALLED_MS_MAX } from './limits.ts';
import { type SilenceHooks, SilenceWatch } from './silence-watch.ts';

type Connection = RpcConnection<BlockRequest, BlockReply>;
type Connector = RpcConnector<BlockRequest, BlockReply>;

const HELLO_TIMEOUT_MS = 2_000;
const PROBE_HELLO_TIMEOUT_MS = 1_000;
/** After a bulk connection has failed, the lanes carry the blocks of that node for this long. */
const BULK_RETRY_MS = 5_000;
/** A node is unreachable after so many attempts to connect have failed in a row. */
const UNREACHABLE_ATTEMPTS = 2;

/**
 * Each lane has a connection of its own. Block nodes send blocks to each other on the lane `data`.
 * Behind megabytes of them, a ring message would be late and a busy node would seem dead.
 */
type Lane = 'control' | 'data';

export interface NodeCallOptions extends RpcCallOptions {
  /** Default: `control`. */
  readonly lane?: Lane;
  /** Size of the block in the request or its reply, at most. It chooses the connection. */
  readonly blockBytes?: number;
  /** For a request that needs next to no work: its `silenceMs`, unless the node is overloaded. */
  readonly promptMs?: number;
}

export interface BlockNodePoolComponents {
  readonly connector: Connector;
  readonly workers?: Pick<BlockWorkers, 'connector'> | undefined;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

export interface BlockNodePoolOptions {
  /** Name of this process in its hello. */
  readonly name: string;
  /** Nodes of other clusters are refused. Empty: any cluster. */
  readonly clusterId: string;
  /** Of a block node, for its hello. */
  readonly origin?: () => NodeOrigin;
  /**
   * The node does not answer, or no connection to it could be opened. With this option, a broken
   * connection is opened again at once. The attempt tells whether the node lives.
   */
  readonly onDown?: (nodeId: string, address: string) => void;
  /** A connection to the node was opened. */
  readonly onUp?: (nodeId: string) => void;
}

type Opened = { readonly connection: Connection } & BlockHelloReply;

class Node {
  readonly address: string;
  readonly backoff: Backoff;
  readonly patience = new Patience();
  readonly watch: SilenceWatch;
  /** By lane, or by the connector of a bulk connection. */
  readonly connections = new Map<Lane | Connector, Connection>();
  readonly connecting = new Map<Lane | Connector, Promise<Connection>>();
  /** Id of the node that answered the last hello on the control lane. */
  nodeId: string | undefined;
  files: StoreFiles | undefined;
  outstanding = 0;
  /** It has had a call since the last search for idle connections. */
  wasCalled = true;
  /** Until this time, other nodes are tried first. */
  downUntilMs = 0;
  /** The node has stalled, and has not answered since. */
  stalled = false;
  /** No new connection is opened before this time. */
  retryAtMs = 0;
  /** No bulk connection is opened before this time. */
  bulkRetryAtMs = 0;
  refused: FsError | undefined;
  /** Consecutive attempts to connect that have failed, and the time of the last one. */
  failedConnects = 0;
  failedConnectMs = 0;
  /** The connections are closed when the last call ends. */
  closesWhenIdle = false;

  constructor(address: string, backoff: Backoff, timers: Timers, hooks: SilenceHooks) {
    this.address = address;
    this.backoff = backoff;
    this.watch = new SilenceWatch(timers, this.patience, hooks);
  }

  add(key: Lane | Connector, opened: Opened): void {
    this.connections.set(key, opened.connection);
    this.failedConnects = 0;
    this.files = opened.files;
  }
}

/**
 * Connections to block nodes, by address. A connection is opened when it is needed. After a
 * failure, calls to that node fail at once for a while, so a caller does not wait twice for a dead
 * node. A node that stalls loses its connections, which ends the calls that wait for it.
 */
export class BlockNodePool {
  readonly #c: BlockNodePoolComponents;
  readonly #options: BlockNodePoolOptions;
  /** One entry for each address that the ring has ever named. The size of the cluster bounds it. */
  readonly #nodes = new Map<string, Node>();
  #idleTimer: TimerHandle | undefined;
  #closed = false;
  #roundTripMs: number | undefined;
  /** Times that a node stalled. */
  nodesStalled = 0;

  constructor(components: BlockNodePoolComponents, options: BlockNodePoolOptions) {
    this.#c = components;
    this.#options = options;
  }

  /** Whether the node has stalled, or was not reachable a moment ago. */
  down(address: string): boolean {
    const node = this.#nodes.get(address);
    return node !== undefined && (node.stalled || node.downUntilMs > this.#c.timers.nowMs());
  }

  /** The duration of the quickest call to any node. 0 before the first answer. */
  get roundTripMs(): number {
    return this.#roundTripMs ?? 0;
  }

  /** The addresses to which attempts to connect keep failing, the last one within `withinMs`. */
  unreachable(withinMs: number): string[] {
    const sinceMs = this.#c.timers.nowMs() - withinMs;
    return [...this.#nodes.values()]
      .filter((node) => node.failedConnects >= UNREACHABLE_ATTEMPTS && node.failedConnectMs >= sinceMs)
      .map(({ address }) => address);
  }

  /** Calls to the node that wait for an answer. */
  outstanding(address: string): number {
    return this.#nodes.get(address)?.outstanding ?? 0;
  }

  /** Id of the node that answers calls on the control lane at this address. */
  nodeAt(address: string): string | undefined {
    return this.#nodes.get(address)?.nodeId;
  }

  /** The files of the node's store, as it told them with its last hello. */
  filesAt(address: string): StoreFiles | undefined {
    return this.#nodes.get(address)?.files;
  }

  /** The living nodes that have named their files in their hello, in one order. */
  locators(): string[] {
    const nodes = [...this.#nodes.values()].filter(({ files, address }) => files && !this.down(address));
    return nodes.map(({ address }) => address).sort();
  }

  /** The node at this address has sent a request. So it lives, and the next call may connect. */
  heardFrom(address: string): void {
    const node = this.#nodes.get(address);
    if (node === undefined) return;
    node.retryAtMs = 0;
    node.backoff.reset();
  }

  /**
   * Sends a request, by default on the lane `control`. Throws RpcError, and FsError EIO if the node
   * belongs to another cluster.
   */
  async call(address: string, body: RequestBody, options: NodeCallOptions = {}): Promise<ReplyBody> {
    const { lane = 'control', blockBytes = 0, promptMs } = options;
    const { timers } = this.#c;
    const node = this.#node(address);
    node.outstanding++;
    node.wasCalled = true;
    this.#closeIdleLater();
    try {
      const bulk = this.#bulkConnector(node, lane, blockBytes);
      let connection = node.connections.get(bulk ?? lane);
      if (connection?.open !== true) {
        connection = await (bulk ? this.#bestConnection(node, lane, bulk) : this.#connection(node, lane));
      }
      if (options.signal?.aborted) throw new RpcError('cancelled', 'the call was aborted');
      const onProgress = (): void => {
        node.watch.heard();
        options.onProgress?.();
      };
      const silenceMs = promptMs === undefined ? options.silenceMs : node.patience.limitMs(promptMs);
      const startMs = timers.nowMs();
      let reply: ReplyBody;
      node.watch.callBegins();
      try {
        reply = await connection.call(body, { ...options, silenceMs, onProgress });
      } finally {
        node.watch.callEnds();
      }
      this.#answered(node, timers.nowMs() - startMs, promptMs !== undefined);
      // A connection keeps the key that it was opened with. The key file may have a newer one.
      if (reply.$case === 'error' && reply.value.code === BlockErrorCode.DENIED) connection.close();
      return reply;
    } catch (error) {
      if (error instanceof RpcError && (error.code === 'unavailable' || error.code === 'deadline')) {
        node.downUntilMs = this.#c.timers.nowMs() + NODE_DOWN_MS;
      }
      throw error;
    } finally {
      node.outstanding--;
      if (node.closesWhenIdle) this.closeWhenIdle(address);
    }
  }

  /**
   * Closes the connections of a node once no call waits for it. An aborted call still sends or
   * receives its block, which would keep a slow link full for minutes.
   */
  closeWhenIdle(address: string): void {
    const node = this.#nodes.get(address);
    if (node === undefined) return;
    node.closesWhenIdle = node.outstanding > 0;
    if (!node.closesWhenIdle) closeConnections(node);
  }

  /** The node at this address does not answer. Closes its connections, which ends their calls. */
  giveUp(address: string): void {
    const node = this.#nodes.get(address);
    if (node !== undefined && closeConnections(node) > 0) this.#lost(node);
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  close(): void {
    this.#closed = true;
    this.#idleTimer?.cancel();
    for (const node of this.#nodes.values()) {
      node.watch.close();
      closeConnections(node);
    }
    this.#nodes.clear();
  }

  /** In a large ring, a client closes idle connections. Those of a node tell it who lives. */
  #closeIdleLater(): void {
    const keepsAll = this.#nodes.size <= SMALL_RING_NODES_MAX || this.#options.onDown !== undefined;
    if (keepsAll || this.#closed) return;
    this.#idleTimer ??= this.#c.timers.after(NODE_IDLE_MS, () => {
      this.#idleTimer = undefined;
      for (const node of this.#nodes.values()) {
        if (node.wasCalled || node.outstanding > 0) this.#closeIdleLater();
        else closeConnections(node);
        node.wasCalled = false;
      }
    });
  }

  #answered(node: Node, tookMs: number, isPrompt: boolean): void {
    if (isPrompt) node.patience.note(tookMs);
    else node.patience.noteAtMost(tookMs);
    this.#roundTripMs = Math.min(tookMs, this.#roundTripMs ?? tookMs);
    node.watch.heard();
    node.downUntilMs = 0;
    node.stalled = false;
  }

  /**
   * The node does not answer, so its calls fail and go to other nodes. It is tried last until it
   * answers again, or for NODE_STALLED_MS_MAX.
   */
  #stalled(node: Node): void {
    const { logger } = this.#c;
    logger.warn({ address: node.address, waiting: node.outstanding }, 'a block node does not answer');
    this.giveUp(node.address);
    if (node.stalled) return;
    node.stalled = true;
    this.nodesStalled++;
    void this.#probeUntilAlive(node);
  }

  async #probeUntilAlive(node: Node): Promise<void> {
    const { logger, timers } = this.#c;
    const untilMs = timers.nowMs() + NODE_STALLED_MS_MAX;
    let alive = false;
    do {
      await timers.sleep(NODE_DOWN_MS);
      if (this.#closed || !node.stalled) return;
      alive = await this.#isAlive(node);
    } while (!alive && timers.nowMs() < untilMs);
    node.stalled = false;
    logger.info({ address: node.address, alive }, 'a block node is tried again');
  }

  /**
   * Opens a new connection. On an existing one, the probe would wait behind blocks that are being
   * sent.
   */
  async #isAlive(node: Node): Promise<boolean> {
    try {
      const { connection } = await this.#open(
        this.#c.connector,
        node,
        () => undefined,
        PROBE_HELLO_TIMEOUT_MS,
      );
      connection.close();
      return true;
    } catch {
      return false;
    }
  }

  #node(address: string): Node {
    let node = this.#nodes.get(address);
    if (node === undefined) {
      const backoff = new Backoff(NODE_BACKOFF, this.#c.random);
      const made: Node = new Node(address, backoff, this.#c.timers, {
        probe: () => this.#isAlive(made),
        onSilent: () => this.#stalled(made),
      });
      node = made;
      this.#nodes.set(address, node);
    }
    return node;
  }

  /** Throws RpcError, and FsError EIO if the node belongs to another cluster. */
  async #connection(node: Node, lane: Lane): Promise<Connection> {
    if (this.#closed) throw new RpcError('cancelled', 'the connections to block nodes are closed');
    const existing = node.connections.get(lane);
    if (existing?.open === true) return existing;
    let connecting = node.connecting.get(lane);
    if (connecting === undefined) {
      if (this.#c.timers.nowMs() < node.retryAtMs) {
        throw node.refused ?? new RpcError('unavailable', `${node.address} was not reachable a moment ago`);
      }
      connecting = this.#connect(node, lane).finally(() => node.connecting.delete(lane));
      node.connecting.set(lane, connecting);
    }
    return await connecting;
  }

  async #connect(node: Node, lane: Lane): Promise<Connection> {
    node.connections.delete(lane);
    try {
      const onClose = (): void => this.#onClose(node, lane);
      const opened = await this.#open(this.#c.connector, node, onClose, HELLO_TIMEOUT_MS);
      node.add(lane, opened);
      this.heardFrom(node.address);
      if (lane === 'control') {
        node.nodeId = opened.nodeId;
        this.#options.onUp?.(opened.nodeId);
      }
      return opened.connection;
    } catch (error) {
      node.refused = error instanceof FsError ? error : undefined;
      node.failedConnects++;
      node.failedConnectMs = this.#c.timers.nowMs();
      this.#lost(node);
      throw error;
    }
  }

  /**
   * Bulk transfers get a connection of their own, so that small ones do not wait behind them. It is
   * that of a worker, or else a second one of the event loop. That one is opened once calls
   * overlap.
   */
  #bulkConnector(node: Node, lane: Lane, bytes: number): Connector | undefined {
    const { workers, connector } = this.#c;
    const isWorthwhile =
      node.connections.has(connector) || (node.outstanding > 1 && node.connections.has(lane));
    return workers?.connector(bytes) ?? (bytes >= BULK_BYTES_MIN && isWorthwhile ? connector : undefined);
  }

  /** While `bulk` connects, an open lane carries the blocks. Throws as `#connection` does. */
  async #bestConnection(node: Node, lane: Lane, bulk: Connector): Promise<Connection> {
    const connecting = this.#connectBulk(node, bulk);
    const connection = node.connections.get(lane)?.open === true ? undefined : await connecting;
    return connection ?? (await this.#connection(node, lane));
  }

  /**
   * Undefined if there is no such connection to the node. That may be a worker's fault, so only
   * the lanes tell whether a node lives.
   */
  async #connectBulk(node: Node, bulk: Connector): Promise<Connection | undefined> {
    const { timers, logger } = this.#c;
    if (this.#closed || timers.nowMs() < Math.max(node.retryAtMs, node.bulkRetryAtMs)) return undefined;
    const connect = async (): Promise<Connection> => {
      const onClose = (): void => {
        if (node.connections.get(bulk)?.open === false) node.connections.delete(bulk);
      };
      const opened = await this.#open(bulk, node, onClose, HELLO_TIMEOUT_MS);
      node.add(bulk, opened);
      return opened.connection;
    };
    try {
      return await getOrInsert(node.connecting, bulk, () =>
        connect().finally(() => node.connecting.delete(bulk)),
      );
    } catch (error) {
      node.bulkRetryAtMs = timers.nowMs() + BULK_RETRY_MS;
      logger.debug({ err: error, address: node.address }, 'a bulk connection to a block node has failed');
      return undefined;
    }
  }

  #lost(node: Node): void {
    node.retryAtMs = this.#c.timers.nowMs() + node.backoff.nextMs();
    if (node.nodeId !== undefined && !this.#closed) this.#options.onDown?.(node.nodeId, node.address);
  }

  /** The connection is no longer in the map if this side has closed it. */
  #onClose(node: Node, lane: Lane): void {
    if (this.#options.onDown === undefined || node.connections.get(lane)?.open !== false) return;
    this.#connection(node, lane).catch((error: unknown) => {
      this.#c.logger.debug({ err: error, address: node.address }, 'a block node is not reachable');
    });
  }

  async #open(
    connector: Connector,
    { address, patience }: Node,
    onClose: () => void,
    helloTimeoutMs: number,
  ): Promise<Opened> {
    if (address === '') throw new RpcError('unavailable', 'a block node has not reported since the recovery');
    const connection = await connector.connect(address, {
      connectTimeoutMs: patience.limitMs(BLOCK_CONNECT_TIMEOUT_MS),
      onClose,
    });
    try {
      const sentMs = this.#c.timers.nowMs();
      const reply = await this.#hello(address, connection, patience.limitMs(helloTimeoutMs));
      patience.note(this.#c.timers.nowMs() - sentMs);
      if (this.#closed) throw new RpcError('cancelled', 'the connections to block nodes are closed');
      return { connection, ...reply };
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  async #hello(address: string, connection: Connection, timeoutMs: number): Promise<BlockHelloReply> {
    const { clusterId, name, origin } = this.#options;
    const hello = {
      $case: 'hello',
      value: { clusterId, from: name, ...(origin && { origin: origin() }) },
    } as const;
    const reply = await connection.call(hello, { silenceMs: timeoutMs });
    if (reply.$case === 'hello') {
      if (clusterId === '' || reply.value.clusterId === clusterId) return reply.value;
    } else if (reply.$case === 'error' && reply.value.code !== BlockErrorCode.WRONG_CLUSTER) {
      throw new RpcError('unavailable', `${address}: ${reply.value.message}`);
    }
    this.#c.logger.error({ address, clusterId }, 'block node belongs to another cluster');
    throw new FsError('EIO', `${address} belongs to another cluster`);
  }
}

/** Resolves with the number of connections that were open. */
function closeConnections(node: Node): number {
  const connections = [...node.connections.values()];
  node.connections.clear();
  for (const connection of connections) connection.close();
  return connections.length;
}
