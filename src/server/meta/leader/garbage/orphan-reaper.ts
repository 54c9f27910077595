import { assert } from '../../../../base/assert.ts';
import { ORPHAN_BATCH_MAX } from '../../../../base/limits.ts';
import { Chore, type ChoreComponents } from '../../../../ports/chore.ts';
import {
  ORPHAN_BURST_MIN,
  ORPHAN_CHUNKS_PER_REAP_MAX,
  ORPHAN_EXTENTS_PER_REAP_MAX,
  ORPHAN_PAUSE_FACTOR,
  ORPHAN_REAPS_IN_FLIGHT_MAX,
  ORPHAN_ROUND_INTERVAL_MS,
  ORPHAN_ROUNDS_SKIPPED_MAX,
  ORPHANS_PER_REAP_MAX,
  ORPHANS_URGENT_MIN,
} from '../../limits.ts';
import { type Pace, pauseAfterStep } from '../../replica/pace.ts';
import { proposeCommand } from '../../replica/propose.ts';
import type { Replica } from '../../replica/replica.ts';
import type { Session, SessionTable } from '../sessions/sessions.ts';
import { type Answer, OpenQueries } from './open-queries.ts';
import { OrphanQueue } from './orphan-queue.ts';

const PACE: Pace = { factor: ORPHAN_PAUSE_FACTOR, pauseMsMax: ORPHAN_ROUND_INTERVAL_MS };

export interface OrphanReaperComponents extends ChoreComponents {
  readonly replica: Replica;
  readonly sessions: Pick<SessionTable, 'values' | 'loaded'>;
  /** Up to `limit` inodes with an orphan row and a number above `after`, in order. */
  readonly listOrphans: (after: number, limit: number) => Promise<readonly number[]>;
  /** Called for each inode that was deleted. */
  readonly onReaped: (ino: number) => void;
  readonly isPaused?: () => boolean;
  /** Whether no program needs the room of the orphans. */
  readonly hasRoom: () => boolean;
}

/**
 * Deletes unlinked inodes that no client has open. A session without a connection may have any
 * inode open. So an inode waits until each session of its time has answered or expired.
 */
export class OrphanReaper extends Chore {
  readonly #c: OrphanReaperComponents;
  readonly #queue: OrphanQueue;
  readonly #queries: OpenQueries;
  /** Inodes that no client had open at the last query, and that have had no name since. */
  readonly #free = new Set<number>();
  /** Counts the reasons for a scan: the start of the term, and each inode that did not fit. */
  #misses = 1;
  /** The value of `#misses` when the last complete scan began. */
  #missesScanned = 0;
  #reaped = 0;
  /** `giveWay` was called since the last pause began. */
  #isInTheWay = false;
  /** Rounds that were left out for `giveWay` since the reaper has last caught up. */
  #roundsGivenWay = 0;
  /** `hurry` was called since the last pause began. */
  #isHurried = false;
  #queuedBeforePause = 0;
  /** Rounds that were left out for a burst of removals since the last one that ran. */
  #roundsSkipped = 0;

  constructor(components: OrphanReaperComponents, options: { readonly queueMax?: number } = {}) {
    super(components, {
      intervalMs: ORPHAN_ROUND_INTERVAL_MS,
      failure: 'a round of the orphan reaper failed',
      run: () => this.#run().finally(() => this.#pauseBegins()),
    });
    this.#c = components;
    this.#queue = new OrphanQueue(options.queueMax);
    this.#queries = new OpenQueries(components.timers);
  }

  get queued(): number {
    return this.#queue.size;
  }

  get reaped(): number {
    return this.#reaped;
  }

  override start(): void {
    this.#pauseBegins();
    super.start();
  }

  /** An inode has lost its last name. */
  add(ino: number): void {
    this.#queries.onUnlinked(ino);
    this.#free.delete(ino);
    if (!this.#c.signal.aborted && !this.#queue.add(ino)) this.#misses++;
  }

  /** An inode has a name. Clients can open it at any time, so their answers prove nothing. */
  named(ino: number): void {
    this.#free.delete(ino);
    this.#queue.done(ino);
    this.#queries.onNamed(ino);
  }

  /** A client has answered a query. `open` are the inodes that it has open. */
  onReply(session: Session, queryId: number, open: readonly number[]): void {
    this.#queries.onReply(session, queryId, open);
  }

  onDetached(session: Session): void {
    this.#queries.onDetached(session);
  }

  onGone(session: Session): void {
    this.#queries.onGone(session);
  }

  /** A restore or a build is running. It often follows a large removal, whose inodes can wait. */
  giveWay(): void {
    this.#isInTheWay =
      !this.#isHurried &&
      this.#queue.size >= ORPHAN_BURST_MIN &&
      this.#roundsGivenWay < ORPHAN_ROUNDS_SKIPPED_MAX;
  }

  /** A caller waits for the reaper, so the next round is not left out. */
  hurry(): void {
    this.#isHurried = true;
    this.#isInTheWay = false;
  }

  /** Call it after `signal` was aborted. */
  close(): void {
    this.#queries.close();
  }

  #pauseBegins(): void {
    this.#queuedBeforePause = this.#queue.size;
    this.#isInTheWay = false;
    this.#isHurried = false;
  }

  async #run(): Promise<void> {
    const isBurst = this.#queue.size - this.#queuedBeforePause >= ORPHAN_BURST_MIN;
    if (isBurst && !this.#isHurried && this.#roundsSkipped < ORPHAN_ROUNDS_SKIPPED_MAX) this.#roundsSkipped++;
    else if (this.#isInTheWay) this.#roundsGivenWay++;
    else {
      this.#roundsSkipped = 0;
      await this.#rounds();
    }
  }

  /**
   * Runs rounds while they are full, so a large deletion does not pause after each batch. Further
   * ones would chase a program that has just begun to remove a tree.
   */
  async #rounds(): Promise<void> {
    if (!this.#c.sessions.loaded) return; // a session that is not known yet may have any inode open
    const misses = this.#misses;
    if (misses > this.#missesScanned && this.#queue.hasRoom && (await this.#scan())) {
      this.#missesScanned = misses;
    }
    this.#queries.repeat();
    for (let isFull = true; !this.#c.signal.aborted; ) {
      const answer = this.#isInTheWay ? undefined : this.#queries.take();
      if (answer !== undefined) {
        await this.#reapAll(answer);
        continue;
      }
      if (this.#isInTheWay || this.#c.isPaused?.() === true) return;
      const batch: number[] = isFull ? this.#queue.due(this.#c.timers.nowMs(), ORPHAN_BATCH_MAX) : [];
      isFull = batch.length === ORPHAN_BATCH_MAX;
      if (batch.length === 0) this.#roundsGivenWay = 0;
      if (batch.length === 0 || this.#queries.full) return;
      for (const ino of batch) this.#queue.setAsked(ino, true);
      await this.#queries.ask(this.#c.sessions.values(), batch);
    }
  }

  /** Queues the inodes that have orphan rows. Returns false if some did not fit. */
  async #scan(): Promise<boolean> {
    for (let after = 0; !this.#c.signal.aborted; ) {
      const inos = await this.#c.listOrphans(after, ORPHAN_BATCH_MAX);
      for (const ino of inos) if (!this.#queue.add(ino)) return false;
      const last = inos.at(-1);
      if (last === undefined || inos.length < ORPHAN_BATCH_MAX) return true;
      after = last;
    }
    return true;
  }

  /**
   * Deletes the inodes that are not in `open`. Sessions that began after the query were not asked.
   * They cannot have these inodes open, because the inodes had no name by then.
   */
  async #reapAll({ inos, open }: Answer): Promise<void> {
    const now = this.#c.timers.nowMs();
    const free = this.#free;
    for (const ino of inos) {
      this.#queue.setAsked(ino, false);
      if (!this.#queue.has(ino)) continue; // it has got a name since the query
      if (open.has(ino)) this.#queue.retryLater(ino, now);
      else free.add(ino);
    }
    const lane = async (): Promise<void> => {
      try {
        while (free.size > 0 && !this.#c.signal.aborted && !this.#isInTheWay) {
          const startMs = this.#c.timers.nowMs();
          const next = [...free].slice(0, ORPHANS_PER_REAP_MAX);
          for (const ino of next) free.delete(ino);
          await this.#reap(next);
          if (this.#isPaced()) await pauseAfterStep(this.#c, startMs, PACE);
        }
      } finally {
        free.clear(); // after a failure the other lanes stop too; the next round tries again
      }
    };
    await Promise.all(Array.from({ length: this.#isPaced() ? 1 : ORPHAN_REAPS_IN_FLIGHT_MAX }, lane));
  }

  /** At full speed, followers fall behind. Commits and puts then wait for their event loops. */
  #isPaced(): boolean {
    const { size } = this.#queue;
    return size >= ORPHAN_BURST_MIN && size < ORPHANS_URGENT_MIN && !this.#isHurried && this.#c.hasRoom();
  }

  async #reap(inos: readonly number[]): Promise<void> {
    let left = inos;
    while (left.length > 0) {
      const { outcome } = await proposeCommand(this.#c.replica, {
        $case: 'reapOrphans',
        value: {
          inos: [...left],
          chunksMax: ORPHAN_CHUNKS_PER_REAP_MAX,
          extentsMax: ORPHAN_EXTENTS_PER_REAP_MAX,
        },
      });
      if (this.#c.signal.aborted) return;
      const { reaped = [], value } = outcome;
      assert(reaped.length + value <= left.length, 'a command deletes only the inodes that it names');
      this.#reaped += reaped.length;
      for (const ino of reaped) this.#c.onReaped(ino);
      for (const ino of left.slice(0, left.length - value)) this.#queue.done(ino);
      left = left.slice(left.length - value);
    }
  }
}
