import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import type { Identity } from '../../../core/access/person.ts';
import { type Inodes, Rights } from '../../../core/access/rights.ts';
import { ACL_ACCESS_NAME } from '../../../core/namespace/posix-acl.ts';
import { admits, type GuardedTree, hiddenFrom, hidesXattr } from '../../vfs/past/admission.ts';
import { attrOnWay, lookupOnWay } from '../resolve.ts';
import type { Tree, TreeMeta } from '../tree.ts';

const isGuarded = <T extends Pick<TreeMeta, 'guardOf'>>(meta: T): meta is T & GuardedTree =>
  meta.guardOf !== undefined;

/** The checks for one call. `meta` must not be checked itself. */
export function rightsOver(
  meta: Pick<TreeMeta, 'getattr' | 'lookup' | 'getxattr' | 'guardOf' | 'besideCommits'>,
  user: Identity,
  signal?: AbortSignal,
): Rights {
  const inodes: Inodes = {
    getattr: (ino) => attrOnWay(meta, ino, signal),
    lookup: (parent, name) => lookupOnWay(meta, parent, name, signal),
    accessList: (ino) => meta.getxattr(ino, ACL_ACCESS_NAME, signal).catch(unless('ENODATA')),
  };
  if (!isGuarded(meta)) return new Rights(inodes, user);
  const ofPast: Pick<Inodes, 'admits' | 'hidesXattr'> = {
    admits: (ino) => admits({ tree: meta, ino }, user, signal),
    async hidesXattr(ino, name) {
      const hidden = await hiddenFrom({ tree: meta, ino }, user, signal);
      return hidden === undefined || hidesXattr(hidden, name);
    },
  };
  return new Rights({ ...inodes, ...ofPast }, user);
}

/** For a front end that wants to refuse before it begins. Undefined: the tree is that of root. */
export const rightsOfTree = ({ person }: Pick<Tree, 'person'>, signal?: AbortSignal): Rights | undefined =>
  person && rightsOver(person.meta, person.user, signal);

/** access(2). Throws EACCES. */
export async function requireAccess(
  tree: Pick<Tree, 'person'>,
  ino: number,
  wanted: number,
  signal?: AbortSignal,
): Promise<void> {
  await rightsOfTree(tree, signal)?.access(ino as Ino, wanted);
}
