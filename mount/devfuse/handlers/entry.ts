import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Entry, OpContext } from '../../../src/ports/file-system.ts';
import type { Place } from '../moved-directories.ts';
import {
  decodeLink,
  decodeLookup,
  decodeMkdir,
  decodeMknod,
  decodeSymlink,
  encodeAbsentEntry,
  encodeEntry,
} from '../protocol/entries.ts';
import {
  type Answer,
  type Handler,
  type HandlerContext,
  type Reply,
  type Request,
  withUmask,
} from './handler.ts';
import { attrValidities, entryValidities, NOT_KEPT } from './validities.ts';

/**
 * LOOKUP, and requests that create an entry. Each reply has an inode, which the kernel then
 * references.
 */

function entryReply(attr: Attr, ctx: OpContext, context: HandlerContext, entry: Entry): Reply {
  return {
    message: encodeEntry(attr, entryValidities(entry, attr, ctx, context)),
    undelivered: () => context.fileSystem.forget(attr.ino as Ino, 1),
  };
}

export const lookup: Handler = (request, context) => {
  const name = decodeLookup(request.body);
  if (typeof name === 'string') return lookupInode(request, context, name);
  const found = context.fileSystem.tryLookup(request.ino, name);
  return found === undefined
    ? lookupName(request, context, name)
    : lookupAnswer(request, context, name, found);
};

async function lookupName(request: Request, context: HandlerContext, name: Uint8Array): Promise<Answer> {
  try {
    return await lookupAnswer(
      request,
      context,
      name,
      await context.fileSystem.lookup(request.ctx, request.ino, name),
    );
  } catch (error) {
    if (!(error instanceof FsError) || error.code !== 'ENOENT') throw error;
    return await lookupAnswer(request, context, name, null);
  }
}

function lookupAnswer(
  { ctx, ino }: Request,
  context: HandlerContext,
  name: Uint8Array,
  found: Attr | null,
): Answer | Promise<Answer> {
  if (found !== null && isDirectory(found)) {
    const place = { ino: found.ino as Ino, parent: ino };
    if (context.moved.told(place)) {
      context.inodes.told({ parent: ino, name }, found);
      return movedReply(found, place, ctx, context);
    }
  }
  if (found !== null) return entryReply(found, ctx, context, { parent: ino, name });
  const { entry } = entryValidities({ parent: ino, name }, null, ctx, context);
  return entry.sec === 0 && entry.nsec === 0 ? 'ENOENT' : { message: encodeAbsentEntry(entry) };
}

/** A recall may come before the reply is sent, so the kernel must not keep it. */
async function movedReply(
  attr: Attr,
  place: Place,
  { caller }: OpContext,
  { moved, fileSystem }: HandlerContext,
): Promise<Reply> {
  const standIn = await moved.standInFor(place, caller.pid);
  return {
    message: encodeEntry(attr, NOT_KEPT, standIn),
    undelivered: () => fileSystem.forget(moved.forgotten(standIn ?? attr.ino), 1),
  };
}

async function lookupInode({ ctx, ino }: Request, context: HandlerContext, name: string): Promise<Reply> {
  const { fileSystem } = context;
  const nodeId = name === 'self' ? ino : await parentOf(ino, ctx, context);
  const attr = await fileSystem.lookupInode(ctx, nodeId);
  return {
    message: encodeEntry(attr, attrValidities(nodeId, context), nodeId),
    undelivered: () => fileSystem.forget(nodeId, 1),
  };
}

/** The node id of the parent. That of the root is 1, also if the key of the mount has a path. */
async function parentOf(directory: Ino, ctx: OpContext, { fileSystem }: HandlerContext): Promise<Ino> {
  const { parent } = await fileSystem.getattr(ctx, directory);
  return parent === (await fileSystem.getattr(ctx, ROOT_INO)).ino ? ROOT_INO : (parent as Ino);
}

export const mknod: Handler = async ({ ctx, ino, body }, context) => {
  const { name, mode, umask, rdev } = decodeMknod(body);
  return entryReply(
    await context.fileSystem.mknod(withUmask(ctx, umask), ino, name, mode, rdev),
    ctx,
    context,
    { parent: ino, name },
  );
};

export const mkdir: Handler = async ({ ctx, ino, body }, context) => {
  const { name, mode, umask } = decodeMkdir(body);
  const attr = await context.fileSystem.mkdir(withUmask(ctx, umask), ino, name, mode);
  context.moved.told({ ino: attr.ino as Ino, parent: ino });
  return entryReply(attr, ctx, context, { parent: ino, name });
};

export const symlink: Handler = async ({ ctx, ino, body }, context) => {
  const { name, target } = decodeSymlink(body);
  return entryReply(await context.fileSystem.symlink(ctx, ino, name, target), ctx, context, {
    parent: ino,
    name,
  });
};

export const link: Handler = async ({ ctx, ino, body }, context) => {
  const { oldNodeId, name } = decodeLink(body);
  return entryReply(await context.fileSystem.link(ctx, oldNodeId as Ino, ino, name), ctx, context, {
    parent: ino,
    name,
  });
};
