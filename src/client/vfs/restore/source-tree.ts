import { EMPTY_BYTES } from '../../../base/bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import { CHUNK_SIZE_BYTES } from '../../../base/limits.ts';
import { S_IFDIR, S_IFREG } from '../../../base/posix.ts';
import type { Attr, Chunk, Extent } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import { pageOf, type TreeEntry } from './entries.ts';
import type { Omissions } from './omissions.ts';

/** With its inline content, a page has at most 16 MiB. */
export const PAGE_ENTRIES = 256;
/** Directories whose first page is read ahead: of one parent, and in all. */
const SIBLINGS_AHEAD_MAX = 4;
const DIRECTORIES_AHEAD_MAX = 16;

export interface SourceEntry extends TreeEntry {
  /** Undefined if it was not read ahead. */
  readonly firstChunk?: Chunk | undefined;
}

interface Page {
  readonly entries: readonly SourceEntry[];
  readonly end: boolean;
}

/** The reader gets the error when it waits for the promise. It may fail before it gets there. */
function readAhead<T>(reading: Promise<T>): Promise<T> {
  reading.catch(() => undefined);
  return reading;
}

interface SourceOptions {
  /** False for the survey, which comes first and so finds the moved entries. */
  readonly withContent: boolean;
  readonly signal?: AbortSignal | undefined;
  readonly omissions?: Omissions | undefined;
}

/** Reads a tree of the past depth first, ahead of its caller and with few requests. */
export class SourceTree {
  readonly #past: MetaService;
  readonly #withContent: boolean;
  readonly #signal: AbortSignal | undefined;
  readonly #omissions: Omissions | undefined;
  readonly #ahead = new Map<number, Promise<Page>>();

  constructor(past: MetaService, options: SourceOptions) {
    this.#past = past;
    this.#withContent = options.withContent;
    this.#signal = options.signal;
    this.#omissions = options.omissions;
  }

  /** The caller must go into each subdirectory that is not omitted. */
  async *entries(directory: number): AsyncGenerator<SourceEntry, void> {
    let next: Promise<Page> | undefined = this.#ahead.get(directory) ?? this.#page(directory, EMPTY_BYTES);
    this.#ahead.delete(directory);
    while (next !== undefined) {
      const { entries, end }: Page = await next;
      next = end ? undefined : readAhead(this.#page(directory, entries.at(-1)!.name));
      const directories = entries.filter(({ type }) => type === S_IFDIR);
      let entered = 0;
      this.#readAhead(directories.slice(0, SIBLINGS_AHEAD_MAX));
      for (const entry of entries) {
        yield entry;
        if (entry.type === S_IFDIR) {
          this.#readAhead(directories.slice(++entered, entered + SIBLINGS_AHEAD_MAX));
        }
      }
    }
  }

  /** Adds the first chunks of up to PAGE_ENTRIES files, and brings their extended attributes. */
  async withContent(entries: readonly TreeEntry[]): Promise<SourceEntry[]> {
    const attrs = entries.flatMap(({ attr }) => attr ?? []);
    const files = entries.filter(({ type, attr }) => type === S_IFREG && (attr?.allocatedBytes ?? 0) > 0);
    const [chunks] = await Promise.all([
      this.#past.firstChunks(files.map(({ ino, attr }) => ({ ino, bytes: attr!.size }))),
      Promise.allSettled(
        attrs
          .filter(({ hasXattrs }) => hasXattrs)
          .map(({ ino }) => this.#past.listxattr(ino as Ino, this.#signal)),
      ),
    ]);
    const byIno = new Map(chunks.map((chunk) => [chunk.ino, chunk]));
    return entries.map((entry) => ({ ...entry, firstChunk: byIno.get(entry.ino) }));
  }

  #readAhead(directories: readonly TreeEntry[]): void {
    for (const { ino } of directories) {
      if (this.#ahead.size === DIRECTORIES_AHEAD_MAX) return;
      if (this.#omissions?.reasonFor(ino) !== undefined) continue;
      if (!this.#ahead.has(ino)) this.#ahead.set(ino, readAhead(this.#page(ino, EMPTY_BYTES)));
    }
  }

  async #page(ino: number, after: Uint8Array): Promise<Page> {
    const page = await pageOf({ tree: this.#past, ino }, after, PAGE_ENTRIES, this.#signal);
    if (this.#withContent) return { entries: await this.withContent(page.entries), end: page.end };
    await this.#omissions?.findMoved(page.entries);
    return page;
  }
}

/** The extents of a regular file, chunk by chunk. */
export async function* extentsOf(
  tree: Pick<MetaService, 'getChunks' | 'nextChunk'>,
  { ino, size, allocatedBytes }: Attr,
  signal: AbortSignal | undefined,
  firstChunk?: Chunk,
): AsyncGenerator<readonly Extent[], void> {
  for (let index = allocatedBytes > 0 ? 0 : undefined; index !== undefined; ) {
    const known = index === 0 ? firstChunk : undefined;
    const chunk = known ?? (await tree.getChunks(ino as Ino, index, 1, signal)).chunks[0];
    if (chunk !== undefined) yield chunk.extents;
    const isLast = (index + 1) * CHUNK_SIZE_BYTES >= size;
    index = isLast ? undefined : await tree.nextChunk(ino as Ino, index + 1, signal);
  }
}
