import { assert } from '../../../base/assert.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { modeOfSuccessor } from '../../../client/files/traits.ts';
import type { ExpectedFile } from '../../../ports/file-system.ts';
import { type Expectation, type FileChange, FileChanged } from '../../../ports/whole-files.ts';
import { KEYS_PER_COMMIT_MAX } from '../limits.ts';
import { type Databases, PRIVATE_FILE_MODE } from './databases.ts';
import { deadlineOf, marksOf } from './expiry.ts';
import { goneIsChanged, type KeyState, type View, type ViewComponents } from './view.ts';

/**
 * Commits the changes of a view, if all of its keys are still as it found them. Throws FileChanged
 * and FsError. Without changes, this checks that there was a moment with all the states that the
 * view has read.
 *
 * `isContended`: other clients probably add or remove keys. Otherwise the version of a directory
 * stands for all names in it, which spares each server the read of an entry for each key.
 */
export async function writeView(components: ViewComponents, view: View, isContended: boolean): Promise<void> {
  const { tree, databases, own } = components;
  const changes = view.states.map((state) => changeOf(state, databases));
  const some = changes.filter((change) => change !== undefined);
  const needsCommit = some.length > 0 || !(await view.isSnapshot());
  const byName = isContended || view.states.length === 1;
  const made = needsCommit ? await commit(components, view, some, byName) : undefined;
  for (const [i, state] of view.states.entries()) {
    const change = changes[i];
    if (change?.type === 'write') {
      tree.files.load?.written(databases.ctx.caller, change.entry.parent, change.content.size);
    }
    const added = change !== undefined && made?.has(change) === true;
    const removed = change?.type === 'remove' || (added && state.file !== undefined);
    own.committed(state, { added: Number(added), removed: Number(removed) });
  }
}

async function commit(
  { tree, databases, readOnly }: ViewComponents,
  view: View,
  changes: readonly FileChange[],
  byName: boolean,
): Promise<ReadonlySet<FileChange>> {
  // Scripts may use keys that they have not named. A key that is only read needs no operation.
  if (changes.length > KEYS_PER_COMMIT_MAX || view.states.length > 2 * KEYS_PER_COMMIT_MAX) {
    throw new FsError('E2BIG', `too many keys for one atomic command; use at most ${KEYS_PER_COMMIT_MAX}`);
  }
  const expected: (Expectation | ExpectedFile)[] = [];
  for (const database of new Set(view.states.map((state) => state.database))) {
    const directory = await view.directory(database);
    if (directory === undefined) {
      if (readOnly !== true) await databases.create(database);
      throw new FileChanged();
    }
    const { entry, ino, version } = directory;
    expected.push({ ...entry, ino, version: byName && !view.isPinned(database) ? undefined : version });
  }
  for (const { directory, name, file } of view.states) {
    assert(directory !== undefined, 'all databases of the view exist');
    const ino = (file?.ino ?? 0) as Ino;
    if (byName) expected.push({ parent: directory.ino, name, ino, version: file?.version });
    else if (file !== undefined) expected.push({ ino, version: file.version });
  }
  const attrs = await tree.files.transact(databases.ctx, expected, changes).catch(goneIsChanged);
  return new Set(changes.filter((change, i) => change.type === 'write' && attrs[i]?.ino !== change.old?.ino));
}

/** Without a directory, the change is not used: the database is made, and the batch runs again. */
function changeOf(
  { directory, name, file: old, found, value, changed }: KeyState,
  { ctx, fileMode }: Databases,
): FileChange | undefined {
  if (!changed) return undefined;
  const entry = { parent: (directory?.ino ?? 0) as Ino, name };
  if (value === undefined) return old && { type: 'remove', entry };
  const { content, deadlineMs } = value;
  const oldMarks =
    old === undefined || deadlineMs === deadlineOf(old) ? undefined : marksOf(old.mode, deadlineMs);
  if (old !== undefined && content === found?.content) {
    return oldMarks && { type: 'mark', entry, old, marks: oldMarks };
  }
  // A copied or renamed value must not become more open than it was.
  const fresh = content.file === undefined ? fileMode : PRIVATE_FILE_MODE;
  const mode = old === undefined ? fresh : modeOfSuccessor(old, ctx.caller.gid);
  return { type: 'write', entry, old, content, oldMarks, newMarks: marksOf(mode, deadlineMs) };
}
