import { toBinary, totalLength } from '../../../base/bytes.ts';
import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { textOf } from '../../../client/files/file-info.ts';
import { ACL_ACCESS_NAME } from '../../../core/namespace/posix-acl.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Entry } from '../../../ports/file-system.ts';
import type { Work } from '../parts.ts';
import { DAV_SAVE_SECONDS_MAX, DAV_VACATED_BYTES_MAX } from './limits.ts';
import { decodeProperties, PROPERTIES, updateProperties } from './properties/dead.ts';

interface Xattr {
  readonly name: Uint8Array;
  readonly value: Uint8Array;
}

/** What a file keeps when it is saved, although the new content has a new inode. */
export interface Traits {
  readonly uid: number;
  readonly gid: number;
  /** Without the set-id bits, which a write clears too. */
  readonly mode: number;
  readonly xattrs: readonly Xattr[];
}

/** The attributes of S3 describe the old content, for example by its checksum. */
const isOfUser = (name: string): boolean => name.startsWith('user.') && !name.startsWith('user.s3.');

/** The `user.` attributes of an inode, with its dead properties. */
export async function userXattrs({ tree: { meta }, ctx }: Work, attr: Attr): Promise<Xattr[]> {
  const names = attr.hasXattrs ? await meta.listxattr(attr.ino as Ino, ctx.signal) : [];
  const xattrs: Xattr[] = [];
  for (const name of names.filter((one) => isOfUser(textOf(one)))) {
    const value = await meta.getxattr(attr.ino as Ino, name, ctx.signal).catch(unless('ENODATA'));
    if (value !== undefined) xattrs.push({ name, value });
  }
  return xattrs;
}

export async function setXattrs({ tree, ctx }: Work, ino: number, xattrs: readonly Xattr[]): Promise<void> {
  for (const { name, value } of xattrs) await tree.files.setxattr(ctx, ino as Ino, name, value, { flags: 0 });
}

/** Throws ESTALE. */
export async function traitsOf(work: Work, attr: Attr): Promise<Traits> {
  const { uid, gid, mode, ino } = attr;
  const xattrs = await userXattrs(work, attr);
  if (attr.hasAccessAcl) {
    const value = await work.tree.meta.getxattr(ino as Ino, ACL_ACCESS_NAME, work.ctx.signal);
    xattrs.push({ name: ACL_ACCESS_NAME, value });
  }
  return { uid, gid, mode: mode & 0o777, xattrs };
}

/** Gives a new file the traits of an old one. The dead properties that it has already stay. */
export async function giveTraits(work: Work, ino: Ino, { uid, gid, mode, xattrs }: Traits): Promise<void> {
  const { files, meta } = work.tree;
  const attr = await meta.getattr(ino, work.ctx.signal);
  // The default list of its directory may let in more users than the old file did.
  if (attr.hasAccessAcl) await files.removexattr(work.ctx, ino, ACL_ACCESS_NAME);
  if (attr.uid !== uid || attr.gid !== gid) await files.setattr(work.ctx, ino, { uid, gid });
  if ((attr.mode & 0o7777) !== mode) await files.setattr(work.ctx, ino, { mode });
  const properties = xattrs.find(({ name }) => textOf(name) === PROPERTIES);
  const others = xattrs.filter((xattr) => xattr !== properties);
  await setXattrs(work, ino, others);
  if (properties === undefined) return;
  await updateProperties(work, ino, (own) => [...decodeProperties(properties.value), ...own]);
}

interface Vacated {
  readonly traits: Traits;
  readonly atMs: number;
}

/** The memory of an entry, apart from its extended attributes. */
const ENTRY_BYTES = 1024;

/**
 * The traits of files that have just lost their names. Office saves in steps: it writes a temporary
 * file, moves the document away or deletes it, and then gives the temporary file its name.
 */
export class VacatedNames {
  readonly #clock: Clock;
  readonly #names = new LruMap<string, Vacated>(
    DAV_VACATED_BYTES_MAX,
    ({ traits }) => ENTRY_BYTES + totalLength(traits.xattrs.flatMap(({ name, value }) => [name, value])),
  );

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  note(login: string, entry: Entry, traits: Traits): void {
    this.#names.set(nameKey(login, entry), { traits, atMs: this.#clock.nowMs() });
  }

  /** The traits of the file that this person has just taken the name from. */
  recall(login: string, entry: Entry): Traits | undefined {
    const found = this.#names.peek(nameKey(login, entry));
    const isRecent = found !== undefined && this.#clock.nowMs() - found.atMs <= DAV_SAVE_SECONDS_MAX * 1000;
    return isRecent ? found.traits : undefined;
  }
}

const nameKey = (login: string, { parent, name }: Entry): string => `${login}/${parent}/${toBinary(name)}`;
