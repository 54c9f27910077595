import type { Ino } from '../../../src/base/ids.ts';
import { decodeName, decodeRename, decodeRename2, type RenameMessage } from '../protocol/entries.ts';
import { encodeBytes, encodeEmpty } from '../protocol/plain.ts';
import type { Handler, HandlerContext, Reply, Request } from './handler.ts';
import { changing } from './validities.ts';

/** Removing and renaming entries; READLINK. */

export const unlink: Handler = async ({ ctx, ino, body }, context) => {
  const name = decodeName(body);
  await changing([ino], ctx, context, () => context.fileSystem.unlink(ctx, ino, name));
  return { message: encodeEmpty() };
};

export const rmdir: Handler = async ({ ctx, ino, body }, context) => {
  const name = decodeName(body);
  await changing([ino], ctx, context, () => context.fileSystem.rmdir(ctx, ino, name));
  return { message: encodeEmpty() };
};

async function renameAs(request: Request, context: HandlerContext, message: RenameMessage): Promise<Reply> {
  const { ctx, ino } = request;
  const { name, newParent, newName, flags } = message;
  const target = newParent as Ino;
  const run = (): Promise<void> => context.fileSystem.rename(ctx, ino, name, target, newName, flags);
  await changing([ino, target], ctx, context, () => context.names.moving(ino, target, run));
  return { message: encodeEmpty() };
}

export const rename: Handler = (request, context) => renameAs(request, context, decodeRename(request.body));

export const rename2: Handler = (request, context) => renameAs(request, context, decodeRename2(request.body));

export const readlink: Handler = async ({ ctx, ino }, { fileSystem }) => ({
  message: encodeBytes(await fileSystem.readlink(ctx, ino)),
});
