import { unless } from '../../../base/errno.ts';
import { ACCESS_LIST } from '../../../client/files/access-list.ts';
import type { SourceEntry } from '../../../client/files/copy-tree.ts';
import { type FileInfo, textOf } from '../../../client/files/file-info.ts';
import type { FilePath, Files } from '../../../client/files/files.ts';
import { DIRECTORIES_AHEAD } from '../../../client/files/limits.ts';
import { rootedPath } from '../../../client/files/tree-path.ts';
import type { WalkOptions } from '../../../client/files/walk-tree.ts';
import { chunksOf } from '../../../client/tree/inode-rows.ts';
import type { Extent } from '../../../gen/ringfs/v1/namespace.ts';
import type { TreeClient } from '../../../library/tree-client.ts';
import type { Instant } from '../../../ports/clock.ts';
import { atPath, type Errand, errandsOf, joinPath, linkInTheWay } from './paths.ts';

/** The cluster as an end of a copy. */

export interface TreeFile extends SourceEntry, FileInfo {}

/** Of nanoseconds since 1970. */
export const instantOf = (ns: bigint): Instant => {
  const sec = ns / 1_000_000_000n - (ns < 0n && ns % 1_000_000_000n !== 0n ? 1n : 0n);
  return { sec: Number(sec), nsec: Number(ns - sec * 1_000_000_000n) };
};

/** The root and everything below it. If the root is a symbolic link, this is its target. */
export async function* treeFiles(
  files: Files,
  root: string,
  skipping: Pick<WalkOptions, 'onGap' | 'onDenied'> = {},
): AsyncGenerator<TreeFile, void> {
  const info = await files.stat(root);
  yield { path: new Uint8Array(0), ...info };
  if (info.type !== 'directory') return;
  const { length } = rootedPath(root);
  for await (const file of files.walk(root, { directoriesAhead: DIRECTORIES_AHEAD, ...skipping })) {
    yield { ...file, path: file.path.subarray(length) };
  }
}

export async function extentsOf(client: TreeClient, { ino, size }: FileInfo): Promise<readonly Extent[]> {
  const extents: Extent[] = [];
  for await (const chunk of chunksOf(client.tree, { ino, size, allocatedBytes: size })) {
    extents.push(...chunk.extents);
  }
  return extents;
}

/** Undefined if nothing has this path. */
export async function infoOrNothing(
  files: Files,
  target: FilePath,
  followLinks: boolean,
): Promise<FileInfo | undefined> {
  return await files.stat(target, { followLinks }).catch(unless('ENOENT'));
}

/** `errandsOf` for the arguments of a command whose last one is a target in the tree. */
export async function errandsInTree(
  files: Files,
  paths: readonly string[],
  nameOf?: (source: string) => string,
): Promise<readonly Errand[]> {
  const target = paths.at(-1)!;
  const found = await atPath(target, infoOrNothing(files, target, true));
  return errandsOf(paths.slice(0, -1), target, found?.type === 'directory', nameOf);
}

/**
 * Makes a directory of a copy, or accepts one that exists. Only `root` may be a link to one. Until
 * the copy is complete, the directory is no more open than its source. Returns whether it is new.
 */
export async function makeTargetDirectory(
  files: Files,
  root: string,
  { path: below, mode }: { readonly path: Uint8Array; readonly mode: number },
): Promise<boolean> {
  const target = joinPath(root, below);
  const old = await infoOrNothing(files, target, below.length === 0);
  if (old?.type === 'symlink') throw linkInTheWay(target);
  await files.mkdir(target, { mayExist: true, mode: 0o700 });
  const excess = (old?.mode ?? 0) & ~mode & 0o077;
  if (old !== undefined && excess !== 0) await files.setAttributes(target, { mode: old.mode & ~excess });
  return old === undefined;
}

/** The list comes first. Without it, its mask in the mode would become the rights of the group. */
export async function setRights(
  files: Files,
  target: FilePath,
  list: Uint8Array | undefined,
  attributes: { readonly mode: number; readonly mtime?: Instant },
): Promise<void> {
  if (list !== undefined) await files.xattrs.set(target, ACCESS_LIST, list);
  await files.setAttributes(target, attributes);
}

/**
 * What a file of a copy is about to replace. A link below `root` is removed, because a write would
 * replace the file that it leads to.
 */
export async function prepareTargetFile(
  files: Files,
  root: string,
  below: Uint8Array,
): Promise<FileInfo | undefined> {
  const target = joinPath(root, below);
  const old = await infoOrNothing(files, target, below.length === 0);
  if (old?.type !== 'symlink') return old;
  await files.remove(target);
  return undefined;
}

/** Makes a symbolic link, or lets the one that exists lead to `content`. */
export async function replaceLink(files: Files, content: FilePath, target: FilePath): Promise<void> {
  const wanted = typeof content === 'string' ? content : textOf(content);
  const old = await infoOrNothing(files, target, false);
  if (old?.type === 'symlink' && old.target === wanted) return;
  if (old !== undefined) await files.remove(target);
  await files.symlink(content, target);
}
