import type { Ino } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { FileSystem } from '../../../src/ports/file-system.ts';
import { entryOf } from '../dentry-table.ts';
import { encodeEntry } from '../protocol/entries.ts';
import type { ToldName } from '../renames/recent-names.ts';
import type { Lookup } from '../renames/rename-races.ts';
import type { HandlerContext, Reply, Request } from './handler.ts';
import { NOT_KEPT } from './validities.ts';

/** A LOOKUP that may be for the target of a rename, whose source has moved. See RenameRaces. */

export const hasLinks = (attr: Attr): boolean => !isDirectory(attr) && attr.nlink > 1;

function confirm(source: ToldName, linked: Attr, fileSystem: FileSystem): void {
  if (linked.ino === source.ino) source.version = linked.version;
  fileSystem.forget(linked.ino as Ino, 1);
}

/** The sources of `found`, without the hard links that the cache shows to be still there. */
export function outdatedSources(
  { ctx }: Request,
  { fileSystem, races }: HandlerContext,
  lookup: Lookup,
  found: Attr,
): readonly ToldName[] {
  const sources = races.sourcesOf(lookup, found);
  if (sources.length === 0 || !hasLinks(found)) return sources;
  return sources.filter((source) => {
    const { parent, name } = entryOf(source.key);
    const linked = fileSystem.tryLookup(parent, name, ctx.caller);
    if (linked) confirm(source, linked, fileSystem);
    return source.version !== found.version;
  });
}

/** Asks for the hard links that the cache does not show. Never rejects. */
export function checkLinks(
  { ctx }: Request,
  { fileSystem }: HandlerContext,
  sources: readonly ToldName[],
): Promise<unknown> {
  const check = async (source: ToldName): Promise<void> => {
    const { parent, name } = entryOf(source.key);
    confirm(source, await fileSystem.lookup(ctx, parent, name), fileSystem);
  };
  return Promise.allSettled(sources.map(check));
}

/** The inode under a new node id. Without a validity, it serves only the call that has asked. */
export function aliasReply(
  request: Request,
  { fileSystem, inodes, lookups, moved, races }: HandlerContext,
  lookup: Lookup,
  found: Attr,
  sources: readonly ToldName[],
): Reply {
  const node = moved.newAlias({ ino: found.ino as Ino, parent: request.nodeId });
  races.aliased(lookup, found, sources, node);
  const entry = entryOf(lookup.key);
  lookups.told(entry);
  inodes.told(entry, found);
  return {
    message: encodeEntry(found, NOT_KEPT, node),
    undelivered: () => fileSystem.forget(moved.forgotten(node, 1), 1),
  };
}

/** Whether the OPEN of a file's alias gets ESTALE. See RefusedOpens. */
export function refusesOpen(
  { ctx, nodeId, unique }: Request,
  { races, refusedOpens }: HandlerContext,
): boolean {
  if (ctx.caller.pid !== 0) return refusedOpens.refuses(ctx.caller.pid, unique);
  const key = races.nameOf(nodeId);
  return key !== undefined && refusedOpens.refusesHidden(key);
}
