import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, isSymlink } from '../../../base/posix.ts';
import { permits, R_OK, X_OK } from '../../../core/access/permission.ts';
import type { Identity } from '../../../core/access/person.ts';
import type { Rights } from '../../../core/access/rights.ts';
import type { DirEntry } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { CachedTree, StaleTree } from '../../../ports/meta-service.ts';
import { attrOnWay } from '../resolve.ts';
import type { TreeMeta } from '../tree.ts';
import { rightsOver } from './tree-rights.ts';
import { visibleChanges } from './visible-changes.ts';

type Reads = 'lookup' | 'readdir' | 'getChunks' | 'getxattr' | 'getxattrs' | 'listxattr';

/** The reads of `meta` that `user` may make. */
export function checkedMeta(meta: TreeMeta, user: Identity): TreeMeta {
  const { root, isPast, settings } = meta;
  const readChanges = meta.readChanges?.bind(meta);
  // It has no `usage`, because a sum counts what she cannot see. Callers walk instead.
  // Each request of a person builds it, and V8 is slow with properties that follow a spread.
  const checked: TreeMeta = {
    getattr: (ino, signal) => meta.getattr(ino, signal),
    nextChunk: (ino, first, signal) => meta.nextChunk(ino, first, signal),
    besideCommits: meta.besideCommits && checkedCache(meta.besideCommits, user),
    stale() {
      const stale = meta.stale();
      return stale && checkedStale(stale, user);
    },
    get stamp() {
      return meta.stamp;
    },
    now: () => meta.now(),
    onChange: (listener) => meta.onChange(listener),
    watches: (ino, version) => meta.watches(ino, version),
    ...(root !== undefined && { root }),
    ...(isPast !== undefined && { isPast }),
    ...(settings !== undefined && { settings }),
    ...(readChanges !== undefined && {
      readChanges: (request, signal) =>
        visibleChanges(meta, rightsOver(meta, user, signal), request, readChanges, signal),
    }),
    ...reads(meta, (signal) => rightsOver(meta, user, signal)),
  };
  if (isPast !== true) return checked;
  return { ...checked, ...withoutClosedTargets(checked, (signal) => rightsOver(meta, user, signal)) };
}

/** The target of a link is its content, and comes with its attributes. A closed one is empty. */
function withoutClosedTargets(
  meta: TreeMeta,
  rightsOf: (signal?: AbortSignal) => Rights,
): Pick<TreeMeta, 'getattr' | 'lookup' | 'readdir'> {
  const shown = async (attr: Attr, signal?: AbortSignal): Promise<Attr> =>
    !isSymlink(attr) || (await rightsOf(signal).permits(attr, R_OK))
      ? attr
      : { ...attr, symlinkTarget: EMPTY_BYTES };
  return {
    getattr: async (ino, signal) => await shown(await meta.getattr(ino, signal), signal),
    async lookup(parent, name, signal) {
      const attr = await meta.lookup(parent, name, signal);
      return attr && (await shown(attr, signal));
    },
    async readdir(ino, after, limit, withAttrs, signal) {
      const page = await meta.readdir(ino, after, limit, withAttrs, signal);
      const entries: DirEntry[] = [];
      for (const entry of page.entries) {
        entries.push({ ...entry, attr: entry.attr && (await shown(entry.attr, signal)) });
      }
      return { ...page, entries };
    },
  };
}

function reads(meta: TreeMeta, rightsOf: (signal?: AbortSignal) => Rights): Pick<TreeMeta, Reads> {
  const require = async (attr: Attr, wanted: number, signal?: AbortSignal): Promise<void> => {
    if (!(await rightsOf(signal).permits(attr, wanted))) throw new FsError('EACCES');
  };
  return {
    async lookup(parent, name, signal) {
      const directory = await attrOnWay(meta, parent, signal);
      if (isDirectory(directory)) await require(directory, X_OK, signal);
      return await meta.lookup(parent, name, signal);
    },
    async readdir(ino, after, limit, withAttrs, signal) {
      const page = await meta.readdir(ino, after, limit, withAttrs, signal);
      await require(page.attr, R_OK, signal);
      // An entry has an inode number, which leads on without a lookup.
      if (page.entries.length > 0) await require(page.attr, X_OK, signal);
      return page;
    },
    async getChunks(ino, first, count, signal) {
      const layout = await meta.getChunks(ino, first, count, signal);
      await require(layout.attr, R_OK, signal);
      return layout;
    },
    async getxattr(ino, name, signal) {
      await rightsOf(signal).getxattr(ino, name);
      return await meta.getxattr(ino, name, signal);
    },
    async getxattrs(inos, name, signal) {
      const rights = rightsOf(signal);
      const ifReadable = (value: Uint8Array, ino: Ino): Promise<Uint8Array | undefined> =>
        rights.getxattr(ino, name).then(() => value, unless('EACCES', 'ENODATA', 'ESTALE'));
      const values = await meta.getxattrs(inos, name, signal);
      return await Promise.all(
        values.map(async (value, i) =>
          value.length === 0 ? value : ((await ifReadable(value, inos[i]!)) ?? EMPTY_BYTES),
        ),
      );
    },
    listxattr: async (ino, signal) =>
      await rightsOf(signal).listxattr(ino, await meta.listxattr(ino, signal)),
  };
}

/** What is refused counts as unknown, and so does what needs an access list. */
const allows = (user: Identity, attr: Attr | undefined, wanted: number): boolean =>
  attr !== undefined &&
  (!attr.hasAccessAcl || attr.uid === user.uid) &&
  permits(user, attr, undefined, wanted);

function checkedCache(cache: CachedTree, user: Identity): CachedTree {
  return {
    attr: (ino) => cache.attr(ino),
    lookup: (parent, name) =>
      allows(user, cache.attr(parent), X_OK) ? cache.lookup(parent, name) : undefined,
  };
}

function checkedStale(stale: StaleTree, user: Identity): StaleTree {
  return {
    ...checkedCache(stale, user),
    layout(ino, first, count) {
      const layout = stale.layout(ino, first, count);
      return allows(user, layout?.attr, R_OK) ? layout : undefined;
    },
  };
}
