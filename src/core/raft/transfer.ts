import type { ServerId } from '../../base/ids.ts';
import { type RaftMessage, RaftMessageType } from '../../gen/ringfs/v1/raft.ts';
import { createMessage } from './messages.ts';
import type { Progress } from './progress.ts';
import type { RaftState } from './state.ts';

/**
 * Starts a leadership transfer (thesis, 3.10). The leader refuses proposals and brings the target
 * up to date. Then it sends TIMEOUT_NOW, and the target campaigns at once. Voters ignore their
 * lease for this candidate. The transfer is abandoned after an election timeout.
 */
export function startTransfer(s: RaftState, target: Progress): void {
  s.transferee = target.id;
  s.transferElapsed = 0;
  s.appendsDue = true;
  sendTimeoutNowIfReady(s, target);
}

/** Called after each answer of the target. */
export function sendTimeoutNowIfReady(s: RaftState, target: Progress): void {
  if (s.transferee !== target.id || target.match !== s.log.lastIndex) return;
  const message = s.send(RaftMessageType.TIMEOUT_NOW, target.id);
  // The target campaigns only if it has seen no later heartbeat round. So its answer to a later
  // round proves that it will not campaign any more.
  message.context = s.rounds.latest;
  s.timeoutNowSent.set(target.id, { round: s.rounds.latest, index: s.log.lastIndex });
}

/**
 * `peer` has answered heartbeat round `round` in our term. If that is later than the TIMEOUT_NOW,
 * the peer will not campaign on it any more, and the lease can be valid again. That also holds
 * during a transfer: the target of a repeated one needs the entries since the last TIMEOUT_NOW.
 */
export function clearTimeoutNow(s: RaftState, peer: Progress, round: number): void {
  const sent = s.timeoutNowSent.get(peer.id);
  if (sent !== undefined && round > sent.round) {
    s.timeoutNowSent.delete(peer.id);
    s.appendsDue = true;
  }
}

/**
 * Whether a member may still win an election by a TIMEOUT_NOW. It gets no further entries before
 * clearTimeoutNow, so it cannot win once a later entry is committed. A dead target needs that rule.
 */
export function targetMayWin(s: RaftState): boolean {
  for (const { index } of s.timeoutNowSent.values()) if (s.log.commit <= index) return true;
  return false;
}

export function abandonTransfer(s: RaftState): void {
  s.transferee = undefined;
}

/**
 * The TIMEOUT_NOW of a leader that steps down at once. Its lease ends with that, so the target need
 * not have all entries. If it lacks too many, it loses, and an ordinary election follows.
 */
export function lastTimeoutNow(s: RaftState, target: ServerId): RaftMessage {
  return { ...createMessage(RaftMessageType.TIMEOUT_NOW, s.id, target, s.term), context: s.rounds.latest };
}
