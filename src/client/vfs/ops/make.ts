import { defined } from '../../../base/assert.ts';
import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { SYMLINK_TARGET_BYTES_MAX } from '../../../base/limits.ts';
import { checkName, S_IFLNK } from '../../../base/posix.ts';
import type { Attr, Op, Precondition, Unnamed } from '../../../gen/ringfs/v1/namespace.ts';
import type { Entry, ExpectedFile } from '../../../ports/file-system.ts';
import { type CommitOptions, PreconditionFailed } from '../../../ports/meta-service.ts';
import { type Expectation, FileChanged } from '../../../ports/whole-files.ts';
import type { VfsContext } from '../context.ts';
import type { Committed } from '../core.ts';
import type { InodeState } from '../inode-state.ts';
import * as op from '../op.ts';
import { interruptible } from '../wait.ts';
import { commitCall } from './commit-call.ts';
import { letGo } from './sync.ts';

export interface NewNode {
  readonly parent: Ino;
  readonly name: Uint8Array;
  /** File type and permission bits. */
  readonly mode: number;
  readonly rdev?: number;
  readonly symlinkTarget?: Uint8Array;
  /** Set if the inode gets no name (O_TMPFILE). */
  readonly unnamed?: Unnamed;
}

/** The operation that makes an inode. Every new inode of a client gets its owner here. */
export function nodeOp(
  { core, caller }: VfsContext,
  { parent, name, mode, rdev = 0, symlinkTarget = EMPTY_BYTES, unnamed }: NewNode,
): Op {
  if (!unnamed) checkName(name);
  const { uid, gid } = core.options.owner ?? caller;
  const { umask = 0 } = caller;
  return op.makeNode({
    parent,
    name,
    mode,
    umask,
    uid,
    gid,
    rdev,
    symlinkTarget,
    ...(unnamed && { unnamed }),
  });
}

/** Makes an inode and its name in one commit. */
export async function makeNode(ctx: VfsContext, node: NewNode): Promise<Attr> {
  const ok = await commitCall(ctx, [nodeOp(ctx, node)]);
  const attr = touchedAttr(ok, defined(ok.results[0], 'the result of MakeNode').ino);
  ctx.core.kernel.lookedUp(attr.ino);
  return attr;
}

export async function symlink(
  ctx: VfsContext,
  parent: Ino,
  name: Uint8Array,
  target: Uint8Array,
): Promise<Attr> {
  if (target.length === 0) throw new FsError('ENOENT', 'empty target');
  if (target.length > SYMLINK_TARGET_BYTES_MAX) {
    throw new FsError('ENAMETOOLONG', `the target of a link has at most ${SYMLINK_TARGET_BYTES_MAX} bytes`);
  }
  return await makeNode(ctx, { parent, name, mode: S_IFLNK | 0o777, symlinkTarget: target });
}

export async function link(ctx: VfsContext, ino: Ino, parent: Ino, name: Uint8Array): Promise<Attr> {
  checkName(name);
  const commit = async (): Promise<Attr> =>
    linked(ctx, ino, await commitCall(ctx, [op.link(ino, parent, name)]));
  const state = ctx.core.inodes.get(ino);
  const { mapped } = ctx.writeBack;
  if (state && !mapped.isEmpty) await interruptible(mapped.publish(state), ctx.signal);
  return await (state?.unnamed ? withHandle(ctx, state, commit) : commit());
}

/**
 * Gives an unnamed file the name of another file, in one commit. The other file loses that name.
 */
export async function linkOver(
  ctx: VfsContext,
  ino: Ino,
  entry: Entry,
  expected: ExpectedFile | undefined,
): Promise<Attr> {
  const { parent, name } = entry;
  checkName(name);
  const state = ctx.core.inodes.get(ino);
  if (!state?.unnamed) throw new FsError('EINVAL', 'not an unnamed file');
  const ops = [op.unlink(parent, name), op.link(ino, parent, name)];
  return await withHandle(ctx, state, async () =>
    linked(ctx, ino, await commitExpected(ctx, ops, expected ? [{ ...entry, ...expected }] : [])),
  );
}

/**
 * Flushes an unnamed file, and gives it a name with `commit`. The file gets a handle for this time.
 * Otherwise its last close could come before this mount knows of the name, and drop the unflushed
 * data.
 */
async function withHandle(ctx: VfsContext, state: InodeState, commit: () => Promise<Attr>): Promise<Attr> {
  state.handles++;
  try {
    await interruptible(ctx.writeBack.flush(state), ctx.signal);
    return await commit();
  } finally {
    await letGo(ctx, state);
  }
}

/** The attributes of an inode that has got a name. Counts as a lookup. */
async function linked({ core, signal }: VfsContext, ino: Ino, ok: Committed): Promise<Attr> {
  const attr = await core.view(touchedAttr(ok, ino), signal);
  core.kernel.lookedUp(ino);
  return attr;
}

/** Commits `ops` only if all names and files are as expected. Throws FileChanged otherwise. */
export async function commitExpected(
  ctx: VfsContext,
  ops: readonly Op[],
  expected: readonly (Expectation | ExpectedFile)[],
  options: Pick<CommitOptions, 'uploadedAt' | 'onDoubt'> = {},
): Promise<Committed> {
  const preconditions: Precondition[] = [];
  for (const each of expected) {
    const { ino, version } = each;
    if ('name' in each) {
      preconditions.push({ body: { $case: 'dentry', value: { parent: each.parent, name: each.name, ino } } });
    }
    if (version !== undefined) preconditions.push({ body: { $case: 'inode', value: { ino, version } } });
  }
  try {
    return await commitCall(ctx, ops, { preconditions, ...options });
  } catch (thrown) {
    throw thrown instanceof PreconditionFailed ? new FileChanged({ cause: thrown }) : thrown;
  }
}

/** The attributes of an inode after a commit that changed it. */
export function touchedAttr(ok: Committed, ino: number): Attr {
  const touched = ok.touched.find(({ attr }) => attr?.ino === ino);
  return defined(touched?.attr, 'the attributes of a changed inode');
}
