import { EMPTY_BYTES, toBinary } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import type { BlockId, Ino } from '../../base/ids.ts';
import { countsByBlock } from '../../core/namespace/read-reclaim.ts';
import type { GetChunksRequest, MetaRequest, NextInodes, StatFsReply } from '../../gen/ringfs/v1/meta.ts';
import type { Attr, Chunk, Op } from '../../gen/ringfs/v1/namespace.ts';
import type { QuotaPlace } from '../../gen/ringfs/v1/usage.ts';
import type { Timers } from '../../ports/clock.ts';
import type { CachedTree } from '../../ports/meta-service.ts';
import type { ValuesOf } from '../../ports/rpc.ts';
import type { Deadline } from '../deadline.ts';
import { layoutGroups, type SizedFile } from './cache/layout-groups.ts';
import type { DirectoryPage, Layout, MetaCache } from './cache/meta-cache.ts';
import { ReceivedRows } from './cache/received-rows.ts';
import { Xattrs } from './cache/xattr-cache.ts';
import type { MetaAnswer, MetaQuestion, MetaRequests } from './connection/meta-requests.ts';
import { EntryLoader, WHOLE_PAGE } from './entry-loader.ts';
import { attrFlight, Flights } from './flights.ts';
import { FollowedFiles } from './read-ahead/followed-files.ts';
import { NextPages, type PageRequest } from './read-ahead/next-pages.ts';
import { ReadAhead } from './read-ahead/read-ahead.ts';
import { askAhead } from './write-behind/inherited-reads.ts';
import type { Subject, WriteBehind } from './write-behind/write-behind.ts';

export interface MetaReadsComponents {
  readonly cache: MetaCache;
  readonly requests: Pick<MetaRequests, 'ask'>;
  readonly runningTime: Pick<Timers, 'nowMs' | 'after'>;
  /** Undefined if this client waits for the cluster with each change. */
  readonly writeBehind: WriteBehind | undefined;
  /** The key of this client is limited to a path. Its layouts may need the block nodes. */
  readonly hasPath: boolean;
  deadline(what: string, signal: AbortSignal | undefined): Deadline;
}

/** A turn with more directories uses only some of them. */
const CAUGHT_UP_DIRECTORIES_MAX = 32;

/**
 * Reads the namespace: from the leased cache if possible, and otherwise from the leader. The
 * answers contain the changes of this client that the cluster does not have yet.
 */
export class MetaReads {
  readonly #c: MetaReadsComponents;
  readonly #flights = new Flights();
  readonly #rows = new ReceivedRows();
  readonly #followed = new FollowedFiles();
  readonly #entries: EntryLoader;
  readonly #ahead: ReadAhead;
  readonly #pages: NextPages;
  /** Reads that the cache could answer, and those that it could not. */
  protected hits = 0;
  protected misses = 0;
  /** Counts only hits. After a miss, the caller makes the read that may wait. */
  readonly cached: CachedTree = {
    attr: (ino) => this.#countHit(this.#c.cache.attr(ino)),
    lookup: (parent, name) => this.#countHit(this.#c.cache.lookup(parent, name)),
  };
  readonly besideCommits: CachedTree = {
    attr: (ino) => this.#countHit(this.#c.cache.attrBesideCommits(ino)),
    lookup: (parent, name) => this.#countHit(this.#c.cache.lookupBesideCommits(parent, name)),
  };

  constructor(components: MetaReadsComponents) {
    this.#c = components;
    this.#pages = new NextPages(components.cache, (request) => this.#page(request, undefined));
    this.#ahead = new ReadAhead({
      cache: components.cache,
      nowMs: () => components.runningTime.nowMs(),
      delegations: components.writeBehind,
      isCommitting: () => (components.writeBehind?.awaitedCommits ?? 0) > 0,
      isEnding: (ino) => components.writeBehind?.delegations.explicit.stateOf(ino) === 'Recalling',
      loadPage: (ino) => this.#page({ ...WHOLE_PAGE, ino, after: EMPTY_BYTES }, undefined),
      loadXattrs: (ino) => this.#askXattrs(ino, undefined),
    });
    this.#entries = new EntryLoader({
      timers: components.runningTime,
      cache: components.cache,
      flights: this.#flights,
      ahead: this.#ahead,
      followed: this.#followed,
      hasPendingEntries: (directory) => components.writeBehind?.log.touchesEntriesOf(directory) === true,
      deadline: (signal) => components.deadline('lookup', signal),
      getattr: (ino, signal) => this.getattr(ino, signal),
      askAttrs: (ino, inos, deadline) => this.#askAttr(ino, deadline, { inos }),
      page: (request, signal) => this.#page(request, signal),
      fillEntry: (parent, name, deadline) => this.#askEntry(parent, name, deadline, 'unknown entries'),
      fillPage: (request, deadline) => this.#askPage(request, deadline, 'unknown entries'),
    });
  }

  /** Changes tell what a program reads next. */
  protected committing(ops: readonly Op[]): void {
    for (const op of ops) this.#ahead.committing(op);
  }

  /** Brings recalled listings up to date side by side. One by one, that could take a whole turn. */
  protected catchUp(directories: readonly number[]): void {
    if (directories.length > CAUGHT_UP_DIRECTORIES_MAX) return;
    const isDue = (ino: number): boolean =>
      this.#c.cache.entriesSince(ino) !== undefined && this.#flights.underway(attrFlight(ino)) === undefined;
    void Promise.allSettled(directories.filter(isDue).map((ino) => this.getattr(ino as Ino)));
  }

  async lookup(parent: Ino, name: Uint8Array, signal?: AbortSignal): Promise<Attr | undefined> {
    // Checked before a request is built, because the cache answers nearly every call.
    const known = this.#count(this.#c.cache.lookup(parent, name));
    if (known !== undefined) return known ?? undefined;
    const loading = this.#entries.load(parent, name, signal);
    if (loading !== undefined) {
      await loading;
      const loaded = this.#c.cache.lookup(parent, name);
      if (loaded !== undefined) return loaded ?? undefined;
    }
    const attr = await this.#flights.share<Attr | null>(
      `l${parent}/${toBinary(name)}`,
      () => this.#c.cache.lookup(parent, name),
      (deadline) => this.#askEntry(parent, name, deadline, 'entries'),
      this.#c.deadline('lookup', signal),
    );
    return attr ?? undefined;
  }

  async #askEntry(parent: Ino, name: Uint8Array, deadline: Deadline, about: Subject): Promise<Attr | null> {
    const entriesSince = this.#c.cache.entriesSince(parent);
    const { value, token } = await this.#ask(
      parent,
      'lookup',
      { parent, name, entriesSince },
      deadline,
      about,
    );
    this.#c.cache.putEntryChanges(token, entriesSince, value.parentAttr, value);
    this.#c.cache.putLookup(token, parent, name, value);
    if (!value.found) this.#entries.notFound(parent);
    return value.found && value.attr ? this.#newest(value.attr) : null;
  }

  async getattr(ino: Ino, signal?: AbortSignal): Promise<Attr> {
    const known = this.#count(this.#c.cache.attr(ino));
    if (known !== undefined) return known;
    return await this.#flights.share(
      attrFlight(ino),
      () => this.#c.cache.attr(ino),
      (deadline) => this.#fetchAttr(ino, deadline),
      this.#c.deadline('getattr', signal),
    );
  }

  /** A guess must neither fail the read nor make it wait for a block node. */
  async #fetchAttr(ino: Ino, deadline: Deadline): Promise<Attr> {
    const first = this.#c.hasPath ? undefined : this.#followed.takeGuess(ino);
    let guessed: Layout | undefined;
    if (first !== undefined) {
      const request = { ino, first, count: 1, nextFiles: [] };
      guessed = await this.#askLayout(request, deadline).catch(() => undefined);
    }
    const attr = guessed?.attr ?? (await this.#askAttr(ino, deadline));
    this.#followed.fetched(attr);
    return attr;
  }

  /** The answer brings a recalled listing up to date too. */
  async #askAttr(ino: Ino, deadline: Deadline, next?: NextInodes): Promise<Attr> {
    const entriesSince = this.#c.cache.entriesSince(ino);
    const { value, token } = await this.#ask(ino, 'getAttr', { ino, entriesSince, next }, deadline);
    this.#c.cache.putEntryChanges(token, entriesSince, value.attr, value);
    this.#c.cache.putAttr(token, value);
    return requireAttr(value.attr);
  }

  async readdir(
    ino: Ino,
    after: Uint8Array,
    limit: number,
    withAttrs: boolean,
    signal?: AbortSignal,
  ): Promise<DirectoryPage> {
    const loading = after.length === 0 ? this.#ahead.listing(ino, 'listing') : this.#pages.underway(ino);
    if (loading !== undefined) await this.#c.deadline('readdir', signal).race(loading);
    const request = { ino, after, limit, withAttrs };
    const page = await this.#page(request, signal);
    this.#pages.read(request, page);
    return page;
  }

  async #page(request: PageRequest, signal: AbortSignal | undefined): Promise<DirectoryPage> {
    const { ino, after, limit, withAttrs } = request;
    this.#c.cache.listIfEmpty(ino);
    if (this.#c.cache.shouldCatchUp(ino, withAttrs)) {
      await this.#askAttr(ino, this.#c.deadline('readdir', signal));
    }
    const cached = this.#count(this.#c.cache.page(ino, after, limit, withAttrs));
    if (cached !== undefined) return cached;
    const deadline = this.#c.deadline('readdir', signal);
    const completing = withAttrs ? this.#entries.completePage(request, deadline) : undefined;
    const completed = completing === undefined ? undefined : await completing;
    return completed ?? (await this.#askPage(request, deadline, 'entries'));
  }

  async #askPage(request: PageRequest, deadline: Deadline, about: Subject): Promise<DirectoryPage> {
    const { value, token } = await this.#ask(request.ino, 'readDir', request, deadline, about);
    this.#c.cache.putPage(token, request.ino, request.after, value);
    return {
      entries: value.entries.map((entry) =>
        entry.attr ? { ...entry, attr: this.#newest(entry.attr) } : entry,
      ),
      end: value.end,
      attr: this.#newest(requireAttr(value.attr)),
    };
  }

  async getChunks(ino: Ino, first: number, count: number, signal?: AbortSignal): Promise<Layout> {
    this.#followed.read(ino, first);
    const known = this.#count(this.#c.cache.layout(ino, first, count));
    if (known !== undefined) {
      this.#ahead.layouts.used(ino);
      return known;
    }
    return await this.#flights.share(
      `c${ino}/${first}/${count}`,
      () => this.#c.cache.layout(ino, first, count),
      (deadline) => {
        const nextFiles = first === 0 ? this.#ahead.nextLayouts(ino) : [];
        return this.#askLayout({ ino, first, count, nextFiles }, deadline);
      },
      this.#c.deadline('getchunks', signal),
    );
  }

  async #askLayout(request: GetChunksRequest, deadline: Deadline): Promise<Layout> {
    const { ino, first, count } = request;
    const row = this.#rows.get(ino, first);
    const { value, token } = await this.#ask(
      ino as Ino,
      'getChunks',
      { ...request, knownRow: row?.id },
      deadline,
    );
    this.#rows.complete(ino, value, row);
    this.#c.cache.putLayout(token, first, count, value);
    return { chunks: value.chunks, attr: requireAttr(value.attr) };
  }

  async firstChunks(files: readonly SizedFile[]): Promise<Chunk[]> {
    const { cache } = this.#c;
    const missing = files.filter(({ ino }) => cache.layout(ino, 0, 1) === undefined);
    const load = async ([ino = 0, ...nextFiles]: readonly number[]): Promise<void> => {
      const request = { ino, first: 0, count: 1, nextFiles };
      const deadline = this.#c.deadline('getchunks', undefined);
      const { value, token } = await this.#ask(ino as Ino, 'getChunks', request, deadline);
      cache.putLayout(token, 0, 1, value);
    };
    // A file may be gone. Its reader gets the error, if it has one.
    await Promise.allSettled(layoutGroups(missing).map(load));
    return files.flatMap(({ ino }) => cache.layout(ino, 0, 1)?.chunks ?? []);
  }

  filesAfter(file: Attr, count: number): readonly Attr[] {
    return this.#ahead.filesAfter(file, count);
  }

  cachedChunks(file: Attr, first: number, count: number): readonly Chunk[] | undefined {
    this.#followed.read(file.ino, first);
    const known = this.#countHit(this.#c.cache.chunksOf(file, first, count));
    if (known !== undefined) this.#ahead.layouts.used(file.ino);
    return known;
  }

  async nextChunk(ino: Ino, first: number, signal?: AbortSignal): Promise<number | undefined> {
    const known = this.#count(this.#c.cache.chunkIndexes(ino));
    if (known !== undefined) return known.toSorted((a, b) => a - b).find((index) => index >= first);
    const deadline = this.#c.deadline('nextchunk', signal);
    const reply = await this.#ask(
      ino,
      'getChunks',
      { ino, first, count: 1, skipAbsent: true, nextFiles: [] },
      deadline,
    );
    return reply.value.chunks[0]?.index;
  }

  async references(ino: Ino, index: number): Promise<ReadonlyMap<BlockId, number>> {
    const request = { ino, first: index, count: 1, nextFiles: [], withReferences: true };
    const { value } = await this.#ask(ino, 'getChunks', request, this.#c.deadline('getchunks', undefined));
    return countsByBlock(value.chunks[0]?.extents ?? [], value.references?.counts ?? []);
  }

  async getxattr(ino: Ino, name: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    const known = (await this.#xattrs(ino, signal)).value(name);
    if (known === null) throw new FsError('ENODATA');
    if (known !== undefined) return known;
    const deadline = this.#c.deadline('getxattr', signal);
    const reply = await this.#ask(ino, 'getXattr', { ino, name }, deadline);
    return reply.value.value;
  }

  async getxattrs(
    inos: readonly Ino[],
    name: Uint8Array,
    signal?: AbortSignal,
  ): Promise<readonly Uint8Array[]> {
    if (inos.length === 0) return [];
    const deadline = this.#c.deadline('getxattr', signal);
    if (this.#c.writeBehind !== undefined) await deadline.race(this.#c.writeBehind.log.flush());
    return (await this.#c.requests.ask('getXattrs', { inos: [...inos], name }, deadline)).value.values;
  }

  async listxattr(ino: Ino, signal?: AbortSignal): Promise<readonly Uint8Array[]> {
    return (await this.#xattrs(ino, signal)).names;
  }

  async #xattrs(ino: Ino, signal: AbortSignal | undefined): Promise<Xattrs> {
    const known = this.#count(this.#c.cache.xattrs(ino));
    this.#ahead.xattrs.used(ino);
    if (known !== undefined) return known;
    const isUnderway = this.#flights.underway(`x${ino}`) !== undefined;
    const asked = this.#askXattrs(ino, signal);
    if (!isUnderway) this.#ahead.nextXattrs(ino);
    return await asked;
  }

  async #askXattrs(ino: Ino, signal: AbortSignal | undefined): Promise<Xattrs> {
    return await this.#flights.share(
      `x${ino}`,
      () => this.#c.cache.xattrs(ino),
      async (deadline) => {
        const { value, token } = await this.#ask(ino, 'listXattr', { ino }, deadline);
        this.#c.cache.putXattrs(token, value);
        return Xattrs.of(value);
      },
      this.#c.deadline('listxattr', signal),
    );
  }

  async statfs(signal?: AbortSignal, place?: QuotaPlace): Promise<StatFsReply> {
    const deadline = this.#c.deadline('statfs', signal);
    const log = this.#c.writeBehind?.log;
    // Each `rm -r` calls statfs(2). Removals show only later, when the leader deletes their inodes.
    if (log !== undefined && (place !== undefined || !log.onlyRemoves)) await deadline.race(log.flush());
    return (await this.#c.requests.ask('statFs', { place }, deadline)).value;
  }

  /**
   * Asks the cluster about `ino`. If the answer could lack changes of this client, waits until the
   * cluster has them.
   */
  async #ask<Q extends MetaQuestion>(
    ino: Ino,
    question: Q,
    value: ValuesOf<MetaRequest>[Q],
    deadline: Deadline,
    about: Subject = 'inode',
  ): Promise<MetaAnswer<Q>> {
    const { cache, requests, writeBehind } = this.#c;
    if (writeBehind === undefined) return await requests.ask(question, value, deadline);
    const { log } = writeBehind;
    if (log.oldest?.isInherited === true) {
      const token = cache.token();
      const early = await askAhead({ log, requests, deadline }, ino, question, value);
      if (early !== undefined) return { value: early, token };
    }
    const others = guessedBy(value);
    const isDropped = (other: number): boolean => log.touches(other) && !cache.has(other);
    // Each further round needs another drop, and the deadline ends its wait.
    for (let isAgain = false; ; isAgain = true) {
      const before = cache.token();
      if (isAgain || writeBehind.isAheadOf(ino, about) || others.some(isDropped)) {
        await deadline.race(log.flush());
      }
      const [wasPending, changes] = [log.pending > 0, log.changes];
      const answer = await requests.ask(question, value, deadline);
      if (!wasPending && log.changes === changes) return answer;
      // The answer may lack pending changes, also those made during the two waits. The cache has
      // them, unless it has dropped them since the check.
      if (cache.hasKept(log.inos, before)) return { value: answer.value, token: before };
    }
  }

  /** The cluster's answer may lack pending changes of this client, which are in the cache. */
  #newest(attr: Attr): Attr {
    const cached = this.#c.cache.newestAttr(attr.ino);
    return cached !== undefined && cached.version > attr.version ? cached : attr;
  }

  #count<T>(found: T): T {
    if (found === undefined) this.misses++;
    return this.#countHit(found);
  }

  #countHit<T>(found: T): T {
    if (found !== undefined) this.hits++;
    return found;
  }
}

/** The inodes that a request asks for in advance. */
function guessedBy(request: ValuesOf<MetaRequest>[MetaQuestion]): readonly number[] {
  if ('nextFiles' in request) return request.nextFiles;
  return ('next' in request && request.next?.inos) || [];
}

function requireAttr(attr: Attr | undefined): Attr {
  if (attr === undefined) throw new FsError('EIO', 'a reply has no attributes');
  return attr;
}
