import { compareBytes } from '../../base/bytes.ts';
import { asFsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../ports/meta-service.ts';
import { completeEntries, listParts } from '../vfs/listing.ts';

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

/** With its inline content, a page has at most 16 MiB. */
export const PAGE_ENTRIES = 256;

/** In the order of the names. Throws ENODATA in a past that is gone. */
export async function* pagesOf(
  { tree, ino }: Directory,
  signal: AbortSignal | undefined,
  limit: number = PAGE_ENTRIES,
): AsyncGenerator<readonly TreeEntry[], void> {
  try {
    for await (const part of listParts(tree, ino as Ino, true, { limit, withNewNames: true, signal })) {
      yield await completeEntries(tree, ino as Ino, part, signal);
    }
  } catch (error) {
    // A directory of the present was empty when it was removed.
    if (asFsError(error).code !== 'ESTALE') throw error;
  }
}

export async function* entriesOf(
  directory: Directory,
  signal?: AbortSignal,
): AsyncGenerator<TreeEntry, void> {
  for await (const page of pagesOf(directory, signal, READDIR_ENTRIES_MAX)) yield* page;
}

type Pairs<T> = AsyncGenerator<readonly [T | undefined, T | undefined], void>;

/** Merges two sorted sequences. Equal items form a pair, and each other item comes alone. */
export async function* paired<T>(
  firsts: AsyncIterator<T, void>,
  seconds: AsyncIterator<T, void>,
  compare: (first: T, second: T) => number,
): Pairs<T> {
  const next = async (items: typeof firsts): Promise<T | undefined> =>
    (await items.next()).value ?? undefined;
  let [a, b] = await Promise.all([next(firsts), next(seconds)]);
  while (a !== undefined || b !== undefined) {
    const order = a === undefined ? 1 : b === undefined ? -1 : compare(a, b);
    yield [order <= 0 ? a : undefined, order >= 0 ? b : undefined];
    if (order <= 0) a = await next(firsts);
    if (order >= 0) b = await next(seconds);
  }
}

/** The entries of two directories, paired by their names. */
export const pairedEntries = (first: Directory, second: Directory, signal?: AbortSignal): Pairs<TreeEntry> =>
  paired(entriesOf(first, signal), entriesOf(second, signal), (a, b) => compareBytes(a.name, b.name));
