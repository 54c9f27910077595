import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { rightsOfTree } from '../../../client/files/person/tree-rights.ts';
import { clientRoot, type Tree } from '../../../client/files/tree.ts';
import { X_OK } from '../../../core/access/permission.ts';
import { isInside } from '../../../core/rules/subtree.ts';
import type { LinkState } from '../../../gen/ringfs/v1/admin.ts';
import type { Attr, LinkedName, SharedLink } from '../../../gen/ringfs/v1/namespace.ts';
import { GATEWAY_LOOKUPS_MAX } from '../limits.ts';
import type { LinkRecords, OpenLink } from './link-records.ts';

/**
 * The record of a link, as it is after the last save of its file. `tree` is that of the gateway.
 * Undefined if the link has ended.
 */
export async function openCurrent(
  links: LinkRecords,
  secret: string,
  tree: () => Tree,
  signal: AbortSignal,
): Promise<OpenLink | undefined> {
  let state = await links.open(secret);
  for (let asked = 1; asked < GATEWAY_LOOKUPS_MAX && state?.link !== undefined; asked++) {
    if (await isCurrent(tree(), state.link, signal)) break;
    state = await links.open(secret, { isOutdated: true });
  }
  return state;
}

/** The lookups also make mounts send their pending changes of these names. */
async function isCurrent(
  { meta }: Tree,
  { ino, follows }: SharedLink,
  signal: AbortSignal,
): Promise<boolean> {
  const leadsTo = async (place: LinkedName | undefined, wanted: number | undefined): Promise<boolean> => {
    if (place === undefined) return true;
    const lookup = meta.lookup(place.parent as Ino, place.name, signal);
    return (await lookup.catch(unless('ESTALE', 'ENOENT', 'ENOTDIR')))?.ino === wanted;
  };
  return (await leadsTo(follows?.at, ino)) && (await leadsTo(follows?.left?.name, follows?.left?.taker));
}

/**
 * The inode of a link. Undefined if it was deleted, or if its maker cannot reach it from her root
 * directory. `tree` is hers.
 */
export async function targetOf(
  tree: Tree,
  { link, subtree }: Pick<LinkState, 'link' | 'subtree'>,
  signal: AbortSignal,
): Promise<Attr | undefined> {
  const { meta } = tree;
  const attrOf = (ino: SharedLink['ino']): Promise<Attr | undefined> =>
    meta.getattr(ino as Ino, signal).catch(unless('ESTALE', 'ENOENT'));
  const attr = link && (await attrOf(link.ino));
  if (attr === undefined || attr.nlink === 0) return undefined;
  const rights = rightsOfTree(tree, signal);
  if (subtree === undefined && rights === undefined) return attr;
  /** 0 for a directory that is gone, or that she may not search. */
  const parentOf = async (ino: number): Promise<number> => {
    const directory = await attrOf(ino);
    return directory === undefined || (await rights?.permits(directory, X_OK)) === false
      ? 0
      : directory.parent;
  };
  const root = subtree?.ino ?? clientRoot(meta);
  if ((await parentOf(root)) === 0) return undefined;
  const parents = new Map<number, number>();
  for (;;) {
    const inside = isInside(attr, root, parents);
    if (typeof inside === 'boolean') return inside ? attr : undefined;
    parents.set(inside.unknown, await parentOf(inside.unknown));
  }
}

/** Whether an inode has no name any more. */
export async function isGone({ meta }: Tree, ino: number, signal: AbortSignal): Promise<boolean> {
  const attr = await meta.getattr(ino as Ino, signal).catch(unless('ESTALE', 'ENOENT'));
  return attr === undefined || attr.nlink === 0;
}
