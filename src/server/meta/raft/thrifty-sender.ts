import { getOrInsert } from '../../../base/get-or-insert.ts';
import type { ServerId } from '../../../base/ids.ts';
import { type RaftConfState, type RaftMessage, RaftMessageType } from '../../../gen/ringfs/v1/raft.ts';
import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import { PACE_BYTES_MAX, PACE_MESSAGES_MAX, PACE_MS } from '../limits.ts';

export interface ThriftySenderComponents {
  readonly timers: Timers;
  /** Sends messages immediately. */
  readonly send: (messages: readonly RaftMessage[]) => void;
}

interface Held {
  readonly messages: RaftMessage[];
  bytes: number;
}

/**
 * Delays appends to followers that no commit waits for ("thrifty" replication). A commit needs only
 * the leader and the fastest followers that form a quorum with it. Entries for all other voters are
 * held until the next heartbeat and sent together. So a slower follower persists and answers once
 * for many commits.
 *
 * This is safe because messages are only delayed, never reordered or dropped.
 *
 * If an entry is not committed after PACE_MS, a fast follower has become slow or is gone. Then a
 * race begins: every voter is sent everything at once, and the first to answer are the new fast
 * followers. The check runs once in PACE_MS, so a commit waits twice that time at most.
 */
export class ThriftySender {
  readonly #c: ThriftySenderComponents;
  readonly #self: ServerId;
  readonly #held = new Map<string, Held>();
  #voters: readonly string[] = [];
  /** False during joint consensus, when two quorums decide. */
  #simple = false;
  /**
   * The followers that answered first in the last race. The race is over once they form a quorum
   * with the leader.
   */
  readonly #fast = new Set<string>();
  /**
   * The first entry of the race. Earlier entries were not sent to all voters at once, so answers to
   * them are not counted.
   */
  #raceFrom = 1;
  /** Index of the last entry that was sent or held. */
  #lastIndex = 0;
  #commit = 0;
  #timer: TimerHandle | undefined;

  constructor(components: ThriftySenderComponents, self: ServerId) {
    this.#c = components;
    this.#self = self;
  }

  configure(confState: RaftConfState): void {
    this.#voters = confState.voters;
    this.#simple = confState.votersOutgoing.length === 0;
    this.race();
  }

  /** Sends or holds the messages of a Ready. */
  send(messages: readonly RaftMessage[]): void {
    const now: RaftMessage[] = [];
    for (const message of messages) {
      const isAppend = message.type === RaftMessageType.APPEND && message.entries.length > 0;
      if (isAppend) this.#lastIndex = Math.max(this.#lastIndex, lastIndexOf(message));
      if (isAppend && this.#mayHold(message.to)) {
        if (isFull(this.#hold(message))) now.push(...this.#take(message.to));
      } else {
        now.push(...this.#take(message.to), message);
      }
    }
    if (now.length > 0) this.#c.send(now);
  }

  onReceive(message: RaftMessage): void {
    if (message.type !== RaftMessageType.APPEND_RESPONSE || message.reject) return;
    if (this.#raceIsOver() || message.index < this.#raceFrom || !this.#voters.includes(message.from)) return;
    this.#fast.add(message.from);
  }

  onCommit(index: number): void {
    this.#commit = index;
  }

  /** Starts a race. Nothing is held until it is over. */
  race(): void {
    this.#fast.clear();
    this.#raceFrom = this.#lastIndex + 1;
    this.#timer?.cancel();
    this.#timer = undefined;
    const messages = [...this.#held.keys()].flatMap((to) => this.#take(to));
    if (messages.length > 0) this.#c.send(messages);
  }

  unreachable(id: ServerId): void {
    if (this.#fast.has(id)) this.race();
  }

  /** Drops all held messages, because this replica no longer leads. */
  drop(): void {
    this.#held.clear();
    this.#lastIndex = 0;
    this.race();
  }

  /** True once the race is over. */
  #raceIsOver(): boolean {
    return this.#fast.size + 1 > this.#voters.length / 2;
  }

  #mayHold(id: string): boolean {
    return this.#simple && this.#raceIsOver() && this.#voters.includes(this.#self) && !this.#fast.has(id);
  }

  #hold(message: RaftMessage): Held {
    const held = getOrInsert(this.#held, message.to, () => ({ messages: [], bytes: 0 }));
    held.messages.push(message);
    for (const entry of message.entries) held.bytes += entry.data.length;
    this.#watch();
    return held;
  }

  /** Starts a race unless all entries up to now are committed within PACE_MS. */
  #watch(): void {
    const index = this.#lastIndex;
    this.#timer ??= this.#c.timers.after(PACE_MS, () => {
      this.#timer = undefined;
      if (this.#commit < index) this.race();
      else if (this.#commit < this.#lastIndex) this.#watch();
    });
  }

  /** Removes and returns the held messages for a peer, merged where possible. */
  #take(to: string): RaftMessage[] {
    const held = this.#held.get(to);
    if (held === undefined) return [];
    this.#held.delete(to);
    return joined(held.messages);
  }
}

function isFull({ bytes, messages }: Held): boolean {
  return bytes >= PACE_BYTES_MAX || messages.length >= PACE_MESSAGES_MAX;
}

function lastIndexOf(message: RaftMessage): number {
  return message.index + message.entries.length;
}

/** Merges consecutive appends of the same term. */
function joined(messages: readonly RaftMessage[]): RaftMessage[] {
  const out: RaftMessage[] = [];
  for (const message of messages) {
    const last = out.at(-1);
    if (last === undefined || last.term !== message.term || lastIndexOf(last) !== message.index) {
      out.push({ ...message, entries: [...message.entries] });
      continue;
    }
    last.entries.push(...message.entries);
    last.commit = Math.max(last.commit, message.commit);
  }
  return out;
}
