import { EMPTY_BYTES, toHex } from '../../../src/base/bytes.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { fileType, isDirectory } from '../../../src/base/posix.ts';
import { dentryRange, inodeKey, nameOfKey, xattrKey } from '../../../src/core/namespace/keys.ts';
import { ATTR, DENTRY, XATTR } from '../../../src/core/namespace/rows.ts';
import type { MemoryKvStore } from '../../support/namespace/memory-kv-store.ts';
import { text } from '../../support/namespace/namespace-ops.ts';

export interface Entry {
  readonly ino: number;
  readonly type: number;
  readonly content: string;
  readonly attributes: string;
}

/** A tree by path. The path of its top is empty. */
export type Picture = ReadonlyMap<string, Entry>;

export const isWithin = (path: string, top: string): boolean => path === top || path.startsWith(`${top}/`);

/** The live rows. It leaves out what changes with the names, such as the time of a directory. */
export function pictureOf(store: MemoryKvStore): Picture {
  const picture = new Map<string, Entry>();
  const visit = (path: string, ino: number): void => {
    const attr = ATTR.decode(store.getSync(inodeKey(ino))!);
    const rows = store.scanSync({ gte: xattrKey(ino, EMPTY_BYTES), lt: xattrKey(ino + 1, EMPTY_BYTES) });
    const xattrs = [...rows].map(([key, value]) => `${toHex(key)}=${toHex(XATTR.decode(value).value)}`);
    const content = isDirectory(attr) ? '' : `${attr.dataVersion} ${attr.size}`;
    const attributes = [attr.mode, attr.uid, isDirectory(attr) ? 0 : attr.mtimeSec, ...xattrs].join();
    picture.set(path, { ino, type: fileType(attr), content, attributes });
    if (!isDirectory(attr)) return;
    for (const [key, value] of store.scanSync(dentryRange(ino, EMPTY_BYTES))) {
      visit(`${path}/${text(nameOfKey(key))}`, DENTRY.decode(value).ino);
    }
  };
  visit('', ROOT_INO);
  return picture;
}

/** What is at and below `path`, which begins at `root`. Nothing while that is outside `fence`. */
export function partOf(picture: Picture, watched: { root: number; fence: number; path: string }): Picture {
  const pathOf = (wanted: number): string | undefined =>
    [...picture].find(([, { ino }]) => ino === wanted)?.[0];
  const [root, fence] = [pathOf(watched.root), pathOf(watched.fence)];
  if (root === undefined || fence === undefined || !isWithin(root, fence)) return new Map();
  const top = root + watched.path;
  return new Map(
    [...picture].filter(([path]) => isWithin(path, top)).map(([p, e]) => [p.slice(top.length), e]),
  );
}
