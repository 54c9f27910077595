import { forEachLimited } from '../../../base/async.ts';
import { firstIndexWhere } from '../../../base/bisect.ts';
import { EMPTY_BYTES, fromBinary, toBinary } from '../../../base/bytes.ts';
import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { fileType, S_IFDIR } from '../../../base/posix.ts';
import { textOf } from '../../../client/files/file-info.ts';
import type { TreeMeta } from '../../../client/files/tree.ts';
import { completeEntries, listParts } from '../../../client/vfs/listing.ts';
import { textOfIdentity } from '../../../core/access/person.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import type { GatewayContext } from '../context.ts';
import type { Listed } from '../describe.ts';
import { withUsage } from '../details.ts';
import { GatewayError } from '../errors.ts';
import { GATEWAY_PAGE_LOOKUPS_MAX } from '../limits.ts';
import { decodeName, encodeName } from '../path.ts';
import { flagOf } from '../replies.ts';
import { bytesOfRun, type Comparison, firstOf, type Order, type Rank } from '../sorted-orders.ts';

/**
 * A directory in the order of a column, directories first. The cluster keeps only the order of the
 * names. So a first page reads the whole directory, and later pages use the order that it found.
 * An order by name serves first pages too, until a name changes.
 */

const COLUMNS: ReadonlyMap<string, (attr: Attr) => number> = new Map<string, (attr: Attr) => number>([
  ['name', () => 0],
  ['size', ({ size }) => size],
  ['mtime', ({ mtimeSec, mtimeNsec }) => mtimeSec * 1000 + Math.floor(mtimeNsec / 1e6)],
  ['mode', ({ mode }) => mode & 0o7777],
]);

/** As people read names: `a` before `B`, and `2` before `10`. */
const COLLATOR = new Intl.Collator('en', { numeric: true });

export interface SortedPage {
  readonly entries: readonly Listed[];
  /** The `after` of the next page. Null at the end. */
  readonly next: string | null;
  /** Entries of the whole directory. */
  readonly total: number;
}

/** What a request asks for. */
interface Wanted {
  readonly ino: Ino;
  readonly limit: number;
  readonly columnOf: (attr: Attr) => number;
  readonly byUsage: boolean;
  readonly compare: Comparison;
  readonly after: Rank | undefined;
  /** Of the order in `SortedOrders`. */
  readonly key: string;
  readonly signal: AbortSignal;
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
  const sign = flagOf(query['reverse'], 'reverse') ? -1 : 1;
  const { after, mark = '' } = query['after'] === undefined ? {} : parseCursor(query['after']);
  const byUsage = query['sort'] === 'size' && flagOf(query['details'], 'details');
  const { orders, identity, tree } = context;
  // The sums of a directory count only what their reader can see.
  const sums = byUsage && (identity === undefined || textOfIdentity(identity));
  const key = JSON.stringify([ino, query['at'], query['sort'], sign, sums]);
  const wanted = { ino, limit, columnOf, byUsage, compare: comparison(sign), after, key, signal };
  using _slot = await context.place('listings', signal);
  const order = orders.get(key);
  if (order === undefined) return await readPage(context, wanted);
  // This read checks the rights of the client, and has mounts send their pending names.
  const { attr } = await tree.meta.readdir(ino, EMPTY_BYTES, 1, false, signal);
  const hasSameNames = attr.dataVersion === order.dataVersion && tree.meta.isPast !== true;
  const fits = orders.isAsNew(order, mark) || (query['sort'] === 'name' && hasSameNames);
  return await (fits ? pageOf(order, tree.meta, wanted) : readPage(context, wanted));
}

/** Reads the whole directory. Keeps its order if it is large, and if there is room for it. */
async function readPage({ tree, orders }: GatewayContext, wanted: Wanted): Promise<SortedPage> {
  const { ino, limit, compare, after, signal } = wanted;
  const mark = orders.newMark();
  const { size, dataVersion } = await tree.meta.getattr(ino, signal);
  let runs: Rank[][] | undefined = size > READDIR_ENTRIES_MAX ? [] : undefined;
  let first: (Rank & { readonly entry: Listed })[] = [];
  let [total, bytes] = [0, 0];
  try {
    for await (const entries of listParts(tree.meta, ino, true, { limit: READDIR_ENTRIES_MAX, signal })) {
      const part = await completeEntries(tree.meta, ino, entries, signal);
      total += part.length;
      const listed = wanted.byUsage ? await withUsage(tree, part, signal) : part;
      const run = listed
        .map((entry) => ({ rank: rankOf(entry, wanted), entry }))
        .sort((a, b) => compare(a.rank, b.rank));
      // One entry more than the page shows whether there is a next page.
      const bound = first[limit];
      const start = after === undefined ? 0 : firstIndexWhere(run, ({ rank }) => compare(rank, after) > 0);
      const end =
        bound === undefined ? run.length : firstIndexWhere(run, ({ rank }) => compare(rank, bound) > 0);
      const candidates = run.slice(start, end).map(({ rank, entry }) => ({ ...rank, entry }));
      if (candidates.length > 0) first = firstOf([first, candidates], compare, undefined, limit + 1);
      const ranks = run.map(({ rank }) => rank);
      if (runs !== undefined && orders.reserve(bytesOfRun(ranks))) {
        bytes += bytesOfRun(ranks);
        runs.push(ranks);
      } else runs = undefined;
    }
  } finally {
    orders.release(bytes);
  }
  if (runs !== undefined) orders.keep(wanted.key, { mark, dataVersion, runs, total, bytes });
  return {
    entries: first.slice(0, limit).map(({ entry }) => entry),
    next: cursorOf(first, limit, mark),
    total,
  };
}

function rankOf({ name, type, attr, usage }: Listed, { columnOf }: Wanted): Rank {
  const value = usage?.apparentBytes ?? (attr === undefined ? 0 : columnOf(attr));
  const [binary, text] = [toBinary(name), textOf(name)];
  return { group: type === S_IFDIR ? 0 : 1, value, binary, text: text === binary ? binary : text, type };
}

/** The entries are read anew. So their attributes are fresh, and removed ones are absent. */
async function pageOf(
  order: Order,
  meta: TreeMeta,
  { ino, limit, compare, after, signal }: Wanted,
): Promise<SortedPage> {
  const first = firstOf(order.runs, compare, after, limit + 1);
  const entries: (Listed | undefined)[] = [];
  await forEachLimited(
    [...first.slice(0, limit).entries()],
    GATEWAY_PAGE_LOOKUPS_MAX,
    async ([at, { binary, type }]) => {
      const name = fromBinary(binary);
      entries[at] = await meta.lookup(ino, name, signal).then(
        (attr) => attr && { name, type: fileType(attr), attr },
        // In the past, this is a version that was not kept.
        (thrown: unknown) => unless('ENODATA')(thrown) ?? { name, type },
      );
    },
  );
  const next = cursorOf(first, limit, order.mark);
  return { entries: entries.filter((entry) => entry !== undefined), next, total: order.total };
}

/** Two names can be equal for the collator. Their bytes decide then, so that pages lose none. */
const comparison =
  (sign: number): Comparison =>
  (a, b) =>
    a.group - b.group ||
    sign *
      (a.value - b.value ||
        COLLATOR.compare(a.text, b.text) ||
        Number(a.binary > b.binary) - Number(a.binary < b.binary));

function cursorOf(first: readonly Rank[], limit: number, mark: string): string | null {
  const last = first.length > limit ? first[limit - 1] : undefined;
  return last === undefined
    ? null
    : `${encodeName(fromBinary(last.binary))}/${last.group}/${last.value}/${mark}`;
}

function parseCursor(cursor: string): { readonly after?: Rank; readonly mark?: string | undefined } {
  const [, encoded, group, value, mark] =
    /^([^/]+)\/([01])\/(-?[\d.e+]{1,32})(?:\/([\w-]{1,32}))?$/.exec(cursor) ?? [];
  if (encoded === undefined || Number.isNaN(Number(value))) {
    throw new GatewayError('BAD_REQUEST', 'with sort, after must be the next of an earlier page');
  }
  const name = decodeName(encoded);
  return {
    after: {
      group: Number(group),
      value: Number(value),
      binary: toBinary(name),
      text: textOf(name),
      type: 0,
    },
    mark,
  };
}
