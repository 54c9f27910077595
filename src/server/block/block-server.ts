import { Semaphore, settlesWithin } from '../../base/async.ts';
import { type Buffers, NO_POOL } from '../../base/buffer-pool.ts';
import {
  BLOCK_SIZE_BYTES_MAX,
  GC_GRACE_MS_DEFAULT,
  RECONCILE_INTERVAL_GRACES,
  REPLICAS_DEFAULT,
  VIRTUAL_NODES_DEFAULT,
} from '../../base/limits.ts';
import type { Random } from '../../base/random.ts';
import { type RequestSnapshot, RequestStats } from '../../base/request-stats.ts';
import { NO_WORKERS } from '../../content/block-coding.ts';
import { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import { virtualPositions } from '../../content/ring/virtual-positions.ts';
import { type MemoryShares, ROOMY_SHARES } from '../../core/memory/shares.ts';
import type { Lineage } from '../../core/namespace/cluster-copies.ts';
import { blockRequest } from '../../core/rules/block.ts';
import { textOf } from '../../core/rules/rule.ts';
import { repairRates, scrubRates } from '../../core/space/job-rates.ts';
import type { GarbageRequest } from '../../gen/ringfs/v1/admin.ts';
import {
  BlockErrorCode,
  type BlockReply,
  type BlockRequest,
  type NodeInfo,
} from '../../gen/ringfs/v1/block.ts';
import type { ServerHealth } from '../../gen/ringfs/v1/health.ts';
import type { BlockNodeReportReply, BlockNodeState } from '../../gen/ringfs/v1/meta.ts';
import { BlockNodeMode, type DrainProgress } from '../../gen/ringfs/v1/namespace.ts';
import type { ReplyBody, RequestBody } from '../../ports/block-messages.ts';
import type { BlockStore } from '../../ports/block-store.ts';
import type { BlockWorkers } from '../../ports/block-workers.ts';
import { ClientWaits } from '../../ports/client-waits.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { JobPace } from '../../ports/long-job.ts';
import type { ReplyMemory, RpcAcceptor, RpcConnector } from '../../ports/rpc.ts';
import type { BlockContext } from './context.ts';
import { DrainJob } from './drain.ts';
import { ExcessReplicas } from './excess-replicas.ts';
import { afterHello } from './greeting.ts';
import { drainProgress, nodeInfo } from './handlers/info.ts';
import { handle } from './handlers/table.ts';
import { BLOCK_PUT_QUEUE, BLOCK_REQUESTS_WAITING_MAX, EXCESS_GRACE_MS_DEFAULT } from './limits.ts';
import { LocalBlocks } from './local-blocks.ts';
import { Reconcile, type ReconcileComponents } from './reconcile.ts';
import { RegistryView } from './registry-view.ts';
import { Repair } from './repair.ts';
import { Replication } from './replication.ts';
import { RingDriver } from './ring-driver.ts';
import { Scrub } from './scrub.ts';
import type { TierOptions } from './tiers/parts.ts';
import { type TierAdapters, Tiers } from './tiers/tiers.ts';
import { errorReply, expectedErrorReply, outcomeOf } from './wire.ts';

export interface BlockServerComponents {
  /** The caller closes it after `stop`. */
  readonly store: BlockStore;
  readonly connector: RpcConnector<BlockRequest, BlockReply>;
  /** Reports copies to the metadata leader, see Reconcile. Without it, unreferenced copies stay. */
  readonly reconcile?: ReconcileComponents['report'];
  /** They decompress and hash received blocks, and scrubbed ones. Default: in one go. */
  readonly workers?: BlockWorkers;
  /** The pool from which requests, reads and `workers` get their buffers. Default: none. */
  readonly buffers?: Buffers;
  /** Without them, the node knows only copies. */
  readonly tiers?: TierAdapters | undefined;
  /** The one that the store has, so that compaction gives way too. Default: a new one. */
  readonly waits?: ClientWaits;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

export interface BlockServerOptions extends Omit<TierOptions, 'scrub'> {
  readonly nodeId: string;
  /** host:port at which other nodes and clients reach this node. */
  readonly address: string;
  readonly clusterId: string;
  /** What the node has followed before this start. */
  readonly lineage?: Lineage | undefined;
  /** Addresses where other nodes may be, perhaps with this node's own. They can change. */
  readonly seeds: () => readonly string[];
  readonly replicas?: number;
  readonly virtualNodes?: number;
  /** Failure domain: nodes with the same name can fail together. */
  readonly domain?: string | undefined;
  /** The least rate at which repair sends. Default: see `repairRates`. */
  readonly repairBytesPerSecond?: number | undefined;
  /** Repair waits so long for a node to come back, unless a block has one copy left. Default 0. */
  readonly repairDelayMs?: number;
  /** Pause between two passes of the scrubber. Default: a pass begins each week. */
  readonly scrubIntervalMs?: number | undefined;
  /** Rate at which the scrubber reads. Default: see `scrubRates`. */
  readonly scrubBytesPerSecond?: number | undefined;
  /** Pause between two walks that look for unreferenced copies. */
  readonly reconcileIntervalMs?: number;
  /** Refuse puts until the first `setRegistry`. Default false, for tests without a registry. */
  readonly awaitRegistry?: boolean;
  /** Excess replicas stay for at least this long. */
  readonly excessGraceMs?: number;
  readonly memory?: MemoryShares;
}

/** `size`: the bytes of this node's blocks and fragments, and the number of living nodes. */
function pacesOf(
  { timers, waits = new ClientWaits(timers) }: BlockServerComponents,
  { repairBytesPerSecond, scrubBytesPerSecond }: BlockServerOptions,
  size: { readonly bytes: () => number; readonly nodes: () => number },
): { waits: ClientWaits; rateLimiter: JobPace; scrubPace: JobPace } {
  const c = { timers, waits };
  return {
    waits,
    rateLimiter: new JobPace(c, () => repairRates(size.bytes(), size.nodes(), repairBytesPerSecond)),
    scrubPace: new JobPace(c, () => scrubRates(size.bytes(), scrubBytesPerSecond)),
  };
}

const bringsContent = ({ $case, value }: RequestBody): boolean =>
  $case === 'put' || ($case === 'fragments' && value.body?.$case === 'put');

/** One node of the block ring. */
export class BlockServer {
  readonly #components: BlockServerComponents;
  readonly #pool: BlockNodePool;
  readonly #reconcile: Reconcile | undefined;
  readonly #context: BlockContext;
  readonly #requests = new RequestStats();
  /** The last call of `reclaim`. It stays after its end, so that a caller learns of a failure. */
  #reclaiming: Promise<void> | undefined;
  #state: 'new' | 'running' | 'stopped' = 'new';

  constructor(components: BlockServerComponents, options: BlockServerOptions) {
    this.#components = components;
    const { store, connector, workers = NO_WORKERS, buffers = NO_POOL, timers, random, logger } = components;
    const { nodeId, address, clusterId, domain, seeds } = options;
    const { storeBytes, replyBytes } = options.memory ?? ROOMY_SHARES;
    const replicas = options.replicas ?? REPLICAS_DEFAULT;
    const positions = virtualPositions(nodeId, options.virtualNodes ?? VIRTUAL_NODES_DEFAULT);
    const local = new LocalBlocks({ store, workers, buffers, logger });
    const pool = new BlockNodePool(
      { connector, timers, random, logger },
      {
        name: nodeId,
        clusterId,
        origin: () => registry.originAt(address),
        onDown: (other, at) => ring.nodeDown(other, at),
        onUp: (other) => ring.core.nodeHeard(other),
      },
    );
    const avoids = (seed: string): boolean => registry.unconfirmed.has(seed);
    const ring = new RingDriver(
      { pool, timers, logger },
      { nodeId, address, positions, replicas, seeds, avoids, onChange: () => this.#ringChanged() },
    );
    const bytes = (): number => local.storedBytes + (this.tiers?.held.bytes ?? 0);
    const paces = pacesOf(components, options, { bytes, nodes: () => registry.living });
    const registry = new RegistryView({ logger }, { nodeId, replicas, lineage: options.lineage });
    const scrubOptions = { intervalMs: options.scrubIntervalMs };
    const shared = { ring, pool, local, workers, ...paces, timers, logger };
    const tiers =
      components.tiers &&
      new Tiers(
        { ...components.tiers, ...shared, nodeId, replicas, random },
        { ...options, scrub: scrubOptions },
      );
    const repair = new Repair(
      { ...shared, replaced: tiers?.replaced.bind(tiers) },
      { nodeId, replicas, delayMs: options.repairDelayMs ?? 0 },
    );
    const excess = new ExcessReplicas(
      { ...shared, registry },
      { nodeId, replicas, graceMs: options.excessGraceMs ?? EXCESS_GRACE_MS_DEFAULT },
    );
    const scrub = new Scrub({ ...shared, repair, joined: () => ring.joined }, scrubOptions);
    this.#reconcile =
      components.reconcile &&
      new Reconcile(
        { store, report: components.reconcile, nodes: () => registry.living, timers, logger },
        { intervalMs: options.reconcileIntervalMs ?? RECONCILE_INTERVAL_GRACES * GC_GRACE_MS_DEFAULT },
      );
    const replication = new Replication(
      { ...shared, registry, onMissingCopy: (id) => repair.missingCopy(id) },
      { nodeId, replicas, storeBytes, awaitRegistry: options.awaitRegistry ?? false },
    );
    const own = { nodeId, address, clusterId, domain, replicas };
    const parts = { ring, local, registry, replication, repair, excess, scrub, tiers, waits: paces.waits };
    this.#context = {
      ...own,
      ...parts,
      drainJob: new DrainJob(timers),
      gets: new Semaphore(Math.floor(replyBytes / BLOCK_SIZE_BYTES_MAX), {
        waitersMax: BLOCK_REQUESTS_WAITING_MAX,
      }),
      workers,
      buffers,
      copyBytes: new Semaphore(storeBytes, BLOCK_PUT_QUEUE),
    };
    this.#pool = pool;
  }

  /** The service that other nodes and clients connect to. */
  readonly acceptor: RpcAcceptor<BlockRequest, BlockReply> = () =>
    afterHello(this.#context.clusterId, (...request) => this.serve(...request));

  /** Begins to join the ring and returns at once. `joined` turns true later. */
  start(): void {
    this.#state = 'running';
    const { ring, repair, excess, scrub } = this.#context;
    for (const part of [ring, repair, excess, scrub, this.#reconcile]) part?.start();
  }

  /**
   * Takes the rows of all block nodes, with which the metadata leader answered a report. They
   * decide where blocks belong. The caller sends the next report only after this call:
   * ExcessReplicas relies on that.
   */
  setRegistry(
    nodes: readonly BlockNodeState[],
    rest: Pick<BlockNodeReportReply, 'tiers' | 'cluster'> = {},
  ): void {
    const { ring, registry, repair, excess } = this.#context;
    // A removed node has stopped, but still tells its mode.
    if (this.#state === 'stopped') registry.update(nodes);
    if (this.#state !== 'running') return;
    const { known } = registry;
    registry.lineage = rest.cluster ?? registry.lineage;
    const placement = registry.update(nodes, rest.cluster?.level);
    if (placement !== undefined) ring.core.place(placement);
    if (registry.takeRestarts() || (known && placement !== undefined)) repair.copiesInDoubt();
    excess.registryUpdated(placement !== undefined);
    repair.setNodes(nodes);
    const { own, ownersExpected } = registry;
    const draining = own?.mode === BlockNodeMode.DRAINING;
    repair.setDrain(draining, own?.agreed === true, ownersExpected);
    this.#context.tiers?.update({ ...rest, nodes: [...nodes] });
  }

  /**
   * Leaves the ring, or joins it again, as the verdict of the leader says. Outside the ring, this
   * node still serves its copies, and sends their owners those that they lack.
   */
  setOut(isOut: boolean): void {
    const { ring, repair, nodeId } = this.#context;
    if (this.#state !== 'running' || isOut === ring.isOutside) return;
    const { logger } = this.#components;
    if (isOut) {
      logger.warn({ nodeId }, 'this block node leaves the ring until its disk works');
      ring.stepOut();
    } else {
      logger.info({ nodeId }, 'this block node joins the ring again');
      ring.stepIn();
    }
    repair.copiesInDoubt();
  }

  /** What this node says of itself in a report of health. */
  get ownHealth(): Pick<ServerHealth, 'leftRing' | 'repairing'> {
    const { ring, repair } = this.#context;
    return {
      leftRing: ring.isOutside,
      repairing: repair.underReplicated > 0 || repair.progress().unsettled === true,
    };
  }

  /** The store was recovered from its files, so it may have other copies than before. */
  storeReopened(): void {
    this.#context.local.forgetBad();
    this.#context.repair.copiesInDoubt();
  }

  get tiers(): Tiers | undefined {
    return this.#context.tiers;
  }

  get replication(): Pick<Replication, 'transfers' | 'skippedCopies'> {
    return this.#context.replication;
  }

  /** Details for this node's next report to the registry. */
  async registryDetails(): Promise<{
    readonly placedAt: number;
    readonly drain: DrainProgress | undefined;
    readonly refusedPuts: number;
  }> {
    const drain = await drainProgress(this.#context);
    return { placedAt: this.#context.registry.placedAt, drain, refusedPuts: this.#context.local.refusedPuts };
  }

  /**
   * Frees the space of deleted blocks, and looks for unreferenced copies. Resolves with false if
   * that goes on after `waitMs`. A call with `resumes` then waits again. Throws BlockStoreError.
   */
  async reclaim({ waitMs, resumes }: Pick<GarbageRequest, 'waitMs' | 'resumes'> = {}): Promise<boolean> {
    const { store, timers } = this.#components;
    if (resumes !== true || this.#reclaiming === undefined) {
      this.#reconcile?.kick();
      // The status tells of a failure.
      void this.tiers?.sweep().catch(() => undefined);
      this.#reclaiming = store.reclaim();
    }
    const reclaiming = this.#reclaiming;
    if (waitMs !== undefined && !(await settlesWithin(reclaiming, waitMs, timers))) return false;
    await reclaiming;
    return true;
  }

  /** Leaves the ring and ends all work. The blocks stay on the disk. */
  async stop(): Promise<void> {
    if (this.#state !== 'running') return;
    this.#state = 'stopped';
    const { ring, repair, excess, scrub } = this.#context;
    await Promise.all([
      repair.stop(),
      excess.stop(),
      scrub.stop(),
      this.#reconcile?.stop(),
      this.tiers?.stop(),
    ]);
    await ring.leave();
    ring.stop();
    this.#pool.close();
  }

  #ringChanged(): void {
    this.#context.repair.ringChanged();
    this.#context.excess.ringChanged();
  }

  /** True once this node is part of a ring, until it is stopped. */
  get joined(): boolean {
    return this.#state === 'running' && this.#context.ring.joined;
  }

  /** Names of the nodes that this one knows in the ring, its own included, in order. */
  ringNodes(): string[] {
    return [...new Set([...this.#context.ring.core.machines, this.#context.nodeId])].sort();
  }

  async info(withRing = false): Promise<NodeInfo> {
    const info = await nodeInfo(this.#context, { withRing });
    // A node that leaves still has its place in the ring, but serves nothing.
    return { ...info, joined: this.joined };
  }

  /** Counts and latencies of requests since the start, by request and outcome. */
  requests(): readonly RequestSnapshot[] {
    return this.#requests.snapshot();
  }

  /** Serves one request of a stream that has said hello. Never rejects. */
  async serve(body: RequestBody, progress?: () => void, memory?: ReplyMemory): Promise<ReplyBody> {
    const { timers } = this.#components;
    const startMs = timers.nowMs();
    let reply: ReplyBody;
    try {
      reply = this.#refusal(body) ?? (await handle(this.#context, body, progress, memory));
    } catch (error) {
      reply = expectedErrorReply(error) ?? this.#failure(error, body);
    }
    this.#requests.note(body.$case, timers.nowMs() - startMs, outcomeOf(reply));
    return reply;
  }

  #refusal(body: RequestBody): ReplyBody | undefined {
    if (this.#state !== 'running') return errorReply(BlockErrorCode.UNAVAILABLE, 'block node is not running');
    const wrong = blockRequest(body);
    if (wrong !== undefined) return errorReply(BlockErrorCode.INVALID, textOf(wrong));
    const refusal = bringsContent(body) ? this.#components.store.refusal : undefined;
    return refusal === undefined ? undefined : errorReply(BlockErrorCode.UNAVAILABLE, refusal);
  }

  #failure(error: unknown, { $case }: RequestBody): ReplyBody {
    this.#components.logger.error({ err: error, request: $case }, 'block request failed');
    return errorReply(BlockErrorCode.IO, 'internal error');
  }
}
