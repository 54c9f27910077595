import type { RaftPeerProgress, RaftStatus } from '../../gen/ringfs/v1/admin.ts';
import { numbered } from '../../text/output.ts';

/** The members of the metadata cluster, judged by the status of their leader. */

/** A follower that keeps up stores a committed entry within some 20 ms. */
const LAG_MS_MAX = 3_000;

/** Why a commit could not count on this follower. Undefined if it keeps up. */
export function followerProblem(leader: RaftStatus, peer: RaftPeerProgress): string | undefined {
  const behind = Math.max(0, leader.commitIndex - peer.matchIndex);
  if (peer.state === 'snapshot') return 'is receiving a snapshot';
  if ((peer.lagMs ?? 0) <= LAG_MS_MAX) return undefined;
  return peer.recentlyActive
    ? `is ${numbered(behind, 'entry', 'entries')} behind`
    : 'does not answer the leader';
}

/** How many more voters may fail before writes stop. `works` can rule out further ones. */
export function votersThatMayFail(leader: RaftStatus, works: (id: string) => boolean): number {
  const working = leader.voters.filter((id) => {
    const peer = leader.peers.find((each) => each.id === id);
    return works(id) && (peer === undefined || followerProblem(leader, peer) === undefined);
  });
  return Math.max(0, working.length - Math.floor(leader.voters.length / 2) - 1);
}
