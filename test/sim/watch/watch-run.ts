import { FsError } from '../../../src/base/errno.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import type { Random } from '../../../src/base/random.ts';
import { readHistory } from '../../../src/core/namespace/history/read.ts';
import { expiredRows } from '../../../src/core/namespace/journal/expired.ts';
import { Feed } from '../../../src/core/namespace/journal/feed.ts';
import { journalRows } from '../../../src/core/namespace/journal/read.ts';
import type { RowSource } from '../../../src/core/namespace/types.ts';
import {
  type ChangesPage,
  ChangesUpTo,
  EventKind,
  type PathChange,
} from '../../../src/gen/ringfs/v1/journal.ts';
import type { MemoryKvStore } from '../../support/namespace/memory-kv-store.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import { bytes } from '../../support/namespace/namespace-ops.ts';
import { Violation, type World } from '../harness/world.ts';
import { Mirror } from './mirror.ts';
import { partOf, pictureOf } from './picture.ts';
import { Writers } from './writers.ts';

export interface WatchOptions {
  readonly events: number;
  readonly watchers: number;
  /** Probability of a command between two reads of the feed. */
  readonly races: number;
  /** Probability at each event that old moments are dropped. */
  readonly expiries: number;
  /** The same for a restore of the metadata. */
  readonly restores: number;
}

interface Watcher {
  readonly root: number;
  readonly fence: number;
  readonly path: string;
  readonly epoch: number;
  readonly mirror: Mirror;
  cursor: string;
}

const PATHS = ['', '', '', '/a', '/b', '/a/a', '/c/b'];

const positionOf = (cursor: string): number[] => cursor.split('-').slice(2).map(Number);

/**
 * The state machine and the feed, with every kind of operation on few names. Each watcher keeps a
 * tree by its changes alone, which must equal the tree of each moment that it reaches. Watchers
 * stop at any change, and the leader changes. A cursor may fail only if its moment is gone.
 */
export class WatchRun {
  readonly counts = { changes: 0, comparisons: 0, resumptions: 0, refusals: 0, dropped: 0 };
  readonly #world: World;
  readonly #options: WatchOptions;
  readonly #random: Random;
  readonly #writers: Writers;
  readonly #store: MemoryKvStore;
  /** The rows, with commands between the reads. */
  readonly #racing: RowSource;
  readonly #watchers: Watcher[] = [];
  #isQuiet = false;
  #feed: Feed;

  constructor(world: World, options: WatchOptions) {
    this.#world = world;
    this.#options = options;
    this.#random = world.random('events');
    this.#writers = new Writers(world);
    const { store } = this.#writers.fixture.machine;
    this.#store = store;
    const late = <T>(read: () => T): T => {
      if (!this.#isQuiet && this.#random.next() < options.races) this.#command();
      return read();
    };
    this.#racing = {
      get: (key) => late(() => store.get(key)),
      getMany: (keys) => late(() => store.getMany(keys)),
      scan: (range) => late(() => store.scan(range)),
    };
    this.#feed = this.#newFeed();
  }

  #newFeed(): Feed {
    const pick = this.#writers.pick.bind(this.#writers);
    return new Feed(this.#racing, {
      eventsWanted: pick([1, 4, 64]),
      eventsMax: 4_096,
      pageBytes: pick([1, 600, 1e6]),
    });
  }

  async run(): Promise<void> {
    const { events, watchers, restores } = this.#options;
    const random = this.#random;
    for (let i = 0; i < watchers; i++) this.#watchers.push(await this.#newWatcher());
    for (let i = 0; i < events; i++) {
      for (let left = random.below(4); left > 0; left--) this.#command();
      if (random.next() < restores) this.#writers.restore();
      if (random.below(20) === 0) this.#feed = this.#newFeed();
      if (random.below(20) === 0) await this.#prune(this.#racing);
      const at = random.below(watchers);
      if (random.below(40) === 0) this.#watchers[at] = await this.#newWatcher();
      await (random.below(8) === 0 ? this.#readUpToNow(at) : this.#read(at));
    }
    await this.#finish();
  }

  #command(): void {
    const writers = this.#writers;
    const luck = this.#random.below(24);
    if (this.#random.next() < this.#options.expiries) {
      writers.expire(this.#random.below(writers.moments.length + 1));
    }
    if (luck < 3) writers.tick();
    else if (luck === 3) writers.reap();
    else if (luck === 4) writers.reconnect();
    else writers.change();
  }

  async #newWatcher(): Promise<Watcher> {
    const writers = this.#writers;
    const some = (): number => writers.pick([ROOT_INO, writers.pick(writers.directories())]);
    const fence = some();
    const watched = { fence, root: writers.pick([fence, fence, some()]), path: writers.pick(PATHS) };
    const moment = writers.tick();
    const mirror = new Mirror(partOf(writers.pictures.get(moment)!, watched));
    return { ...watched, mirror, epoch: writers.epoch, cursor: (await this.#feed.first(moment)).cursor };
  }

  /** Undefined after a refusal. The watcher then begins anew. */
  async #page(at: number, upTo: ChangesUpTo): Promise<ChangesPage | undefined> {
    const { root, fence, path, cursor, epoch } = this.#watchers[at]!;
    const request = { ino: root, names: path.split('/').slice(1).map(bytes), cursor, upTo };
    const rights = {
      name: 'key',
      keyId: '',
      readOnly: true,
      added: undefined,
      subtree: { ino: fence, path: '' },
    };
    const { moments } = this.#writers;
    try {
      const page = await this.#feed.page(request, fence === ROOT_INO ? undefined : rights);
      if (epoch !== this.#writers.epoch) {
        throw new Violation('cursor', `${cursor} is accepted after a restore`);
      }
      return page;
    } catch (cause) {
      if (!(cause instanceof FsError)) throw cause;
      const isLost =
        epoch !== this.#writers.epoch || (moments[0] ?? Number.POSITIVE_INFINITY) > positionOf(cursor)[0]!;
      if (cause.code !== 'ESTALE' || !isLost) throw new Violation('cursor', `${cursor}: ${cause.message}`);
      this.counts.refusals++;
      this.#watchers[at] = await this.#newWatcher();
      return undefined;
    }
  }

  /** Returns whether the watcher has all changes up to the last moment. */
  async #read(at: number): Promise<boolean> {
    const watcher = this.#watchers[at]!;
    const page = await this.#page(at, ChangesUpTo.UNSPECIFIED);
    if (page === undefined) return false;
    this.#world.trace(
      `watcher ${at}: ${page.changes.length} changes up to ${positionOf(page.cursor).join('.')}`,
    );
    for (const [i, change] of page.changes.entries()) {
      watcher.mirror.apply(change);
      this.counts.changes++;
      this.#checkAuthor(watcher, change);
      // The cursor moves with the last change of an event. Before that, its changes come again.
      const isLast = change.cursor !== (page.changes[i - 1]?.cursor ?? watcher.cursor);
      if (!isLast || this.#isQuiet || this.#random.below(6) > 0) continue;
      watcher.cursor = change.cursor;
      this.counts.resumptions++;
      return false;
    }
    watcher.cursor = page.cursor;
    const [index, count] = positionOf(page.cursor);
    if (count !== 0) return false;
    watcher.mirror.settle(partOf(this.#writers.pictures.get(index!)!, watcher), `at ${index}`);
    this.counts.comparisons++;
    return page.end;
  }

  #checkAuthor({ fence }: Watcher, { author }: PathChange): void {
    const wanted = fence === ROOT_INO ? this.#writers.authors.get(author?.uid)?.client : '';
    if (author?.client !== wanted) throw new Violation('author', `"${author?.client}" is not "${wanted}"`);
  }

  async #readUpToNow(at: number): Promise<void> {
    this.#isQuiet = true;
    while (!(await this.#read(at)));
    const watcher = this.#watchers[at]!;
    const page = await this.#page(at, ChangesUpTo.NOW);
    this.#isQuiet = false;
    if (page?.end !== true) return;
    if (page.cursor !== watcher.cursor) throw new Violation('cursor', 'a cursor has passed the last moment');
    const mirror = watcher.mirror.copy();
    for (const change of page.changes) mirror.apply(change);
    mirror.settle(partOf(pictureOf(this.#store), watcher), 'now');
  }

  async #prune(source: RowSource): Promise<void> {
    for await (const value of expiredRows(source, this.#writers.fixture.machine.index)) {
      this.counts.dropped += this.#writers.apply({ $case: 'dropJournal', value });
    }
  }

  async #finish(): Promise<void> {
    const writers = this.#writers;
    this.#isQuiet = true;
    writers.tick();
    for (const at of this.#watchers.keys()) while (!(await this.#read(at)));
    for (const [at, to] of writers.moments.entries()) {
      if (at > 0) await this.#checkInterval(writers.moments[at - 1]!, to);
    }
    await this.#checkRows();
    writers.expire(writers.moments.length);
    await this.#prune(this.#store);
    await this.#checkRows();
    const { journalBytes = 0 } = await readHistory(this.#store);
    if (journalBytes > 0) throw new Violation('space', `${journalBytes} bytes outlive the last moment`);
  }

  /** An inode has each kind of event once between two moments. */
  async #checkInterval(from: number, to: number): Promise<void> {
    const seen = new Set<string>();
    for await (const { index, events } of journalRows(this.#store, from, to)) {
      for (const { kind, ino } of events.filter((event) => event.kind >= EventKind.CONTENT)) {
        if (seen.has(`${kind}/${ino}`)) {
          throw new Violation('size', `row ${index} repeats an event of ${ino}`);
        }
        seen.add(`${kind}/${ino}`);
      }
    }
  }

  async #checkRows(): Promise<void> {
    const [finding] = (await namespaceFindings(this.#store)).findings;
    if (finding !== undefined) throw new Violation('rows', `${finding.check}: ${finding.detail}`);
  }
}
