import { assert, defined } from '../../../base/assert.ts';
import type { Ino } from '../../../base/ids.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { isDirectory } from '../../../base/posix.ts';
import { isCreated } from '../../../core/namespace/change-set.ts';
import { executeOps } from '../../../core/namespace/commit.ts';
import { type Ancestry, CommitContext, fail } from '../../../core/namespace/context.ts';
import { chunkOf, splitAtChunks } from '../../../core/namespace/extents.ts';
import { chunkKey, inodeKey, sessionGrantsKey } from '../../../core/namespace/keys.ts';
import { delegatesTrees } from '../../../core/namespace/level.ts';
import { entriesNamedBy, inodeUsedBy, nodeMadeBy, operationOf } from '../../../core/namespace/operations.ts';
import { CHUNK, SESSION_GRANTS } from '../../../core/namespace/rows.ts';
import { type ChangeSet, RowNotLoaded, type Rows } from '../../../core/namespace/types.ts';
import type { Attr, Chunk, Delegation, Dentry, Op, Time } from '../../../gen/ringfs/v1/namespace.ts';
import type { UnsentName } from '../../../gen/ringfs/v1/unsent.ts';
import type { CommitOptions } from '../../../ports/meta-service.ts';
import type { CachedEntry } from '../cache/known-entries.ts';
import type { MetaCache } from '../cache/meta-cache.ts';
import type { Xattrs } from '../cache/xattr-cache.ts';
import { basesOf } from '../replay/footprints.ts';
import { CachedRows } from './cached-rows.ts';
import { NO_CHANGE, type TreeChange } from './log/pending-change.ts';
import type { HeldDelegations } from './rights/held-delegations.ts';

/** The part of the tree that this client may change without the cluster. */
export interface DelegatedTree {
  readonly cache: MetaCache;
  readonly delegations: HeldDelegations;
  /** The current attributes of a delegated inode. Undefined: not known. */
  readonly ownAttr: (ino: number) => Attr | undefined;
  /** The cluster has at least this level. */
  readonly level: () => number;
}

/** A commit that the state machine has applied to cached rows. The cache does not have it yet. */
export interface LocalCommit {
  /** Its operations have the numbers of the new inodes. */
  readonly pending: TreeChange;
  readonly changes: ChangeSet;
  /** The delegations of all inodes that were read. The result depends on each of them. */
  readonly reliesOn: readonly Delegation[];
}

/**
 * Runs the state machine of the cluster on the cached rows, and uses up reserved inode numbers. The
 * cluster gets the same result when it applies the operations later. Returns undefined if a row is
 * not cached or not delegated. Throws the same FsError as the cluster would.
 */
export function commitLocally(
  { cache, delegations, ownAttr, level }: DelegatedTree,
  original: readonly Op[],
  time: Time,
  { sameSession = false, guard, uploadedAt, uid, blocks }: CommitOptions,
): LocalCommit | undefined {
  if (removesFullDirectory(cache, original)) fail('ENOTEMPTY');
  // In a shared directory, each commit would pay for an attempt and its exception.
  const first = original[0] && (entriesNamedBy(original[0])[0]?.parent ?? inodeUsedBy(original[0]));
  if (first !== undefined && ownAttr(first) === undefined) return undefined;
  const ops = numbered(original, delegations.nextIno);
  if (ops === undefined) return undefined;
  const reliesOn: Delegation[] = [];
  const attrs: Attr[] = [];
  const entries: UnsentName[] = [];
  let xattrs: Xattrs | undefined;
  const rows = new CachedRows({
    attr: (ino) => {
      const attr = ownAttr(ino);
      if (attr === undefined) return undefined;
      reliesOn.push(
        defined(delegations.delegationOf(delegations.unitOf(attr)), 'the delegation of an inode'),
      );
      attrs.push(attr);
      return attr;
    },
    entry: (parent, name) => {
      const entry = cache.entry(parent, name);
      entries.push({ parent, name, ino: entry?.ino ?? 0 });
      return dentryOf(entry);
    },
    chunk: (ino, index) => cache.chunk(ino, index),
    chunks: (ino) => cache.chunkIndexes(ino),
    xattrs: (ino) => {
      xattrs = cache.xattrs(ino);
      return xattrs;
    },
    grants: delegations.grants,
    level,
  });
  try {
    const ctx = new CommitContext(rows, 0, time, 0);
    ctx.isAnswered = true;
    // The cache lacks the effect of an earlier operation of the same change.
    if (ops.length === 1 && delegatesTrees(level())) ctx.ancestry = leasedAncestry(cache);
    const { ok, changes } = executeOps(ctx, ops);
    // The leader may delete a removed directory at any time, and recalls nothing for that.
    if (attrs.some((attr) => attr.nlink === 0 && isDirectory(attr))) return undefined;
    for (const { attr } of changes.inodes) {
      const isOwn =
        attrs.some(({ ino }) => ino === attr.ino) || ops.some((op) => nodeMadeBy(op)?.ino === attr.ino);
      assert(isOwn, 'a changed inode is delegated, or is new and has a reserved number');
      if (attr.names?.home === undefined) continue;
      // The file may have got another primary parent, which the change has not read.
      const delegation = delegations.delegationOf(delegations.unitOf(attr));
      if (delegation === undefined) return undefined;
      reliesOn.push(delegation);
    }
    if (ops.some(nodeMadeBy)) delegations.used(rows.read(sessionGrantsKey(0), SESSION_GRANTS)!);
    const lockedFiles = guard?.lockedFiles.map((seen) => cache.attr(seen.ino) ?? seen) ?? [];
    const pending: TreeChange = {
      time,
      ops,
      uploadedAt,
      uid,
      blocks: NO_CHANGE.blocks,
      kept: blocks,
      ok,
      attrs,
      entries,
      xattrs: xattrs?.message,
      bases: basesOf(cache, original, ok, attrs),
      copied: copiedChunks(rows, changes),
      underLock: sameSession,
      lockedFiles: lockedFiles.filter(({ nlink }) => nlink > 0),
      inos: changes.inodes.map(({ attr }) => attr.ino),
      directories: editedDirectories(changes),
    };
    return { pending, changes, reliesOn };
  } catch (error) {
    if (error instanceof RowNotLoaded) return undefined;
    throw error;
  }
}

/**
 * Node.js, Go and git call rmdir(2) to learn whether a directory is empty. A refusal only reads, so
 * leases are enough for it.
 */
function removesFullDirectory(cache: MetaCache, [first]: readonly Op[]): boolean {
  if (first?.body?.$case !== 'removeDir') return false;
  const attr = cache.lookup(first.body.value.parent, first.body.value.name);
  return !!attr && isDirectory(attr) && attr.size > 0;
}

/** The directories whose entries the cluster does not know before it has the change. */
function editedDirectories({ inodes, edits }: ChangeSet): number[] {
  const made = inodes.filter((inode) => isCreated(inode) && isDirectory(inode.attr));
  return [...edits.entries.map(({ parent }) => parent), ...made.map(({ attr }) => attr.ino)];
}

/** Gives a reserved number to each new inode, from `first` on. Undefined if no numbers are left. */
function numbered(ops: readonly Op[], first: number | undefined): Op[] | undefined {
  let next = first;
  const out = ops.map(ownBytes);
  for (const op of out) {
    const made = nodeMadeBy(op);
    if (made === undefined) continue;
    if (next === undefined) return undefined;
    made.ino = next++;
  }
  return out;
}

/**
 * A copy of the operation, with its own names and values. A front end uses their memory again as
 * soon as the change is acknowledged. Content is not copied: the file system never changes it.
 */
function ownBytes(op: Op): Op {
  const { body } = op;
  if (body === undefined) return op;
  const value: Record<string, unknown> = { ...body.value };
  for (const field in value) {
    const part = value[field];
    if (part instanceof Uint8Array && part.length > 0) value[field] = new Uint8Array(part);
  }
  return { body: { $case: body.$case, value } } as unknown as Op;
}

/** The rows with extents that a change has taken from a file. */
function copiedChunks(rows: Rows, { edits }: ChangeSet): Chunk[] {
  const copies = edits.content.filter(({ sent, extents }) => sent === undefined && extents.length > 0);
  if (copies.length === 0) return [];
  const keys = copies.flatMap(({ ino, extents }) =>
    splitAtChunks(extents).map(({ index }) => chunkKey(ino, index)),
  );
  return [...new Set(keys.flatMap((key) => rows.read(key, CHUNK) ?? []))];
}

function dentryOf(entry: CachedEntry | null | undefined): Dentry | null | undefined {
  return entry && { ...entry, since: entry.since ?? 0 };
}

/**
 * The parents of directories for the check against cycles, from attributes under a lease. The
 * ancestors need not be delegated. Another client can make `moved` an ancestor of the target only
 * by a move whose own check reads `moved`, and that waits for the pending changes of this client.
 *
 * The search ends at the first directory above `moved`. So it stays inside a client's subtree.
 */
function leasedAncestry(cache: Pick<MetaCache, 'attr'>): Ancestry {
  let known: { readonly moved: Attr; readonly above: ReadonlySet<number> } | undefined;
  return (directory, moved) => {
    if (known?.moved !== moved) known = { moved, above: directoriesAbove(cache, moved) };
    if (known.above.has(directory)) return directory;
    const attr = cache.attr(directory);
    if (attr === undefined) throw new RowNotLoaded([inodeKey(directory)]);
    return attr.parent;
  };
}

function directoriesAbove(cache: Pick<MetaCache, 'attr'>, { parent }: Attr): Set<number> {
  const above = new Set<number>();
  let at: number | undefined = parent;
  while (at !== undefined && !above.has(at) && above.size < DIRECTORY_WALK_MAX) {
    above.add(at);
    at = cache.attr(at)?.parent;
  }
  return above;
}

/** Rows of one delegated inode. */
interface MissingRows {
  readonly ino: Ino;
  /** The index of a chunk, which may be in the cache. Absent if perhaps several are needed. */
  readonly chunk?: number | undefined;
  readonly xattrs: boolean;
}

/** The delegated file that `op` uses, if its attributes are not cached, as in a new time slice. */
export function missingFile({ cache, delegations }: DelegatedTree, op: Op): Ino | undefined {
  const { files } = delegations.explicit;
  const ino = inodeUsedBy(op) as Ino | undefined;
  return ino !== undefined && files.has(ino) && cache.attr(ino) === undefined ? ino : undefined;
}

/**
 * Predicts the rows that a local commit of `op` will lack. The answer to a commit does not bring
 * them. So without one read, each change would wait for the cluster. A mistake costs only time.
 */
export function missingRows({ cache, ownAttr }: DelegatedTree, op: Op): MissingRows | undefined {
  const lacksXattrs = (ino: number, isRead = false): boolean => isRead && cache.xattrs(ino) === undefined;
  const parent = nodeMadeBy(op)?.parent as Ino | undefined;
  if (parent) return { ino: parent, xattrs: lacksXattrs(parent, ownAttr(parent)?.hasDefaultAcl) };
  const { body } = op;
  const operation = body && operationOf(body);
  if (body === undefined || operation?.subject !== 'inode') return undefined;
  const [where, flag] = [operation.content(body.value), operation.readsXattrsIf(body.value)];
  const attr = ownAttr(operation.changes(body.value)[0]);
  if (attr === undefined) return undefined;
  const last = chunkOf(attr.size);
  const chunk = attr.size > 0 && (where === 'end' || (where === 'offsets' && last === 0)) ? last : undefined;
  return { ino: attr.ino as Ino, chunk, xattrs: lacksXattrs(attr.ino, flag && attr[flag]) };
}
