import { asFsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, RENAME_NOREPLACE } from '../../../base/posix.ts';
import { asideName } from '../../../client/files/history/aside.ts';
import { checkRemovable, removeTree } from '../../../client/files/remove-tree.ts';
import type { Entry } from '../../../ports/file-system.ts';
import { GatewayError } from '../errors.ts';
import { directoriesFrom } from './ancestors.ts';
import type { Call } from './call.ts';
import { type Existing, entryOf, locate, namesOfUrl, type Resource, shownAs } from './resource.ts';

/**
 * The resource that COPY or MOVE makes of `source`. Throws BAD_REQUEST, OTHER_SERVER, CONFLICT,
 * FORBIDDEN, PRECONDITION_FAILED.
 */
export async function destinationOf(call: Call, source: Existing): Promise<Resource> {
  const url = call.request.headers['destination'];
  if (url === undefined) throw new GatewayError('BAD_REQUEST', 'the header Destination is missing');
  const names = namesOfUrl(call, url);
  if (names === undefined) {
    const reason = 'Destination is not below /dav/ of this gateway; a proxy must pass on Host and the path';
    throw new GatewayError('OTHER_SERVER', reason);
  }
  const destination = await locate(call, names, false);
  entryOf(destination);
  // A client takes a link for its target. A link that replaced its own target would lose both.
  const shown = destination.attr === undefined ? source : await shownAs(call, source);
  if (
    (await overlap(call, source, destination)) ||
    (await overlap(call, shown, await shownAs(call, destination)))
  ) {
    throw new GatewayError('FORBIDDEN', 'source and destination are the same, or one is in the other');
  }
  checkOverwrite(call, destination);
  return destination;
}

/** Whether two resources are the same, or one is a folder above the other. */
async function overlap(call: Call, a: Resource, b: Resource): Promise<boolean> {
  const contains = async ({ attr }: Resource, inner: Resource): Promise<boolean> =>
    attr !== undefined &&
    isDirectory(attr) &&
    (await directoriesFrom(call, inner.entry?.parent ?? inner.attr?.parent ?? 0)).includes(attr.ino as Ino);
  if (a.attr !== undefined && a.attr.ino === b.attr?.ino) return true;
  return (await contains(a, b)) || (await contains(b, a));
}

const exists = (): GatewayError => new GatewayError('PRECONDITION_FAILED', 'the destination exists');

/** Throws PRECONDITION_FAILED, BAD_REQUEST. */
export function checkOverwrite({ request }: Call, { attr }: Resource): void {
  const overwrite = (request.headers['overwrite'] ?? 'T').toUpperCase();
  if (overwrite !== 'T' && overwrite !== 'F') {
    throw new GatewayError('BAD_REQUEST', 'Overwrite must be T or F');
  }
  if (overwrite === 'F' && attr !== undefined) throw exists();
}

/**
 * Gives the entry `from` the name of `destination`. What had that name is removed only after
 * success. rename(2) replaces no tree, so a tree is first moved aside, and comes back after a
 * failure.
 */
export async function moveOver(
  call: Call,
  from: Entry,
  isFolder: boolean,
  destination: Resource,
): Promise<void> {
  const { tree, locks } = call;
  // A client that disconnects must not stop these steps halfway.
  const ctx = { caller: call.ctx.caller };
  const rename = (a: Entry, b: Entry, flags = RENAME_NOREPLACE): Promise<void> =>
    tree.files.rename(ctx, a.parent, a.name, b.parent, b.name, flags).catch((thrown: unknown) => {
      throw asFsError(thrown).code === 'EEXIST' ? exists() : thrown;
    });
  const to = entryOf(destination);
  const { attr: old } = destination;
  if (old === undefined) return await rename(from, to);
  if (!isFolder && !isDirectory(old)) return await rename(from, to, 0);
  await checkRemovable(call, to);
  const ended = [...locks.on(old.ino), ...(await locks.below(call, old))];
  const aside = { parent: to.parent, name: await asideName({ present: tree.meta }, to, call.ctx.signal) };
  await rename(to, aside);
  try {
    await rename(from, to);
  } catch (thrown) {
    // The first error says more. If this fails too, the old entry stays under its other name.
    await rename(aside, to).catch(() => undefined);
    throw thrown;
  }
  await locks.end(ended);
  await discard(call, aside);
}

/** Removes an entry with all below it, also if the client is gone. */
export async function discard({ tree, ctx: { caller } }: Call, entry: Entry): Promise<void> {
  const attr = await tree.meta.lookup(entry.parent, entry.name);
  if (attr === undefined) return;
  if (!isDirectory(attr)) await tree.files.unlink({ caller }, entry.parent, entry.name);
  else await removeTree({ caller }, tree, { ...entry, ino: attr.ino as Ino }, Number.POSITIVE_INFINITY);
}
