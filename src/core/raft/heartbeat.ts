import type { ServerId } from '../../base/ids.ts';
import { type RaftMessage, RaftMessageType } from '../../gen/ringfs/v1/raft.ts';
import { attachReminder, heedReminder } from './lost-entries.ts';
import type { RaftState } from './state.ts';
import { targetMayWin } from './transfer.ts';

/** Messages are sent and received between ticks, so up to one tick is lost at each end. */
const LEASE_PHASE_TICKS = 2;
/** One tick in ten is given up, because clocks may run at different speeds. */
const LEASE_DRIFT_TICKS = 10;

/**
 * Starts a heartbeat round with a message to every peer. If this node alone is a quorum, no answer
 * follows. So callers call confirmRounds afterwards.
 */
export function sendRound(s: RaftState): number {
  const round = s.rounds.start(s.ticks);
  s.heartbeatElapsed = 0;
  if (s.tracker.self !== undefined) s.tracker.self.ackedRound = round;
  for (const peer of s.tracker.peers) {
    const message = s.send(RaftMessageType.HEARTBEAT, peer.id);
    message.context = round;
    // The follower may commit only entries that are known to be in its log.
    message.commit = Math.min(peer.match, s.log.commit);
    attachReminder(s, message, peer);
  }
  return round;
}

export function handleHeartbeat(s: RaftState, message: RaftMessage): void {
  s.seenRound = Math.max(s.seenRound, message.context);
  const answer = s.send(RaftMessageType.HEARTBEAT_RESPONSE, message.from as ServerId);
  answer.context = message.context;
  if (!heedReminder(s, message)) {
    answer.reject = true;
    answer.rejectHint = s.log.lastIndex;
    return;
  }
  // An older copy of the disk may have other entries at these indexes. Only a matching term shows
  // that they are the leader's.
  if (s.log.term(message.commit) === s.term) s.log.commitTo(message.commit);
  else if (message.logTerm > 0) s.log.commitTo(Math.min(message.commit, message.index));
}

/**
 * While this returns true, no other leader exists: a quorum has answered a heartbeat round. Each
 * voter of that quorum ignores candidates for `electionTicks` after it received the heartbeat,
 * which is after the leader sent it. The margins suffice if the speeds of clocks differ by less
 * than a twentieth.
 */
export function leaseValid(s: RaftState): boolean {
  if (s.role !== 'leader' || targetMayWin(s) || !s.committedInTerm) return false;
  const { electionTicks } = s.config;
  const leaseTicks = electionTicks - LEASE_PHASE_TICKS - Math.ceil(electionTicks / LEASE_DRIFT_TICKS);
  return s.ticks - s.rounds.quorumTick <= leaseTicks;
}
