import { isBefore } from '../../../base/instant.ts';
import { afterRead } from '../../../core/namespace/access-times.ts';
import { LEVEL, levelOf } from '../../../core/namespace/level.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { only } from '../../../core/rules/permissions/reads.ts';
import type { NoteReadsReply } from '../../../gen/ringfs/v1/meta.ts';
import type { NoteReads } from '../../../gen/ringfs/v1/namespace.ts';
import { onlyInside } from '../access/key-rights.ts';
import { proposeCommand } from '../replica/propose.ts';
import { clusterTime, type SessionContext } from '../requests/context.ts';

/**
 * Logs the reads that move an access time. So a file that many clients have read costs one entry.
 * Full disks refuse no read: their operator may be about to delete what was not used.
 */
export async function noteReads(ctx: SessionContext, { reads }: NoteReads): Promise<NoteReadsReply> {
  const { lead, replica, timers } = ctx;
  if (lead.mirror.isReadOnly || levelOf(await ctx.cluster()) < LEVEL.accessTimes) return {};
  await replica.readBarrier();
  const byIno = new Map(reads.map((read) => [read.ino, read]));
  const inside = await onlyInside(ctx, await findAttrs(replica.state, [...byIno.keys()]));
  const key = await lead.permissions.of(ctx.rights);
  const attrs = key === undefined ? inside : await only(inside, (attr) => key.mayRead(attr));
  lead.check();
  const now = clusterTime(timers);
  const moving = attrs.flatMap((attr) => {
    const sent = byIno.get(attr.ino)!;
    const read = isBefore(now, sent.time!) ? { ...sent, time: now } : sent;
    return afterRead(attr, read) === attr ? [] : [read];
  });
  if (moving.length > 0) await proposeCommand(replica, { $case: 'noteReads', value: { reads: moving } });
  return {};
}
