import { EMPTY_BYTES } from '../../base/bytes.ts';
import type { Ino } from '../../base/ids.ts';
import { READ_AHEAD_ENTRIES_MAX, READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import { LruMap } from '../../base/lru-map.ts';
import { isRegular } from '../../base/posix.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { VfsComponents } from './components.ts';
import { FileOrder, type ListedFile } from './file-order.ts';
import { FILE_BYTES_MAX, ReadCredit, WINDOW_FILES_MAX, within } from './read-credit.ts';

/** The key of the visit that follows a walk of a tree, across its directories. */
const TREE = 0;
/** After such a pause, another program is probably reading the tree. */
const TREE_PAUSE_MS = 1_000;
/** A walk is guessed anew after so many files, or after a quarter of a guess that is followed. */
const TREE_STEP_FILES_MIN = 4;
/** The length of a guess while the program follows none. */
const TREE_GUESS_FILES_MIN = 16;
/**
 * Groups that are fetched at the same time, and their files. The window of a walk grows by leaps.
 * As one group, it would have too few blocks in flight.
 */
const TREE_GROUPS = { countMax: 3, filesMax: WINDOW_FILES_MAX / 4 };
const DIRECTORY_GROUPS = { countMax: 2, filesMax: WINDOW_FILES_MAX };
/** Directories that are followed at the same time. */
const VISITS_MAX = 16;
/** After such a pause, a reader of a directory begins anew. Its listing may be outdated. */
const VISIT_PAUSE_MS = 10_000;
/** Nothing is fetched ahead before a reader has taken so many files. */
const FILES_MIN = 3;
/** Without an order, only this many files show that a program reads the directory. */
const UNORDERED_FILES_MIN = 8;
/** Each file that was read pays for so many entries of the listing. */
const ENTRIES_PER_FILE = 64;

/** What a reader has done in one directory, or in a tree. */
class Visit {
  /** Files that it has begun, in that order. */
  readonly begun = new Set<number>();
  /** Files that were fetched ahead, and not begun since. */
  readonly ahead = new Set<number>();
  /** Of a directory: by inode number, which is the order of creation, and by name. */
  orders: readonly FileOrder[] = [];
  /** Of all files of a listed directory. */
  listedBytes = Number.POSITIVE_INFINITY;
  readonly credit: ReadCredit;
  /** Next rank to consider for a reader without an order. */
  sweep = 0;
  state: 'idle' | 'busy' | 'given-up' = 'idle';
  /** The blocks of the last groups. */
  readonly fetching: Promise<void>[] = [];
  lastMs = 0;

  constructor(credit: ReadCredit) {
    this.credit = credit;
  }
}

/**
 * Fetches the blocks of the files that a program will probably read next. In a directory, it
 * follows the order of creation and the order of names. For a reader without an order, it fetches
 * the whole directory if the cache can hold it. Most directories of a tree are too small for that,
 * and some are too large. So it also follows the order of a walk, as `tar` and `grep -r` need.
 *
 * It only fills caches, so a wrong guess costs traffic and changes no result.
 */
export class FileReadAhead {
  readonly #c: VfsComponents;
  readonly #visits = new LruMap<number, Visit>(VISITS_MAX + 1);
  /** Files that were begun since the walk was guessed. */
  #treeSteps = 0;

  constructor(components: VfsComponents) {
    this.#c = components;
  }

  /** A program reads `bytes` of this file from blocks. */
  observe(file: Attr, offset: number, bytes: number): void {
    if (bytes === 0 || !file.parent || offset >= FILE_BYTES_MAX) return;
    const isLed = this.#visit(TREE).ahead.has(file.ino);
    this.#read(TREE, file, offset, bytes);
    if (!isLed) this.#read(file.parent, file, offset, bytes);
  }

  #read(place: number, file: Attr, offset: number, bytes: number): void {
    const { ino, size } = file;
    const visit = this.#visit(place);
    visit.credit.read(bytes);
    if (offset > 0 || visit.state === 'given-up') return;
    const isPaid = visit.credit.begin(size);
    if (visit.begun.size < READ_AHEAD_ENTRIES_MAX) visit.begun.add(ino);
    visit.ahead.delete(ino);
    for (const order of visit.orders) order.step(ino);
    if (place === TREE) this.#guessWalk(visit, file);
    if (!isPaid || visit.state === 'busy' || visit.begun.size < FILES_MIN) return;
    visit.state = 'busy';
    this.#lead(place, visit).catch((error: unknown) => {
      visit.state = 'given-up';
      this.#c.logger.debug({ err: error, ino }, 'reading ahead of a file failed');
    });
  }

  /** The metadata client knows the cached tree. A short guess is cheap while none is right. */
  #guessWalk(visit: Visit, from: Attr): void {
    const [order = new FileOrder([])] = visit.orders;
    visit.orders = [order];
    const isFollowed = order.confidence > 0;
    if (++this.#treeSteps < Math.max(TREE_STEP_FILES_MIN, isFollowed ? order.files.length / 4 : 0)) return;
    this.#treeSteps = 0;
    const count = isFollowed ? WINDOW_FILES_MAX : TREE_GUESS_FILES_MIN;
    order.goOn((this.#c.meta.filesAfter?.(from, count) ?? []).map(listedFile));
    for (const ino of visit.ahead) if (!order.knows(ino)) visit.ahead.delete(ino);
  }

  #visit(place: number): Visit {
    const pauseMs = place === TREE ? TREE_PAUSE_MS : VISIT_PAUSE_MS;
    const nowMs = this.#c.timers.nowMs();
    let visit = this.#visits.get(place);
    if (visit === undefined || nowMs - visit.lastMs > pauseMs) {
      visit = new Visit(new ReadCredit(this.#c));
      this.#visits.set(place, visit);
    }
    visit.lastMs = nowMs;
    return visit;
  }

  /** Fetches until read-ahead leads far enough, or has no credit. */
  async #lead(place: number, visit: Visit): Promise<void> {
    if (visit.orders.length === 0) await this.#list(place as Ino, visit);
    const { countMax, filesMax } = place === TREE ? TREE_GROUPS : DIRECTORY_GROUPS;
    const next = (): ListedFile[] => choose(visit, this.#c.blocks.prefetchBytesMax).slice(0, filesMax);
    for (let files = next(); files.length > 0; files = next()) {
      for (const { ino } of files) visit.ahead.add(ino);
      // Groups overlap. Otherwise the link would be empty while the next layouts are fetched.
      visit.fetching.push(visit.credit.fetchBlocks(await visit.credit.pay(files)));
      if (visit.fetching.length === countMax) await visit.fetching.shift();
    }
    visit.state = 'idle';
  }

  /** Lists the directory once the reader has paid for that. */
  async #list(directory: Ino, visit: Visit): Promise<void> {
    const { meta } = this.#c;
    const { size } = await meta.getattr(directory);
    if (size > Math.min(READ_AHEAD_ENTRIES_MAX, visit.begun.size * ENTRIES_PER_FILE)) return;
    const files: ListedFile[] = [];
    let after: Uint8Array = EMPTY_BYTES;
    // The directory may grow meanwhile.
    for (let end = false, listed = 0; !end && listed <= size; listed += READDIR_ENTRIES_MAX) {
      const page = await meta.readdir(directory, after, READDIR_ENTRIES_MAX, true);
      for (const { attr } of page.entries) {
        if (attr !== undefined && isRegular(attr) && attr.size > 0) files.push(listedFile(attr));
      }
      after = page.entries.at(-1)?.name ?? after;
      end = page.end;
    }
    visit.listedBytes = files.reduce((sum, { bytes }) => sum + bytes, 0);
    visit.orders = [new FileOrder(files.toSorted((a, b) => a.ino - b.ino)), new FileOrder(files)];
    for (const order of visit.orders) for (const ino of visit.begun) order.step(ino);
  }
}

const listedFile = ({ ino, size }: Attr): ListedFile => ({ ino, bytes: Math.min(size, FILE_BYTES_MAX) });

/** The files to fetch now. They come in groups, because a group shares its requests. */
function choose(visit: Visit, roomBytes: number): ListedFile[] {
  const [first, second] = visit.orders;
  if (first === undefined) return [];
  const order = second !== undefined && second.confidence > first.confidence ? second : first;
  const { windowBytes } = visit.credit;
  if (visit.credit.bytes < windowBytes / 4) return [];
  if (order.confidence > 0) return nextInOrder(visit, order, windowBytes);
  const isWorthwhile = visit.begun.size >= UNORDERED_FILES_MIN && visit.listedBytes <= roomBytes;
  return isWorthwhile ? nextUnread(visit, first, windowBytes) : [];
}

/** The rest of the window, once the reader has used up a quarter of it. */
function nextInOrder(visit: Visit, { files, next }: FileOrder, windowBytes: number): ListedFile[] {
  const window = within(files.slice(next, next + WINDOW_FILES_MAX), windowBytes);
  const missing = window.filter(({ ino }) => !visit.ahead.has(ino));
  const isLast = next + window.length === files.length;
  return isLast || missing.length * 4 >= window.length ? within(missing, visit.credit.bytes) : [];
}

/** Goes through the directory once, in the order of creation. Neighbours in it share packs. */
function nextUnread(visit: Visit, { files }: FileOrder, windowBytes: number): ListedFile[] {
  const chosen: ListedFile[] = [];
  let leftBytes = Math.min(windowBytes, visit.credit.bytes);
  while (visit.sweep < files.length && leftBytes > 0 && chosen.length < WINDOW_FILES_MAX) {
    const file = files[visit.sweep++]!;
    if (visit.begun.has(file.ino) || visit.ahead.has(file.ino)) continue;
    chosen.push(file);
    leftBytes -= file.bytes;
  }
  return chosen;
}
