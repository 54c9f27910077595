import type { Ino } from '../../base/ids.ts';
import { S_IFDIR } from '../../base/posix.ts';
import type { Chunk } from '../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../ports/meta-service.ts';
import { pagesOf, type TreeEntry } from './entries.ts';
import { loadLayouts } from './inode-rows.ts';
import type { Omissions } from './restore/omissions.ts';
import { TreeWalker } from './walker.ts';

/** Directories whose first page is read ahead: of one parent, and in all. */
const SIBLINGS_AHEAD_MAX = 4;
const DIRECTORIES_AHEAD_MAX = 16;

export interface SourceEntry extends TreeEntry {
  /** Undefined if it was not read ahead. */
  readonly firstChunk?: Chunk | undefined;
}

/** Adds the first chunks of up to PAGE_ENTRIES files, and brings their extended attributes. */
export async function withContent(
  past: MetaService,
  entries: readonly TreeEntry[],
  signal: AbortSignal | undefined,
): Promise<SourceEntry[]> {
  const attrs = entries.flatMap(({ attr }) => attr ?? []);
  const labelled = attrs.filter(({ hasXattrs }) => hasXattrs);
  const [chunks] = await Promise.all([
    loadLayouts(past, attrs),
    Promise.allSettled(labelled.map(({ ino }) => past.listxattr(ino as Ino, signal))),
  ]);
  const byIno = new Map(chunks.map((chunk) => [chunk.ino, chunk]));
  return entries.map((entry) => ({ ...entry, firstChunk: byIno.get(entry.ino) }));
}

export type SourceTree = TreeWalker<Pick<SourceEntry, 'ino'>, SourceEntry>;

interface SourceOptions {
  readonly signal?: AbortSignal | undefined;
  readonly omissions?: Omissions | undefined;
  /** Hears of each page of a copy, also of one that is read ahead. */
  readonly onPage?: ((entries: readonly SourceEntry[]) => void) | undefined;
}

/** Walks a tree of the past. The survey comes first, and so finds the moved entries. */
export function sourceTree(
  past: MetaService,
  purpose: 'survey' | 'copy',
  { signal, omissions, onPage }: SourceOptions,
): SourceTree {
  return new TreeWalker<Pick<SourceEntry, 'ino'>, SourceEntry>({
    async *list({ ino }) {
      for await (const page of pagesOf({ tree: past, ino }, signal)) {
        if (purpose === 'survey') await omissions?.findMoved(page);
        const entries = purpose === 'survey' ? page : await withContent(past, page, signal);
        onPage?.(entries);
        yield entries;
      }
    },
    enters: ({ ino, type }) => type === S_IFDIR && omissions?.reasonFor(ino) === undefined,
    siblingsAheadMax: SIBLINGS_AHEAD_MAX,
    directoriesAheadMax: DIRECTORIES_AHEAD_MAX,
  });
}
