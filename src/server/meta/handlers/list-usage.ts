import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { isDirectory, S_IFDIR } from '../../../base/posix.ts';
import { dentryRange, nameOfKey } from '../../../core/namespace/keys.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import { DENTRY } from '../../../core/namespace/rows.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import { scanOwners } from '../../../core/namespace/usage/read.ts';
import { maySum } from '../../../core/rules/permissions/requests.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { type ListUsage, QuotaKind, type QuotaStatus, type UsagePage } from '../../../gen/ringfs/v1/usage.ts';
import { AccessError } from '../access/access-error.ts';
import { flushHolders } from '../leader/coherence/flush-holders.ts';
import type { SessionContext } from '../requests/context.ts';
import { checkCounted } from './change-quota.ts';
import { USAGE_FLUSH_MS_MAX } from './get-usage.ts';

const PAGE_OWNERS = 8_192;
/** Entries that one page searches for subdirectories, so that its answer comes in time. */
const PAGE_DENTRIES = 100_000;

const UTF8 = new TextDecoder();

type Page = Omit<UsagePage, 'silentClients'>;

/** Throws FsError EACCES, ESTALE, ENOTDIR, and what `checkCounted` throws. */
export async function listUsage(ctx: SessionContext, request: ListUsage): Promise<UsagePage> {
  const isOfOwners = request.kind !== QuotaKind.DIRECTORY;
  if (isOfOwners && ctx.rights !== undefined) {
    throw new AccessError('EACCES', `client ${ctx.rights.name} may not list users and groups`);
  }
  await checkCounted(ctx);
  const silent = request.flush ? await flushHolders(ctx, USAGE_FLUSH_MS_MAX) : [];
  const page = await (isOfOwners ? ownersPage(ctx, request) : directoriesPage(ctx, request));
  ctx.lead.check();
  return { ...page, silentClients: silent.length };
}

async function ownersPage({ lead, replica }: SessionContext, { kind, after }: ListUsage): Promise<Page> {
  const entries: QuotaStatus[] = [];
  for await (const { key, owner, usage } of scanOwners(
    replica.state,
    after.length === 0 ? undefined : after,
  )) {
    if (owner.kind !== kind) continue;
    if (entries.push(lead.quotas.table.statusOf(owner, usage)) === PAGE_OWNERS) return { entries, next: key };
  }
  return { entries, next: EMPTY_BYTES };
}

async function directoriesPage(
  { lead, replica, rights }: SessionContext,
  { ino, after }: ListUsage,
): Promise<Page> {
  const [attr] = await findAttrs(replica.state, [ino]);
  if (attr === undefined || attr.nlink === 0) throw new FsError('ESTALE', 'the directory was removed');
  if (!isDirectory(attr)) throw new FsError('ENOTDIR', 'it is not a directory');
  const { names, next } = await subdirectories(replica.state, attr, after);
  const key = await lead.permissions.of(rights);
  const closed = new Set<number>();
  for (const each of key === undefined ? [] : await findAttrs(replica.state, [...names.keys()])) {
    if (!(await maySum(key!, each))) closed.add(each.ino);
  }
  const targets = [ino, ...names.keys()]
    .filter((id) => !closed.has(id))
    .map((id) => ({ kind: QuotaKind.DIRECTORY, id }));
  const usages = await lead.usage.usagesOf(targets);
  const [total, ...below] = targets.map((target, i) => lead.quotas.table.statusOf(target, usages[i]!));
  // A directory that was removed meanwhile does not count itself.
  const entries = below
    .filter((_, i) => usages[i + 1]!.directories > 0)
    .map((status) => ({ ...status, path: names.get(status.quota!.id) }));
  return { entries, next, total: after.length === 0 ? total : undefined };
}

/** The link count tells how many there are, so the search often ends early. */
async function subdirectories(
  state: RowSource,
  directory: Attr,
  after: Uint8Array,
): Promise<{ readonly names: ReadonlyMap<number, string>; readonly next: Uint8Array }> {
  const names = new Map<number, string>();
  const wanted = directory.nlink - 2;
  if (wanted === 0) return { names, next: EMPTY_BYTES };
  let seen = 0;
  for await (const [key, value] of state.scan(dentryRange(directory.ino, after))) {
    const { ino, type } = DENTRY.decode(value);
    if (type === S_IFDIR) names.set(ino, UTF8.decode(nameOfKey(key)));
    if (names.size === wanted) {
      const [now] = await findAttrs(state, [directory.ino]);
      return { names, next: now?.dataVersion === directory.dataVersion ? EMPTY_BYTES : nameOfKey(key) };
    }
    if (++seen === PAGE_DENTRIES || names.size === READDIR_ENTRIES_MAX) {
      return { names, next: nameOfKey(key) };
    }
  }
  return { names, next: EMPTY_BYTES };
}
