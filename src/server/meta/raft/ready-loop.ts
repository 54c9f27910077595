import { FsError, unless } from '../../../base/errno.ts';
import { isSignOfLife, mayPrecedePersistence } from '../../../core/raft/messages.ts';
import type { RawNode } from '../../../core/raft/raw-node.ts';
import type { HardState, Ready } from '../../../core/raft/types.ts';
import {
  EntryType,
  type RaftEntry,
  type RaftMessage,
  type RaftSnapshotMeta,
} from '../../../gen/ringfs/v1/raft.ts';
import type { Clock } from '../../../ports/clock.ts';
import { COMMIT_MARK_LAG_MAX } from '../limits.ts';
import { carriesCommand } from './applier.ts';
import type { ApplyLoop } from './apply-loop.ts';
import type { Failpoint } from './failpoint.ts';
import type { Leadership } from './leadership.ts';
import type { RaftLogStore } from './log-store.ts';
import type { Messenger } from './messenger.ts';
import type { RaftCounters } from './raft-counters.ts';
import type { ReadRounds } from './read-rounds.ts';
import type { StateInstall, StateStore } from './state-store.ts';
import type { StorageFaults } from './storage-faults.ts';

export interface ReadyLoopComponents {
  readonly core: RawNode;
  readonly log: RaftLogStore;
  readonly state: StateStore;
  readonly applyLoop: ApplyLoop;
  readonly faults: StorageFaults;
  readonly leadership: Leadership;
  readonly messenger: Messenger;
  readonly reads: ReadRounds;
  readonly counters: RaftCounters;
  readonly failpoint: Failpoint;
  readonly timers: Pick<Clock, 'nowMs'>;
  readonly nextTurn: (() => Promise<void>) | undefined;
}

/**
 * A replica sends heartbeats and answers them for so long while it waits for one write. Then it
 * falls silent, so that a leader with a dead disk is replaced.
 */
export const DISK_WAIT_MS_MAX = 5_000;

const isOtherVote = (a: HardState, b: HardState): boolean => a.term !== b.term || a.votedFor !== b.votedFor;

/**
 * Handles one Ready at a time; see `#handle`. The ApplyLoop applies committed entries meanwhile.
 * Proposals and messages that arrive during a sync share the next Ready. Only heartbeats and their
 * answers do not wait for it, so a slow disk causes no election.
 */
export class ReadyLoop {
  readonly #c: ReadyLoopComponents;
  readonly #tasks: (() => Promise<void>)[] = [];
  /**
   * The last hard state of the core. The stored one may have an older commit index, which is
   * written with a later batch.
   */
  #hardState: HardState;
  #running: Promise<void> | undefined;
  /** When the present Ready or task began. Undefined between them. */
  #busySinceMs: number | undefined;
  #halted = false;
  #writeSinceMs: number | undefined;

  constructor(components: ReadyLoopComponents) {
    this.#c = components;
    this.#hardState = components.log.hardState;
  }

  /** Must be called after each change of the core, because it may have a new Ready. */
  kick(): void {
    if (this.#halted) return;
    this.#running ??= this.#run();
    if (this.#busySinceMs === undefined) return;
    const { core, timers, faults, messenger } = this.#c;
    const isSilent = timers.nowMs() - this.#busySinceMs > DISK_WAIT_MS_MAX;
    if (!faults.usable && !isSilent) return;
    // A silent replica drops them. They would pile up in the core for as long as the disk hangs.
    const heartbeats = core.takeHeartbeats();
    if (heartbeats.length > 0 && !isSilent) messenger.send(heartbeats);
  }

  /**
   * Runs `task` between two Readies, while nothing else touches the log. Rejects if the loop has
   * ended.
   */
  exclusive<T>(task: () => Promise<T>): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      this.#tasks.push(async () => {
        try {
          if (this.#halted) throw new FsError('EIO', 'the replica is stopped');
          resolve(await task());
        } catch (error) {
          reject(error as Error);
        }
      });
      this.#running ??= this.#run();
    });
  }

  /** Age of the unfinished write of the log; 0 if there is none. */
  get logWaitMs(): number {
    return this.#writeSinceMs === undefined ? 0 : this.#c.timers.nowMs() - this.#writeSinceMs;
  }

  /** Takes no further Ready. */
  halt(): void {
    this.#halted = true;
  }

  /** Halts, and resolves when the current Ready is handled. */
  async stop(): Promise<void> {
    this.halt();
    await this.#running;
  }

  /** Writes the commit index if it was postponed. Call it after `stop`. */
  async flush(): Promise<void> {
    const { log } = this.#c;
    const stored = log.hardState;
    if (this.#hardState.term !== stored.term || this.#hardState.commit <= stored.commit) return;
    // The commit index is only a hint, so a full disk does not keep a server from stopping.
    await log.append([], this.#hardState, { sync: true }).catch(unless('ENOSPC'));
  }

  async #run(): Promise<void> {
    // Proposals and messages of this turn of the event loop share the first Ready.
    await Promise.resolve();
    try {
      for (;;) {
        this.#busySinceMs = this.#c.timers.nowMs();
        const task = this.#tasks.shift();
        if (task !== undefined) await task();
        else if (!this.#halted && this.#c.core.hasReady()) await this.#handle(this.#c.core.ready());
        else break;
      }
    } catch (error) {
      this.#halted = true;
      this.#c.faults.fail(error);
    } finally {
      this.#busySinceMs = undefined;
      this.#running = undefined;
      if (this.#tasks.length > 0) this.#running = this.#run();
    }
  }

  /** The life of a Ready: observe, persist, send, apply, advance. */
  async #handle(ready: Ready): Promise<void> {
    const { core, log, applyLoop, leadership, messenger, reads, counters, failpoint } = this.#c;
    const hardState = ready.hardState ?? this.#hardState;
    this.#hardState = hardState;
    const before = leadership.standing;
    leadership.observe(ready);
    counters.onReady(before, leadership.standing);
    messenger.onCommit(leadership.standing.commit);
    reads.onReadStates(ready.readStates);

    // Followers may write while the leader still writes (thesis, 10.2.1). This is safe because the
    // leader counts itself only after `advance`. The Ready that changes the term or the vote is the
    // exception: if the process died before persisting it, the replica would forget the term in
    // which it had sent messages.
    const voteChanged = isOtherVote(hardState, log.hardState);
    const mustPersist = ready.entries.length > 0 || voteChanged;
    const isEarly = (m: RaftMessage): boolean =>
      !mustPersist || (!voteChanged && (mayPrecedePersistence(m) || isSignOfLife(m)));
    const stableEnd = ready.entries[0]?.index ?? Number.POSITIVE_INFINITY;
    this.#send(ready.messages.filter(isEarly));
    applyLoop.enqueue(ready.committedEntries.filter((e) => e.index < stableEnd));

    if (mustPersist) {
      // Messages leave at the end of this turn, and the commit waits longer for them than for this
      // disk.
      if (this.#c.nextTurn !== undefined && leadership.standing.role === 'leader') await this.#c.nextTurn();
      failpoint('before-persist');
      const persisted = this.#persist(ready.entries, hardState);
      // The rows are loaded while the disk works. If that throws, the replica stops in any case.
      persisted.catch(() => undefined);
      applyLoop.prefetch(ready.entries);
      await persisted;
      failpoint('after-persist');
      this.#send(ready.messages.filter((m) => !isEarly(m)));
      applyLoop.enqueue(ready.committedEntries.filter((e) => e.index >= stableEnd));
    }

    // `advance` marks the committed entries as applied. The core must have applied a configuration
    // change by then.
    if (ready.committedEntries.some((e) => e.type === EntryType.CONF_CHANGE)) await applyLoop.idle();
    core.advance(ready);
  }

  #send(messages: readonly RaftMessage[]): void {
    if (messages.length === 0) return;
    this.#c.failpoint('before-send');
    this.#c.messenger.send(messages);
  }

  async #persist(entries: readonly RaftEntry[], hardState: HardState): Promise<void> {
    const { log, faults, timers, counters, messenger } = this.#c;
    // The commit index on disk is only a hint, because a restarted replica learns it anyway. So it
    // is not written with every entry. It is always written with an empty entry and with a
    // configuration change. A replica that has stored one then knows, even after a power loss, that
    // all earlier changes are committed. A candidate that is two changes behind could win with a
    // majority that does not overlap the present one.
    const behind = hardState.commit - log.hardState.commit;
    const due = behind >= COMMIT_MARK_LAG_MAX || (behind > 0 && !entries.every(carriesCommand));
    const write = due || isOtherVote(hardState, log.hardState) ? hardState : undefined;
    const mayBlock = messenger.permit.permits(entries.at(-1)?.index ?? -1);
    await faults.writeUntilSpace('log', async () => {
      const startMs = timers.nowMs();
      this.#writeSinceMs = startMs;
      try {
        await log.append(entries, write, { sync: true, mayBlock });
      } finally {
        this.#writeSinceMs = undefined;
      }
      counters.logWrites.note(timers.nowMs() - startMs);
    });
  }

  /**
   * Installs a received snapshot between two Readies. The core cannot undo `restoreSnapshot`, so a
   * later failure stops the replica.
   */
  install(meta: RaftSnapshotMeta, install: StateInstall): Promise<void> {
    const { core, log, state, applyLoop, faults, failpoint } = this.#c;
    return this.exclusive(async () => {
      await applyLoop.idle();
      if (!core.restoreSnapshot(meta)) return;
      try {
        failpoint('snapshot-install');
        await state.switchTo(install);
        failpoint('snapshot-switched');
        await faults.writeUntilSpace('log', () => log.reset(meta));
      } catch (error) {
        faults.fail(error);
        throw error;
      }
      applyLoop.restart();
    });
  }
}
