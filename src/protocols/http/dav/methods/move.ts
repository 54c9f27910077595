import { unless } from '../../../../base/errno.ts';
import type { Ino } from '../../../../base/ids.ts';
import { isDirectory, isRegular } from '../../../../base/posix.ts';
import { textOf } from '../../../../client/files/file-info.ts';
import { unchecked } from '../../../../client/files/person/as-person.ts';
import { rightsOfTree } from '../../../../client/files/person/tree-rights.ts';
import { giveTraits, type Traits, traitsOf } from '../../../../client/files/traits.ts';
import type { Attr } from '../../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply } from '../../../../ports/http.ts';
import type { ServedTree } from '../../context.ts';
import { empty } from '../../replies.ts';
import type { Call } from '../call.ts';
import { destinationOf, moveOver } from '../destination.ts';
import { DAV_SAVE_SECONDS_MAX } from '../limits.ts';
import { permit } from '../locks/permit.ts';
import { decodeProperties, PROPERTIES, updateProperties } from '../properties/dead.ts';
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
  if (
    isOverFile &&
    !canTakePlace(call, source.attr, destination.attr) &&
    (await traitsToKeep(call, source, destination))
  ) {
    await saveInto(call, source, destination);
    await locks.end(ended);
    return empty(204);
  }
  if (isRegular(source.attr)) await moveFile(call, source, destination);
  else await moveOver(call, from, isDirectory(source.attr), destination);
  await locks.end([...ended, ...locks.on(destination.attr?.ino)]);
  return empty(destination.attr === undefined ? 201 : 204);
}

/** A rename leaves other names with the old content, and only root can give a file away. */
function canTakePlace({ tree }: { readonly tree: ServedTree }, file: Attr, document: Attr): boolean {
  const hasOwner = file.uid === document.uid && file.gid === document.gid;
  return document.nlink === 1 && (hasOwner || tree.identity === undefined);
}

/** Saves the source as `PUT` would, and removes it. */
async function saveInto(call: Call, source: Existing, destination: Resource): Promise<void> {
  const { attr } = source;
  await rightsOfTree(call.tree, call.ctx.signal)?.rename(entryOf(source), entryOf(destination), 0);
  const content = contentOf(call, attr);
  await save(call, destination, {
    ...content,
    async prepare(file) {
      await content.prepare?.(file);
      await file.setAttributes({ mtime: { sec: attr.mtimeSec, nsec: attr.mtimeNsec } });
    },
    check: (current) => permit(call, source, [{ resource: current, kind: 'write' }]),
  });
  const { parent, name } = entryOf(source);
  const copied = { ino: attr.ino as Ino, version: attr.version };
  // Another request may have given the source new content, which then stays.
  await call.tree.files
    .unlink({ caller: call.ctx.caller }, parent, name, copied)
    .catch(unless('EAGAIN', 'ENOENT'));
}

/** A file that it replaces passes on its locks, and after a save its traits too. */
async function moveFile(call: Call, source: Existing, destination: Resource): Promise<void> {
  const ino = source.attr.ino as Ino;
  const { attr: old } = destination;
  await rightsOfTree(call.tree, call.ctx.signal)?.rename(entryOf(source), entryOf(destination), 0);
  const vacated = await traitsOfDocument(call, source.attr);
  const inherited = await traitsToKeep(call, source, destination);
  // A save gives her file to the owner of the document. She could neither do nor undo that.
  const saving = { ...call, tree: unchecked(call.tree) };
  const own = inherited && (vacated ?? (await traitsOf(saving, source.attr)));
  const settleLocks = await call.locks.extend(call, old && isRegular(old) ? old.ino : undefined, ino);
  let moved = false;
  try {
    // The new content must never have the name of a private file with a wider mode.
    if (inherited !== undefined) await passOn(saving, ino, inherited);
    await moveOver(inherited === undefined ? call : saving, entryOf(source), false, destination);
    moved = true;
  } finally {
    await settleLocks(moved);
    if (!moved && own !== undefined) await passOn(saving, ino, own).catch(() => undefined);
  }
  call.vacated.note(call.login, entryOf(source), vacated);
}

/** The dead properties that the file has already stay. */
async function passOn(call: Call, ino: Ino, traits: Traits): Promise<void> {
  const properties = traits.xattrs.find(({ name }) => textOf(name) === PROPERTIES);
  await giveTraits(call, ino, { ...traits, xattrs: traits.xattrs.filter((xattr) => xattr !== properties) });
  if (properties === undefined) return;
  await updateProperties(call, ino, (own) => [...decodeProperties(properties.value), ...own]);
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
