import type { Ino } from '../../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { S_IFDIR } from '../../../base/posix.ts';
import { textOf } from '../../../client/files/file-info.ts';
import { completeEntries, listParts } from '../../../client/vfs/listing.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import type { GatewayContext } from '../context.ts';
import type { Listed } from '../describe.ts';
import { withUsage } from '../details.ts';
import { GatewayError } from '../errors.ts';
import { decodeName, encodeName } from '../path.ts';
import { flagOf } from '../replies.ts';

/**
 * A directory in the order of a column, directories first. The cluster keeps only the order of the
 * names. So each page reads the whole directory, and keeps the entries that come first.
 */

const COLUMNS: ReadonlyMap<string, (attr: Attr) => number> = new Map<string, (attr: Attr) => number>([
  ['name', () => 0],
  ['size', ({ size }) => size],
  ['mtime', ({ mtimeSec, mtimeNsec }) => mtimeSec * 1000 + Math.floor(mtimeNsec / 1e6)],
  ['mode', ({ mode }) => mode & 0o7777],
]);

/** As people read names: `a` before `B`, and `2` before `10`. */
const COLLATOR = new Intl.Collator('en', { numeric: true });

/** The place of an entry in the order. */
interface Rank {
  /** 0 for a directory, else 1. */
  readonly group: number;
  readonly value: number;
  readonly name: Uint8Array;
  readonly text: string;
}

export interface SortedPage {
  readonly entries: readonly Listed[];
  /** The `after` of the next page. Null at the end. */
  readonly next: string | null;
  /** Entries of the whole directory. */
  readonly total: number;
}

/** Throws BAD_REQUEST, BAD_PATH, BUSY. */
export async function sortedPage(
  context: GatewayContext,
  ino: Ino,
  limit: number,
  { query, signal }: HttpRequest,
): Promise<SortedPage> {
  const columnOf = COLUMNS.get(query['sort'] ?? '');
  if (columnOf === undefined) {
    throw new GatewayError('BAD_REQUEST', `sort must be one of ${[...COLUMNS.keys()].join(', ')}`);
  }
  const compare = comparison(flagOf(query['reverse'], 'reverse') ? -1 : 1);
  const after = query['after'] === undefined ? undefined : parseRank(query['after']);
  const byUsage = query['sort'] === 'size' && flagOf(query['details'], 'details');
  const { meta } = context.tree;
  let first: (Rank & Listed)[] = [];
  let total = 0;
  using _slot = context.downloads.hold();
  for await (const entries of listParts(meta, ino, true, { limit: READDIR_ENTRIES_MAX, signal })) {
    const part: readonly Listed[] = await completeEntries(meta, ino, entries, signal);
    total += part.length;
    // One entry more than the page shows whether there is a next page.
    const bound = first[limit];
    for (const { name, type, attr, usage } of byUsage ? await withUsage(context.tree, part, signal) : part) {
      const group = type === S_IFDIR ? 0 : 1;
      const value = usage?.apparentBytes ?? (attr === undefined ? 0 : columnOf(attr));
      const entry = { group, value, name, text: textOf(name), type, attr, usage };
      if (after !== undefined && compare(entry, after) <= 0) continue;
      if (bound === undefined || compare(entry, bound) < 0) first.push(entry);
    }
    first = first.sort(compare).slice(0, limit + 1);
  }
  const last = first.length > limit ? first[limit - 1] : undefined;
  const next = last === undefined ? null : `${encodeName(last.name)}/${last.group}/${last.value}`;
  return { entries: first.slice(0, limit), next, total };
}

/** Two names can be equal for the collator. Their bytes decide then, so that pages lose none. */
const comparison =
  (sign: number) =>
  (a: Rank, b: Rank): number =>
    a.group - b.group ||
    sign * (a.value - b.value || COLLATOR.compare(a.text, b.text) || Buffer.compare(a.name, b.name));

function parseRank(after: string): Rank {
  const [, encoded, group, value] = /^([^/]+)\/([01])\/(-?[\d.e+]{1,32})$/.exec(after) ?? [];
  if (encoded === undefined || Number.isNaN(Number(value))) {
    throw new GatewayError('BAD_REQUEST', 'with sort, after must be the next of an earlier page');
  }
  const name = decodeName(encoded);
  return { group: Number(group), value: Number(value), name, text: textOf(name) };
}
