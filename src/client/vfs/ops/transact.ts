import { equalBytes } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { checkName } from '../../../base/posix.ts';
import type { Attr, Op } from '../../../gen/ringfs/v1/namespace.ts';
import { BlocksMissing } from '../../../ports/meta-service.ts';
import { type FileChange, FileChanged } from '../../../ports/whole-files.ts';
import type { VfsContext } from '../context.ts';
import { VFS_INLINE_BYTES_PER_TRANSACTION_MAX, VFS_INLINE_FILE_BYTES_MIN } from '../limits.ts';
import { commitShares, type Share, type SharedCommits } from '../shared-commits.ts';
import { interruptible } from '../wait.ts';
import type { WholeContents } from '../whole-contents.ts';
import { addChangeOps, type ReadyChange } from './change-ops.ts';
import { touchedAttr } from './make.ts';
import { outdatedXattrs } from './write-over.ts';
import { checkXattr } from './xattr.ts';

interface Parts {
  readonly contents: WholeContents;
  readonly commits: SharedCommits;
}

/** See WholeFiles. */
export async function transact(
  ctx: VfsContext,
  { contents, commits }: Parts,
  expected: Share['expected'],
  changes: readonly FileChange[],
): Promise<(Attr | undefined)[]> {
  const { core, signal } = ctx;
  for (const change of changes) check(ctx, change);
  const written = changes.flatMap((change) => (change.type === 'write' ? [change.content] : []));
  const inlineBytesMax = core.smallInlineBytesMax;
  const inline = written.reduce((sum, { size }) => sum + (size <= inlineBytesMax ? size : 0), 0);
  const fits = inline <= VFS_INLINE_BYTES_PER_TRANSACTION_MAX && core.meta.sparesMetadata !== true;
  const inlineMax = fits ? inlineBytesMax : Math.min(inlineBytesMax, VFS_INLINE_FILE_BYTES_MIN);
  const ready = await Promise.all(changes.map((change) => makeReady(ctx, contents, change, inlineMax)));
  const uploads = ready.map(({ uploadedAt }) => uploadedAt).filter((index) => index > 0);
  /** For each change, the operation whose result names its inode. */
  let subjects: (number | undefined)[] = [];
  const share: Share = {
    ctx,
    expected,
    uploadedAt: uploads.length > 0 ? Math.min(...uploads) : 0,
    addOps(ops: Op[]) {
      subjects = ready.map((each) => addChangeOps(ctx, ops, each));
    },
  };
  try {
    const ok = await (mayShare(ctx, expected, changes)
      ? commits.commit(changes[0]!.entry, share)
      : commitShares(ctx, [share]));
    const attrs: (Attr | undefined)[] = [];
    for (const [i, { type, entry }] of changes.entries()) {
      const ino = type === 'remove' ? entry.parent : ok.results[subjects[i] ?? -1]?.ino;
      attrs.push(ino === undefined ? undefined : await core.view(touchedAttr(ok, ino), signal));
    }
    return attrs;
  } catch (thrown) {
    if (!(thrown instanceof BlocksMissing)) throw thrown;
    for (const content of written) contents.forget(content);
    throw new FileChanged({ cause: thrown });
  }
}

/** Throws before the change joins others. */
function check({ core }: VfsContext, change: FileChange): void {
  checkName(change.entry.name);
  if (change.type !== 'write' && change.type !== 'mkdir') return;
  for (const { name, value } of change.xattrs ?? []) checkXattr(name, value);
  const { owner } = core.options;
  const uid = change.type === 'write' ? change.inherited?.uid : undefined;
  if (owner !== undefined && uid !== undefined && uid !== owner.uid) {
    throw new FsError('EPERM', `the files of this client belong to ${owner.uid}:${owner.gid}`);
  }
}

async function makeReady(
  ctx: VfsContext,
  contents: WholeContents,
  change: FileChange,
  inlineMax: number,
): Promise<ReadyChange> {
  if (change.type !== 'write') return { change, extents: [], uploadedAt: 0, outdated: [] };
  const { extents, uploadedAt } = await contents.store(change.content, inlineMax);
  const old = change.inherited === undefined ? change.old : undefined;
  // Earlier writes of this process must not land on top of the new content.
  const state = old && ctx.core.inodes.get(old.ino);
  if (state?.dirty === true) await interruptible(ctx.writeBack.flush(state), ctx.signal);
  const outdated = old?.hasXattrs === true ? await outdatedXattrs(ctx, old.ino as Ino) : [];
  return { change, extents, uploadedAt, outdated };
}

/** A commit that relies on locks of its caller stays alone, because it fails with them. */
function mayShare(
  { core, caller }: VfsContext,
  expected: Share['expected'],
  [change, ...more]: readonly FileChange[],
): boolean {
  if (change === undefined || more.length > 0 || change.type === 'rename' || change.type === 'mark') {
    return false;
  }
  const { parent, name } = change.entry;
  const isAboutEntry = expected.every(
    (each) => 'name' in each && each.parent === parent && equalBytes(each.name, name),
  );
  return isAboutEntry && (core.tenures.isEmpty || core.tenures.of(caller.pid, parent).length === 0);
}
