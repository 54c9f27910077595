/** The names and modes of the inodes that a conflict makes. */

import { EMPTY_BYTES } from '../../base/bytes.ts';
import { ROOT_INO } from '../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import { S_IFREG } from '../../base/posix.ts';
import type { Attr, ClientRights, MakeNode, Owner } from '../../gen/ringfs/v1/namespace.ts';
import { usersOf } from '../rules/permissions/key-rights.ts';

const encoder = new TextEncoder();

interface Page {
  readonly entries: readonly { readonly ino: number; readonly name: Uint8Array }[];
  readonly end: boolean;
}

export const unknownName = (ino: number): Uint8Array => encoder.encode(`inode ${ino}`);

/** Searches a directory for a name of `ino`. `read` gives undefined if the directory is gone. */
export async function listedName(
  ino: number,
  read: (after: Uint8Array, limit: number) => Promise<Page | undefined>,
): Promise<Uint8Array> {
  for (let after = EMPTY_BYTES; ; ) {
    const page = await read(after, READDIR_ENTRIES_MAX);
    const entry = page?.entries.find((each) => each.ino === ino);
    if (entry !== undefined) return entry.name;
    if (page === undefined || page.end) return unknownName(ino);
    after = page.entries.at(-1)?.name ?? after;
  }
}

/** With an access list, the bits of the group are its mask, and may allow more than the list. */
export const copyModeOf = ({ mode, hasAccessAcl }: Attr): number =>
  S_IFREG | (mode & (hasAccessAcl ? 0o700 : 0o777));

export function newNode(
  { parent, name }: Pick<MakeNode, 'parent' | 'name'>,
  mode: number,
  { uid, gid }: Owner,
): MakeNode {
  return { parent, name, mode, uid, gid, rdev: 0, umask: 0, symlinkTarget: EMPTY_BYTES };
}

/** The node with an owner and a group that a client may give. Another group gains no right. */
export function nodeOfClient(node: MakeNode, rights: ClientRights | undefined): MakeNode {
  const users = rights && usersOf(rights);
  if (users === undefined) return { ...node, ...rights?.squash };
  const { identity, has } = users;
  const uid = has(node.uid) ? node.uid : identity.uid;
  if (identity.isInGroup(node.gid)) return { ...node, uid };
  const mode = node.mode & ~(0o070 & ~(node.mode << 3));
  return { ...node, uid, gid: identity.gid, mode };
}

/**
 * The directories for a conflict copy that a squashed key may not make beside its original, best
 * first: the home of a person, and the root of the key.
 */
export async function refugesOf(
  { home = '', subtree }: ClientRights,
  lookup: (parent: number, name: Uint8Array) => Promise<number | undefined>,
): Promise<number[]> {
  if (subtree !== undefined) return [subtree.ino];
  let ino: number | undefined = ROOT_INO;
  for (const name of home.split('/').filter(Boolean)) ino &&= await lookup(ino, encoder.encode(name));
  return [...new Set([ino ?? ROOT_INO, ROOT_INO])];
}

/** Away from its directory, which may have been private, only the owner may use a copy. */
export const PRIVATE_COPY_MODE: number = S_IFREG | 0o600;
