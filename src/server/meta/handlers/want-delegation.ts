import { isDirectory } from '../../../base/posix.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import type { WantDelegation, WantDelegationReply } from '../../../gen/ringfs/v1/meta.ts';
import type { SessionContext } from '../context.ts';
import { Reach } from '../reach.ts';

/**
 * Delegates a directory if the policy allows it. It recalls no other delegation. A client that
 * changes the entries next gets the reply after the grant.
 */
export async function wantDelegation(
  { lead, session, replica, rights }: SessionContext,
  { ino, changesEntries }: WantDelegation,
): Promise<WantDelegationReply> {
  const { delegations, grants, leases } = lead;
  if (rights?.readOnly === true || !delegations.accepts(session.id)) return {};
  const [attr] = await findAttrs(replica.state, [ino]);
  if (attr === undefined || !isDirectory(attr)) return {};
  const reach = new Reach({ lead, session, replica });
  await reach.learn([attr]);
  lead.check();
  // Another session may have made the directory, and change it without a row.
  const covers = delegations.heldByOthers(session.id, [...reach.rootsOf([attr])]);
  if (covers.length > 0 || (!changesEntries && leases.isReadByOthers(ino, session.id))) return {};
  grants.proposeGrant(session.id, attr);
  if (!changesEntries) return {};
  // This command follows the grant in the log, also if that was proposed earlier.
  await delegations.propose(session.id, []);
  await leases.allSettled(session.id);
  return {};
}
