import { addSaturating } from '../../../base/saturate.ts';
import { R_OK, W_OK, X_OK } from '../../../core/access/permission.ts';
import { findAttrs, readCounters } from '../../../core/namespace/read.ts';
import { readTiers } from '../../../core/namespace/tiers/read.ts';
import { chargedDirectory, groupId, userId } from '../../../core/namespace/usage/charge.ts';
import { only } from '../../../core/rules/permissions/reads.ts';
import { activeTier } from '../../../core/tiers/tier.ts';
import type { StatFsReply, StatFsRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { TiersRow } from '../../../gen/ringfs/v1/tiers.ts';
import { QuotaKind, type QuotaPlace } from '../../../gen/ringfs/v1/usage.ts';
import { mayUseDirectory } from '../access/directory-rights.ts';
import type { Capacity } from '../leader/block-nodes/capacity.ts';
import { type Account, type Amount, usedOf } from '../leader/usage/account.ts';
import type { LeaderContext } from '../requests/context.ts';

/** Room of the metadata that the rows of one empty file take, and those of one block of 1 MiB. */
const ROOM_BYTES_PER_INODE = 1024;
const CONTENT_BYTES_PER_ROOM_BYTE = 1024;
/** A bucket does not tell its size. */
const BUCKET_BYTES = 2 ** 50;

/**
 * Inodes and bytes of the whole tree, and what still fits on the block nodes and in the metadata.
 */
export async function statFs(ctx: LeaderContext, { place }: StatFsRequest): Promise<StatFsReply> {
  const { replica, lead } = ctx;
  await replica.readBarrier();
  const cluster = await ctx.cluster();
  const [counters, ring, tiers] = await Promise.all([
    readCounters(replica.state),
    lead.registry.capacity(cluster?.replicas ?? 1),
    readTiers(replica.state),
  ]);
  lead.check();
  const blocks = withBuckets(ring, tiers);
  const { roomBytes } = lead.space;
  const availableBytes = Math.min(blocks.availableBytes, roomBytes * CONTENT_BYTES_PER_ROOM_BYTE);
  // Reserved ranges have no blocks yet, and take their room from that of the ring.
  const { reservedBytes = 0 } = counters;
  const unreserved = (bytes: number): number => Math.max(0, bytes - reservedBytes);
  const whole = {
    inodes: counters.inodes,
    logicalBytes: counters.allocatedBytes,
    capacityBytes: addSaturating(blocks.usedBytes, availableBytes),
    availableBytes: unreserved(availableBytes),
    possibleBytes: roomBytes > 0 ? unreserved(blocks.possibleBytes) : 0,
    inodesFree: Number.isFinite(roomBytes) ? Math.floor(roomBytes / ROOM_BYTES_PER_INODE) : undefined,
  };
  return place === undefined ? whole : await withinQuotas(ctx, place, whole);
}

function withBuckets(ring: Capacity, row: TiersRow): Capacity {
  const sizes = row.tiers.map(({ bucket, use }) => (bucket && use?.storedBytes) ?? 0);
  const usedBytes = sizes.reduce(addSaturating, ring.usedBytes);
  if (activeTier(row)?.writeThrough !== true) return { ...ring, usedBytes };
  return { usedBytes, availableBytes: BUCKET_BYTES, possibleBytes: BUCKET_BYTES };
}

/** The figures of the whole tree, replaced by those of the quotas with the least room. */
async function withinQuotas(
  ctx: LeaderContext,
  { ino, uid, gid }: QuotaPlace,
  whole: StatFsReply,
): Promise<StatFsReply> {
  const { lead, replica, rights } = ctx;
  const { table } = lead.quotas;
  const [attr] = await findAttrs(replica.state, [ino]);
  const directory = attr === undefined ? 0 : chargedDirectory(attr);
  const root = rights?.subtree?.ino;
  const over = await table.over(directory);
  const inside = root === undefined ? over : await table.over(directory, undefined, root);
  // A key learns no usage of a directory that it may not list, and its room only where it may
  // write.
  const closed = await only(
    inside,
    async ({ quota }) => !(await mayUseDirectory(ctx, quota.id, R_OK | X_OK)),
  );
  const hasRoom = closed.length === 0 || (await mayUseDirectory(ctx, directory, W_OK | X_OK));
  const accounts = over.filter((account) => hasRoom || !closed.includes(account));
  if (root === undefined) accounts.push(...table.ofOwner(userId(uid)), ...table.ofOwner(groupId(gid)));
  if (accounts.length === 0) return whole;
  await table.read(accounts);
  // A client with a path learns its room, but not the usage outside.
  const [own] =
    root === undefined ? [] : await lead.usage.usagesOf([{ kind: QuotaKind.DIRECTORY, id: root }]);
  const usedIn = (account: Account): Amount => {
    if (closed.includes(account)) return { bytes: 0, files: 0 };
    return own === undefined || inside.includes(account) ? account.used : usedOf(QuotaKind.DIRECTORY, own);
  };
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
