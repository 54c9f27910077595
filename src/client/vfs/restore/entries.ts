import { compareBytes, EMPTY_BYTES } from '../../../base/bytes.ts';
import { asFsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import { completeEntries } from '../listing.ts';

/** Listings of the past and of the present, for restores and comparisons. */

export interface TreeEntry {
  readonly name: Uint8Array;
  readonly ino: number;
  /** The S_IFMT bits of its mode. */
  readonly type: number;
  /** Undefined for a gap: history has not kept this version of the file. */
  readonly attr: Attr | undefined;
}

export type ListedTree = Pick<MetaService, 'getattr' | 'lookup' | 'readdir' | 'isPast'>;

export interface Directory {
  readonly tree: ListedTree;
  readonly ino: number;
}

export async function pageOf(
  { tree, ino }: Directory,
  after: Uint8Array,
  limit: number,
  signal: AbortSignal | undefined,
): Promise<{ readonly entries: readonly TreeEntry[]; readonly end: boolean }> {
  const { entries, end } = await tree
    .readdir(ino as Ino, after, limit, true, signal)
    .catch((error: unknown) => {
      // A directory of the present was empty when it was removed.
      if (tree.isPast === true || asFsError(error).code !== 'ESTALE') throw error;
      return { entries: [], end: true };
    });
  const found = await completeEntries(tree, ino as Ino, entries, signal);
  return found.length > 0 || end
    ? { entries: found, end }
    : await pageOf({ tree, ino }, entries.at(-1)!.name, limit, signal);
}

/** In the order of their names. */
export async function* entriesOf(
  directory: Directory,
  signal?: AbortSignal,
): AsyncGenerator<TreeEntry, void> {
  for (let after = EMPTY_BYTES, end = false; !end; ) {
    const page = await pageOf(directory, after, READDIR_ENTRIES_MAX, signal);
    yield* page.entries;
    after = page.entries.at(-1)?.name ?? after;
    end = page.end;
  }
}

/** The entries of two directories, paired by their names. */
export async function* pairedEntries(
  first: Directory,
  second: Directory,
  signal?: AbortSignal,
): AsyncGenerator<readonly [TreeEntry | undefined, TreeEntry | undefined], void> {
  const [firsts, seconds] = [entriesOf(first, signal), entriesOf(second, signal)];
  const next = async (entries: typeof firsts): Promise<TreeEntry | undefined> =>
    (await entries.next()).value ?? undefined;
  let [a, b] = await Promise.all([next(firsts), next(seconds)]);
  while (a !== undefined || b !== undefined) {
    const order = a === undefined ? 1 : b === undefined ? -1 : compareBytes(a.name, b.name);
    yield [order <= 0 ? a : undefined, order >= 0 ? b : undefined];
    if (order <= 0) a = await next(firsts);
    if (order >= 0) b = await next(seconds);
  }
}
