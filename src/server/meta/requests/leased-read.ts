import { outcomeOf, unwrap } from '../../../base/outcome.ts';
import type { LeasedReply } from '../leader/coherence/leases/reads-in-progress.ts';
import { LEASED_READ_TRIES_MAX } from '../limits.ts';
import type { SessionContext } from './context.ts';
import { type CurrentRead, currentRead, type ReadResult } from './current-read.ts';

/**
 * A linearizable read of several rows as of one moment, with a lease on the inodes that it depends
 * on.
 *
 * The inodes are registered before they are read, so a later change invalidates the read. The rows
 * are then read again. The same happens if the rows name a new inode, and any inode has changed
 * meanwhile. After LEASED_READ_TRIES_MAX tries, the read is answered without a lease.
 *
 * The rows may show a commit that is not acknowledged yet, because another client has not confirmed
 * its recall. That client could still show the old state after this reader has seen the new one. So
 * the answer waits for the recall, like the answer to the commit.
 *
 * `inos` are the inodes that the request names.
 */
export async function leasedRead<T extends LeasedReply>(
  ctx: SessionContext,
  inos: readonly number[],
  read: CurrentRead<T>['read'],
  { hasExtras = false } = {},
): Promise<T> {
  const { lead, session } = ctx;
  const { leases } = lead;
  const ticket = leases.begin(session.holder, inos);
  let reply: T | undefined;
  try {
    for (let tries = 1; reply === undefined; tries++) {
      let changes = leases.changes;
      let unseen = false;
      const onBegin = (): void => {
        ticket.invalidated = false;
        changes = leases.changes;
      };
      const onRead = ({ attrs }: ReadResult<T>): void => {
        const found = attrs.map(({ ino }) => ino);
        unseen = leases.extend(ticket, found) && leases.changes !== changes;
        // Outdated rows may have the former directory of a file. No client caches them.
        if (!unseen && !ticket.invalidated) leases.noteDirectories(attrs);
      };
      const result = await currentRead(ctx, { inos, read, hasExtras, onBegin, onRead });
      const settled = leases.settled(ticket.inos, session.id);
      if (settled !== undefined) {
        await settled;
        lead.check();
      }
      if (unseen) ticket.invalidate();
      if (!ticket.invalidated || tries === LEASED_READ_TRIES_MAX) reply = result.reply;
    }
    return reply;
  } finally {
    leases.finish(ticket, reply);
  }
}

/**
 * A linearizable read without a lease. Like `leasedRead`, it waits for the recalls of the commits
 * that it may reveal. An error can reveal a commit too.
 */
export async function plainRead<T>(
  ctx: SessionContext,
  inos: readonly number[],
  read: () => Promise<T>,
  { needsRecall = false } = {},
): Promise<T> {
  const { reply } = await currentRead(ctx, {
    inos,
    read: async () => ({ reply: await outcomeOf(read()), attrs: [] }),
    needsRecall,
  });
  await ctx.lead.leases.settled(inos, ctx.session.id);
  ctx.lead.check();
  return unwrap(reply);
}
