import { EMPTY_BYTES } from '../base/bytes.ts';
import { FsError } from '../base/errno.ts';
import { PAGE_ENTRIES, pairedEntries, type TreeEntry } from '../client/tree/entries.ts';
import { loadLayouts } from '../client/tree/inode-rows.ts';
import type { Attr } from '../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../ports/meta-service.ts';

/** What one name leads to on each side. */
export interface Pair {
  readonly name: Uint8Array;
  readonly wanted: Attr | undefined;
  readonly found: Attr | undefined;
}

export interface Trees {
  readonly source: MetaService;
  readonly target: MetaService;
  readonly signal: AbortSignal | undefined;
}

function attrOf(entry: TreeEntry | undefined): Attr | undefined {
  if (entry === undefined || entry.attr?.ino === entry.ino) return entry?.attr;
  throw new FsError('EAGAIN', `a purge has taken inode ${entry.ino} out of the snapshot`);
}

/**
 * The entries of the directory `ino` on both sides. `after` is the last name of the page before.
 */
export async function* pairedPages(
  { source, target, signal }: Trees,
  ino: number,
): AsyncGenerator<{ readonly after: Uint8Array; readonly pairs: readonly Pair[] }, void> {
  let page: { after: Uint8Array; pairs: Pair[] } = { after: EMPTY_BYTES, pairs: [] };
  for await (const [a, b] of pairedEntries({ tree: source, ino }, { tree: target, ino }, signal)) {
    const { name } = (a ?? b)!;
    if (page.pairs.push({ name, wanted: attrOf(a), found: attrOf(b) }) < PAGE_ENTRIES) continue;
    yield page;
    page = { after: name, pairs: [] };
  }
  if (page.pairs.length > 0) yield page;
}

/** `loadLayouts` on both sides. */
export function loadPairs({ source, target }: Trees, pairs: readonly Omit<Pair, 'name'>[]): Promise<unknown> {
  const side = (name: 'wanted' | 'found'): Attr[] => pairs.flatMap((pair) => pair[name] ?? []);
  return Promise.all([loadLayouts(source, side('wanted')), loadLayouts(target, side('found'))]);
}
