import { unless } from '../../../../base/errno.ts';
import type { Ino } from '../../../../base/ids.ts';
import { isDirectory, isRegular } from '../../../../base/posix.ts';
import { textOf } from '../../../../client/files/file-info.ts';
import { unchecked } from '../../../../client/files/person/as-person.ts';
import { rightsOfTree } from '../../../../client/files/person/tree-rights.ts';
import { removeFile } from '../../../../client/files/remove-file.ts';
import { hasTraits, type Traits, traitsOf } from '../../../../client/files/traits.ts';
import type { HttpReply } from '../../../../ports/http.ts';
import { empty } from '../../replies.ts';
import type { Call } from '../call.ts';
import { checkOverwrite, destinationOf, moveOver } from '../destination.ts';
import { DAV_SAVE_SECONDS_MAX } from '../limits.ts';
import { permit } from '../locks/permit.ts';
import { decodeProperties, PROPERTIES, readProperties, valueOfProperties } from '../properties/dead.ts';
import {
  depthOf,
  type Existing,
  entryOf,
  existing,
  locateTarget,
  type Resource,
  shownAs,
} from '../resource.ts';
import { ownerAt, save } from '../save.ts';
import { traitsOfDocument } from '../vacated-names.ts';
import { contentOf } from './copy.ts';

/** MOVE: a rename. The locks of the source end, as RFC 4918 (7.6) wants. */
export async function move(call: Call): Promise<HttpReply> {
  const { locks } = call;
  const source = existing(await locateTarget(call, false));
  const from = entryOf(source);
  if (isDirectory(source.attr)) depthOf(call, 'infinity');
  const destination = await destinationOf(call, source);
  const isOverFile = isRegular(source.attr) && destination.attr !== undefined && isRegular(destination.attr);
  await permit(call, await shownAs(call, source), [
    { resource: source, kind: 'remove' },
    { resource: destination, kind: isOverFile ? 'write' : 'remove' },
  ]);
  const ended = [...locks.on(source.attr.ino), ...(await locks.below(call, source.attr))];
  const status = destination.attr === undefined ? 201 : 204;
  if (!isRegular(source.attr)) {
    await moveOver(call, from, isDirectory(source.attr), destination);
    await locks.end([...ended, ...locks.on(destination.attr?.ino)]);
    return empty(status);
  }
  await rightsOfTree(call.tree, call.ctx.signal)?.rename(from, entryOf(destination), 0);
  const vacated = await traitsOfDocument(call, source.attr);
  const document = await traitsToKeep(call, source, destination);
  if (document === undefined || (await losesNothing(call, source, vacated, destination, document))) {
    await renameFile(call, source, destination);
    await locks.end([...ended, ...locks.on(destination.attr?.ino)]);
  } else {
    await saveInto(call, source, destination, document);
    await locks.end(ended);
  }
  call.vacated.note(call.login, from, vacated);
  return empty(status);
}

/**
 * Whether a rename has the same result as a save. It needs no room for a copy. `known` are the
 * traits of the source, if they have been read.
 */
async function losesNothing(
  { tree, ctx }: Call,
  source: Existing,
  known: Traits | undefined,
  { attr: old }: Resource,
  document: Traits,
): Promise<boolean> {
  if (old !== undefined && old.nlink > 1) return false;
  return hasTraits(known ?? (await traitsOf({ tree: unchecked(tree), ctx }, source.attr)), document);
}

/** Saves the source as `PUT` would, and removes it. The file gets the dead properties of both. */
async function saveInto(
  call: Call,
  source: Existing,
  destination: Resource,
  document: Traits,
): Promise<void> {
  const { attr } = source;
  const content = contentOf(call, attr);
  const kept = decodeProperties(document.xattrs.find(({ name }) => textOf(name) === PROPERTIES)?.value);
  await save(call, destination, {
    ...content,
    predecessor: document,
    async prepare(file) {
      await content.prepare?.(file);
      const own = await readProperties(call, attr.ino);
      if (own.length > 0) await file.setXattr(PROPERTIES, valueOfProperties([...kept, ...own]));
      await file.setAttributes({ mtime: { sec: attr.mtimeSec, nsec: attr.mtimeNsec } });
    },
    async check(current) {
      checkOverwrite(call, current);
      await permit(call, source, [{ resource: current, kind: 'write' }]);
    },
  });
  // Another request may have given the source new content, which then stays.
  await removeFile({ caller: call.ctx.caller }, call.tree, entryOf(source), attr).catch(
    unless('EAGAIN', 'ENOENT'),
  );
}

/** A file that it replaces passes on its locks. */
async function renameFile(call: Call, source: Existing, destination: Resource): Promise<void> {
  const { attr: old } = destination;
  const ino = source.attr.ino as Ino;
  const settleLocks = await call.locks.extend(call, old && isRegular(old) ? old.ino : undefined, ino);
  let moved = false;
  try {
    await moveOver(call, entryOf(source), false, destination);
    moved = true;
  } finally {
    await settleLocks(moved);
  }
}

/**
 * The traits of the document, if this move is the last step of a save: the person has just written
 * the source, and the destination is a file, or was one a moment ago.
 */
async function traitsToKeep(
  call: Call,
  source: Existing,
  destination: Resource,
): Promise<Traits | undefined> {
  const { attr } = source;
  const isNew = attr.nlink === 1 && call.tree.meta.now().sec - attr.btimeSec <= DAV_SAVE_SECONDS_MAX;
  if (!isNew || attr.uid !== (await ownerAt(call, source)).uid) return undefined;
  const { attr: old } = destination;
  if (old === undefined) return call.vacated.recall(call.login, entryOf(destination));
  return isRegular(old) ? await traitsOfDocument(call, old) : undefined;
}
