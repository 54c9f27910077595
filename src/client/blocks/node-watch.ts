import type { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import { PeerDelays } from '../../content/ring/peer-delays.ts';
import { PEER_REPORT_SPAN_MS, peerReport } from '../../content/ring/peer-report.ts';
import type { HealthVerdict, PeerReport } from '../../gen/ringfs/v1/health.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { PeerHealthExchange } from '../../ports/peer-health.ts';
import { PEER_REPORT_INTERVAL_MS } from '../limits.ts';

export interface NodeWatchComponents {
  readonly pool: BlockNodePool;
  /** Whether the client reads the files of the node directly. */
  readonly isLocal: (address: string) => boolean;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly logger: Logger;
  /** See `BlockClientComponents`. */
  readonly idAt?: (address: string) => string | undefined;
}

/**
 * What a client knows of the speed of the block nodes: its own measurements, and the verdict of the
 * leader. Reads and writes are measured apart, because a disk or a link can be slow in one
 * direction.
 */
export class NodeWatch implements PeerHealthExchange {
  readonly #c: NodeWatchComponents;
  readonly reads: PeerDelays;
  readonly writes: PeerDelays;
  #verdict: HealthVerdict | undefined;
  #reportedMs = Number.NEGATIVE_INFINITY;
  nodesSlow = 0;

  constructor(components: NodeWatchComponents) {
    this.#c = components;
    const isOut = (address: string): boolean => this.#isNamed(address, 'out');
    const isSlow = (address: string): boolean => this.#isNamed(address, 'slow');
    // The files of a node on this machine are read without its link and its process.
    this.reads = this.#delays(
      'reads',
      (address) => isOut(address) || (isSlow(address) && !components.isLocal(address)),
    );
    this.writes = this.#delays('writes', (address) => isOut(address) || isSlow(address));
  }

  report(): PeerReport | undefined {
    const { clock, pool, idAt, isLocal } = this.#c;
    if (idAt === undefined || clock.nowMs() - this.#reportedMs < PEER_REPORT_INTERVAL_MS) return undefined;
    this.#reportedMs = clock.nowMs();
    // Beside local files, every other node would look slow.
    const reads = this.reads.recent(PEER_REPORT_SPAN_MS).filter(({ address }) => !isLocal(address));
    const kinds = [reads, this.writes.recent(PEER_REPORT_SPAN_MS)];
    const peers = peerReport({ kinds, unreachable: pool.unreachable(PEER_REPORT_SPAN_MS), idAt });
    return peers.length === 0 ? undefined : { peers };
  }

  follow(verdict: HealthVerdict | undefined): void {
    this.#verdict = verdict;
  }

  #isNamed(address: string, as: keyof HealthVerdict): boolean {
    return this.#verdict?.[as].includes(this.#c.idAt?.(address) ?? '') === true;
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
