import { FsError, hasCode, unless } from '../../base/errno.ts';
import { isDirectory, isRegular, O_EXCL } from '../../base/posix.ts';
import { W_OK, X_OK } from '../../core/access/permission.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Caller } from '../../ports/file-system.ts';
import { REPLACE_TRIES_MAX, RIGHTS_TRIES_MAX } from './limits.ts';
import { makeParents } from './make-directory.ts';
import { newMode } from './new-mode.ts';
import { OpenFile } from './open-file.ts';
import { requireAccess } from './person/tree-rights.ts';
import { type Entry, resolve } from './resolve.ts';
import { Successor } from './successor.ts';
import { modeOfCopy, type SourceMode, type Traits } from './traits.ts';
import type { Tree, Work } from './tree.ts';
import type { TreePath } from './tree-path.ts';

export interface NewContent {
  /** An error that it throws leaves the old file as it is. */
  readonly content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  /** Owner of a file that did not exist. Otherwise, the owner stays. */
  readonly caller: Caller;
  /** Permission bits of a file that did not exist. Default: see `newMode`. */
  readonly mode?: number | undefined;
  /** For a copy: the permission bits of its source, which limit that default. */
  readonly sourceMode?: number | SourceMode | undefined;
  /**
   * For a save in steps: the traits of the file that has just lost the name. They apply if the name
   * is still free.
   */
  readonly predecessor?: Traits | undefined;
  /**
   * Called with the file that is about to be replaced, perhaps several times. It throws if the file
   * must not be replaced. The commit fails if the file changes after the call.
   */
  readonly check?: ((old: Attr | undefined) => void | Promise<void>) | undefined;
  /** Called with the complete file, before it gets its name. It may write more. */
  readonly prepare?: ((file: OpenFile) => Promise<void>) | undefined;
  /**
   * Finds the place again if its directory was removed meanwhile. Without it, that is an error:
   * ENOENT or ESTALE.
   */
  readonly place?: (() => Promise<Entry>) | undefined;
  /**
   * The directory of the file does not exist yet, and `entry.parent` is an ancestor of it. `place`
   * is called when the content is complete.
   */
  readonly placeLate?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Replaced {
  readonly attr: Attr;
  /** False if a file was replaced. */
  readonly created: boolean;
}

/** `replaceFile` at a path. Throws EBUSY if that ends without a name, as the root does. */
export async function writeFileAt(
  tree: Tree,
  path: TreePath,
  options: NewContent & {
    readonly parents?: boolean | undefined;
    readonly followLinks?: boolean | undefined;
  },
): Promise<Replaced> {
  const { caller, signal, parents = false, followLinks = true } = options;
  if (parents) await makeParents({ caller, signal }, tree, path);
  // Like open(2), this replaces the file at the end of a symbolic link, not the link.
  const { entry, attr } = await resolve(tree, path, { followLast: followLinks }, signal);
  if (entry === undefined) throw new FsError('EBUSY', 'the root cannot be changed');
  return await replaceFile(tree, entry, attr, options);
}

/**
 * Gives a name new content, as a whole. The content goes to a file without a name. That file gets
 * the name once it is complete and durable. Until then it is invisible. A failure leaves nothing
 * behind: an unnamed file disappears when it is closed, or with the session.
 *
 * A file that exists keeps its rights, its attributes and its links. `prepare` may set others.
 *
 * `old` is the file that the name led to when it was looked up. Throws EISDIR or EEXIST if that is
 * no regular file, and EAGAIN if other clients keep changing the file.
 */
export async function replaceFile(
  tree: Tree,
  entry: Entry,
  old: Attr | undefined,
  options: NewContent,
): Promise<Replaced> {
  const { signal } = options;
  if (old !== undefined && isDirectory(old)) throw new FsError('EISDIR');
  if (old !== undefined && !isRegular(old)) {
    throw new FsError('EEXIST', 'the name exists and is no regular file');
  }
  // These checks save the upload. They are made again at the end.
  await requireAccess(tree, old?.ino ?? entry.parent, old === undefined ? W_OK | X_OK : W_OK, signal);
  await options.check?.(old);
  const { file, caller, isNameable } = await atPlace(entry, options.place, ({ parent }) =>
    openUnnamed(tree, parent, old, options),
  );
  let lookups = 1;
  try {
    await fill(file, options);
    const successor = new Successor({ tree, ctx: { caller } }, file, await file.attributes(), isNameable);
    const target = (options.placeLate === true ? await options.place?.() : undefined) ?? entry;
    // This step ignores `signal`. Otherwise, a caller that gives up now would not know the outcome.
    const replaced = await atPlace(target, options.place, (place) =>
      putInPlace({ tree, ctx: { caller } }, successor, place, options),
    );
    if (replaced.attr.ino === file.ino) lookups++;
    return replaced;
  } finally {
    await file.close().finally(() => tree.files.forget(file.ino, lookups));
  }
}

async function openUnnamed(
  tree: Tree,
  parent: Entry['parent'],
  old: Attr | undefined,
  options: NewContent,
): Promise<{ readonly file: OpenFile; readonly caller: Caller; readonly isNameable: boolean }> {
  const open = async ({ caller, mode }: ReturnType<typeof newMode>, flags = 0) => {
    const { file } = await OpenFile.unnamed(tree, { caller, signal: options.signal }, parent, mode, flags);
    return { file, caller, isNameable: flags !== O_EXCL };
  };
  if (old === undefined) {
    const { caller, mode, sourceMode } = options;
    const limit = typeof sourceMode === 'function' ? await sourceMode(parent) : sourceMode;
    return await open(newMode('file', caller, mode, limit));
  }
  // Mostly the new file has the rights of the old one from the start, which saves commits.
  const owner = { uid: old.uid, gid: old.gid, pid: 0, login: options.caller.login };
  const opened = await open({ caller: owner, mode: modeOfCopy(old) }).catch(unless('EACCES', 'EPERM'));
  // A file that can get no name needs no right to change the directory.
  return opened ?? (await open({ caller: options.caller, mode: 0o600 }, O_EXCL));
}

/** Repeats `work` at a new place if the directory was removed. */
async function atPlace<T>(
  entry: Entry,
  findPlace: NewContent['place'],
  work: (place: Entry) => Promise<T>,
): Promise<T> {
  let place = entry;
  for (let tries = 1; ; tries++) {
    try {
      return await work(place);
    } catch (thrown) {
      const isRemoved = hasCode('ENOENT', 'ESTALE')(thrown);
      if (!isRemoved || findPlace === undefined || tries === REPLACE_TRIES_MAX) throw thrown;
      place = await findPlace();
    }
  }
}

async function fill(file: OpenFile, { content, prepare, signal }: NewContent): Promise<void> {
  try {
    await receive(file, content, signal);
    await prepare?.(file);
    // A failed write-back may have dropped data. The link would not report that.
    await file.sync();
  } catch (thrown) {
    // The cluster deletes a closed file only after seconds. The next upload needs its room now.
    if (thrown instanceof FsError && thrown.code === 'EDQUOT') await file.truncate(0).catch(() => undefined);
    throw thrown;
  }
}

async function receive(
  file: OpenFile,
  content: NewContent['content'],
  signal: AbortSignal | undefined,
): Promise<void> {
  let offset = 0;
  for await (const data of content) {
    // A write that only fills the buffer does not look at the signal.
    if (signal?.aborted === true) throw new FsError('EINTR');
    // write() waits while too much data is on its way to the servers. That slows the source down.
    await file.write(offset, data);
    offset += data.length;
  }
}

async function putInPlace(
  { tree: { meta, files }, ctx }: Work,
  successor: Successor,
  { parent, name }: Entry,
  { check, predecessor }: NewContent,
): Promise<Replaced> {
  const { ino } = successor;
  for (let tries = 0; tries < REPLACE_TRIES_MAX; tries++) {
    const old = await meta.lookup(parent, name);
    await check?.(old);
    if (old !== undefined && isDirectory(old)) throw new FsError('EISDIR');
    try {
      if (old === undefined) {
        const named =
          predecessor === undefined
            ? files.link(ctx, ino, parent, name)
            : successor.succeed({ parent, name }, predecessor);
        return { attr: await named, created: true };
      }
      const isChecked = check !== undefined || tries < RIGHTS_TRIES_MAX;
      return { attr: await successor.replace({ parent, name }, old, isChecked), created: false };
    } catch (thrown) {
      // Another client has created, removed or changed the file since the lookup.
      const isOvertaken = old ? hasCode('ENOENT', 'EAGAIN', 'ESTALE', 'ENODATA') : hasCode('EEXIST');
      if (!isOvertaken(thrown)) throw thrown;
    }
  }
  throw new FsError('EAGAIN', 'other clients keep changing this file');
}
