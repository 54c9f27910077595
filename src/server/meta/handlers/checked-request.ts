import { screened } from '../../../core/rules/permissions/reads.ts';
import { checkRequest, JUDGED_BY } from '../../../core/rules/permissions/requests.ts';
import type { ReadAtReply } from '../../../gen/ringfs/v1/meta.ts';
import { rightsOfSession } from '../access/session-rights.ts';
import type {
  LeaderContext,
  ReplyBody,
  RequestBody,
  ServerContext,
  SessionContext,
} from '../requests/context.ts';
import { isRead } from './shown-read.ts';

/** Answers a request of a squashed key. Throws FsError EACCES, EPERM, and what `answer` throws. */
export async function checkedRequest(
  ctx: ServerContext,
  body: RequestBody,
  answer: () => Promise<ReplyBody>,
): Promise<ReplyBody> {
  const rule = JUDGED_BY[body.$case];
  // Only the leader answers the others.
  if (rule === 'free' || rule === 'handler') return await answer();
  const key = await ('session' in ctx
    ? rightsOfSession(ctx as SessionContext)
    : (ctx as LeaderContext).lead.permissions.of(ctx.rights));
  if (key === undefined) return await answer();
  if (isRead(body)) {
    return await screened(key, body, answer as () => Promise<NonNullable<ReadAtReply['read']>>);
  }
  await checkRequest(key, body);
  return await answer();
}
