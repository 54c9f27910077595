import type { ServerId } from '../../base/ids.ts';
import { EntryType, type RaftEntry, type RaftMessage, RaftMessageType } from '../../gen/ringfs/v1/raft.ts';
import { entryBytes } from './log.ts';
import { dropVoteFloor, hasVoteFloor } from './lost-entries.ts';
import type { Progress } from './progress.ts';
import { confirmRounds } from './reads.ts';
import type { RaftState } from './state.ts';
import { clearTimeoutNow, sendTimeoutNowIfReady } from './transfer.ts';

// The leader's side ----------

/**
 * Appends an entry to the leader's own log. The next Ready sends it to the followers. The leader
 * counts itself once the driver reports the entry as persisted.
 */
export function appendToOwnLog(s: RaftState, type: EntryType, data: Uint8Array): RaftEntry {
  const entry = { term: s.term, index: s.log.lastIndex + 1, type, data };
  s.log.append(entry);
  s.uncommittedBytes += entryBytes(entry);
  s.appendsDue = true;
  return entry;
}

/** Counts the leader's persisted entries for the commit rule. */
export function acknowledgeOwnEntries(s: RaftState): void {
  const self = s.tracker.self;
  if (s.role !== 'leader' || self === undefined) return;
  if (self.acknowledge(s.log.stable)) advanceCommit(s);
}

/**
 * Only an entry of the leader's own term is committed by counting replicas; all entries before it
 * are committed with it (Raft paper, 5.4.2).
 */
export function advanceCommit(s: RaftState): void {
  const quorum = Math.min(s.tracker.quorumMatch(), s.log.lastIndex);
  const commit = s.log.commit;
  if (quorum <= commit || s.log.term(quorum) !== s.term) return;
  s.log.commitTo(quorum);
  for (let index = commit + 1; index <= quorum; index++) {
    const entry = s.log.entry(index);
    if (entry === undefined) continue;
    s.uncommittedBytes -= entryBytes(entry);
    // Members act on a configuration change as soon as they apply it, and this leader may step down
    // after it.
    if (entry.type === EntryType.CONF_CHANGE) s.commitIndexDue = true;
  }
  s.appendsDue ||= s.commitIndexDue;
}

/**
 * Sends each peer the entries that it may get now. Called once per Ready, so all proposals since
 * the last one share a message.
 *
 * A new commit index alone is no reason for a message. No client waits for it at a follower, and
 * the next append or heartbeat carries it. With one commit in flight, this saves two of five
 * messages per follower.
 */
export function flushAppends(s: RaftState): void {
  const commitIndexDue = s.commitIndexDue;
  s.appendsDue = false;
  s.commitIndexDue = false;
  if (s.role !== 'leader') return;
  for (const peer of s.tracker.peers) {
    if (s.timeoutNowSent.has(peer.id)) continue;
    while (!peer.paused && peer.next <= s.log.lastIndex) {
      if (!sendAppend(s, peer)) break;
    }
    if (commitIndexDue && needsCommitIndex(s, peer)) sendEmptyAppend(s, peer);
    else if (peer.state === 'probe' && !peer.probeSent) sendAppend(s, peer);
  }
}

/** Whether flushAppends would send anything. */
export function hasAppends(s: RaftState): boolean {
  if (!s.appendsDue || s.role !== 'leader') return false;
  for (const peer of s.tracker.peers) {
    if (s.timeoutNowSent.has(peer.id)) continue;
    if (!peer.paused && (peer.state === 'probe' || peer.next <= s.log.lastIndex)) return true;
    if (s.commitIndexDue && needsCommitIndex(s, peer)) return true;
  }
  return false;
}

function needsCommitIndex(s: RaftState, peer: Progress): boolean {
  return peer.state === 'replicate' && peer.sentCommit < Math.min(s.log.commit, peer.next - 1);
}

/**
 * Sends one append message with as many entries as fit, or asks for a snapshot. Returns false if
 * nothing could be sent.
 */
function sendAppend(s: RaftState, peer: Progress): boolean {
  const prevTerm = s.log.term(peer.next - 1);
  if (prevTerm === undefined) return sendSnapshot(s, peer);
  const entries = s.log.slice(peer.next, s.log.lastIndex, s.config.appendBytesMax);
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  fillAppend(s, peer, prevTerm, entries);
  peer.sent(entries.length, bytes);
  return true;
}

/**
 * Sends the commit index. The peer refuses the message if it lacks an earlier entry, so its answer
 * also tells where its log ends.
 */
function sendEmptyAppend(s: RaftState, peer: Progress): void {
  const prevTerm = s.log.term(peer.next - 1);
  if (prevTerm === undefined) sendSnapshot(s, peer);
  else fillAppend(s, peer, prevTerm, []);
}

function fillAppend(s: RaftState, peer: Progress, prevTerm: number, entries: RaftEntry[]): void {
  const message = s.send(RaftMessageType.APPEND, peer.id);
  message.index = peer.next - 1;
  message.logTerm = prevTerm;
  message.commit = s.log.commit;
  message.entries = entries;
  peer.sentCommit = Math.max(peer.sentCommit, Math.min(s.log.commit, message.index + entries.length));
}

function sendSnapshot(s: RaftState, peer: Progress): boolean {
  // A snapshot for a peer that does not answer would fail. The next answer of the peer leads here
  // again.
  if (s.ticks - peer.activeTick >= s.config.electionTicks || s.timeoutNowSent.has(peer.id)) return false;
  const index = s.log.applied;
  if (index === 0) return false;
  s.send(RaftMessageType.SNAPSHOT, peer.id).snapshot = {
    index,
    term: s.log.termAt(index),
    confState: undefined,
  };
  peer.becomeSnapshot(index);
  return true;
}

export function handleAppendResponse(s: RaftState, message: RaftMessage, peer: Progress): void {
  // An index beyond our log answers no message of ours.
  if (message.index > s.log.lastIndex) return;
  peer.ackTick = s.ticks;
  s.appendsDue = true;
  if (message.reject && message.index === 0) {
    // Every log matches at index 0. So this replica has no configuration yet; see handleAppend.
    if (peer.match === 0 && peer.state !== 'snapshot') sendSnapshot(s, peer);
    return;
  }
  if (message.reject) {
    // Our entries with a higher term than the follower has at the hint conflict with its log. Skip
    // all of them in one step.
    const hint = s.log.lastWithTermAtMost(message.rejectHint, message.rejectHintTerm);
    if (peer.refusesMatch(message.index)) peer.startOver(Math.min(hint, peer.match - 1), s.rounds.latest);
    else if (peer.reject(message.index, hint) && peer.state === 'replicate') peer.becomeProbe();
    return;
  }
  const advanced = peer.acknowledge(message.index);
  if (peer.state === 'probe') {
    if (advanced || peer.match === message.index) peer.becomeReplicate();
  } else if (peer.state === 'replicate') {
    peer.inflights.freeTo(message.index);
  } else if (peer.match + 1 >= s.log.firstIndex) {
    peer.becomeReplicate();
  }
  if (!advanced) return;
  advanceCommit(s);
  sendTimeoutNowIfReady(s, peer);
}

export function handleHeartbeatResponse(s: RaftState, message: RaftMessage, peer: Progress): void {
  if (message.context > s.rounds.latest) return;
  if (message.reject && message.context > peer.lostRound) {
    peer.startOver(Math.min(message.rejectHint, s.log.lastIndex), s.rounds.latest);
  }
  if (message.context > peer.ackedRound) {
    peer.ackedRound = message.context;
    clearTimeoutNow(s, peer, message.context);
    confirmRounds(s);
  }
  sendTimeoutNowIfReady(s, peer);
  if (peer.state === 'probe') {
    peer.probeSent = false;
    s.appendsDue = true;
  } else if (peer.state === 'replicate' && peer.match < s.log.lastIndex) {
    // The peer is alive but acknowledges nothing, so append messages were lost.
    if (s.ticks - peer.ackTick < s.config.heartbeatTicks) return;
    peer.ackTick = s.ticks;
    sendEmptyAppend(s, peer);
  }
}

/** The transport lost messages to `id`, or cannot reach it. */
export function reportUnreachable(s: RaftState, id: ServerId): void {
  const peer = s.tracker.get(id);
  if (s.role === 'leader' && peer !== undefined && peer.state === 'replicate') peer.becomeProbe();
}

export function reportEmptied(s: RaftState, id: ServerId): void {
  const peer = s.tracker.get(id);
  if (s.role !== 'leader' || peer === undefined) return;
  // An expected loss is not counted in `lostMatch`.
  peer.match = 0;
  peer.startOver(s.log.lastIndex, s.rounds.latest);
}

/** The stream that a SNAPSHOT message asked for has ended. */
export function reportSnapshot(s: RaftState, id: ServerId, ok: boolean): void {
  const peer = s.tracker.get(id);
  if (s.role !== 'leader' || peer === undefined || peer.state !== 'snapshot') return;
  if (!ok) peer.pendingSnapshot = 0;
  peer.becomeProbe();
  // The next probe waits for a heartbeat response. Otherwise a failed stream would be repeated at
  // once.
  peer.probeSent = true;
}

// The follower's side ----------

/**
 * Handles AppendEntries (Raft paper, figure 2). The answer is sent after the entries are persisted.
 */
export function handleAppend(s: RaftState, message: RaftMessage): void {
  const { log } = s;
  const answer = s.send(RaftMessageType.APPEND_RESPONSE, message.from as ServerId);
  if (message.index < log.commit) {
    // All committed entries match the leader's log. Earlier ones may be compacted, so there is
    // nothing to compare.
    answer.index = log.commit;
    return;
  }
  // A joining replica has no configuration yet, and cannot apply configuration changes of the log.
  // It starts from a snapshot.
  const unconfigured = s.tracker.confState.voters.length === 0;
  const mayReplaceFloor = message.index < s.voteFloor.index && hasVoteFloor(s);
  if (!unconfigured && log.appendAfter(message.index, message.logTerm, message.entries)) {
    if (mayReplaceFloor && !hasVoteFloor(s)) dropVoteFloor(s);
    const last = message.index + message.entries.length;
    log.commitTo(Math.max(log.commit, Math.min(message.commit, last)));
    answer.index = last;
    return;
  }
  const hint = log.lastWithTermAtMost(message.index, message.logTerm);
  answer.reject = true;
  answer.index = unconfigured ? 0 : message.index;
  answer.rejectHint = hint;
  answer.rejectHintTerm = log.term(hint) ?? 0;
}
