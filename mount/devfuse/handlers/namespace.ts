import { RENAME_EXCHANGE } from '../../../src/base/posix.ts';
import { decodeName, decodeRename, decodeRename2, type RenameMessage } from '../protocol/entries.ts';
import { encodeBytes, encodeEmpty } from '../protocol/plain.ts';
import type { Handler, HandlerContext, Reply, Request } from './handler.ts';
import { changing } from './validities.ts';

/** Removing and renaming entries; READLINK. */

const removal =
  (call: 'unlink' | 'rmdir'): Handler =>
  async ({ ctx, ino, body }, context) => {
    const name = decodeName(body);
    await changing([ino], ctx, context, () => context.fileSystem[call](ctx, ino, name));
    context.races.removed({ parent: ino, name });
    context.inodes.told({ parent: ino, name }, null);
    return { message: encodeEmpty() };
  };

export const unlink = removal('unlink');
export const rmdir = removal('rmdir');

async function renameAs(request: Request, context: HandlerContext, message: RenameMessage): Promise<Reply> {
  const { ctx, ino, nodeId } = request;
  const { name, newParent, newName, flags } = message;
  const { fileSystem, inodes, lookups, moved, names, races } = context;
  const target = moved.inoOf(newParent);
  const run = (): Promise<void> => fileSystem.rename(ctx, ino, name, target, newName, flags);
  await changing([ino, target], ctx, context, () => names.moving(ino, target, run));
  const from = { parent: ino, name };
  const to = { parent: target, name: newName };
  const exchanges = (flags & RENAME_EXCHANGE) !== 0;
  const [forth, back] = [inodes.inoAt(from), exchanges ? inodes.inoAt(to) : undefined];
  if (forth !== undefined) moved.renamed({ ino: forth, parent: nodeId }, newParent);
  if (back !== undefined) moved.renamed({ ino: back, parent: newParent }, nodeId);
  inodes.renamed(from, to, exchanges);
  races.renamed(from, to, exchanges);
  lookups.told(to);
  return { message: encodeEmpty() };
}

export const rename: Handler = (request, context) => renameAs(request, context, decodeRename(request.body));

export const rename2: Handler = (request, context) => renameAs(request, context, decodeRename2(request.body));

export const readlink: Handler = async ({ ctx, ino }, { fileSystem }) => ({
  message: encodeBytes(await fileSystem.readlink(ctx, ino)),
});
