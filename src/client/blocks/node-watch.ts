import type { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import { PeerDelays } from '../../content/ring/peer-delays.ts';
import { PEER_REPORT_SPAN_MS, peerReport } from '../../content/ring/peer-report.ts';
import type { HealthVerdict, PeerReport } from '../../gen/ringfs/v1/health.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { PeerHealthExchange } from '../../ports/peer-health.ts';
import { PEER_REPORT_INTERVAL_MS } from '../limits.ts';
import type { LocalCopies } from './local-copies.ts';

export interface NodeWatchComponents {
  readonly pool: BlockNodePool;
  readonly local: LocalCopies;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly logger: Logger;
  /** See `BlockClientComponents`. */
  readonly idAt?: (address: string) => string | undefined;
}

/**
 * What a client knows of the speed of the block nodes: its own measurements, and the verdict of the
 * leader. Reads and writes are measured apart, because a disk or a link can be slow in one direction.
 */
export class NodeWatch implements PeerHealthExchange {
  readonly #c: NodeWatchComponents;
  readonly reads: PeerDelays;
  readonly writes: PeerDelays;
  /** Ids of the nodes in the last verdict. */
  #named: readonly string[] = [];
  #reportedMs = Number.NEGATIVE_INFINITY;
  nodesSlow = 0;

  constructor(components: NodeWatchComponents) {
    this.#c = components;
    // The files of a node on this machine are read without its link and its process.
    this.reads = this.#delays(
      'reads',
      (address) => this.#isNamed(address) && !components.local.isLocal(address),
    );
    this.writes = this.#delays('writes', (address) => this.#isNamed(address));
  }

  report(): PeerReport | undefined {
    const { clock, pool, idAt } = this.#c;
    if (idAt === undefined || clock.nowMs() - this.#reportedMs < PEER_REPORT_INTERVAL_MS) return undefined;
    this.#reportedMs = clock.nowMs();
    const kinds = [this.reads, this.writes].map((delays) => delays.recent(PEER_REPORT_SPAN_MS));
    const peers = peerReport({ kinds, unreachable: pool.unreachable(PEER_REPORT_SPAN_MS), idAt });
    return peers.length === 0 ? undefined : { peers };
  }

  follow(verdict: HealthVerdict | undefined): void {
    this.#named = verdict === undefined ? [] : [...verdict.slow, ...verdict.out];
  }

  #isNamed(address: string): boolean {
    return this.#named.length > 0 && this.#named.includes(this.#c.idAt?.(address) ?? '');
  }

  #delays(work: string, isNamed: (address: string) => boolean): PeerDelays {
    const { clock, pool, logger } = this.#c;
    const onSlow = (address: string, delayMs: number): void => {
      this.nodesSlow++;
      logger.info(
        { address, work, delayMs: Math.round(delayMs) },
        'a block node is slow: others are asked first',
      );
    };
    return new PeerDelays({ clock, roundTripMs: () => pool.roundTripMs, isNamed, onSlow });
  }
}
