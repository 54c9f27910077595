import type { ServerId } from '../../base/ids.ts';

/** The append messages in flight to one peer, as a ring buffer of their last indexes and sizes. */
export class Inflights {
  readonly #countMax: number;
  readonly #bytesMax: number;
  readonly #lastIndexes: number[] = [];
  readonly #sizes: number[] = [];
  #start = 0;
  #count = 0;
  #bytes = 0;

  constructor(countMax: number, bytesMax: number) {
    this.#countMax = countMax;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#count;
  }
  /** The byte limit counts once it is reached, so one message of any size always fits. */
  get full(): boolean {
    return this.#count >= this.#countMax || this.#bytes >= this.#bytesMax;
  }

  add(lastIndex: number, bytes: number): void {
    const at = (this.#start + this.#count) % this.#countMax;
    this.#lastIndexes[at] = lastIndex;
    this.#sizes[at] = bytes;
    this.#count += 1;
    this.#bytes += bytes;
  }

  /** The peer has acknowledged everything up to `index`. */
  freeTo(index: number): void {
    while (this.#count > 0 && this.#lastIndexes[this.#start]! <= index) {
      this.#bytes -= this.#sizes[this.#start]!;
      this.#start = (this.#start + 1) % this.#countMax;
      this.#count -= 1;
    }
  }

  clear(): void {
    this.#start = 0;
    this.#count = 0;
    this.#bytes = 0;
  }
}

/**
 * The leader's view of one member, in one of three states:
 *
 * - `probe`: one message at a time, until the end of the follower's log is found.
 * - `replicate`: messages are pipelined, and `next` runs ahead of `match`.
 * - `snapshot`: no entries are sent until the driver reports the outcome of the stream.
 */
export class Progress {
  readonly id: ServerId;
  readonly inflights: Inflights;
  learner = false;
  match = 0;
  next = 1;
  state: 'probe' | 'replicate' | 'snapshot' = 'probe';
  /** `probe`: the one message is in flight. */
  probeSent = false;
  /** `snapshot`: the stream covers at least this index. */
  pendingSnapshot = 0;
  /**
   * The highest commit index that was sent to the peer, up to the end of the entries sent with it.
   */
  sentCommit = 0;
  /** The leader's tick at the last message of the peer. */
  activeTick = 0;
  /** The leader's tick at the last append response, or at the last message that asked for one. */
  ackTick = 0;
  /** The latest heartbeat round that the peer has answered. */
  ackedRound = 0;
  /** The highest index that the peer had acknowledged and then lost. 0: it has lost nothing. */
  lostMatch = 0;
  /** Refusals of heartbeats up to this round tell of a loss that is known. */
  lostRound = 0;
  /** Candidate: the answer of this voter. */
  vote: boolean | undefined = undefined;

  constructor(id: ServerId, inflights: Inflights) {
    this.id = id;
    this.inflights = inflights;
  }

  reset(next: number, tick: number): void {
    this.match = 0;
    this.next = next;
    this.sentCommit = 0;
    this.activeTick = tick;
    this.ackTick = tick;
    this.ackedRound = 0;
    this.lostMatch = 0;
    this.lostRound = 0;
    this.vote = undefined;
    this.#enter('probe');
  }

  /** No entries may be sent now. */
  get paused(): boolean {
    if (this.state === 'probe') return this.probeSent;
    return this.state === 'snapshot' || this.inflights.full;
  }

  becomeProbe(): void {
    // A follower that installed the snapshot has everything that it covers.
    const known = this.state === 'snapshot' ? Math.max(this.match, this.pendingSnapshot) : this.match;
    this.next = known + 1;
    this.#enter('probe');
  }

  becomeReplicate(): void {
    this.next = this.match + 1;
    this.#enter('replicate');
  }

  becomeSnapshot(index: number): void {
    this.#enter('snapshot');
    this.pendingSnapshot = index;
  }

  #enter(state: 'probe' | 'replicate' | 'snapshot'): void {
    this.state = state;
    this.probeSent = false;
    this.pendingSnapshot = 0;
    this.inflights.clear();
    this.sentCommit = Math.min(this.sentCommit, this.match);
  }

  /** The peer has everything up to `index`. Returns false if that was known. */
  acknowledge(index: number): boolean {
    if (this.next <= index) this.next = index + 1;
    if (index <= this.match) return false;
    this.match = index;
    this.probeSent = false;
    return true;
  }

  /**
   * The peer refused an append after entry `rejected`. Its log may match at `hint`. Returns false
   * for a stale refusal.
   */
  reject(rejected: number, hint: number): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
      return true;
    }
    if (this.state === 'snapshot' || this.next - 1 !== rejected) return false;
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1, 1);
    this.probeSent = false;
    return true;
  }

  /** Whether this refusal answers a probe at `match`: the peer lacks what it has acknowledged. */
  refusesMatch(rejected: number): boolean {
    return this.state === 'probe' && rejected === this.match && this.next - 1 === rejected;
  }

  /**
   * The peer has lost entries, and its log may match at `hint`. A lower `match` is always safe: it
   * takes back no commit. `round` is the latest heartbeat round.
   */
  startOver(hint: number, round: number): void {
    this.lostMatch = Math.max(this.lostMatch, this.match);
    this.lostRound = round;
    this.match = 0;
    if (this.state === 'snapshot') return;
    this.next = hint + 1;
    this.#enter('probe');
  }

  /** A message with `count` entries of `bytes` bytes was sent. */
  sent(count: number, bytes: number): void {
    if (this.state === 'probe') {
      this.probeSent = true;
    } else if (count > 0) {
      this.next += count;
      this.inflights.add(this.next - 1, bytes);
    }
  }
}
