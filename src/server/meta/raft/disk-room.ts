import { MIB } from '../../../base/limits.ts';
import { clusterRoomBytes, type VoterRoom } from '../../../core/space/admission.ts';
import {
  bytesKeptForMetadata,
  type DiskUse,
  diskBudget,
  measurePauseMs,
  ROOM_BYTES_LOW,
  roomBytes,
} from '../../../core/space/budget.ts';
import { type RaftMessage, RaftMessageType, type RaftRoom } from '../../../gen/ringfs/v1/raft.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { MetaStorage } from '../../../ports/meta-storage.ts';
import type { RaftLogStore } from './log-store.ts';
import type { StateStore } from './state-store.ts';

const MEASURE_PAUSE_MS_MIN = 250;
/** A voter that has not answered a heartbeat for this long is down, and its disk does not count. */
const REPORT_AGE_MS_MAX = 3_000;
/** With more room than this, the entries after a measurement cannot matter. */
const PLENTY_BYTES = 1024 * MIB;

export interface DiskRoomComponents {
  readonly timers: Pick<Clock, 'nowMs'>;
  readonly logger: Logger;
  readonly storage: Pick<MetaStorage, 'location' | 'use' | 'reclaim'>;
  readonly log: Pick<RaftLogStore, 'bytesAfter' | 'forgetSizes' | 'startIndex'>;
  readonly state: Pick<StateStore, 'applied'>;
}

/**
 * The room for more metadata on the disk of this replica, and at the leader on those of all voters.
 * Answers to heartbeats carry it. See docs/internals/space.md.
 */
export class DiskRoom {
  readonly #c: DiskRoomComponents;
  readonly #id: string;
  readonly #reports = new Map<string, { readonly room: RaftRoom | undefined; readonly atMs: number }>();
  #use: DiskUse | undefined;
  #own: RaftRoom | undefined;
  #dueMs = 0;
  /** The start of the log at an earlier moment. */
  #start = { index: 0, atMs: Number.NEGATIVE_INFINITY };
  #measuring = false;
  #failing = false;

  constructor(components: DiskRoomComponents, id: string) {
    this.#c = components;
    this.#id = id;
  }

  /** May be negative. Undefined before the first measurement. */
  get ownBytes(): number | undefined {
    return this.#own?.bytes;
  }

  /** The size of the rows on the disk. */
  get stateBytes(): number {
    return this.#use?.stateBytes ?? 0;
  }

  /** Free bytes that a block store on the same disk must leave. */
  get keptBytes(): number {
    return this.#use === undefined ? 0 : bytesKeptForMetadata(this.#use);
  }

  tick(): void {
    const { timers, storage, logger } = this.#c;
    this.#forgetOldEntries();
    if (this.#measuring || timers.nowMs() < this.#dueMs) return;
    const spareBytes = (this.ownBytes ?? 0) - PLENTY_BYTES;
    this.#dueMs = timers.nowMs() + measurePauseMs(spareBytes, MEASURE_PAUSE_MS_MIN);
    void this.measure();
    if (this.#use === undefined) return;
    const { totalBytes, freeBytes } = this.#use;
    // A compaction first flushes the memtables. If that fails, the stores take no writes.
    if (freeBytes < 3 * diskBudget(totalBytes).writeBufferBytes) return;
    // Blocks on the same disk are refused long before metadata is.
    storage.reclaim(freeBytes < 2 * this.keptBytes).catch((error: unknown) => {
      logger.warn({ err: error }, 'the space of deleted metadata could not be freed');
    });
  }

  /**
   * A busy cluster compacts entries before a measurement shows them. So they count for as long as a
   * report does. Followers keep them too, because each may lead next.
   */
  #forgetOldEntries(): void {
    const { timers, log } = this.#c;
    if (timers.nowMs() - this.#start.atMs < REPORT_AGE_MS_MAX) return;
    log.forgetSizes(this.#start.index);
    this.#start = { index: log.startIndex, atMs: timers.nowMs() };
  }

  /** Never rejects. After a failure, the last measurement stays. */
  async measure(): Promise<void> {
    const { storage, state, logger } = this.#c;
    const { index } = state.applied;
    this.#measuring = true;
    try {
      this.#note(await storage.use(), index);
      this.#failing = false;
    } catch (error) {
      if (!this.#failing) logger.warn({ err: error }, 'the disk of the metadata could not be measured');
      this.#failing = true;
    } finally {
      this.#measuring = false;
    }
  }

  #note(use: DiskUse, index: number): void {
    const bytes = roomBytes(use);
    const { workingBytes, spareBytes } = diskBudget(use.totalBytes);
    const before = this.#use ?? use;
    // Files of the metadata do not change this sum.
    const takenByOthers = before.freeBytes + before.folderBytes - (use.freeBytes + use.folderBytes);
    // The metadata itself stops at 0. So others have taken what is far below it.
    const isDeep = bytes < -(workingBytes / 2 + spareBytes);
    const isSudden = bytes <= 0 && takenByOthers > workingBytes / 4;
    const displaced = bytes < ROOM_BYTES_LOW && (this.#own?.displaced === true || isDeep || isSudden);
    this.#use = use;
    this.#own = { bytes, index, displaced };
  }

  outgoing(messages: readonly RaftMessage[]): readonly RaftMessage[] {
    const room = this.#own;
    return messages.map((m) => (m.type === RaftMessageType.HEARTBEAT_RESPONSE ? { ...m, room } : m));
  }

  onReceive({ type, from, room }: RaftMessage): void {
    if (type !== RaftMessageType.HEARTBEAT_RESPONSE) return;
    if (!this.#c.state.applied.confState.voters.includes(from)) this.#reports.delete(from);
    else this.#reports.set(from, { room, atMs: this.#c.timers.nowMs() });
  }

  /** At the leader: the room of the cluster, once all entries of its log are applied. */
  clusterBytes(): number {
    const { state, timers } = this.#c;
    const { voters } = state.applied.confState;
    const answering = voters.flatMap((id) => {
      if (id === this.#id) return [this.#voterRoom(this.#own)];
      const report = this.#reports.get(id);
      const isFresh = report !== undefined && timers.nowMs() - report.atMs <= REPORT_AGE_MS_MAX;
      return isFresh ? [this.#voterRoom(report.room)] : [];
    });
    return clusterRoomBytes(answering, voters.length);
  }

  #voterRoom(room: RaftRoom | undefined): VoterRoom {
    if (room === undefined) return { bytes: Number.POSITIVE_INFINITY, displaced: false };
    const { bytes, index, displaced } = room;
    // Each byte of an entry may become a byte of the rows, which counts twice.
    return { bytes: bytes > PLENTY_BYTES ? bytes : bytes - 2 * this.#c.log.bytesAfter(index), displaced };
  }

  /** What an operator must know. Undefined: there is room. */
  alarm(): string | undefined {
    if (this.#own === undefined || this.#use === undefined) return undefined;
    const { bytes, displaced } = this.#own;
    if (bytes >= ROOM_BYTES_LOW) return undefined;
    const { location } = this.#c.storage;
    const wanted = `${Math.ceil((ROOM_BYTES_LOW - bytes) / MIB)} MiB`;
    if (displaced) {
      return `the disk of ${location} is full of other data: free at least ${wanted} there, or delete files`;
    }
    return (
      `the disk of ${location} is ${bytes > 0 ? 'nearly ' : ''}full, so new files get ENOSPC${bytes > 0 ? ' soon' : ''}: ` +
      `delete files, or add at least ${wanted} to that disk`
    );
  }
}
