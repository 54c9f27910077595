import { forEachLimited } from '../../base/async.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import type { BlockId, Ino } from '../../base/ids.ts';
import { KIB, MIB, READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import { LruMap } from '../../base/lru-map.ts';
import { isRegular } from '../../base/posix.ts';
import { blockOf } from '../../content/extents.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { VfsComponents } from './components.ts';
import { FileOrder, type ListedFile } from './file-order.ts';

/** Directories that are followed at the same time. */
const VISITS_MAX = 16;
/** After such a pause, a reader of a directory begins anew. Its listing may be outdated. */
const VISIT_PAUSE_MS = 10_000;
/** Nothing is fetched ahead before a reader has taken so many files and bytes of blocks. */
const FILES_MIN = 3;
const BYTES_MIN = 256 * KIB;
/** A program that reads less of its files, such as their headers, gets nothing ahead. */
const READ_PART_MIN = 1 / 4;
/** Without an order, only this many files show that a program reads the directory. */
const UNORDERED_FILES_MIN = 8;
/** Each file that was read pays for so many entries of the listing. */
const ENTRIES_PER_FILE = 64;
/** Larger directories are not listed. An entry takes about 200 bytes here. */
const ENTRIES_MAX = 32_768;
/** Each byte that was read pays for so many bytes that are fetched ahead. */
const FETCHED_PER_READ_BYTE = 8;
/** How far read-ahead leads a reader that follows an order. */
const WINDOW_BYTES_MAX = 32 * MIB;
const WINDOW_FILES_MAX = 128;
/** The start of a file that is fetched. `ReadAhead` fetches the rest. */
const FILE_BYTES_MAX = 8 * MIB;
/** Blocks that are fetched at the same time for one directory. */
const FETCHES_MAX = 4;

/** What a reader has done in one directory. */
class Visit {
  /** Files that it has begun, in that order. */
  readonly begun = new Set<number>();
  /** Files that were fetched ahead, and not begun since. */
  readonly ahead = new Set<number>();
  /** By inode number, which is the order of creation, and by name. Undefined: not listed. */
  orders: readonly [FileOrder, FileOrder] | undefined;
  listedBytes = 0;
  /** Of the files that it has begun, up to FILE_BYTES_MAX of each. */
  begunBytes = 0;
  readBytes = 0;
  fetchedBytes = 0;
  /** Next rank to consider for a reader without an order. */
  sweep = 0;
  state: 'idle' | 'busy' | 'given-up' = 'idle';
  lastMs = 0;

  get creditBytes(): number {
    return this.readBytes * FETCHED_PER_READ_BYTE - this.fetchedBytes;
  }
}

/**
 * Fetches the blocks of the files that a program will probably read next. It follows the order of
 * creation and the order of names. For a reader without an order, it fetches the whole directory if
 * the cache can hold it.
 *
 * It only fills caches, so a wrong guess costs traffic and changes no result. That traffic is
 * bounded by FETCHED_PER_READ_BYTE times what the program has read, and one block.
 */
export class DirectoryReadAhead {
  readonly #c: VfsComponents;
  readonly #visits = new LruMap<number, Visit>(VISITS_MAX);

  constructor(components: VfsComponents) {
    this.#c = components;
  }

  /** A program reads `bytes` of this file from blocks. */
  observe({ ino, parent, size }: Attr, offset: number, bytes: number): void {
    if (bytes === 0 || !parent || offset >= FILE_BYTES_MAX) return;
    const visit = this.#visit(parent);
    visit.readBytes += bytes;
    if (offset > 0 || visit.state === 'given-up') return;
    const skims = visit.readBytes < visit.begunBytes * READ_PART_MIN;
    visit.begunBytes += Math.min(size, FILE_BYTES_MAX);
    if (visit.begun.size < ENTRIES_MAX) visit.begun.add(ino);
    visit.ahead.delete(ino);
    for (const order of visit.orders ?? []) order.step(ino);
    if (skims || visit.state === 'busy' || visit.begun.size < FILES_MIN || visit.readBytes < BYTES_MIN) {
      return;
    }
    visit.state = 'busy';
    this.#lead(parent as Ino, visit).catch((error: unknown) => {
      visit.state = 'given-up';
      this.#c.logger.debug({ err: error, ino: parent }, 'reading ahead in a directory failed');
    });
  }

  #visit(directory: number): Visit {
    const nowMs = this.#c.timers.nowMs();
    let visit = this.#visits.get(directory);
    if (visit === undefined || nowMs - visit.lastMs > VISIT_PAUSE_MS) {
      visit = new Visit();
      this.#visits.set(directory, visit);
    }
    visit.lastMs = nowMs;
    return visit;
  }

  /** Fetches until read-ahead leads far enough, or has no credit. */
  async #lead(directory: Ino, visit: Visit): Promise<void> {
    if (visit.orders === undefined) await this.#list(directory, visit);
    const roomBytes = this.#c.blocks.prefetchBytesMax;
    for (let files = choose(visit, roomBytes); files.length > 0; files = choose(visit, roomBytes)) {
      for (const { ino } of files) visit.ahead.add(ino);
      await this.#fetch(visit, files);
    }
    visit.state = 'idle';
  }

  /** Lists the directory once the reader has paid for that. */
  async #list(directory: Ino, visit: Visit): Promise<void> {
    const { meta } = this.#c;
    const { size } = await meta.getattr(directory);
    if (size > Math.min(ENTRIES_MAX, visit.begun.size * ENTRIES_PER_FILE)) return;
    const files: ListedFile[] = [];
    let after: Uint8Array = EMPTY_BYTES;
    // The directory may grow meanwhile.
    for (let end = false, listed = 0; !end && listed <= size; listed += READDIR_ENTRIES_MAX) {
      const page = await meta.readdir(directory, after, READDIR_ENTRIES_MAX, true);
      for (const { attr } of page.entries) {
        if (attr === undefined || !isRegular(attr) || attr.size === 0) continue;
        files.push({ ino: attr.ino, bytes: Math.min(attr.size, FILE_BYTES_MAX) });
      }
      after = page.entries.at(-1)?.name ?? after;
      end = page.end;
    }
    visit.listedBytes = files.reduce((sum, { bytes }) => sum + bytes, 0);
    visit.orders = [new FileOrder(files.toSorted((a, b) => a.ino - b.ino)), new FileOrder(files)];
    for (const order of visit.orders) for (const ino of visit.begun) order.step(ino);
  }

  async #fetch(visit: Visit, files: readonly ListedFile[]): Promise<void> {
    const { meta, blocks } = this.#c;
    const ids = new Set<BlockId>();
    const extents = (await meta.firstChunks(files)).flatMap((chunk) => chunk.extents);
    // A failed or useless request costs credit too.
    if (extents.length === 0) visit.fetchedBytes += BYTES_MIN;
    for (const extent of extents) {
      const id = blockOf(extent);
      visit.fetchedBytes += extent.inline.length;
      if (id === undefined || ids.has(id) || extent.offset >= FILE_BYTES_MAX || visit.creditBytes <= 0) {
        continue;
      }
      ids.add(id);
      visit.fetchedBytes += extent.blockLength;
    }
    blocks.expect([...ids]);
    await forEachLimited([...ids], FETCHES_MAX, (id) => blocks.prefetch(id));
  }
}

/** The files to fetch now. They come in groups, because a group shares its requests. */
function choose(visit: Visit, roomBytes: number): ListedFile[] {
  if (visit.orders === undefined) return [];
  const [byCreation, byName] = visit.orders;
  const order = byName.confidence > byCreation.confidence ? byName : byCreation;
  const windowBytes = Math.min(WINDOW_BYTES_MAX, roomBytes / 2, 2 * visit.readBytes);
  if (visit.creditBytes < windowBytes / 4) return [];
  if (order.confidence > 0) return nextInOrder(visit, order, windowBytes);
  const isWorthwhile = visit.begun.size >= UNORDERED_FILES_MIN && visit.listedBytes <= roomBytes;
  return isWorthwhile ? nextUnread(visit, byCreation, windowBytes) : [];
}

/** The rest of the window, once the reader has used up a quarter of it. */
function nextInOrder(visit: Visit, { files, next }: FileOrder, windowBytes: number): ListedFile[] {
  const window = within(files.slice(next, next + WINDOW_FILES_MAX), windowBytes);
  const missing = window.filter(({ ino }) => !visit.ahead.has(ino));
  const isLast = next + window.length === files.length;
  return isLast || missing.length * 4 >= window.length ? within(missing, visit.creditBytes) : [];
}

/** Goes through the directory once, in the order of creation. Neighbours in it share packs. */
function nextUnread(visit: Visit, { files }: FileOrder, windowBytes: number): ListedFile[] {
  const chosen: ListedFile[] = [];
  let leftBytes = Math.min(windowBytes, visit.creditBytes);
  while (visit.sweep < files.length && leftBytes > 0 && chosen.length < WINDOW_FILES_MAX) {
    const file = files[visit.sweep++]!;
    if (visit.begun.has(file.ino) || visit.ahead.has(file.ino)) continue;
    chosen.push(file);
    leftBytes -= file.bytes;
  }
  return chosen;
}

/** The first files that together have at most `bytes`. */
function within(files: readonly ListedFile[], bytes: number): ListedFile[] {
  let sum = 0;
  return files.filter((file) => {
    sum += file.bytes;
    return sum <= bytes;
  });
}
