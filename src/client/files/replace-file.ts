import { defined } from '../../base/assert.ts';
import { FsError, hasCode, unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { isDirectory, isRegular, O_EXCL } from '../../base/posix.ts';
import { W_OK, X_OK } from '../../core/access/permission.ts';
import { boundRecord, isContentRecord } from '../../core/namespace/paths/content-record.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Caller } from '../../ports/file-system.ts';
import { HeldBody } from './held-body.ts';
import { REPLACE_TRIES_MAX, RIGHTS_TRIES_MAX } from './limits.ts';
import { makeParents } from './make-directory.ts';
import { type Description, type NewContent, type Replaced, rightsOfNew } from './new-content.ts';
import { OpenFile } from './open-file.ts';
import { requireAccess } from './person/tree-rights.ts';
import { type Entry, lookupName, resolve } from './resolve.ts';
import { Successor } from './successor.ts';
import { modeOfCopy } from './traits.ts';
import type { Tree } from './tree.ts';
import type { TreePath } from './tree-path.ts';
import { WholeFile } from './whole-file.ts';

export type { NewContent, Replaced } from './new-content.ts';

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
 * Gives a name new content, as a whole. Small content is held in memory, and takes one commit.
 * Other content goes to a file without a name, which gets the name once it is complete and durable.
 * A failure leaves nothing behind: an unnamed file goes when it is closed, or with the session.
 *
 * A file that exists keeps its rights, its attributes and its links. `describe` may set others.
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
  await passes(old, async () => {
    await requireAccess(tree, old?.ino ?? entry.parent, old === undefined ? W_OK | X_OK : W_OK, signal);
    if (options.checksLate !== true) await options.check?.(old);
  });
  if (options.prepare !== undefined || options.predecessor !== undefined) {
    return await storeUnnamed(tree, entry, old, options);
  }
  const body = new HeldBody(tree.files.bodies, options.content);
  try {
    const bytes = await body.readSmall(signal);
    if (bytes === undefined) return await storeUnnamed(tree, entry, old, { ...options, content: body });
    const described = (await options.describe?.(bytes.length)) ?? {};
    const small = new WholeFile(tree, bytes, options, described);
    return (
      (await putInPlace(tree, entry, options, small)) ??
      (await storeUnnamed(tree, entry, old, { ...options, content: body, describe: () => described }))
    );
  } finally {
    await body.close();
  }
}

/** Runs the checks of a name. False: its file `old` was deleted meanwhile, so they tell nothing. */
async function passes(old: Attr | undefined, checks: () => void | Promise<void>): Promise<boolean> {
  try {
    await checks();
    return true;
  } catch (thrown) {
    if (old === undefined || !hasCode('ESTALE')(thrown)) throw thrown;
    return false;
  }
}

async function storeUnnamed(
  tree: Tree,
  entry: Entry,
  old: Attr | undefined,
  options: NewContent,
): Promise<Replaced> {
  const { file, caller, isNameable } = await atPlace(entry, options.place, ({ parent }) =>
    openUnnamed(tree, parent, old, options),
  );
  let lookups = 1;
  try {
    await fill(file, options);
    const described = (await options.describe?.((await file.attributes()).size)) ?? {};
    const { xattrs, attributes } = file.chosen;
    const isPlain = xattrs.size === 0 && Object.keys(attributes).length === 0;
    if (isPlain && isNameable && options.predecessor === undefined) {
      const whole = new WholeFile(tree, file.ino, { ...options, caller }, described);
      const named = await putInPlace(tree, entry, options, whole);
      if (named !== undefined) return named;
    }
    await setDescription(file, described);
    const successor = new Successor({ tree, ctx: { caller } }, file, await file.attributes(), isNameable);
    const replaced = defined(await putInPlace(tree, entry, options, successor), 'a named file');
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
  const open = async ({ caller, mode }: { caller: Caller; mode: number }, flags = 0) => {
    const { file } = await OpenFile.unnamed(tree, { caller, signal: options.signal }, parent, mode, flags);
    return { file, caller, isNameable: flags !== O_EXCL };
  };
  if (old === undefined) return await open(await rightsOfNew(options, parent));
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

/** All content of `file` must be committed, so that its data version is final. */
async function setDescription(file: OpenFile, { xattrs = [], attributes }: Description): Promise<void> {
  const written = await file.attributes();
  await Promise.all(
    xattrs.map(({ name, value }) =>
      file.setXattr(name, isContentRecord(name) ? boundRecord(value, written) : value),
    ),
  );
  if (attributes !== undefined) await file.setAttributes(attributes);
}

/** Complete content that can take a name. Undefined: it cannot, and nothing has changed. */
interface Complete {
  readonly ino: Ino | undefined;
  create(entry: Entry, predecessor: NewContent['predecessor']): Promise<Attr | undefined>;
  replace(entry: Entry, old: Attr, isChecked: boolean): Promise<Attr | undefined>;
}

/** Ignores `signal`. Otherwise, a caller that gives up now would not know the outcome. */
async function putInPlace(
  tree: Tree,
  entry: Entry,
  options: NewContent,
  complete: Complete,
): Promise<Replaced | undefined> {
  const target = (options.placeLate === true ? await options.place?.() : undefined) ?? entry;
  return await atPlace(target, options.place, (place) => takeName(tree, place, options, complete));
}

async function takeName(
  { meta }: Tree,
  entry: Entry,
  { check, needsSuccessor, predecessor }: NewContent,
  complete: Complete,
): Promise<Replaced | undefined> {
  for (let tries = 0; tries < REPLACE_TRIES_MAX; tries++) {
    const old = await lookupName(meta, entry.parent, entry.name);
    if (!(await passes(old, () => check?.(old, complete.ino)))) continue;
    if (old !== undefined && isDirectory(old)) throw new FsError('EISDIR');
    if (old !== undefined && complete.ino === undefined && needsSuccessor?.(old) === true) return undefined;
    try {
      const isChecked = check !== undefined || tries < RIGHTS_TRIES_MAX;
      const attr = await (old
        ? complete.replace(entry, old, isChecked)
        : complete.create(entry, predecessor));
      return attr && { attr, created: old === undefined };
    } catch (thrown) {
      // Another client has created, removed or changed the file since the lookup.
      const isOvertaken = old
        ? hasCode('ENOENT', 'EAGAIN', 'ESTALE', 'ENODATA')
        : hasCode('EEXIST', 'EAGAIN');
      if (!isOvertaken(thrown)) throw thrown;
    }
  }
  throw new FsError('EAGAIN', 'other clients keep changing this file');
}
