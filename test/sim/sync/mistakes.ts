import type { Files } from '../../../src/files/files.ts';
import type { LocalEntry, LocalFolder, Unsyncable } from '../../../src/ports/local-folder.ts';
import type { MemoryFolder } from '../../support/sync/memory-folder.ts';

const CALM = { crashes: 0, restores: 0, patterns: 0, disks: 0, errors: 0 };
const RACES = { ...CALM, meanwhile: 0.3 };
const ALL = { meanwhile: 0.1 };

/**
 * Changes to the product that the checks must find. Each has the check that finds it, options that
 * make it likely, and the seed at which the search begins.
 */
export const MISTAKES = {
  'forgets-versions': ['lost', RACES, 1],
  'overwrites-local': ['lost', RACES, 1],
  'removes-changed': ['lost', ALL, 8],
  'misses-restores': ['lost', ALL, 2],
  'persists-nothing': ['lost', ALL, 3],
  'sees-no-disks': ['lost', ALL, 3],
  'hides-errors': ['lost', ALL, 5],
  'keeps-ignored-rows': ['lost', ALL, 5],
  'stops-at-errors': ['exception', ALL, 1],
  'follows-links': ['outside', RACES, 3],
  'reads-only-local-patterns': ['ignored', { ...CALM, patterns: 1 }, 5],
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
