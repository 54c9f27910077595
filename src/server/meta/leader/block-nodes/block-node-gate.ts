import { BLOCK_NODES_MAX } from '../../../../base/limits.ts';
import { LruMap } from '../../../../base/lru-map.ts';
import { isMadeAtBase, type Mismatch, relationOf, stampOf } from '../../../../core/namespace/identity.ts';
import { releaseRefusal } from '../../../../core/namespace/level.ts';
import type { BlockNodeReport } from '../../../../gen/ringfs/v1/meta.ts';
import { BlockNodeMode, type ClusterStamp } from '../../../../gen/ringfs/v1/namespace.ts';
import type { ClusterRow } from '../../../../gen/ringfs/v1/rows.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import { BLOCK_NODE_ALIVE_MS } from '../../limits.ts';
import type { Replica } from '../../replica/replica.ts';
import { WrongClusterError } from '../../replica/replica.ts';
import type { BlockNodeRegistry } from './block-node-registry.ts';

/** One entry is not enough: two histories may have the same comparison of replicas at one index. */
const LOG_SUM_ENTRIES = 8;

/** Block nodes report every second. */
const FIRST_REPORTS_MS = 1_500;
const FIRST_REPORTS_POLL_MS = 20;

const PROBLEMS: Readonly<Record<Mismatch, string>> = {
  foreign:
    'has the blocks of another cluster of the same name. If the metadata server was started with an empty ' +
    'folder, start it with its own disk, or restore a dump. To give these blocks up, move the folder block of the node away',
  superseded:
    'has followed a later recovery of this cluster. Stop the metadata servers that were not recovered. ' +
    'To continue from their metadata instead, run: ringfs meta recover',
  setBack:
    'has seen later metadata, so the disk of the metadata server was set back. Start it with its latest disk. ' +
    'To continue from this one, run: ringfs meta recover',
};

export interface BlockNodeGateComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly registry: Pick<BlockNodeRegistry, 'has' | 'states' | 'twinOf'>;
}

/**
 * Keeps out block nodes whose blocks this metadata does not describe. Such a node is not
 * registered, so garbage collection deletes nothing there. If they outnumber the other nodes, the
 * metadata is probably the wrong one, and the leader is fenced: it serves no sessions.
 */
export class BlockNodeGate {
  readonly #c: BlockNodeGateComponents;
  readonly #refused = new Map<
    string,
    { readonly problem: string; readonly atMs: number; readonly logSum: number | undefined }
  >();
  readonly #levels = new Map<string, number | undefined>();
  /** Of applied entries. All nodes ask for the same few. */
  readonly #logSums = new LruMap<string, number>(LOG_SUM_ENTRIES);
  /** Registered nodes that are neither removed nor refused, as of the last refusal. */
  #others = 0;
  #unconfirmedUntilMs = 0;
  /** Called after each refusal that leaves the leader fenced. */
  onFenced: () => void = () => undefined;

  constructor(components: BlockNodeGateComponents) {
    this.#c = components;
  }

  /** The stamp for the reply. Throws WrongClusterError, NotLeaderError. */
  async admit(id: string, report: BlockNodeReport, cluster: ClusterRow): Promise<ClusterStamp> {
    const { replica, timers, logger, registry } = this.#c;
    const outdated = releaseRefusal(`block node ${id}`, report.levelMax);
    if (outdated !== undefined) throw new WrongClusterError(outdated);
    await this.#refuseTwin(report);
    const isRegistered = await registry.has(id);
    if ((report.known?.index ?? 0) > replica.appliedIndex()) await replica.readBarrier();
    const index = replica.appliedIndex();
    const logSum = this.#logSum(cluster, index);
    const stamp = { ...stampOf(cluster, index), ...(logSum !== undefined && { logSum }) };
    const mismatch =
      mismatchOf(report, stamp, isRegistered || isMadeAtBase(stamp)) ??
      (this.#hasOtherEntries(id, report, stamp, cluster) ? 'setBack' : undefined);
    this.#forgetSilent();
    if (mismatch === undefined) {
      this.#refused.delete(id);
      if (isRegistered || this.#levels.size < BLOCK_NODES_MAX) {
        this.#levels.set(id, report.levelMax);
      }
      return stamp;
    }
    const states = await registry.states();
    const problem = `block node ${id} ${PROBLEMS[mismatch]}`;
    if (!this.#refused.has(id)) logger.error({ node: id, mismatch }, problem);
    if (this.#refused.size < BLOCK_NODES_MAX || this.#refused.has(id)) {
      this.#refused.set(id, { problem, atMs: timers.nowMs(), logSum: report.known?.logSum });
    }
    this.#others = states.filter(
      ({ info, mode }) => mode !== BlockNodeMode.REMOVED && !this.#refused.has(info?.id ?? ''),
    ).length;
    if (this.fence() !== undefined) this.onFenced();
    throw new WrongClusterError(problem);
  }

  /** A clone says nothing about the metadata, so its refusal never fences the leader. */
  async #refuseTwin({ node, startId }: BlockNodeReport): Promise<void> {
    if (node === undefined || startId === undefined) return;
    const other = await this.#c.registry.twinOf(node, startId, this.#unconfirmedUntilMs === 0);
    if (other === undefined) return;
    throw new WrongClusterError(
      `block node ${node.id} seems to run at ${other} too. If it has moved, it is accepted in a few seconds. If this is a clone of its disk, stop it`,
    );
  }

  /**
   * The log of an old disk grows, by elections and expired sessions. So it may pass a known index.
   */
  #hasOtherEntries(
    id: string,
    { known }: BlockNodeReport,
    stamp: ClusterStamp,
    cluster: ClusterRow,
  ): boolean {
    if (known?.logSum === undefined || relationOf(known, stamp) !== 'same') return false;
    const own = this.#logSum(cluster, known.index);
    // A verdict stays when the log is compacted.
    return own === undefined ? this.#refused.get(id)?.logSum === known.logSum : own !== known.logSum;
  }

  #logSum({ epoch }: ClusterRow, last: number): number | undefined {
    const { replica } = this.#c;
    const first = Math.max(epoch?.index ?? 1, last - LOG_SUM_ENTRIES + 1);
    const sum = this.#logSums.get(`${first} ${last}`) ?? replica.logSum(first, last);
    if (sum !== undefined && last <= replica.appliedIndex()) this.#logSums.set(`${first} ${last}`, sum);
    return sum;
  }

  /** This leader has only its disk to go by, and no earlier leader. That disk may be an old one. */
  beginUnconfirmed(): void {
    this.#unconfirmedUntilMs = this.#c.timers.nowMs() + FIRST_REPORTS_MS;
  }

  /** Waits until the reports tell whether such a leader is fenced, or until they are overdue. */
  async firstReports(): Promise<void> {
    const { timers, registry } = this.#c;
    while (timers.nowMs() < this.#unconfirmedUntilMs && this.fence() === undefined) {
      const serving = (await registry.states()).filter(({ mode }) => mode !== BlockNodeMode.REMOVED);
      if (2 * serving.filter(({ alive }) => alive).length >= serving.length) return;
      await timers.sleep(FIRST_REPORTS_POLL_MS);
    }
  }

  /** The highest cluster level that a node knows. Undefined if it has not reported in this term. */
  levelMaxOf(id: string): number | undefined {
    return this.#levels.get(id);
  }

  /** Why this leader must serve no sessions. Undefined if it may. */
  fence(): string | undefined {
    this.#forgetSilent();
    return this.#refused.size > this.#others ? this.alarm() : undefined;
  }

  alarm(): string | undefined {
    this.#forgetSilent();
    const [refused] = this.#refused.values();
    return refused?.problem;
  }

  #forgetSilent(): void {
    const nowMs = this.#c.timers.nowMs();
    for (const [id, { atMs }] of this.#refused) {
      if (nowMs - atMs > BLOCK_NODE_ALIVE_MS) this.#refused.delete(id);
    }
  }
}

/**
 * `mayPrecede`: the node may have got blocks of this cluster before it learned the identity. That
 * holds if it is registered, or if the cluster was made at level 1.
 */
function mismatchOf(
  { known, holdsBlocks = false }: BlockNodeReport,
  stamp: ClusterStamp,
  mayPrecede: boolean,
): Mismatch | undefined {
  if (known === undefined) return holdsBlocks && !mayPrecede ? 'foreign' : undefined;
  const relation = relationOf(known, stamp);
  if (relation === 'same' || relation === 'recovered') return undefined;
  // A node without blocks has nothing to lose in another cluster.
  return relation === 'foreign' && !holdsBlocks ? undefined : relation;
}
