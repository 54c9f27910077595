import type { RawNode } from '../../../core/raft/raw-node.ts';
import type { LostEntries, PeerProgress } from '../../../core/raft/types.ts';
import { type RaftMessage, RaftMessageType } from '../../../gen/ringfs/v1/raft.ts';
import type { Logger } from '../../../ports/logger.ts';
import { RAFT_TICK_MS } from '../limits.ts';

const INTERVAL_TICKS = 4;

interface Follower {
  /** The commit index when the follower last kept up, and that tick. */
  goal: number;
  sinceTick: number;
  lostMatch: number;
}

const lossOf = ({ acknowledged, lastIndex }: LostEntries): string =>
  `this server was started from an older copy of its data: it had acknowledged entry ${acknowledged}, and its log ended at ${lastIndex}`;

/** Tells operators if this log, or that of a follower, falls behind or has lost entries. */
export class LogWatch {
  readonly #core: Pick<RawNode, 'status' | 'term'>;
  readonly #logger: Logger;
  readonly #followers = new Map<string, Follower>();
  #ticks = 0;
  #term = 0;
  #told: LostEntries | undefined;

  constructor(core: Pick<RawNode, 'status' | 'term'>, logger: Logger) {
    this.#core = core;
    this.#logger = logger;
  }

  tick(): void {
    if (++this.#ticks % INTERVAL_TICKS !== 0) return;
    const { term, commit, progress, lost } = this.#core.status();
    if (term !== this.#term) this.#followers.clear();
    this.#term = term;
    for (const id of this.#followers.keys()) {
      if (!progress.some((peer) => peer.id === id)) this.#followers.delete(id);
    }
    for (const peer of progress) this.#watch(peer, commit);
    if (lost !== undefined) this.#tell(lost);
  }

  #watch({ id, match, recentActive, lostMatch }: PeerProgress, commit: number): void {
    const follower = this.#followers.get(id) ?? { goal: commit, sinceTick: this.#ticks, lostMatch: 0 };
    this.#followers.set(id, follower);
    if (recentActive && match >= follower.goal) {
      Object.assign(follower, { goal: commit, sinceTick: this.#ticks });
    }
    if (lostMatch <= follower.lostMatch) return;
    follower.lostMatch = lostMatch;
    const message = `${id} has lost entries that it had acknowledged, as after a start from an older copy of its data; they are sent again`;
    this.#logger.warn({ id, acknowledged: lostMatch }, message);
  }

  #tell(lost: LostEntries): void {
    const isNews = lost.acknowledged !== this.#told?.acknowledged;
    if (isNews) this.#logger.warn({ ...lost }, lossOf(lost));
    if (lost.regained && (isNews || this.#told?.regained === false)) {
      this.#logger.info({}, 'this server has caught up with the entries that it had lost');
    }
    this.#told = lost;
  }

  /** How long a follower has been silent, or without an entry that was committed back then. */
  lagMs(id: string): number {
    return (this.#ticks - (this.#followers.get(id)?.sinceTick ?? this.#ticks)) * RAFT_TICK_MS;
  }

  alarm(): string | undefined {
    const { lost } = this.#core.status();
    if (lost === undefined || lost.regained) return undefined;
    return `${lossOf(lost)}; it is catching up`;
  }

  /**
   * Whether a message to a sole voter proves that its data is from before the cluster grew: another
   * leader has committed an entry that this log lacks.
   */
  provesOldConfiguration({ type, rejectHint: commit, rejectHintTerm: term }: RaftMessage): boolean {
    if (type !== RaftMessageType.HEARTBEAT || term === 0) return false;
    const { applied, lastIndex } = this.#core.status();
    // The log of a forced recovery ends with a new epoch, which will shut the former members out.
    if (applied < lastIndex) return false;
    return commit > lastIndex || (this.#core.term(commit) ?? term) !== term;
  }
}
