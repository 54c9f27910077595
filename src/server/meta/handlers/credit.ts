import type {
  CreditReply,
  ReturnCredit,
  ReturnCreditReply,
  WantCredit,
} from '../../../gen/ringfs/v1/usage.ts';
import { AccessError } from '../access/access-error.ts';
import type { SessionContext } from '../requests/context.ts';

/** Throws FsError EDQUOT, EAGAIN, and EROFS for a client that cannot spend credit. */
export async function wantCredit(
  { lead, session, rights }: SessionContext,
  want: WantCredit,
): Promise<CreditReply> {
  if (rights?.readOnly === true) throw new AccessError('EROFS', `client ${rights.name} may only read`);
  return await lead.quotas.grant(session, want);
}

export async function returnCredit(
  { lead, session }: SessionContext,
  returned: ReturnCredit,
): Promise<ReturnCreditReply> {
  lead.quotas.holders.returned(session.id, returned);
  return {};
}
