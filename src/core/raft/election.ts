import type { ServerId } from '../../base/ids.ts';
import { EntryType, type RaftMessage, RaftMessageType } from '../../gen/ringfs/v1/raft.ts';
import { reachesVoteFloor } from './lost-entries.ts';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from './roles.ts';
import type { RaftState } from './state.ts';

/**
 * Starts an election if this node may lead. It must be a voter that has applied every committed
 * configuration change.
 */
export function campaign(s: RaftState): void {
  if (mayCampaign(s)) preCampaign(s);
}

function mayCampaign(s: RaftState): boolean {
  return s.role !== 'leader' && s.tracker.isVoter(s.id) && !hasUnappliedConfChange(s);
}

/** An unapplied change may have removed this node's vote, or added other voters. */
function hasUnappliedConfChange(s: RaftState): boolean {
  for (let index = s.log.applied + 1; index <= s.log.commit; index++) {
    if (s.log.entry(index)?.type === EntryType.CONF_CHANGE) return true;
  }
  return false;
}

function preCampaign(s: RaftState): void {
  becomePreCandidate(s);
  recordOwnVote(s);
  requestVotes(s);
  if (s.tracker.voteResult() === 'won') realCampaign(s, false);
}

function realCampaign(s: RaftState, force: boolean): void {
  becomeCandidate(s, force);
  requestVotes(s);
  // countOwnVote adds this node's own vote once it is persisted.
}

/**
 * This node's vote for itself counts only once it is on disk. Otherwise a single voter could lead
 * in a term that it forgets in a crash.
 */
export function countOwnVote(s: RaftState): void {
  if (s.role !== 'candidate') return;
  if (s.persisted.term !== s.term || s.persisted.votedFor !== s.id) return;
  recordOwnVote(s);
  settleVote(s);
}

/**
 * Asks the voters that have not answered yet. Repeated while the election lasts, because messages
 * get lost and the leases of voters end.
 */
export function requestVotes(s: RaftState): void {
  const pre = s.role === 'pre-candidate';
  for (const peer of s.tracker.voterPeers) {
    if (peer.vote !== undefined) continue;
    const message = s.send(pre ? RaftMessageType.PRE_VOTE : RaftMessageType.VOTE, peer.id);
    if (pre) message.term = s.term + 1;
    message.index = s.log.lastIndex;
    message.logTerm = s.log.lastTerm;
    message.force = s.forced;
    attachCommitIndex(s, message);
  }
}

/**
 * Handles a PRE_VOTE or VOTE that has passed the checks of step(). A pre-vote changes neither term
 * nor vote.
 */
export function handleVoteRequest(s: RaftState, message: RaftMessage): void {
  adoptCommitIndex(s, message);
  const pre = message.type === RaftMessageType.PRE_VOTE;
  const from = message.from as ServerId;
  const free =
    s.votedFor === from ||
    (s.votedFor === undefined && s.leader === undefined) ||
    (pre && message.term > s.term);
  const { index, logTerm } = message;
  const granted = free && s.log.isUpToDate(index, logTerm) && reachesVoteFloor(s, index, logTerm);
  const answer = s.send(pre ? RaftMessageType.PRE_VOTE_RESPONSE : RaftMessageType.VOTE_RESPONSE, from);
  answer.reject = !granted;
  attachCommitIndex(s, answer);
  if (!granted) return;
  answer.term = message.term;
  if (pre) return;
  s.electionElapsed = 0;
  s.votedFor = from;
}

/** Handles a refusal in our term, or a grant for the term that was asked for. */
export function handleVoteResponse(s: RaftState, message: RaftMessage): void {
  const pre = message.type === RaftMessageType.PRE_VOTE_RESPONSE;
  if (s.role !== (pre ? 'pre-candidate' : 'candidate')) return;
  if (pre && !message.reject && message.term !== s.term + 1) return;
  adoptCommitIndex(s, message);
  if (hasUnappliedConfChange(s)) {
    // A committed configuration change is not applied yet, so this election may have asked the
    // wrong voters.
    becomeFollower(s, s.term, undefined);
    return;
  }
  recordVote(s, message.from, !message.reject);
  settleVote(s);
}

/** The leader transfers its leadership to this node. */
export function handleTimeoutNow(s: RaftState, message: RaftMessage): void {
  if (s.role !== 'follower' || s.leader !== message.from) return;
  // This node has answered a later heartbeat round, and the leader's lease counts on that answer.
  // See transfer.ts.
  if (s.seenRound > message.context) return;
  // No pre-vote is needed, because the leader agrees to this election.
  if (mayCampaign(s)) realCampaign(s, true);
}

/**
 * Vote requests and their answers carry the commit index and the term of its entry (in
 * rejectHintTerm). Otherwise a candidate may not learn that a member was removed. It could then
 * need the vote of that member, which may have a longer log and never campaigns itself.
 */
function attachCommitIndex(s: RaftState, message: RaftMessage): void {
  message.commit = s.log.commit;
  message.rejectHintTerm = s.log.termAt(s.log.commit);
}

/**
 * If this log has the committed entry of the sender, that entry and all before it are committed
 * here too.
 */
function adoptCommitIndex(s: RaftState, message: RaftMessage): void {
  if (s.role === 'leader' || message.commit <= s.log.commit) return;
  if (s.log.term(message.commit) === message.rejectHintTerm) s.log.commitTo(message.commit);
}

function recordOwnVote(s: RaftState): void {
  recordVote(s, s.id, reachesVoteFloor(s, s.log.lastIndex, s.log.lastTerm));
}

function recordVote(s: RaftState, id: string, granted: boolean): void {
  const member = s.tracker.get(id);
  if (member !== undefined) member.vote ??= granted;
}

function settleVote(s: RaftState): void {
  const result = s.tracker.voteResult();
  if (result === 'lost') becomeFollower(s, s.term, undefined);
  else if (result === 'won' && s.role === 'candidate') becomeLeader(s);
  else if (result === 'won') realCampaign(s, false);
}
