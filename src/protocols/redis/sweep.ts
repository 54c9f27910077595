import { asFsError } from '../../base/errno.ts';
import { removeTree } from '../../client/files/remove-tree.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { Census } from './census.ts';
import type { Candidate, Eviction } from './eviction.ts';
import type { Counters } from './info.ts';
import {
  DATABASES,
  EVICTION_INTERVAL_MS,
  KEYS_PER_COMMIT_MAX,
  SWEEP_INTERVAL_MS,
  SWEEP_PAUSE_MS,
  VALUE_BYTES_MAX,
} from './limits.ts';
import type { Listings } from './listings.ts';
import { ReplyError } from './resp/reply.ts';
import type { CommandQueue } from './store/command-queue.ts';
import type { ViewComponents } from './store/view.ts';

export interface SweepComponents extends Pick<ViewComponents, 'tree' | 'databases'> {
  readonly timers: Timers;
  readonly logger: Pick<Logger, 'warn' | 'debug'>;
  readonly listings: Listings;
  readonly queue: CommandQueue;
  readonly counters: Counters;
  /** Undefined: databases may have any size. */
  readonly eviction?: Eviction | undefined;
}

/**
 * Removes expired keys, and the files of flushed databases. Clients do not see either any more, so
 * this only frees space. Any number of gateways may do it. With a limit, it also evicts keys.
 */
export class Sweep {
  readonly #c: SweepComponents;
  readonly #stopping = new AbortController();
  #running: Promise<void> | undefined;

  constructor(components: SweepComponents) {
    this.#c = components;
  }

  start(): void {
    this.#running ??= this.#run();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    const { timers, logger, eviction } = this.#c;
    const intervalMs = eviction === undefined ? SWEEP_INTERVAL_MS : EVICTION_INTERVAL_MS;
    while (!signal.aborted) {
      try {
        await timers.sleep(intervalMs, signal);
        await this.pass();
      } catch (thrown) {
        if (!signal.aborted) logger.warn({ err: asFsError(thrown) }, 'removing expired keys failed');
      }
    }
  }

  /** One pass over all databases. Throws FsError, and ReplyError if one of them is no directory. */
  async pass(): Promise<void> {
    await this.#removeFlushed();
    let refusal: ReplyError | undefined;
    for (let database = 0; database < DATABASES; database++) {
      try {
        for (let more = true; more; ) more = await this.#search(database);
      } catch (thrown) {
        if (!(thrown instanceof ReplyError)) throw thrown;
        refusal ??= thrown;
      }
    }
    if (refusal !== undefined) throw refusal;
  }

  /** Returns true if the database still has too many bytes. */
  async #search(database: number): Promise<boolean> {
    const { listings, timers, eviction, counters } = this.#c;
    const census = new Census();
    const count = eviction?.count();
    for await (const { keys: listed, next } of listings.pages(database)) {
      // A view refuses a larger file. That would fail the removal of all keys in its commit.
      const keys = listed.filter(({ file }) => file.size <= VALUE_BYTES_MAX);
      const living = keys.filter((key) => !key.expired);
      census.add(living);
      for (const key of living) count?.add(key);
      const expired = keys.filter((key) => key.expired);
      counters.expired += await this.#remove(database, expired);
      if (next !== undefined) await timers.sleep(SWEEP_PAUSE_MS, this.#stopping.signal);
    }
    listings.counted.set(database, census);
    if (count === undefined) return false;
    const { keys, more } = count.excess();
    counters.evicted += await this.#remove(database, keys);
    if (keys.length > 0) this.#c.logger.debug({ database, keys: keys.length }, 'evicted keys');
    return more;
  }

  /** A key that was changed meanwhile stays. Returns the number of removed keys. */
  async #remove(database: number, found: readonly Candidate[]): Promise<number> {
    let total = 0;
    for (let i = 0; i < found.length; i += KEYS_PER_COMMIT_MAX) {
      const some = found.slice(i, i + KEYS_PER_COMMIT_MAX);
      const reply = await this.#c.queue.submit({
        keys: some.map(({ key }) => ({ database, key })),
        bytes: 0,
        run: async (view) => {
          let removed = 0;
          for (const { key, file } of some) {
            const state = await view.state(database, key);
            const same = state.file?.ino === file.ino && state.file.version === file.version;
            if (!same || state.changed) continue;
            view.change(state, undefined);
            removed++;
          }
          return removed;
        },
      });
      if (typeof reply === 'number') total += reply;
    }
    return total;
  }

  async #removeFlushed(): Promise<void> {
    const { tree, databases } = this.#c;
    const ctx = { ...databases.ctx, signal: this.#stopping.signal };
    for (const directory of await databases.flushed()) {
      await removeTree(ctx, tree, directory, Number.POSITIVE_INFINITY);
    }
  }
}
