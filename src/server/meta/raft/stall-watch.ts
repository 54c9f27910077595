import type { ServerId } from '../../../base/ids.ts';
import { majorityVote } from '../../../core/raft/quorum.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { PeerProbe, RaftTransport } from '../../../ports/raft-transport.ts';
import { RAFT_ELECTION_TICKS, RAFT_TICK_MS } from '../limits.ts';
import type { Leadership } from './leadership.ts';
import type { StateStore } from './state-store.ts';

/** A peer is probed after so long a silence. The rest of the election timeout is for the answer. */
const SILENT_TICKS = RAFT_ELECTION_TICKS / 2;
/** A server that hangs for good is replaced this much later than one that has died. */
export const STALL_WAIT_MS_MAX = 3_000;
/** Each tick without a wait allows this much more. So a leader that keeps stalling is replaced. */
const REFILL_MS = RAFT_TICK_MS / 2;

export interface StallWatchComponents {
  readonly logger: Logger;
  readonly transport: Pick<RaftTransport, 'probe'>;
  readonly leadership: Pick<Leadership, 'standing'>;
  readonly state: Pick<StateStore, 'applied'>;
}

interface Silence {
  ticks: number;
  /** At most one for each silence. */
  probe: PeerProbe | undefined;
}

/**
 * Stops the clock of the core while the peers that it needs are stalled. A follower needs its
 * leader, and a leader its quorum. Fewer ticks are always safe, so a wrong probe costs only time.
 */
export class StallWatch {
  readonly #c: StallWatchComponents;
  readonly #self: ServerId;
  /** The peers that this replica expects to hear. */
  readonly #silences = new Map<string, Silence>();
  #allowedMs = STALL_WAIT_MS_MAX;
  /** Length of the present wait. */
  #waitedMs = 0;

  constructor(components: StallWatchComponents, self: ServerId) {
    this.#c = components;
    this.#self = self;
  }

  heard(id: string): void {
    const silence = this.#silences.get(id);
    if (silence === undefined) return;
    silence.probe?.close();
    silence.probe = undefined;
    silence.ticks = 0;
  }

  /** Must be called for each tick. Returns whether the core gets it. */
  admitsTick(): boolean {
    const groups = this.#neededGroups();
    this.#countSilences(groups.flat());
    const stalled = this.#stalledAmong(groups);
    if (stalled.length === 0) {
      this.#allowedMs = Math.min(this.#allowedMs + REFILL_MS, STALL_WAIT_MS_MAX);
      this.#waitedMs = 0;
      return true;
    }
    if (this.#allowedMs < RAFT_TICK_MS) return true;
    this.#allowedMs -= RAFT_TICK_MS;
    this.#waitedMs += RAFT_TICK_MS;
    if (this.#waitedMs === SILENT_TICKS * RAFT_TICK_MS) {
      this.#c.logger.info({ stalled, waitMs: this.#allowedMs }, 'an election waits for stalled servers');
    }
    return false;
  }

  stop(): void {
    this.#countSilences([]);
  }

  /** This replica needs a majority of each group that is not empty. */
  #neededGroups(): readonly (readonly string[])[] {
    const { role, leader } = this.#c.leadership.standing;
    if (role !== 'leader') return leader === undefined ? [] : [[leader]];
    const { voters, votersOutgoing } = this.#c.state.applied.confState;
    return [voters, votersOutgoing];
  }

  #countSilences(expected: readonly string[]): void {
    for (const id of expected) {
      if (id === this.#self || this.#silences.has(id)) continue;
      this.#silences.set(id, { ticks: 0, probe: undefined });
    }
    for (const [id, silence] of this.#silences) {
      silence.ticks++;
      if (expected.includes(id)) continue;
      silence.probe?.close();
      this.#silences.delete(id);
    }
  }

  /** The stalled peers, if the majorities lack only them. */
  #stalledAmong(groups: readonly (readonly string[])[]): string[] {
    const isHeard = (id: string): boolean => (this.#silences.get(id)?.ticks ?? 0) < SILENT_TICKS;
    const hasMajorities = (counts: (id: string) => boolean): boolean =>
      groups.every((ids) => majorityVote(ids, counts) === 'won');
    if (hasMajorities(isHeard)) return [];
    const stalled: string[] = [];
    for (const [id, silence] of this.#silences) {
      if (isHeard(id)) continue;
      silence.probe ??= this.#c.transport.probe(id as ServerId);
      if (silence.probe?.isStalled === true) stalled.push(id);
    }
    return hasMajorities((id) => isHeard(id) || stalled.includes(id)) ? stalled : [];
  }
}
