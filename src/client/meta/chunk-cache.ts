import { LruMap } from '../../base/lru-map.ts';
import { ExtentDelta, overwrite, punch, splitAtChunks } from '../../core/namespace/extents.ts';
import type { Chunk, Extent } from '../../gen/ringfs/v1/namespace.ts';
import { CACHED_EXTENTS_MAX } from '../limits.ts';

/** The effect of one operation on the content of a file. Changed chunks get `version`. */
export type ContentChange =
  /** Nothing of the earlier content is left. */
  | { readonly type: 'clear' }
  | { readonly type: 'write'; readonly version: number; readonly extents: readonly Extent[] }
  | { readonly type: 'punch'; readonly version: number; readonly from: number; readonly to: number };

/** Memory of a cached extent, in bytes. */
const EXTENT_BYTES = 200;
/** Weight of a file without chunks. */
const FILE_WEIGHT = 4;

/** The weight of an extent is 1. Inline content counts as the extents that would fit there. */
function weightOf(chunk: Chunk | null | undefined): number {
  if (chunk === undefined) return 0;
  let weight = 1;
  for (const { inline } of chunk?.extents ?? []) weight += 1 + Math.floor(inline.length / EXTENT_BYTES);
  return weight;
}

/** The known chunks of one file at `dataVersion`. */
class KnownChunks {
  dataVersion: number;
  /** True: all chunks that have a row are known. */
  readonly complete: boolean;
  weight = FILE_WEIGHT;
  /** Null: the chunk has no row. */
  readonly #chunks = new Map<number, Chunk | null>();

  constructor(dataVersion: number, complete: boolean) {
    this.dataVersion = dataVersion;
    this.complete = complete;
  }

  /** Undefined: not known. Null: the chunk has no row. */
  get(index: number): Chunk | null | undefined {
    return this.#chunks.get(index) ?? (this.complete || this.#chunks.has(index) ? null : undefined);
  }

  set(index: number, chunk: Chunk | null): void {
    this.weight += weightOf(chunk) - weightOf(this.#chunks.get(index));
    this.#chunks.set(index, chunk);
  }

  rows(): Chunk[] {
    return [...this.#chunks.values()].filter((chunk) => chunk !== null);
  }

  /** Changes the known chunks as the state machine does. The others stay unknown. */
  apply(ino: number, change: Exclude<ContentChange, { type: 'clear' }>): void {
    const delta = new ExtentDelta();
    const put = (index: number, extents: readonly Extent[]): void => {
      const chunk = { ino, index, version: change.version, extents: extents as Extent[] };
      this.set(index, extents.length === 0 ? null : chunk);
    };
    if (change.type === 'write') {
      for (const { index, extents } of splitAtChunks(change.extents)) {
        const chunk = this.get(index);
        if (chunk !== undefined) put(index, overwrite(chunk?.extents ?? [], extents, delta));
      }
      return;
    }
    for (const { index, extents } of this.rows()) {
      const left = punch(extents, change.from, change.to, delta);
      if (left !== extents) put(index, left);
    }
  }
}

/** The only cache of file layouts. All cached chunks of a file are of one data version. */
export class ChunkCache {
  readonly #files: LruMap<number, KnownChunks>;

  constructor(capacity = CACHED_EXTENTS_MAX) {
    this.#files = new LruMap(capacity, ({ weight }) => weight);
  }

  get weight(): number {
    return this.#files.weight;
  }

  /** The existing rows in [first, first + count). Undefined if one of them is not known. */
  get(ino: number, dataVersion: number, first: number, count: number): Chunk[] | undefined {
    const known = this.#files.get(ino);
    if (known?.dataVersion !== dataVersion) return undefined;
    const out: Chunk[] = [];
    for (let index = first; index < first + count; index++) {
      const chunk = known.get(index);
      if (chunk === undefined) return undefined;
      if (chunk !== null) out.push(chunk);
    }
    return out;
  }

  /** Indexes of the existing chunks, in no order. Undefined if not all are known. */
  indexes(ino: number, dataVersion: number): number[] | undefined {
    const known = this.#files.peek(ino);
    if (known?.dataVersion !== dataVersion || !known.complete) return undefined;
    return known.rows().map(({ index }) => index);
  }

  put(ino: number, dataVersion: number, first: number, count: number, chunks: readonly Chunk[]): void {
    let known = this.#files.get(ino);
    if (known !== undefined && known.dataVersion > dataVersion) return;
    if (known?.dataVersion !== dataVersion) known = new KnownChunks(dataVersion, false);
    for (let index = first; index < first + count; index++) {
      known.set(index, chunks.find((chunk) => chunk.index === index) ?? null);
    }
    this.#files.set(ino, known);
  }

  /**
   * A change ahead of the cluster brought the file from data version `from` to `to`, and wrote
   * these rows. `from` is 0 if it created the file.
   */
  advance(
    ino: number,
    from: number,
    to: number,
    changed: readonly { readonly index: number; readonly chunk: Chunk | undefined }[],
  ): void {
    const known = from === 0 ? new KnownChunks(from, true) : this.#files.peek(ino);
    if (known?.dataVersion !== from) {
      this.#files.delete(ino);
      return;
    }
    for (const { index, chunk } of changed) known.set(index, chunk ?? null);
    known.dataVersion = to;
    this.#files.set(ino, known);
  }

  /**
   * A commit brought the file from data version `from` to `to`. If `changes` is undefined, they are
   * not known, and the file is dropped. `mayAdd`: the file may be cached even if it was not before.
   */
  committed(
    ino: number,
    { from, to, mayAdd }: { readonly from: number; readonly to: number; readonly mayAdd: boolean },
    changes: readonly ContentChange[] | undefined,
  ): void {
    const before = this.#files.peek(ino);
    if (before !== undefined && before.dataVersion >= to) return;
    let known = before?.dataVersion === from && changes !== undefined ? before : undefined;
    for (const change of changes ?? []) {
      if (change.type !== 'clear') known?.apply(ino, change);
      else if (mayAdd || known !== undefined) known = new KnownChunks(to, true);
    }
    if (known === undefined) {
      this.#files.delete(ino);
      return;
    }
    known.dataVersion = to;
    this.#files.set(ino, known);
  }

  drop(ino: number): void {
    this.#files.delete(ino);
  }

  retain(inos: ReadonlySet<number>): void {
    this.#files.retain(inos);
  }
}
