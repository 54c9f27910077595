import type { Ino } from '../../../src/base/ids.ts';
import { isDirectory, RENAME_EXCHANGE } from '../../../src/base/posix.ts';
import type { Place } from '../moved-directories.ts';
import { decodeName, decodeRename, decodeRename2, type RenameMessage } from '../protocol/entries.ts';
import { encodeBytes, encodeEmpty } from '../protocol/plain.ts';
import type { Handler, HandlerContext, Reply, Request } from './handler.ts';
import { changing } from './validities.ts';

/** Removing and renaming entries; READLINK. */

export const unlink: Handler = async ({ ctx, ino, body }, context) => {
  const name = decodeName(body);
  await changing([ino], ctx, context, () => context.fileSystem.unlink(ctx, ino, name));
  context.inodes.told({ parent: ino, name }, null);
  return { message: encodeEmpty() };
};

export const rmdir: Handler = async ({ ctx, ino, body }, context) => {
  const name = decodeName(body);
  await changing([ino], ctx, context, () => context.fileSystem.rmdir(ctx, ino, name));
  context.inodes.told({ parent: ino, name }, null);
  return { message: encodeEmpty() };
};

async function renameAs(request: Request, context: HandlerContext, message: RenameMessage): Promise<Reply> {
  const { ctx, ino } = request;
  const { name, newParent, newName, flags } = message;
  const target = newParent as Ino;
  const run = (): Promise<void> => context.fileSystem.rename(ctx, ino, name, target, newName, flags);
  const places = placesAfter(ino, message, context);
  await changing([ino, target], ctx, context, () => context.names.moving(ino, target, run));
  for (const place of places) context.moved.renamed(place);
  const exchanges = (flags & RENAME_EXCHANGE) !== 0;
  context.inodes.renamed({ parent: ino, name }, { parent: target, name: newName }, exchanges);
  return { message: encodeEmpty() };
}

/** Of the directories that get another parent. The kernel has just looked their names up. */
function placesAfter(
  parent: Ino,
  { name, newParent, newName, flags }: RenameMessage,
  { fileSystem, moved }: HandlerContext,
): Place[] {
  if (newParent === parent) return [];
  const moving = (from: Ino, each: Uint8Array, to: Ino): Place[] => {
    const attr = fileSystem.tryLookup(from, each);
    if (attr === undefined) moved.leaving(from);
    if (!attr) return [];
    fileSystem.forget(attr.ino as Ino, 1);
    return isDirectory(attr) ? [{ ino: attr.ino as Ino, parent: to }] : [];
  };
  const target = newParent as Ino;
  const back = (flags & RENAME_EXCHANGE) === 0 ? [] : moving(target, newName, parent);
  return [...moving(parent, name, target), ...back];
}

export const rename: Handler = (request, context) => renameAs(request, context, decodeRename(request.body));

export const rename2: Handler = (request, context) => renameAs(request, context, decodeRename2(request.body));

export const readlink: Handler = async ({ ctx, ino }, { fileSystem }) => ({
  message: encodeBytes(await fileSystem.readlink(ctx, ino)),
});
