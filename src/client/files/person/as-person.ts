import type { Identity } from '../../../core/access/person.ts';
import type { Tree } from '../tree.ts';
import { checkedFiles } from './checked-files.ts';
import { checkedMeta } from './checked-meta.ts';

/**
 * The tree as `user` may use it. Each call makes the checks of Linux, and new inodes belong to her.
 * A refusal is EACCES or EPERM. The result keeps no attributes, so it sees each chmod at once.
 *
 * As on an NFS server, an inode number stands for the way that has led to it. So take numbers only
 * from lookups and listings of this tree. The directories above its root are not checked.
 */
export function asPerson<T extends Tree>(tree: T, user: Identity): Omit<T, keyof Tree> & Tree {
  const plain = unchecked(tree);
  if (user.uid === 0) return plain;
  const { meta, files } = plain;
  return {
    ...tree,
    meta: checkedMeta(meta, user),
    files: checkedFiles({ meta, files }, user),
    person: { user, meta, files },
  };
}

/** The same tree without the checks, for the folders and records that a front end owns. */
export function unchecked<T extends Tree>(tree: T): Omit<T, keyof Tree> & Tree {
  const { person } = tree;
  return person === undefined ? tree : { ...tree, meta: person.meta, files: person.files, person: undefined };
}
