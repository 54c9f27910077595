import { FsError } from '../../../../base/errno.ts';
import {
  BLOCK_NODE_REPORT_MS,
  BLOCK_NODES_MAX,
  SMALL_RING_NODES_MAX,
  VIRTUAL_NODES_MAX,
  VIRTUAL_NODES_OF_ALL_MAX,
} from '../../../../base/limits.ts';
import { Patience } from '../../../../base/patience.ts';
import {
  availableBytes,
  decidedRow,
  reportedRow,
  takesBlocks,
} from '../../../../core/namespace/block-nodes.ts';
import type { RegistryRow } from '../../../../core/namespace/read.ts';
import type { NodeSpace } from '../../../../core/space/history.ts';
import { WriteDemand } from '../../../../core/space/write-demand.ts';
import type { BlockNodeDisk, BlockNodeState } from '../../../../gen/ringfs/v1/meta.ts';
import {
  type BlockNodeInfo,
  BlockNodeMode,
  type DrainProgress,
} from '../../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../../ports/clock.ts';
import { BLOCK_NODE_ALIVE_MS, BLOCK_NODE_USED_CHANGE_BYTES } from '../../limits.ts';
import { proposeCommand } from '../../replica/propose.ts';
import type { Replica } from '../../replica/replica.ts';
import { BlockCredit } from './block-credit.ts';
import { type Capacity, CapacityMeter } from './capacity.ts';

/** Removed nodes included. All of them must fit into one message. */
const REGISTRY_ROWS_MAX = 4 * BLOCK_NODES_MAX;

const PASS_MS_PER_NODE = 0.5;

/** When all nodes were looked at. */
export interface Pass {
  readonly atMs: number;
  readonly rowChanges: number;
}

export interface BlockNodeRegistryComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  /** The rows of all registered block nodes. */
  readonly listBlockNodes: () => Promise<readonly RegistryRow[]>;
}

/** The part of a report that is not stored in the row. */
export interface ReportDetails {
  /** Highest `placed_at` of the registry rows that the node places blocks by. */
  readonly placedAt: number;
  readonly drain: DrainProgress | undefined;
  readonly startId?: number | undefined;
  readonly refusedPuts?: number | undefined;
  readonly lackingBytes?: number | undefined;
  readonly disk?: BlockNodeDisk | undefined;
  /** The node has left the ring because of its disk. It then counts as dead. */
  readonly leftRing?: boolean | undefined;
}

interface Report extends ReportDetails {
  readonly info: BlockNodeInfo;
  readonly demand: WriteDemand;
  /** Follows the lateness of the reports since the start of the node. */
  readonly patience: Patience;
  readonly atMs: number;
}

/**
 * The state of all block nodes: the latest report of each node in this term, on top of its row.
 *
 * Reports come every second, and rewriting a row costs a log entry. So a row is rewritten only if
 * `mustRewrite` says so.
 */
export class BlockNodeRegistry {
  readonly #c: BlockNodeRegistryComponents;
  readonly #reports = new Map<string, Report>();
  /** The rows. They are read once per term, because only the leader changes them. */
  #rows: Promise<Map<string, RegistryRow>> | undefined;
  /** Nodes whose row is being rewritten. */
  readonly #registering = new Map<string, Promise<void>>();
  readonly #sinceMs: number;
  readonly #meter = new CapacityMeter();
  readonly credit: BlockCredit;
  #rowChanges = 0;
  #size = 0;
  #measured: { readonly pass: Pass; readonly replicas: number; readonly capacity: Capacity } | undefined;

  constructor(components: BlockNodeRegistryComponents) {
    this.#c = components;
    this.#sinceMs = components.timers.nowMs();
    this.credit = new BlockCredit(components.timers, () => this.states());
  }

  /**
   * Takes a report. Resolves once the row is rewritten, if that is necessary, with whether the node
   * was unknown. Throws FsError ENOSPC and what propose throws.
   */
  async report(
    info: BlockNodeInfo,
    details: ReportDetails = { placedAt: 0, drain: undefined },
  ): Promise<boolean> {
    const rows = await this.#load();
    const row = rows.get(info.id);
    if (row?.node.virtualNodes !== info.virtualNodes) checkRoom(rows, info);
    const atMs = this.#c.timers.nowMs();
    const last = this.#reports.get(info.id);
    const demand = last?.demand ?? new WriteDemand();
    demand.note({ usedBytes: info.usedBytes, refusedPuts: details.refusedPuts }, atMs);
    const isSameStart = last !== undefined && last.startId === details.startId;
    const patience = isSameStart ? last.patience : new Patience();
    if (isSameStart) patience.note(Math.max(0, atMs - last.atMs - BLOCK_NODE_REPORT_MS));
    this.#reports.set(info.id, { info, ...details, demand, patience, atMs });
    if (row !== undefined && !mustRewrite(row.node, info)) return false;
    await this.#register(rows, info);
    return row === undefined;
  }

  /**
   * Lets a node take blocks, drains or removes it. Throws FsError ENOENT and what propose throws.
   */
  async setMode(id: string, mode: BlockNodeMode): Promise<void> {
    const rows = await this.#load();
    const row = rows.get(id);
    if (row === undefined) throw new FsError('ENOENT', `there is no block node ${id}`);
    if ((row.mode ?? BlockNodeMode.UNSPECIFIED) === mode) return;
    const { index } = await proposeCommand(this.#c.replica, {
      $case: 'setBlockNodeMode',
      value: { id, mode },
    });
    // A registration may have been applied meanwhile.
    const current = rows.get(id) ?? row;
    rows.set(id, { ...decidedRow(current, mode, index), node: current.node });
    this.#rowChanges++;
  }

  /** To be taken before a pass over `states`. */
  beginPass(): Pass {
    return { atMs: this.#c.timers.nowMs(), rowChanges: this.#rowChanges };
  }

  /** Whether the result of a pass may be used again. That spares the leader of a large ring. */
  isRecent(pass: Pass | undefined): boolean {
    if (pass?.rowChanges !== this.#rowChanges || this.#size <= SMALL_RING_NODES_MAX) return false;
    return this.#c.timers.nowMs() - pass.atMs < this.#size * PASS_MS_PER_NODE;
  }

  /** Whether the node has a row. */
  async has(id: string): Promise<boolean> {
    return (await this.#load()).has(id);
  }

  /**
   * The other address at which a second process may run under the name of this node. `isPatient`:
   * a new leader assumes that until the node at the address of the row has had time to report.
   */
  async twinOf(
    { id, address }: BlockNodeInfo,
    startId: number,
    isPatient: boolean,
  ): Promise<string | undefined> {
    const row = (await this.#load()).get(id);
    if (row === undefined || row.node.address === '' || row.node.address === address) return undefined;
    const report = this.#reports.get(id);
    const mayRun =
      report === undefined
        ? isPatient && this.#c.timers.nowMs() - this.#sinceMs <= BLOCK_NODE_ALIVE_MS
        : this.#isAlive(report) && report.startId !== startId;
    return mayRun ? row.node.address : undefined;
  }

  /** All registered nodes, also removed ones, with their latest reports. */
  async states(): Promise<BlockNodeState[]> {
    const rows = await this.#load();
    const nowMs = this.#c.timers.nowMs();
    this.#size = rows.size;
    return [...rows.values()].map((row) => {
      const report = this.#reports.get(row.node.id);
      const state = stateOf(row, report?.info, this.#isAlive(report, nowMs) && report?.leftRing !== true);
      if (report?.startId !== undefined) state.startId = report.startId;
      if (row.mode !== BlockNodeMode.DRAINING) return state;
      return { ...state, agreed: this.#isAgreed(rows, row.placedAt ?? 0), drain: report?.drain };
    });
  }

  /** Of the living nodes that take blocks. */
  async spaces(): Promise<NodeSpace[]> {
    return (await this.states()).filter(takesBlocks).flatMap(({ info, alive }) => {
      if (!alive || info === undefined) return [];
      const { demand, lackingBytes = 0 } = this.#reports.get(info.id)!;
      return [{ capacityBytes: info.capacityBytes, leftBytes: availableBytes(info), lackingBytes, demand }];
    });
  }

  #isAlive(report: Report | undefined, nowMs = this.#c.timers.nowMs()): boolean {
    return report !== undefined && nowMs - report.atMs <= report.patience.limitMs(BLOCK_NODE_ALIVE_MS);
  }

  /**
   * Whether all living nodes place blocks by a registry at least as new as `placedAt`. False while
   * a new leader does not know yet which nodes are alive.
   */
  #isAgreed(rows: ReadonlyMap<string, RegistryRow>, placedAt: number): boolean {
    if (this.#c.timers.nowMs() - this.#sinceMs <= BLOCK_NODE_ALIVE_MS) return false;
    const living = [...this.#reports.values()].filter(
      (report) => this.#isAlive(report) && rows.get(report.info.id)?.mode !== BlockNodeMode.REMOVED,
    );
    return living.every((report) => report.placedAt >= placedAt);
  }

  /** What fits on the block nodes, if each block is stored `replicas` times. */
  async capacity(replicas: number): Promise<Capacity> {
    const pass = this.beginPass();
    const last = this.#measured;
    if (last?.replicas === replicas && this.isRecent(last.pass)) return last.capacity;
    // A new leader uses the rows until all nodes have had time to report.
    const fresh = this.#c.timers.nowMs() - this.#sinceMs <= BLOCK_NODE_ALIVE_MS;
    const nodes = (await this.states()).filter(takesBlocks).flatMap(({ info, alive }) => {
      if (info === undefined) return [];
      const report = this.#reports.get(info.id);
      return [{ info, alive: alive || (fresh && report === undefined), disk: report?.disk }];
    });
    this.#measured = { pass, replicas, capacity: this.#meter.measure(nodes, replicas) };
    return this.#measured.capacity;
  }

  #load(): Promise<Map<string, RegistryRow>> {
    this.#rows ??= this.#c.listBlockNodes().then(
      (rows) => new Map(rows.map((row) => [row.node.id, row])),
      (error: unknown) => {
        this.#rows = undefined;
        throw error;
      },
    );
    return this.#rows;
  }

  async #register(rows: Map<string, RegistryRow>, info: BlockNodeInfo): Promise<void> {
    const running = this.#registering.get(info.id);
    if (running !== undefined) return running; // the next report rewrites the row if it must
    const registering = proposeCommand(this.#c.replica, {
      $case: 'registerBlockNode',
      value: { node: info },
    }).then(
      ({ index }) => {
        this.#registering.delete(info.id);
        rows.set(info.id, { ...reportedRow(rows.get(info.id), info, index), node: info });
        this.#rowChanges++;
      },
      (error: unknown) => {
        this.#registering.delete(info.id);
        throw error;
      },
    );
    this.#registering.set(info.id, registering);
    return registering;
  }
}

/**
 * Limits the nodes and their virtual nodes, because each block node computes all positions whenever
 * the registry changes. A removed node has no positions. Throws FsError ENOSPC.
 */
function checkRoom(rows: ReadonlyMap<string, RegistryRow>, info: BlockNodeInfo): void {
  const others = [...rows.values()].filter(
    ({ node, mode }) => node.id !== info.id && mode !== BlockNodeMode.REMOVED,
  );
  if (others.length >= BLOCK_NODES_MAX) {
    throw new FsError('ENOSPC', `there are ${BLOCK_NODES_MAX} block nodes already`);
  }
  if (!rows.has(info.id) && rows.size >= REGISTRY_ROWS_MAX) {
    throw new FsError('ENOSPC', `${rows.size} names of block nodes were used; use that of a removed node`);
  }
  let sum = info.virtualNodes;
  for (const { node } of others) sum += Math.min(node.virtualNodes, VIRTUAL_NODES_MAX);
  if (sum > VIRTUAL_NODES_OF_ALL_MAX) {
    throw new FsError(
      'ENOSPC',
      `${sum} virtual nodes; all block nodes have at most ${VIRTUAL_NODES_OF_ALL_MAX}`,
    );
  }
}

/** The state of a node according to its row, and to its report if there is one. */
export function stateOf({ node, mode, placedAt }: RegistryRow, info = node, alive = false): BlockNodeState {
  return { info, alive, mode: mode ?? BlockNodeMode.UNSPECIFIED, placedAt: placedAt ?? 0 };
}

/** Whether `info` differs from the row in a value that readers of the row need. */
function mustRewrite(row: BlockNodeInfo, info: BlockNodeInfo): boolean {
  const used = Math.abs(row.usedBytes - info.usedBytes);
  const available = Math.abs(availableBytes(row) - availableBytes(info));
  return (
    row.address !== info.address ||
    row.capacityBytes !== info.capacityBytes ||
    row.virtualNodes !== info.virtualNodes ||
    row.domain !== info.domain ||
    used > BLOCK_NODE_USED_CHANGE_BYTES ||
    available > BLOCK_NODE_USED_CHANGE_BYTES ||
    used > row.usedBytes * 0.05
  );
}
