import type { ServerId } from '../../base/ids.ts';
import type { RaftMessage } from '../../gen/ringfs/v1/raft.ts';
import type { Progress } from './progress.ts';
import type { RaftState } from './state.ts';
import type { LostEntries } from './types.ts';

/**
 * A replica that starts from an older copy of its disk has forgotten entries that it acknowledged.
 * The cluster may have committed them by its word. So each heartbeat names two entries:
 *
 * - `index`, `logTerm`: the last one that the follower has acknowledged to this leader.
 * - `rejectHint`, `rejectHintTerm`: the last committed one.
 *
 * The later of the two is the follower's vote floor. It votes only for logs that reach the floor,
 * its own included. That costs a sound cluster nothing: a candidate without a committed entry
 * cannot win, and a sound follower has what it acknowledged.
 */

/** The position of an entry. */
interface EntryId {
  readonly index: number;
  readonly term: number;
}

/** The order of logs (Raft paper, 5.4.1). */
const reaches = (a: EntryId, b: EntryId): boolean =>
  a.term > b.term || (a.term === b.term && a.index >= b.index);

/** Whether a log that ends with this entry may get this node's vote. */
export function reachesVoteFloor(s: RaftState, index: number, term: number): boolean {
  return reaches({ index, term }, s.voteFloor);
}

/** Whether this log has the very entry that is its vote floor. */
export function hasVoteFloor(s: RaftState): boolean {
  return s.log.term(s.voteFloor.index) === s.voteFloor.term;
}

/**
 * Follower: a leader has replaced the entry of the floor, so that entry was not committed. The new
 * entries may have a lower term, and then no log may reach the floor. The next heartbeat sets one.
 */
export function dropVoteFloor(s: RaftState): void {
  s.voteFloor = { index: 0, term: 0 };
}

/** Leader: names the two entries in a heartbeat for `peer`. */
export function attachReminder(s: RaftState, heartbeat: RaftMessage, peer: Progress): void {
  // An entry that is on no disk any more must not become a floor: no log could reach it.
  heartbeat.index = Math.min(peer.match, s.log.stable);
  heartbeat.logTerm = s.log.term(heartbeat.index) ?? 0;
  heartbeat.rejectHint = s.log.commit;
  heartbeat.rejectHintTerm = s.log.termAt(s.log.commit);
}

/**
 * Follower: raises the vote floor. Returns false if this log lacks what the leader counts on. A
 * follower never drops an entry that matches its leader's log, so this is proof of a loss.
 */
export function heedReminder(s: RaftState, heartbeat: RaftMessage): boolean {
  const { index, logTerm, commit } = heartbeat;
  raiseFloor(s, { index, term: logTerm });
  raiseFloor(s, { index: heartbeat.rejectHint, term: heartbeat.rejectHintTerm });
  // A leader of version 0.1 names no entries. Its commit index is at most what was acknowledged.
  const acknowledged = Math.max(index, commit);
  const differs = logTerm > 0 && (s.log.term(index) ?? logTerm) !== logTerm;
  if (acknowledged <= s.log.lastIndex && !differs) return true;
  // The vote of this term may be forgotten too. No other node may get it.
  s.votedFor ??= heartbeat.from as ServerId;
  if (lostEntries(s)?.regained !== false) s.lost = { acknowledged, lastIndex: s.log.lastIndex, term: s.term };
  return false;
}

function raiseFloor(s: RaftState, entry: EntryId): void {
  if (entry.term > 0 && entry.term <= s.term && !reaches(s.voteFloor, entry)) s.voteFloor = entry;
}

/** The last loss that this follower has found since its start. */
export function lostEntries(s: RaftState): LostEntries | undefined {
  if (s.lost === undefined) return undefined;
  const { acknowledged, lastIndex, term } = s.lost;
  // A later leader may have replaced entries that were acknowledged and not committed.
  return { acknowledged, lastIndex, regained: s.log.commit >= acknowledged || s.log.lastTerm > term };
}
