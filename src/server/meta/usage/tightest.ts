import { findAttrs } from '../../../core/namespace/read.ts';
import { chargedDirectory, groupId, userId } from '../../../core/namespace/usage/charge.ts';
import type { StatFsReply } from '../../../gen/ringfs/v1/meta.ts';
import { QuotaKind, type QuotaPlace } from '../../../gen/ringfs/v1/usage.ts';
import { type Account, type Amount, usedOf } from '../leader/usage/account.ts';
import type { LeaderContext } from '../requests/context.ts';

/** The figures of the whole tree, replaced by those of the quotas with the least room. */
export async function withinQuotas(
  { lead, replica, rights }: LeaderContext,
  { ino, uid, gid }: QuotaPlace,
  whole: StatFsReply,
): Promise<StatFsReply> {
  const { table } = lead.quotas;
  const [attr] = await findAttrs(replica.state, [ino]);
  const directory = attr === undefined ? 0 : chargedDirectory(attr);
  const root = rights?.subtree?.ino;
  const accounts = await table.over(directory);
  if (root === undefined) accounts.push(...table.ofOwner(userId(uid)), ...table.ofOwner(groupId(gid)));
  if (accounts.length === 0) return whole;
  await table.read(accounts);
  // A client with a path learns its room, but not the usage outside.
  const inside = root === undefined ? accounts : await table.over(directory, undefined, root);
  const [own] =
    root === undefined ? [] : await lead.usage.usagesOf([{ kind: QuotaKind.DIRECTORY, id: root }]);
  const usedIn = (account: Account): Amount =>
    own === undefined || inside.includes(account) ? account.used : usedOf(QuotaKind.DIRECTORY, own);
  const reply = { ...whole };
  const bytes = tightest(accounts, 'bytes');
  if (bytes !== undefined) {
    reply.logicalBytes = usedIn(bytes).bytes;
    reply.availableBytes = Math.min(whole.availableBytes, Math.max(0, bytes.rest('bytes')));
    reply.capacityBytes = reply.logicalBytes + reply.availableBytes;
  }
  const files = tightest(accounts, 'files');
  if (files !== undefined) {
    reply.inodes = usedIn(files).files;
    reply.inodesFree = Math.min(
      whole.inodesFree ?? Number.POSITIVE_INFINITY,
      Math.max(0, files.rest('files')),
    );
  }
  lead.check();
  return reply;
}

function tightest(accounts: readonly Account[], dimension: keyof Amount): Account | undefined {
  const limited = accounts.filter(({ quota }) => quota[dimension] !== undefined);
  return limited.sort((a, b) => a.rest(dimension) - b.rest(dimension))[0];
}
