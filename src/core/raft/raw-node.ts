import { assert, defined } from '../../base/assert.ts';
import type { ServerId } from '../../base/ids.ts';
import {
  EntryType,
  type RaftConfState,
  type RaftEntry,
  type RaftMessage,
  RaftMessageType,
  type RaftSnapshotMeta,
} from '../../gen/ringfs/v1/raft.ts';
import { campaign, countOwnVote } from './election.ts';
import { leaseValid } from './heartbeat.ts';
import { lostEntries } from './lost-entries.ts';
import {
  applyConfChange,
  confChangeRefusal,
  leaveJointWhenDue,
  restoreSnapshot,
  wantsSnapshot,
} from './membership.ts';
import { isSignOfLife } from './messages.ts';
import { flushReads, readIndex } from './reads.ts';
import {
  acknowledgeOwnEntries,
  appendToOwnLog,
  flushAppends,
  hasAppends,
  reportEmptied,
  reportSnapshot,
  reportUnreachable,
} from './replication.ts';
import { becomeFollower } from './roles.ts';
import { RaftState } from './state.ts';
import { step } from './step.ts';
import { tick } from './ticks.ts';
import { lastTimeoutNow, startTransfer } from './transfer.ts';
import type {
  HardState,
  ProposeConfChangeResult,
  ProposeResult,
  RaftConfig,
  RaftCoreStatus,
  RaftInitialState,
  Ready,
} from './types.ts';

/**
 * Raft after Ongaro's thesis, with PreVote and CheckQuorum. types.ts has the contract.
 *
 * All methods except ready() and restoreSnapshot() may be called between ready() and advance().
 * Entries may be replaced meanwhile: advance() compares index and term before it counts them as
 * persisted.
 */
export class RawNode {
  readonly #s: RaftState;
  #outstanding: Ready | undefined = undefined;
  #softState: NonNullable<Ready['softState']>;

  constructor(config: RaftConfig, initial: RaftInitialState) {
    assert(
      config.electionTicks > config.heartbeatTicks && config.heartbeatTicks > 0,
      'the election timeout must be longer than the heartbeat interval',
    );
    assert(
      config.inflightMax > 0 && config.appendBytesMax > 0,
      'inflightMax and appendBytesMax must be positive',
    );
    this.#s = new RaftState(config, initial);
    this.#softState = { leader: this.#s.leader, role: this.#s.role };
  }

  tick(): void {
    tick(this.#s);
  }

  /**
   * Handles a message of another replica. Messages that no correct replica sends are dropped; they
   * never make it throw.
   */
  step(message: RaftMessage): void {
    step(this.#s, message);
  }

  propose(data: Uint8Array): ProposeResult {
    const refusal = this.#refusal(data.length);
    return refusal ?? this.#append(EntryType.NORMAL, data);
  }

  /** `data` is an encoded ConfChange. Only one change can be pending at a time. */
  proposeConfChange(data: Uint8Array): ProposeConfChangeResult {
    const refusal = this.#refusal(data.length);
    if (refusal !== undefined) return refusal;
    const reason = confChangeRefusal(this.#s, data);
    if (reason !== undefined) return { ok: false, reason };
    const result = this.#append(EntryType.CONF_CHANGE, data);
    this.#s.pendingConfIndex = result.index;
    return result;
  }

  /**
   * To be called for each CONF_CHANGE entry that is applied. Returns the new configuration, which
   * must be persisted with the state.
   */
  applyConfChange(data: Uint8Array): RaftConfState {
    return applyConfChange(this.#s, data);
  }

  /**
   * Asks for an index at which a read is linearizable (ReadIndex). A later Ready answers in
   * `readStates`. A follower forwards the request to its leader.
   */
  readIndex(context: number): void {
    readIndex(this.#s, context);
  }

  /**
   * True if this node leads, no other leader can exist, and the commit index is current. The lease
   * counts ticks, and ticks stop while the process is stalled. So the driver must check real time
   * as well.
   */
  leaseValid(): boolean {
    return leaseValid(this.#s);
  }

  campaign(): void {
    campaign(this.#s);
  }

  /** Does nothing unless this node leads and `to` is another voter. */
  transferLeadership(to: ServerId): void {
    const s = this.#s;
    const target = s.tracker.get(to);
    if (s.role !== 'leader' || to === s.id || target === undefined || target.learner) return;
    if (s.transferee !== to) startTransfer(s, target);
  }

  /**
   * Steps down, and returns a message that asks `to` to campaign. The driver may send it without a
   * Ready, because a leader's term is persisted. Undefined unless this node leads.
   */
  resign(to: ServerId): RaftMessage | undefined {
    const s = this.#s;
    if (s.role !== 'leader') return undefined;
    const message = lastTimeoutNow(s, to);
    becomeFollower(s, s.term, undefined);
    return message;
  }

  reportUnreachable(id: ServerId): void {
    reportUnreachable(this.#s, id);
  }

  reportSnapshot(id: ServerId, ok: boolean): void {
    reportSnapshot(this.#s, id, ok);
  }

  /** The member begins again with an empty log, so its acknowledgements count no longer. */
  reportEmptied(id: ServerId): void {
    reportEmptied(this.#s, id);
  }

  /**
   * Whether restoreSnapshot(meta) would return true. To be asked before the state machine is
   * replaced. No message may be stepped in between.
   */
  wantsSnapshot(meta: RaftSnapshotMeta): boolean {
    return wantsSnapshot(this.#s, meta);
  }

  /**
   * Restarts the log after an installed snapshot, which has replaced the state machine. Before the
   * next Ready's messages are sent, the driver must replace its whole stored log by (meta.index,
   * meta.term). Returns false for a stale snapshot, which must be ignored. Must not be called
   * between ready() and advance(): the entries of that Ready would be stored into the new log.
   */
  restoreSnapshot(meta: RaftSnapshotMeta): boolean {
    assert(this.#outstanding === undefined, 'restoreSnapshot() between ready() and advance()');
    const s = this.#s;
    const restored = restoreSnapshot(s, meta);
    // Tells the leader where to continue. The driver sends this after it has persisted the new
    // start of the log.
    if (s.role === 'follower' && s.leader !== undefined) {
      s.send(RaftMessageType.APPEND_RESPONSE, s.leader).index = s.log.commit;
    }
    return restored;
  }

  /**
   * To be called after the stored log was compacted up to and including `index`. That entry must
   * have been applied.
   */
  compact(index: number): void {
    this.#s.log.compact(index);
  }

  hasReady(): boolean {
    const s = this.#s;
    return (
      s.outbox.length > 0 ||
      s.readStates.length > 0 ||
      s.log.stable < s.log.lastIndex ||
      s.log.applied < s.log.commit ||
      s.reads.hasQueued ||
      (s.reads.hasUnsent && s.leader !== undefined) ||
      s.role !== this.#softState.role ||
      s.leader !== this.#softState.leader ||
      this.#hardStateChanged() ||
      hasAppends(s)
    );
  }

  ready(): Ready {
    assert(this.#outstanding === undefined, 'ready() before advance()');
    const s = this.#s;
    flushReads(s);
    flushAppends(s);
    const voteChanged = s.term !== s.persisted.term || s.votedFor !== s.persisted.votedFor;
    const entries = s.log.unstable();
    const softChanged = s.role !== this.#softState.role || s.leader !== this.#softState.leader;
    if (softChanged) this.#softState = { leader: s.leader, role: s.role };
    const ready: Ready = {
      hardState: this.#hardStateChanged() ? this.#hardState() : undefined,
      entries,
      // A restarted replica learns the commit index again, but never a lost term, vote or entry.
      mustSync: voteChanged || entries.length > 0,
      messages: s.outbox,
      committedEntries: s.log.slice(s.log.applied + 1, s.log.commit, s.config.appendBytesMax),
      readStates: s.readStates,
      softState: softChanged ? this.#softState : undefined,
    };
    s.outbox = [];
    s.readStates = [];
    this.#outstanding = ready;
    return ready;
  }

  /**
   * Takes heartbeats and their answers out of the next Ready. They may be sent at once, also while
   * a Ready is being persisted. Returns none while the term or the vote is not persisted.
   */
  takeHeartbeats(): RaftMessage[] {
    const s = this.#s;
    if (s.outbox.length === 0 || s.term !== s.persisted.term || s.votedFor !== s.persisted.votedFor) {
      return [];
    }
    const taken = s.outbox.filter(isSignOfLife);
    if (taken.length > 0) s.outbox = s.outbox.filter((message) => !isSignOfLife(message));
    return taken;
  }

  advance(ready: Ready): void {
    assert(this.#outstanding === ready, 'advance() must get the Ready of the last ready()');
    this.#outstanding = undefined;
    const s = this.#s;
    if (ready.hardState !== undefined) s.persisted = ready.hardState;
    const lastEntry = ready.entries.at(-1);
    if (lastEntry !== undefined) s.log.stableTo(lastEntry.index, lastEntry.term);
    const lastApplied = ready.committedEntries.at(-1);
    if (lastApplied !== undefined) s.log.appliedTo(lastApplied.index);
    countOwnVote(s);
    acknowledgeOwnEntries(s);
    leaveJointWhenDue(s);
  }

  /** Bytes of the uncompacted entries, with an allowance for the overhead of each. */
  logBytes(): number {
    return this.#s.log.bytes;
  }

  /** The term of an entry in memory, or of the last compacted one. Undefined for all others. */
  term(index: number): number | undefined {
    return this.#s.log.term(index);
  }

  /** Undefined if the log does not have the entry, or not any more. */
  entry(index: number): RaftEntry | undefined {
    const { log } = this.#s;
    return index < log.firstIndex || index > log.lastIndex ? undefined : log.entry(index);
  }

  /**
   * Describes a snapshot of the state machine at `index`. That entry must be in the log, or be the
   * last compacted one.
   */
  snapshotMetaAt(index: number, confState: RaftConfState): RaftSnapshotMeta {
    return { index, term: defined(this.term(index), 'the last entry of the snapshot'), confState };
  }

  status(): RaftCoreStatus {
    const s = this.#s;
    return {
      id: s.id,
      role: s.role,
      term: s.term,
      leader: s.leader,
      commit: s.log.commit,
      applied: s.log.applied,
      firstIndex: s.log.firstIndex,
      lastIndex: s.log.lastIndex,
      confState: s.tracker.confState,
      progress:
        s.role !== 'leader'
          ? []
          : Array.from(s.tracker.members, (p) => ({
              id: p.id,
              match: p.match,
              next: p.next,
              state: p.state,
              recentActive: s.ticks - p.activeTick < s.config.electionTicks,
              learner: p.learner,
              lostMatch: p.lostMatch,
            })),
      lost: lostEntries(s),
    };
  }

  #hardState(): HardState {
    return { term: this.#s.term, votedFor: this.#s.votedFor, commit: this.#s.log.commit };
  }

  #hardStateChanged(): boolean {
    const { term, votedFor, commit } = this.#s.persisted;
    return term !== this.#s.term || votedFor !== this.#s.votedFor || commit !== this.#s.log.commit;
  }

  #refusal(dataBytes: number): Extract<ProposeResult, { ok: false }> | undefined {
    const s = this.#s;
    if (s.role !== 'leader') return { ok: false, reason: 'not-leader' };
    if (s.transferee !== undefined) return { ok: false, reason: 'transferring' };
    // A proposal above the limit is accepted if nothing else is uncommitted.
    const full = s.uncommittedBytes > 0 && s.uncommittedBytes + dataBytes > s.config.uncommittedBytesMax;
    return full ? { ok: false, reason: 'overloaded' } : undefined;
  }

  #append(type: EntryType, data: Uint8Array): Extract<ProposeResult, { ok: true }> {
    const entry = appendToOwnLog(this.#s, type, data);
    return { ok: true, index: entry.index, term: entry.term };
  }
}
