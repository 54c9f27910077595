import { getOrInsert } from '../../../base/get-or-insert.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { addSaturating } from '../../../base/saturate.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Usage } from '../../../gen/ringfs/v1/usage.ts';
import { chargedBytes } from '../reservations.ts';
import type { ChangeSet } from '../types.ts';

/** What an inode counts, and for whom. Every sum and every recount uses these functions. */

const SIZE_UNIT_BYTES = 2 ** 25;

export const noUsage = (): Usage => ({
  bytes: 0,
  files: 0,
  directories: 0,
  sizeLow: 0,
  sizeHigh: 0,
  links: 0,
  entries: 0,
});

/** Adds the charge of an inode to `usage`, or takes it away. */
export function charge(usage: Usage, attr: Attr, sign: 1 | -1): void {
  if (isDirectory(attr)) {
    usage.directories += sign;
    usage.entries += sign * attr.size;
    return;
  }
  usage.bytes += sign * chargedBytes(attr);
  usage.files += sign;
  usage.sizeLow += sign * (attr.size % SIZE_UNIT_BYTES);
  usage.sizeHigh += sign * Math.floor(attr.size / SIZE_UNIT_BYTES);
  usage.links += sign * attr.nlink;
}

/**
 * The directory in which an inode counts. 0: none, because it has no name. A file with names in
 * several directories counts in its home, or in the root if its row lists none of them.
 */
export function chargedDirectory(attr: Attr): number {
  if (attr.nlink === 0) return 0;
  if (isDirectory(attr)) return attr.ino;
  const { parent, names } = attr;
  return parent || (names?.home ?? names?.directories.find(({ count }) => count > 0)?.ino ?? ROOT_INO);
}

/** Users and groups share one table. */
export const userId = (uid: number): number => 2 * uid;
export const groupId = (gid: number): number => 2 * gid + 1;

/** `a` + `sign` * `b`. The result may be negative. */
export const plus = (a: Usage, b: Usage, sign: 1 | -1 = 1): Usage => ({
  bytes: addSaturating(a.bytes, sign * b.bytes),
  files: a.files + sign * b.files,
  directories: a.directories + sign * b.directories,
  sizeLow: addSaturating(a.sizeLow, sign * b.sizeLow),
  sizeHigh: addSaturating(a.sizeHigh, sign * b.sizeHigh),
  links: a.links + sign * b.links,
  entries: a.entries + sign * b.entries,
});

export const isZero = (u: Usage): boolean =>
  u.bytes === 0 &&
  u.files === 0 &&
  u.directories === 0 &&
  u.sizeLow === 0 &&
  u.sizeHigh === 0 &&
  u.links === 0 &&
  u.entries === 0;

/** The sum of the sizes of the files, with their holes. */
export const apparentBytes = ({ sizeLow, sizeHigh }: Usage): number => sizeHigh * SIZE_UNIT_BYTES + sizeLow;

/**
 * The files that have got a name in `directory`, and count in another one. They come to count there
 * by a removal, which nothing may refuse. So quotas judge the new name.
 */
export function guestsOf({
  inodes,
  edits,
}: ChangeSet): { readonly attr: Attr; readonly directory: number }[] {
  const files = inodes.filter(({ attr }) => attr.parent === 0 && attr.nlink > 1);
  return files.flatMap(({ attr }) =>
    edits.entries
      .filter(({ parent, after }) => after?.ino === attr.ino && parent !== chargedDirectory(attr))
      .map(({ parent }) => ({ attr, directory: parent })),
  );
}

/** A directory that has left its parent. `to` is 0 if it was removed. */
export interface Move {
  readonly ino: number;
  readonly from: number;
  readonly to: number;
}

/** What changes of inodes mean for usage. */
export class Charges {
  /** For each directory: the change of itself and of its files. */
  readonly directories = new Map<number, Usage>();
  /** By `userId` and `groupId`. */
  readonly owners = new Map<number, Usage>();
  readonly moves: Move[] = [];

  /** Inodes for which `isCounted` is false are left out, but their moves are not. */
  static of({ inodes, before }: ChangeSet, isCounted: (ino: number) => boolean): Charges {
    const charges = new Charges();
    inodes.forEach(({ attr }, i) => {
      const old = before[i];
      if (isCounted(attr.ino)) charges.replace(old, attr);
      if (old === undefined || old.nlink === 0 || !isDirectory(old)) return;
      const to = attr.nlink === 0 ? 0 : attr.parent;
      if (to !== old.parent) charges.moves.push({ ino: old.ino, from: old.parent, to });
    });
    return charges;
  }

  /** Undefined: the inode does not exist before, or after. */
  replace(before: Attr | undefined, after: Attr | undefined): void {
    if (before !== undefined) this.#add(before, -1);
    if (after !== undefined) this.#add(after, 1);
  }

  #add(attr: Attr, sign: 1 | -1): void {
    const directory = chargedDirectory(attr);
    if (directory !== 0) charge(getOrInsert(this.directories, directory, noUsage), attr, sign);
    charge(getOrInsert(this.owners, userId(attr.uid), noUsage), attr, sign);
    charge(getOrInsert(this.owners, groupId(attr.gid), noUsage), attr, sign);
  }
}
