import type { Ino } from '../../../src/base/ids.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Entry, OpContext } from '../../../src/ports/file-system.ts';
import { NAME_VALIDITY_MS } from '../limits.ts';
import { type Validities, validityOf } from '../protocol/attributes.ts';
import type { HandlerContext } from './handler.ts';

/** How long the kernel may keep a reply. It must be sent in this turn of the event loop. */

export const NOT_KEPT: Validities = { entry: validityOf(0), attr: validityOf(0) };
const NAME_VALIDITY = validityOf(NAME_VALIDITY_MS);

/** For attributes to which no name has led. */
export function attrValidities(ino: number, { names, validities }: HandlerContext): Validities {
  return names.keepsAttributes(ino) ? validities : NOT_KEPT;
}

/** For a name and its attributes. `attr` is null if the name is absent. */
export function entryValidities(
  entry: Entry,
  attr: Attr | null,
  { caller }: OpContext,
  context: HandlerContext,
): Validities {
  const { fileSystem, validities, names } = context;
  if (attr !== null && !names.keepsAttributes(attr.ino)) return NOT_KEPT;
  const isOwn = fileSystem.mayKeepNames(entry.parent);
  // An absent name is mostly about to be made, here or by another mount.
  if (attr === null && !isOwn) return validities;
  if (!names.offers(caller.pid, entry.parent, isOwn) || !fileSystem.isLeased(entry, attr)) return validities;
  names.give(caller.pid, entry.parent, attr?.ino);
  return { attr: validities.attr, entry: NAME_VALIDITY };
}

/** Runs a change of the attributes or entries of `inos`. See KernelNames.changing. */
export function changing<T>(
  inos: readonly Ino[],
  { caller }: OpContext,
  { names, fileSystem }: HandlerContext,
  run: () => Promise<T>,
): Promise<T> {
  return names.changing(inos, caller.pid, (directory) => fileSystem.mayKeepNames(directory as Ino), run);
}
