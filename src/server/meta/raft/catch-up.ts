import type { ServerId } from '../../../base/ids.ts';
import { MIB } from '../../../base/limits.ts';
import { createMessage } from '../../../core/raft/messages.ts';
import type { RawNode } from '../../../core/raft/raw-node.ts';
import type { PeerProgress } from '../../../core/raft/types.ts';
import { type RaftMessage, RaftMessageType } from '../../../gen/ringfs/v1/raft.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { MetaStorage } from '../../../ports/meta-storage.ts';
import { RAFT_TICK_MS } from '../limits.ts';
import { Backlog } from './backlog.ts';
import type { DiskRoom } from './disk-room.ts';
import type { RaftLogStore } from './log-store.ts';

/** An hour of log at 5 MB/s, in about a thousand open files. */
const BACKLOG_BYTES_MAX = 16 * 1024 * MIB;
/** Messages of the backlog that a follower has not acknowledged. */
const INFLIGHT_MAX = 8;
/** Without an acknowledgement for this long, the core probes the follower again. */
const SILENCE_MS = 1_000;
/** A member still counts as catching up for this long after a transfer. */
const CATCHING_UP_MS = 60_000;
/** Times that the backlog is sent after a snapshot without any answer. Then a new snapshot is. */
const TRIES_MAX = 5;

export interface CatchUpComponents {
  readonly core: Pick<RawNode, 'status' | 'entry' | 'term'>;
  readonly log: Pick<RaftLogStore, 'startIndex'>;
  readonly disk: Pick<DiskRoom, 'ownBytes' | 'stateBytes'>;
  readonly storage: Pick<MetaStorage, 'openScratch'>;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly send: (message: RaftMessage) => void;
}

/** A member that gets a snapshot or the backlog, or has got one lately. */
interface Receiver {
  /** The index of its snapshot, which it may not have acknowledged yet. 0: there is none. */
  snapshotIndex: number;
  /** Infinity during a transfer. */
  untilMs: number;
  tries: number;
}

/**
 * Lets a leader's followers catch up from entries that have left its log. Without that, a follower
 * would need the next snapshot whenever one takes longer than the log lasts. The core takes the
 * backlog for a snapshot: it sends nothing until the follower has reached the start of the log.
 * See docs/internals/raft.md.
 */
export class CatchUp {
  readonly #c: CatchUpComponents;
  readonly #backlog: Backlog;
  readonly #bytesMin: number;
  readonly #receivers = new Map<string, Receiver>();

  /** `bytesMin`: a member that is catching up gets so much, also on a disk without room. */
  constructor(components: CatchUpComponents, bytesMin: number) {
    this.#c = components;
    this.#backlog = new Backlog(components.storage);
    this.#bytesMin = bytesMin;
  }

  /** Called before the log is cut at `index`. Never rejects: a snapshot can replace the backlog. */
  async keepUpTo(index: number): Promise<void> {
    const { core, log, logger } = this.#c;
    const needed = this.#trim();
    if (needed >= index) return;
    // After a compaction that failed, the backlog reaches into the log.
    const start = Math.max(log.startIndex, this.#backlog.end);
    if (start >= index) return;
    try {
      await this.#backlog.add(core, start, index);
    } catch (error) {
      logger.warn({ err: error }, 'could not keep entries for a member that is behind');
      this.#backlog.clear();
    }
  }

  /** Frees what no member needs. */
  tick(): void {
    if (this.#backlog.start !== undefined) this.#trim();
  }

  /** Forgets all entries. Members that needed them get a snapshot. */
  clear(): void {
    this.#backlog.clear();
    this.#receivers.clear();
  }

  /** A snapshot for `to` begins. It has at least the entries up to `index`. */
  onSnapshot(to: ServerId, index: number): void {
    this.#receivers.set(to, { snapshotIndex: index, untilMs: Number.POSITIVE_INFINITY, tries: 0 });
  }

  onSnapshotEnd(to: ServerId, ok: boolean): void {
    const receiver = this.#receivers.get(to);
    if (receiver !== undefined && ok) receiver.untilMs = this.#c.timers.nowMs() + CATCHING_UP_MS;
    else this.#receivers.delete(to);
  }

  /** Whether the backlog has the next entry of `to`. */
  canFeed(to: ServerId): boolean {
    const peer = this.#progressOf(to);
    return peer !== undefined && this.#backlog.continues(this.#positionOf(peer));
  }

  /**
   * Sends the backlog until `to` has reached the log or falls silent. `signal` must abort when the
   * leadership ends. Never rejects.
   */
  async feed(to: ServerId, signal: AbortSignal): Promise<void> {
    const { timers, logger } = this.#c;
    const receiver = this.#receivers.get(to) ?? { snapshotIndex: 0, untilMs: 0, tries: 0 };
    this.#receivers.set(to, receiver);
    receiver.untilMs = Number.POSITIVE_INFINITY;
    try {
      await this.#feed(to, signal);
    } catch (error) {
      if (!signal.aborted && this.canFeed(to)) {
        logger.warn({ err: error, to }, 'could not read the entries for a member that is behind');
        this.#backlog.clear();
      }
    }
    receiver.untilMs = timers.nowMs() + CATCHING_UP_MS;
    if (++receiver.tries >= TRIES_MAX) receiver.snapshotIndex = 0;
  }

  async #feed(to: ServerId, signal: AbortSignal): Promise<void> {
    const { core, timers, logger } = this.#c;
    const { id, term } = core.status();
    /** The last index of each message in flight. */
    let inflight: number[] = [];
    let position = -1;
    let heardMs = 0;
    for (let peer = this.#progressOf(to); peer?.state === 'snapshot'; peer = this.#progressOf(to)) {
      if (position < 0) logger.info({ to, index: this.#positionOf(peer) }, 'sending the backlog');
      if (this.#positionOf(peer) > position) heardMs = timers.nowMs();
      else if (timers.nowMs() - heardMs > SILENCE_MS) return;
      position = this.#positionOf(peer);
      inflight = inflight.filter((last) => last > position);
      const next = inflight.at(-1) ?? position;
      if (inflight.length >= INFLIGHT_MAX || !this.#backlog.continues(next)) {
        await timers.sleep(RAFT_TICK_MS, signal);
        continue;
      }
      const some = await this.#backlog.read(next);
      signal.throwIfAborted();
      const last = next + some.entries.length;
      // These entries are committed, so the leader of any later term has the same ones.
      this.#c.send({ ...createMessage(RaftMessageType.APPEND, id, to, term), ...some, commit: last });
      inflight.push(last);
    }
  }

  /** Returns the lowest index after which a member still needs entries. */
  #trim(): number {
    const { core, timers } = this.#c;
    const { id: self, progress } = core.status();
    for (const [id, { untilMs }] of this.#receivers) {
      if (untilMs < timers.nowMs()) this.#receivers.delete(id);
    }
    const served = progress.filter((peer) => peer.id !== self && this.#isServed(peer));
    const needed = Math.min(...served.map((peer) => this.#positionOf(peer)));
    this.#backlog.dropTo(needed);
    return needed;
  }

  /** An absent member is served only while its entries are less work than a snapshot. */
  #isServed(peer: PeerProgress): boolean {
    const { log, disk } = this.#c;
    const position = this.#positionOf(peer);
    if (position === 0 || position < (this.#backlog.start ?? log.startIndex)) return false;
    // The backlog itself lowers the room, so it takes half of it at most.
    const room = disk.ownBytes ?? 0;
    const bytesMax = this.#receivers.has(peer.id)
      ? Math.max(room, this.#bytesMin)
      : Math.min(room - this.#bytesMin, disk.stateBytes);
    return this.#backlog.bytesAfter(position) < Math.min(bytesMax, BACKLOG_BYTES_MAX);
  }

  /** The last entry that the member has, or will have after its snapshot. 0: unknown. */
  #positionOf({ id, match }: PeerProgress): number {
    return Math.max(match, this.#receivers.get(id)?.snapshotIndex ?? 0);
  }

  #progressOf(to: ServerId): PeerProgress | undefined {
    return this.#c.core.status().progress.find(({ id }) => id === to);
  }
}
