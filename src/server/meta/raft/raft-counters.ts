import type { ServerId } from '../../../base/ids.ts';
import { LatencyHistogram, type LatencySnapshot } from '../../../base/request-stats.ts';
import type { RaftRole } from '../../../core/raft/types.ts';
import type { Standing } from './leadership.ts';

export interface RaftCountersSnapshot {
  /** Number of times that this replica started a campaign. A campaign begins with the pre-vote. */
  readonly campaigns: number;
  readonly electionsWon: number;
  /** Number of times that this replica learned of a new leader. */
  readonly leaderChanges: number;
  /** Durations of the synced writes of the Raft log. Each commit waits for such a write. */
  readonly logWrites: LatencySnapshot;
}

const isCampaigning = (role: RaftRole): boolean => role === 'candidate' || role === 'pre-candidate';

/** Counters of a replica since its start. */
export class RaftCounters {
  readonly logWrites = new LatencyHistogram();
  #lastLeader: ServerId | undefined;
  #campaigns = 0;
  #electionsWon = 0;
  #leaderChanges = 0;

  /** Called with what the last two Readies said. */
  onReady(before: Standing, { role, term, leader }: Standing): void {
    if (isCampaigning(role) && !isCampaigning(before.role)) this.#campaigns++;
    if (role === 'leader' && (before.role !== 'leader' || term !== before.term)) this.#electionsWon++;
    if (leader !== undefined && leader !== this.#lastLeader) {
      if (this.#lastLeader !== undefined) this.#leaderChanges++;
      this.#lastLeader = leader;
    }
  }

  snapshot(): RaftCountersSnapshot {
    return {
      campaigns: this.#campaigns,
      electionsWon: this.#electionsWon,
      leaderChanges: this.#leaderChanges,
      logWrites: this.logWrites.snapshot(),
    };
  }
}
