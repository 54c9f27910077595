import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../../src/ports/file-system.ts';
import {
  decodeLink,
  decodeLookup,
  decodeMkdir,
  decodeMknod,
  decodeSymlink,
  encodeAbsentEntry,
  encodeEntry,
} from '../protocol/entries.ts';
import type { Lookup } from '../renames/rename-races.ts';
import {
  type Answer,
  type Handler,
  type HandlerContext,
  type Reply,
  type Request,
  withUmask,
} from './handler.ts';
import { aliasReply, checkLinks, hasLinks, outdatedSources } from './rename-targets.ts';
import { attrValidities, entryValidities, NOT_KEPT, SIZE_WAITS_MAX, withSafeSize } from './validities.ts';

/**
 * LOOKUP, and requests that create an entry. Each reply has an inode, which the kernel then
 * references.
 */

function entryReply(found: Attr, request: Request, context: HandlerContext, name: Uint8Array): Reply {
  const { attributes, fileSystem, moved } = context;
  const attr = attributes.withinPages(found);
  request.update.found = attr.ino;
  const validities = entryValidities({ parent: request.ino, name }, attr, request, context);
  const place = { ino: attr.ino as Ino, parent: request.nodeId };
  const isMoved = isDirectory(attr) && !moved.isInPlace(place);
  const nodeId = isMoved ? moved.nodeFor(place, request.ctx.caller.pid) : attr.ino;
  return {
    message: encodeEntry(attr, isMoved ? NOT_KEPT : validities, nodeId),
    undelivered: () => fileSystem.forget(moved.forgotten(nodeId, 1), 1),
  };
}

/** A LOOKUP of a name. After each wait it is looked up again, since other replies may be newer. */
interface Search {
  readonly request: Request;
  readonly context: HandlerContext;
  readonly name: Uint8Array;
  readonly lookup: Lookup;
  hasCheckedLinks: boolean;
  hasAwaitedPages: boolean;
  hasAwaitedRivals: boolean;
  sizeWaits: number;
}

export const lookup: Handler = (request, context) => {
  context.names.asked(request.ctx.caller.pid);
  const name = decodeLookup(request.body);
  if (typeof name === 'string') return lookupInode(request, context, name);
  const begun = context.races.begin({ parent: request.ino, name }, request.update);
  const search = {
    request,
    context,
    name,
    lookup: begun,
    hasCheckedLinks: false,
    hasAwaitedPages: false,
    hasAwaitedRivals: false,
    sizeWaits: 0,
  };
  const found = context.fileSystem.tryLookup(request.ino, name, request.ctx.caller);
  if (found === undefined) return lookupName(search);
  return found === null ? absent(search) : present(search, found);
};

async function lookupName(search: Search): Promise<Answer> {
  const { request, context, name } = search;
  let found: Attr;
  try {
    found = await context.fileSystem.lookup(request.ctx, request.ino, name);
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
    if (error.code === 'ENOENT') return absent(search);
    const substitute = context.lookups.substitute({ parent: request.ino, name }, error.code);
    if (substitute === undefined) throw error;
    return substitute;
  }
  return present(search, found);
}

/** Resolves when the name must be looked up again. Undefined: `found` may be told now. */
function beforeAttributes(search: Search, found: Attr): Promise<unknown> | undefined {
  const { attributes, sizes } = search.context;
  // An older READ can bring a page with zeros during any other wait.
  const awaitsPages = !search.hasAwaitedPages && attributes.withinPages(found) !== found;
  if (awaitsPages || !search.hasAwaitedRivals) {
    const wait = attributes.beforeLookup(found, search.request.update);
    search.hasAwaitedPages ||= awaitsPages;
    // Until that page is dropped, other replies have the old size. They become rivals too.
    search.hasAwaitedRivals = wait !== undefined && !awaitsPages;
    if (wait !== undefined) return wait;
  }
  return search.sizeWaits++ < SIZE_WAITS_MAX ? sizes.before(attributes.withinPages(found)) : undefined;
}

function present(search: Search, found: Attr): Answer | Promise<Answer> {
  const { request, context, name } = search;
  const sources = outdatedSources(request, context, search.lookup, found);
  let wait: Promise<unknown> | undefined;
  if (sources.length > 0 && hasLinks(found) && !search.hasCheckedLinks) {
    search.hasCheckedLinks = true;
    wait = checkLinks(request, context, sources);
  } else if (sources.length === 0) wait = beforeAttributes(search, found);
  if (wait !== undefined) {
    context.fileSystem.forget(found.ino as Ino, 1);
    return wait.then(() => lookupName(search));
  }
  const isInherited =
    context.inherited?.has(found.ino) === true &&
    context.races.mayFollowInherited(search.lookup, found) &&
    !context.refusedOpens.isRepeating(request.ctx.caller.pid);
  if (sources.length > 0 || isInherited) return aliasReply(request, context, search.lookup, found, sources);
  const reply = entryReply(found, request, context, name);
  context.races.answered(search.lookup, found, request.update);
  return reply;
}

function absent({ request, context, name, lookup }: Search): Answer {
  context.races.answered(lookup, undefined, request.update);
  const { entry } = entryValidities({ parent: request.ino, name }, null, request, context);
  return entry.sec === 0 && entry.nsec === 0 ? 'ENOENT' : { message: encodeAbsentEntry(entry) };
}

async function lookupInode(request: Request, context: HandlerContext, name: string): Promise<Reply> {
  const { ctx, ino } = request;
  const { fileSystem } = context;
  const nodeId = name === 'self' ? ino : await parentOf(ino, ctx, context);
  return await withSafeSize(
    await fileSystem.lookupInode(ctx, nodeId),
    { ctx, ino: nodeId },
    context,
    (attr) => ({
      message: encodeEntry(attr, attrValidities(nodeId, attr, request, context), nodeId),
      undelivered: () => fileSystem.forget(nodeId, 1),
    }),
  );
}

/** The node id of the parent. That of the root is 1, also if the key of the mount has a path. */
async function parentOf(directory: Ino, ctx: OpContext, { fileSystem }: HandlerContext): Promise<Ino> {
  const { parent } = await fileSystem.getattr(ctx, directory);
  return parent === (await fileSystem.getattr(ctx, ROOT_INO)).ino ? ROOT_INO : (parent as Ino);
}

export const mknod: Handler = async (request, context) => {
  const { ctx, ino, body } = request;
  const { name, mode, umask, rdev } = decodeMknod(body);
  const attr = await context.fileSystem.mknod(withUmask(ctx, umask), ino, name, mode, rdev);
  return entryReply(attr, request, context, name);
};

export const mkdir: Handler = async (request, context) => {
  const { ctx, ino, body } = request;
  const { name, mode, umask } = decodeMkdir(body);
  const attr = await context.fileSystem.mkdir(withUmask(ctx, umask), ino, name, mode);
  return entryReply(attr, request, context, name);
};

export const symlink: Handler = async (request, context) => {
  const { ctx, ino, body } = request;
  const { name, target } = decodeSymlink(body);
  return entryReply(await context.fileSystem.symlink(ctx, ino, name, target), request, context, name);
};

export const link: Handler = async (request, context) => {
  const { ctx, ino, body, update } = request;
  const { oldNodeId, name } = decodeLink(body);
  const linked = context.moved.inoOf(oldNodeId);
  context.attributes.changes(linked, update, 0);
  const attr = await context.fileSystem.link(ctx, linked, ino, name);
  return await withSafeSize(attr, { ctx, ino: linked }, context, (safe) =>
    entryReply(safe, request, context, name),
  );
};
