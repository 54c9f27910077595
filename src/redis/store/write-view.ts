import { assert } from '../../base/assert.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import { instantOfMs } from '../../base/instant.ts';
import { INLINE_BYTES_MAX } from '../../base/limits.ts';
import { S_IFREG, S_ISVTX } from '../../base/posix.ts';
import { RELATIVE_INO_MAX } from '../../core/namespace/limits.ts';
import type { Attr, Extent, Op, Precondition } from '../../gen/ringfs/v1/namespace.ts';
import { BlocksMissing } from '../../ports/meta-service.ts';
import { makeNode, setAttr, unlink, writeExtents } from '../../vfs/op.ts';
import { INLINE_BYTES_PER_COMMIT_MAX, INLINE_VALUE_BYTES_MIN, KEYS_PER_COMMIT_MAX } from '../limits.ts';
import { StaleView } from './content.ts';
import type { Owner } from './databases.ts';
import { deadlineOf } from './expiry.ts';
import type { NameCounts } from './own-changes.ts';
import type { KeyState, Value, View, ViewComponents } from './view.ts';

/** Only the owner reads values through a mount, until an administrator changes the mode. */
const FILE_MODE = S_IFREG | 0o600;

/**
 * Commits the changes of a view, if all of its keys are still as it found them. Throws StaleView,
 * PreconditionFailed, BlocksMissing and FsError. Without changes, this checks that there was a
 * moment with all the states that the view has read.
 */
export async function writeView(components: ViewComponents, view: View): Promise<void> {
  const changed = view.states.filter((state) => state.changed && (state.file ?? state.value) !== undefined);
  const needsCommit = changed.length > 0 || !(await view.isSnapshot());
  const names = needsCommit ? await commit(components, view, changed) : undefined;
  for (const state of view.states) components.own.committed(state, names?.get(state) ?? SAME_NAME);
}

const SAME_NAME: NameCounts = { added: 0, removed: 0 };

async function commit(
  { meta, databases, contents }: ViewComponents,
  view: View,
  changed: readonly KeyState[],
): Promise<ReadonlyMap<KeyState, NameCounts>> {
  // Scripts may use keys that they have not named. A key that is only read needs no operation.
  if (changed.length > KEYS_PER_COMMIT_MAX || view.states.length > 2 * KEYS_PER_COMMIT_MAX) {
    throw new FsError('E2BIG', `too many keys for one atomic command; use at most ${KEYS_PER_COMMIT_MAX}`);
  }
  const missing = view.states.find(({ directory }) => directory === undefined);
  if (missing !== undefined) {
    await databases.create(missing.database);
    throw new StaleView();
  }
  const inlineMax = inlineMaxOf(changed);
  const stored = await Promise.all(
    changed.map(async ({ value, found }) =>
      value === undefined || value.content === found?.content
        ? undefined
        : await contents.store(value.content, inlineMax),
    ),
  );
  const ops: Op[] = [];
  const names = new Map(
    changed.map((state, i) => [state, addOps(ops, state, stored[i]?.extents, databases.owner)]),
  );
  const uploads = stored.map((each) => each?.uploadedAt ?? 0).filter((index) => index > 0);
  const options = uploads.length > 0 ? { uploadedAt: Math.min(...uploads) } : {};
  try {
    await meta.commit(ops, { preconditions: await preconditionsOf(view), ...options });
    return names;
  } catch (thrown) {
    if (thrown instanceof BlocksMissing) {
      for (const { value } of changed) if (value !== undefined) contents.forget(value.content);
    }
    throw thrown;
  }
}

/** Largest value that stays inside the commit, so that the commit is not too large for the log. */
function inlineMaxOf(changed: readonly KeyState[]): number {
  let bytes = 0;
  for (const { value, found } of changed) {
    const size = value === undefined || value.content === found?.content ? 0 : value.content.size;
    if (size <= INLINE_BYTES_MAX) bytes += size;
  }
  return bytes <= INLINE_BYTES_PER_COMMIT_MAX ? INLINE_BYTES_MAX : INLINE_VALUE_BYTES_MIN;
}

/** `extents`: the new content; undefined if it stays as it is. */
function addOps(
  ops: Op[],
  state: KeyState,
  extents: readonly Extent[] | undefined,
  owner: Owner,
): NameCounts {
  const { directory, name, file, value } = state;
  assert(directory !== undefined, 'a key that changes has a directory');
  const parent = directory.ino;
  if (value === undefined) {
    ops.push(unlink(parent, name));
    return { added: 0, removed: 1 };
  }
  const { deadlineMs } = value;
  const inPlace = file !== undefined && (extents === undefined || fitsInPlace(file, value, extents));
  let ino = file?.ino ?? 0;
  if (!inPlace) {
    if (file !== undefined) ops.push(unlink(parent, name));
    ino = RELATIVE_INO_MAX - ops.length;
    const mode = deadlineMs === undefined ? FILE_MODE : FILE_MODE | S_ISVTX;
    ops.push(makeNode({ parent, name, mode, ...owner, rdev: 0, symlinkTarget: EMPTY_BYTES, umask: 0 }));
  }
  if (extents !== undefined && extents.length > 0) {
    const write = { ino, extents: [...extents], clearSuidSgid: false, keepSize: false, keepTimes: false };
    ops.push(writeExtents(write));
  }
  if (deadlineMs !== (inPlace ? deadlineOf(file) : undefined)) {
    ops.push(expireOp(ino, inPlace ? file : undefined, deadlineMs));
  }
  return inPlace ? SAME_NAME : { added: 1, removed: file === undefined ? 0 : 1 };
}

/**
 * Whether a small value can replace the content of the same file. That takes one operation instead
 * of three. A shorter one cannot, because a commit may truncate few files.
 */
function fitsInPlace(file: Attr, { content }: Value, extents: readonly Extent[]): boolean {
  const covered =
    extents.length === 1 && extents[0]?.length === content.size && extents[0].blockId.length === 0;
  return file.nlink === 1 && content.size >= file.size && (covered || content.size === 0);
}

function expireOp(ino: number, file: Attr | undefined, deadlineMs: number | undefined): Op {
  const mode = (file?.mode ?? FILE_MODE) & 0o7777;
  if (deadlineMs === undefined) return setAttr({ ino, mode: mode & ~S_ISVTX, clearSuidSgid: false });
  return setAttr({ ino, mode: mode | S_ISVTX, atime: instantOfMs(deadlineMs), clearSuidSgid: false });
}

/** Every key must be as it was found, and every database in its place. */
async function preconditionsOf(view: View): Promise<Precondition[]> {
  const preconditions: Precondition[] = [];
  for (const database of new Set(view.states.map((state) => state.database))) {
    const directory = await view.directory(database);
    if (directory === undefined) continue;
    const { entry, ino, version } = directory;
    preconditions.push({ body: { $case: 'dentry', value: { ...entry, ino } } });
    if (view.isPinned(database)) preconditions.push({ body: { $case: 'inode', value: { ino, version } } });
  }
  for (const { directory, name, file } of view.states) {
    if (directory === undefined) continue;
    const value = { parent: directory.ino, name, ino: file?.ino ?? 0 };
    preconditions.push({ body: { $case: 'dentry', value } });
    if (file === undefined) continue;
    preconditions.push({ body: { $case: 'inode', value: { ino: file.ino, version: file.version } } });
  }
  return preconditions;
}
