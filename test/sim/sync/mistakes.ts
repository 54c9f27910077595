import type { Files } from '../../../src/client/files/files.ts';
import { ChangesUpTo } from '../../../src/gen/ringfs/v1/journal.ts';
import type { LocalEntry, LocalFolder, Unsyncable } from '../../../src/ports/local-folder.ts';
import { type Bookmark, digestOf } from '../../../src/sync/bookmark.ts';
import { parentOf, type SyncedTree } from '../../../src/sync/entries.ts';
import type { MemoryFolder } from '../../support/sync/memory-folder.ts';

const CALM = {
  machines: 2,
  events: 20,
  meanwhile: 0.15,
  crashes: 0,
  links: 0,
  restores: 0,
  patterns: 0,
  disks: 0,
  errors: 0,
  journal: 0,
  expiries: 0,
  bookmarks: 0,
};

/**
 * Changes to the product that the checks must find. Each has the check that finds it, and options
 * that make it likely.
 */
export const MISTAKES = {
  'forgets-versions': ['lost', CALM],
  'overwrites-local': ['lost', CALM],
  'removes-changed': ['lost', CALM],
  'misses-restores': ['lost', { ...CALM, restores: 0.3 }],
  'persists-nothing': ['lost', { ...CALM, crashes: 0.8 }],
  'sees-no-disks': ['lost', { ...CALM, disks: 0.3 }],
  'hides-errors': ['deleted', { ...CALM, errors: 0.6 }],
  'keeps-ignored-rows': ['lost', { ...CALM, patterns: 0.5 }],
  'stops-at-errors': ['exception', { ...CALM, errors: 0.6 }],
  'follows-links': ['outside', { ...CALM, links: 0.3 }],
  'reads-only-local-patterns': ['ignored', { ...CALM, patterns: 1 }],
  'misses-writes': ['equal', { ...CALM, journal: 1 }],
  'skips-expired-changes': ['equal', { ...CALM, journal: 1, expiries: 0.4 }],
  'waits-for-moments': ['equal', { ...CALM, journal: 1 }],
  'trusts-the-index': ['equal', { ...CALM, journal: 1, bookmarks: 1, patterns: 0.5 }],
  'resumes-after-expiry': ['equal', { ...CALM, journal: 1, bookmarks: 1, expiries: 0.4 }],
} as const;

export type Mistake = keyof typeof MISTAKES;

/** The sync works on the trees that `below` returns. So those get the mistake. */
export function carelessFiles(files: Files, mistake: Mistake | undefined): Files {
  const below = files.below.bind(files);
  const careless = (tree: Files, root: string): Files => {
    const [write, inner] = [tree.write.bind(tree), tree.below.bind(tree)];
    tree.below = async (path, options) => careless(await inner(path, options), root);
    if (mistake === 'forgets-versions') {
      tree.write = (path, content, options) => write(path, content, { ...options, ifVersion: undefined });
    }
    if (mistake === 'follows-links') {
      tree.write = (path, content, options) => files.write(`${root}/${String(path)}`, content, options);
    }
    if (mistake === 'reads-only-local-patterns') tree.exists = async () => false;
    return tree;
  };
  if (mistake !== undefined) files.below = async (path) => careless(await below(path), String(path));
  return files;
}

export function carelessChanges({ changes }: Files, mistake: Mistake | undefined): void {
  const page = changes.page.bind(changes);
  changes.page = async (path, options) => {
    const upTo = mistake === 'waits-for-moments' ? ChangesUpTo.UNSPECIFIED : options.upTo;
    const found = await page(path, { ...options, upTo }).catch((thrown: unknown) => {
      if (mistake !== 'skips-expired-changes' && mistake !== 'resumes-after-expiry') throw thrown;
      return page(path, { ...options, since: '' });
    });
    return {
      ...found,
      changes: found.changes.filter(({ type }) => type !== 'modify' || mistake !== 'misses-writes'),
    };
  };
}

/** With the mistake, the rows of each directory pass for its listing. */
export function carelessBookmark(
  bookmark: Bookmark,
  index: SyncedTree,
  mistake: Mistake | undefined,
): Bookmark {
  if (mistake !== 'trusts-the-index') return bookmark;
  const rowsIn = (directory: string) =>
    [...index]
      .filter(([path]) => parentOf(path) === directory)
      .map(([path, row]) => [path.slice(path.lastIndexOf('/') + 1), { ...row, ...row.remote }] as const);
  return { ...bookmark, listings: bookmark.listings.map(([at]) => [at, digestOf(new Map(rowsIn(at)))]) };
}

const withoutDisk = <E extends LocalEntry | Unsyncable>(entry: E): E => ({ ...entry, disk: undefined });

export function carelessFolder(folder: MemoryFolder, mistake: Mistake | undefined): Partial<LocalFolder> {
  const stampOf = (path: string): string => folder.entry(path)?.stamp ?? '';
  switch (mistake) {
    case 'overwrites-local':
      return {
        place: (file, path) =>
          folder.place(file, path, folder.nodes.has(path) ? { stamp: stampOf(path) } : undefined),
      };
    case 'removes-changed':
      return { remove: (path) => folder.remove(path, stampOf(path)) };
    case 'persists-nothing':
      return { persist: async () => undefined };
    case 'sees-no-disks':
      return {
        list: async (path) =>
          new Map([...(await folder.list(path))].map(([name, entry]) => [name, withoutDisk(entry)])),
        place: async (...args) => withoutDisk(await folder.place(...args)),
        symlink: async (...args) => withoutDisk(await folder.symlink(...args)),
        makeDirectory: async (...args) => withoutDisk(await folder.makeDirectory(...args)),
      };
    case 'hides-errors':
      return { list: (path) => folder.list(path).catch(() => new Map()) };
    case 'stops-at-errors':
      return {
        list: (path) => (folder.broken.has(path) ? Promise.reject(new Error('it fails')) : folder.list(path)),
      };
    default:
      return {};
  }
}
