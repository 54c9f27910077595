import { FsError } from '../../../base/errno.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { outcomeOf, unwrap } from '../../../base/outcome.ts';
import { momentName } from '../../../core/namespace/history/moments.ts';
import { View } from '../../../core/namespace/history/view.ts';
import { chunkKey } from '../../../core/namespace/keys.ts';
import {
  findAttrs,
  getattr,
  getxattr,
  getxattrs,
  listxattr,
  lookup,
  readdir,
} from '../../../core/namespace/read.ts';
import { CHUNK } from '../../../core/namespace/rows.ts';
import { screened } from '../../../core/rules/permissions/reads.ts';
import { inodesRead } from '../../../core/rules/subtree.ts';
import type { FileStart, ReadAt, ReadAtReply } from '../../../gen/ringfs/v1/meta.ts';
import type { Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import { rightsAt } from '../access/past-rights.ts';
import type { SessionContext } from '../requests/context.ts';
import { checkChunkRange, hidePacks, layoutsIn } from './get-chunks.ts';
import { scopeOf } from './scope-of.ts';

export type Read = NonNullable<ReadAt['read']>;

/**
 * Reads a snapshot or a moment of history. That needs no lease and no delegation, because the past
 * never changes. Throws FsError ESTALE if it is not kept or lacks the inode, ENODATA for the name
 * of a file whose version is not kept, and what the same read of the present throws.
 */
export async function readAt(ctx: SessionContext, request: ReadAt): Promise<ReadAtReply> {
  const { replica, lead } = ctx;
  await replica.readBarrier();
  const snapshot = await requireSnapshot(ctx, request);
  const scope = await scopeOf(ctx, snapshot);
  if (scope === undefined) throw gone(request);
  const view = new View(replica.state, scope.moment);
  const read = request.read!;
  // Files that a client only reads ahead must not fail its read.
  const needed = read.$case === 'getChunks' ? [read.value.ino] : inodesRead(read);
  const attrs = await findAttrs(view, needed);
  const inos = attrs.map(({ ino }) => ino);
  if (!needed.every((ino) => inos.includes(ino))) throw lacks(request);
  // The sweeper keeps a file whose place is not known. A client with a path must not have it.
  const ifUnknown = ctx.rights?.subtree === undefined;
  for (const attr of attrs) {
    if (!(await lead.past.scopes.hasInode(scope, attr, ifUnknown))) throw lacks(request);
  }
  const ahead: FileStart[] = [];
  for (const start of await guessedBy(view, read)) {
    if (await lead.past.scopes.hasInode(scope, start.attr!, ifUnknown)) ahead.push(start);
  }
  const key = await rightsAt(ctx, snapshot, scope);
  const answer = (): ReturnType<typeof answerFrom> => answerFrom(ctx, view, read, ahead);
  const outcome = await outcomeOf(key === undefined ? answer() : screened(key, read, answer));
  // A purge notes itself in the snapshot before it forgets a row.
  const mayHaveGaps = isMoment(request) || (await requireSnapshot(ctx, request)).purged === true;
  // Rows are forgotten one by one, but only after their version, or after their moment.
  const isWhole = !mayHaveGaps || (await findAttrs(view, inos)).length === inos.length;
  await requireSnapshot(ctx, request);
  if (!isWhole) throw lacks(request);
  lead.check();
  return { read: unwrap(outcome) };
}

const isMoment = ({ name, moment }: ReadAt): boolean => name === momentName(moment);

const gone = (at: ReadAt): FsError =>
  new FsError(
    'ESTALE',
    isMoment(at) ? `the moment ${at.name} is no longer kept` : `the snapshot ${at.name} was deleted`,
  );

const lacks = (at: ReadAt): FsError =>
  new FsError('ESTALE', `the ${isMoment(at) ? 'moment' : 'snapshot'} ${at.name} does not have this inode`);

async function requireSnapshot({ lead }: SessionContext, request: ReadAt): Promise<Snapshot> {
  const snapshot = await lead.past.catalog.at(request.moment);
  if (snapshot?.name !== request.name) throw gone(request);
  return snapshot;
}

/** The inodes that `read` asks for in advance. */
async function guessedBy(view: View, { $case, value }: Read): Promise<FileStart[]> {
  if ($case === 'getChunks') return await startsOf(view, value.nextFiles);
  if ($case !== 'getAttr' || value.next === undefined) return [];
  return (await findAttrs(view, value.next.inos)).map((attr) => ({ attr, chunk: undefined }));
}

/** The versions are read last. So the chunk of a version that is found was not forgotten. */
async function startsOf(view: View, inos: readonly number[]): Promise<FileStart[]> {
  const rows = await view.getMany(inos.map((ino) => chunkKey(ino, 0)));
  const byIno = new Map(inos.map((ino, at) => [ino, rows[at]]));
  return (await findAttrs(view, inos)).map((attr) => {
    const row = byIno.get(attr.ino);
    return { attr, chunk: row && CHUNK.decode(row) };
  });
}

/** In the past no entry changes. So a name without an inode is that of a forgotten version. */
function asGap(error: unknown): never {
  if (!(error instanceof FsError) || error.code !== 'EAGAIN') throw error;
  throw new FsError('ENODATA', 'this version of the file was not kept; see: ringfs history');
}

/**
 * `nextFiles` are those that `read` asks for in advance. `leased` lets the client keep the answer.
 */
export async function answerFrom(
  ctx: SessionContext,
  view: View,
  read: Read,
  nextFiles: FileStart[],
): Promise<NonNullable<ReadAtReply['read']>> {
  const { $case, value } = read;
  switch ($case) {
    case 'lookup': {
      const found = await lookup(view, value.parent, value.name).catch(asGap);
      return { $case, value: { ...found, found: found.attr !== undefined, leased: true } };
    }
    case 'getAttr': {
      const next = value.next && { attrs: nextFiles.map(({ attr }) => attr!) };
      return { $case, value: { attr: await getattr(view, value.ino), next, leased: true } };
    }
    case 'readDir': {
      const limit = Math.min(value.limit || READDIR_ENTRIES_MAX, READDIR_ENTRIES_MAX);
      const page = await readdir(view, value.ino, value.after, limit, value.withAttrs);
      return { $case, value: { ...page, leased: true } };
    }
    case 'getChunks': {
      checkChunkRange(value);
      const layout = await layoutsIn(view, { ...value, nextFiles: [] });
      const reply = { ...layout, nextFiles, leased: true };
      return { $case, value: await hidePacks(ctx, reply) };
    }
    case 'getXattr':
      return { $case, value: { value: await getxattr(view, value.ino, value.name) } };
    case 'getXattrs':
      return { $case, value: { values: await getxattrs(view, value.inos, value.name) } };
    case 'listXattr':
      return { $case, value: { ...(await listxattr(view, value.ino)), leased: true } };
  }
}
