import type { ServerId } from '../../../base/ids.ts';
import type { ReadmitRequest } from '../../../gen/ringfs/v1/admin.ts';
import type { RaftAdmission } from '../../../gen/ringfs/v1/raft.ts';
import { NotLeaderError, type Replica } from '../replica/replica.ts';
import type { MemberChange } from './membership.ts';
import type { ReplicaParts } from './replica-parts.ts';

/** Changes of the members at the leader, from the request until they are in force. */

interface EntryId {
  readonly index: number;
  readonly term: number;
}

type Leader = Pick<Replica, 'id' | 'leader'>;

/**
 * Changes the members, or transfers leadership. For a change, resolves with its log index once it
 * is in force and no longer depends on removed members. For a transfer, resolves with 0 at once;
 * the core tries it for one election timeout. Throws MemberChangeRefusedError,
 * MemberChangeLaterError and NotLeaderError. After NotLeaderError, a change may still take effect.
 */
export async function changeMembers(
  self: Leader,
  parts: ReplicaParts,
  change: MemberChange,
): Promise<number> {
  const started = parts.membership.start(change);
  parts.loop.kick();
  if (started === undefined) return 0;
  await complete(self, parts, started);
  return started.index;
}

/**
 * Lets a member begin again with an empty store. It must have been silent since before the call,
 * so the other voters alone commit the entries. Throws like `changeMembers`.
 */
export async function readmit(
  self: Leader,
  parts: ReplicaParts,
  request: ReadmitRequest,
): Promise<RaftAdmission> {
  const { core, membership, messenger, loop } = parts;
  const id = request.id as ServerId;
  const started = membership.readmit(request);
  loop.kick();
  const { index, term } = await complete(self, parts, started);
  if (request.address !== '') messenger.members.meet(id, request.address);
  core.reportEmptied(id);
  return { admittedAt: started.index, index, term, leader: self.id };
}

/** Waits until a majority knows that a change of members is committed. Returns the proof. */
async function complete(
  self: Leader,
  { core, loop, applyLoop }: ReplicaParts,
  change: EntryId,
): Promise<EntryId> {
  await applyLoop.waitUntilApplied(change.index);
  // A removed server may be switched off for good after this call. A member may lose power before
  // it has stored that the change is committed. It would then need the vote of the removed
  // server. So a majority of the new members first stores an empty entry, and the commit index
  // with it.
  const mark = core.propose(new Uint8Array());
  if (!mark.ok) throw new NotLeaderError(self.leader());
  loop.kick();
  await applyLoop.waitUntilApplied(mark.index);
  if (mark.term !== change.term || core.term(mark.index) !== mark.term) {
    throw new NotLeaderError(self.leader());
  }
  return mark;
}
