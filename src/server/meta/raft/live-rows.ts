import { compareBytes } from '../../../base/bytes.ts';
import { type RowId, rowId } from '../../../core/namespace/keys.ts';
import type { RowView } from '../../../core/namespace/row-view.ts';
import { isInRange, type KvRange, type KvStore, type KvWrite } from '../../../ports/kv-store.ts';
import { endedWith, type Row } from './snapshot-stream.ts';

type ReadableKv = Pick<KvStore, 'get' | 'getMany' | 'scan'>;

/**
 * The rows after the last applied entry: the store, with the changes that it does not have yet on
 * top. So a read never waits for a write of the state. Each call shows the rows of one moment.
 */
export class LiveRows implements ReadableKv {
  readonly #store: ReadableKv;
  readonly #view: Pick<RowView, 'unwritten' | 'unwrittenIn'>;
  /** The rows on their way to the store. The view may have later changes of them. */
  #writing: readonly KvWrite[] = [];
  #writingById: Map<RowId, KvWrite> | undefined;
  #writingByTable: KvWrite[][] | undefined;
  #writesBegun = 0;

  constructor(store: ReadableKv, view: Pick<RowView, 'unwritten' | 'unwrittenIn'>) {
    this.#store = store;
    this.#view = view;
  }

  /** Call it in the same turn in which `rows` are taken from the view. */
  beginWrite(rows: readonly KvWrite[]): void {
    this.#writing = rows;
    this.#writesBegun++;
  }

  endWrite(): void {
    this.#writing = [];
    this.#writingById = undefined;
    this.#writingByTable = undefined;
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const change = this.#change(key);
    return change === undefined ? this.#store.get(key) : Promise.resolve(contentOf(change));
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    for (;;) {
      const changes = keys.map((key) => this.#change(key));
      const others = keys.filter((_, at) => changes[at] === undefined);
      if (others.length === keys.length) return await this.#store.getMany(keys);
      const writesBegun = this.#writesBegun;
      const stored = others.length === 0 ? [] : await this.#store.getMany(others);
      // The store may have shown a later moment than `changes`.
      if (this.#writesBegun !== writesBegun) continue;
      let next = 0;
      return changes.map((change) => (change === undefined ? stored[next++] : contentOf(change)));
    }
  }

  scan(range: KvRange): AsyncIterableIterator<Row> {
    const changes = this.#changesIn(range);
    if (changes.length === 0) return this.#store.scan(range);
    const { limit } = range;
    // Each change may hide a row of the store.
    const stored = this.#store.scan(
      limit === undefined ? range : { ...range, limit: limit + changes.length },
    );
    return endedWith(withWrites(stored, changes, range), stored);
  }

  #changesIn(range: KvRange): readonly KvWrite[] {
    const unwritten = this.#view.unwrittenIn(range.gte, range.lt);
    if (this.#writing.length === 0) return unwritten;
    this.#writingByTable ??= byTable(this.#writing);
    const writing = this.#writingByTable
      .slice(range.gte[0] ?? 0, (range.lt[0] ?? 0) + 1)
      .flatMap((writes) => writes.filter(({ key }) => isInRange(key, range)));
    return writing.length === 0 ? unwritten : [...lastById([...writing, ...unwritten]).values()];
  }

  #change(key: Uint8Array): KvWrite | undefined {
    const unwritten = this.#view.unwritten(key);
    if (unwritten !== undefined || this.#writing.length === 0) return unwritten;
    this.#writingById ??= lastById(this.#writing);
    return this.#writingById.get(rowId(key));
  }
}

const lastById = (writes: readonly KvWrite[]): Map<RowId, KvWrite> =>
  new Map(writes.map((write) => [rowId(write.key), write]));

/** A sparse array, by the first byte of the key. */
function byTable(writes: readonly KvWrite[]): KvWrite[][] {
  const tables: KvWrite[][] = [];
  for (const write of writes) {
    const table = write.key[0]!;
    tables[table] ??= [];
    tables[table].push(write);
  }
  return tables;
}

const contentOf = (write: KvWrite): Uint8Array | undefined =>
  write.type === 'put' ? write.value : undefined;

/** Merges `writes`, one per key, into `rows`. Both `rows` and the result are sorted by key. */
export async function* withWrites(
  rows: AsyncIterable<Row>,
  writes: readonly KvWrite[],
  { limit = Number.POSITIVE_INFINITY, reverse = false }: Pick<KvRange, 'limit' | 'reverse'> = {},
): AsyncIterableIterator<Row> {
  const order = (a: Uint8Array, b: Uint8Array): number => (reverse ? compareBytes(b, a) : compareBytes(a, b));
  // The next key is last.
  const pending = [...writes].sort((a, b) => order(b.key, a.key));
  let left = limit;
  for await (const row of rows) {
    let replaced = false;
    while (pending.length > 0 && order(pending.at(-1)!.key, row[0]) <= 0) {
      const write = pending.pop()!;
      replaced = order(write.key, row[0]) === 0;
      if (write.type === 'put' && left-- > 0) yield [write.key, write.value];
    }
    if (!replaced && left-- > 0) yield row;
    if (left <= 0) return;
  }
  for (const write of pending.reverse()) {
    if (write.type === 'put' && left-- > 0) yield [write.key, write.value];
  }
}
