import { fromBinary } from '../../../src/base/bytes.ts';
import { asFsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Entry, FileHandle, OpContext } from '../../../src/ports/file-system.ts';
import { type Validities, validityOf } from '../protocol/attributes.ts';
import type { HandlerContext, Reply, Request } from './handler.ts';

/** How long the kernel may keep a reply. It must be sent in this turn of the event loop. */

export const NOT_KEPT: Validities = { entry: validityOf(0), attr: validityOf(0) };

/** A reply waits again if another one has had its turn with a smaller size. */
export const SIZE_WAITS_MAX = 32;

type Asker = Pick<Request, 'ctx' | 'update'>;

/** Records that the reply has `attr`. Returns whether the kernel may keep it. */
function tell(ino: number, attr: Attr, { update }: Asker, context: HandlerContext): boolean {
  const { attributes, fileSystem, moved, names, provisional, sizes } = context;
  context.inherited?.told(ino);
  provisional.told(ino);
  const isCurrent = attributes.told(ino, attr, update, fileSystem.isWatched(attr));
  if (!isCurrent) sizes.told(attr, update);
  return isCurrent && names.keepsAttributes(ino) && !moved.hasAlias(ino);
}

/**
 * Makes the reply when the kernel may be told the size: see ToldSizes and ShortPages. After each
 * wait the attributes are read again. `pagesOf` may add one wait for a notice.
 */
export async function withSafeSize(
  first: Attr,
  {
    ctx,
    ino,
    handle,
  }: { readonly ctx: OpContext; readonly ino: Ino; readonly handle?: FileHandle | undefined },
  { attributes, fileSystem, sizes }: HandlerContext,
  reply: (attr: Attr) => Reply,
  pagesOf?: (attr: Attr) => Promise<unknown> | undefined,
): Promise<Reply> {
  let attr = first;
  let hasAwaitedPages = false;
  for (let waits = 0; waits < SIZE_WAITS_MAX; waits++) {
    const pages: Promise<unknown> | undefined = hasAwaitedPages ? undefined : pagesOf?.(attr);
    hasAwaitedPages ||= pages !== undefined;
    const wait = pages ?? sizes.before(attributes.withinPages(attr));
    if (wait === undefined) break;
    await wait;
    // A change has succeeded by now, and must not be reported as failed.
    const newer = await fileSystem.getattr(ctx, ino, handle).catch(() => undefined);
    if (newer === undefined) break;
    attr = newer;
  }
  return reply(attributes.withinPages(attr));
}

/** For attributes to which no name has led. `ino` differs from `attr.ino` for the root. */
export function attrValidities(ino: number, attr: Attr, asker: Asker, context: HandlerContext): Validities {
  return tell(ino, attr, asker, context) ? context.validities : NOT_KEPT;
}

/** For a name and its attributes. `attr` is null if the name is absent. */
export function entryValidities(
  { parent, name }: Entry,
  attr: Attr | null,
  asker: Asker,
  context: HandlerContext,
): Validities {
  return listingValidities(parent, 1, asker, context)(name, attr);
}

/** For the names of a part of a listing, which has `entries` entries. */
export function listingValidities(
  parent: Ino,
  entries: number,
  asker: Asker,
  context: HandlerContext,
): (name: Uint8Array, attr: Attr | null) => Validities {
  const { fileSystem, validities, names, inodes, lookups, moved, races } = context;
  const { caller } = asker.ctx;
  let isOwn: boolean | undefined;
  const validityMs = names.validityMs(caller.pid, entries);
  const kept = { entry: validityOf(validityMs), attr: validities.attr };
  return (name, attr) => {
    // The kernel moves the one dentry of a directory, unless this reply only rejects another one.
    const movesDentry =
      attr !== null && isDirectory(attr) && (inodes.inoAt({ parent, name }) ?? attr.ino) === attr.ino;
    const told = attr === null ? null : races.told({ parent, name }, attr, movesDentry);
    inodes.told({ parent, name }, attr);
    // This counts as a use of a turn. A worker that polls an empty queue must not keep it.
    isOwn ??= fileSystem.mayKeepNames(parent);
    if (attr !== null) lookups.told({ parent, name });
    if (attr !== null && !tell(attr.ino, attr, asker, context)) return NOT_KEPT;
    if (told === undefined || moved.hasAlias(parent)) return validities;
    // An absent name is mostly about to be made, here or by another mount.
    if (attr === null && !isOwn) return validities;
    if (!names.offers(caller.pid, parent, isOwn) || !fileSystem.isLeased({ parent, name }, attr)) {
      return validities;
    }
    const validity = names.give(caller.pid, { parent, name }, attr?.ino, validityMs);
    if (told !== null) told.validity = validity;
    return kept;
  };
}

/** Resolves when a GETATTR may be answered. Undefined: at once. See KernelNames.passage. */
export function passageOf(
  ino: Ino,
  ctx: OpContext,
  { names, fileSystem }: HandlerContext,
): Promise<unknown> | undefined {
  return names.passage(ino, ctx.caller.pid, async (given) => {
    try {
      const found = await fileSystem.lookup(ctx, ino, fromBinary(given.name));
      fileSystem.forget(found.ino as Ino, 1);
      return found.ino === given.ino;
    } catch (error) {
      return given.ino === undefined && asFsError(error).code === 'ENOENT';
    }
  });
}

/** Runs a change of the attributes or entries of `inos`. See KernelNames.changing. */
export function changing<T>(
  inos: readonly Ino[],
  { caller }: OpContext,
  { names, fileSystem }: HandlerContext,
  run: () => Promise<T>,
): Promise<T> {
  return names.changing(inos, caller.pid, (ino) => fileSystem.isExclusive(ino as Ino), run);
}
