import { type Deferred, deferred } from '../../src/base/async.ts';
import type { Ino } from '../../src/base/ids.ts';
import type { Timers } from '../../src/ports/clock.ts';
import type { Notices } from './attributes/page-notices.ts';
import type { Channel } from './channel.ts';
import { INVALIDATIONS_PER_PAUSE } from './limits.ts';
import { encodeInvalInode } from './protocol/notices.ts';

interface InvalidationComponents {
  readonly channel: Pick<Channel, 'notify' | 'reply' | 'ended'>;
  readonly timers: Pick<Timers, 'sleep'>;
  /** Called before the notice about a file's pages is sent. Its result is called afterwards. */
  readonly onDropping?: (ino: number) => () => void;
}

/**
 * Sends notices about inodes. Those about pages go one after another, so that at most one pool
 * thread waits in the kernel for a locked page. Waiting notices of the same inode are merged.
 */
export class InvalidationQueue implements Notices {
  readonly #c: InvalidationComponents;
  readonly #pending = new Map<number, Deferred<void>>();
  /** The end of the notice that was queued last. */
  #last: Promise<void> | undefined;
  #isRunning = false;
  /** The inodes that the last sweep has not reached. */
  #unswept: Iterator<Ino> = [].values();
  #sweeping: Promise<void> | undefined;

  constructor(components: InvalidationComponents) {
    this.#c = components;
  }

  /** This notice takes no lock. So it is written at once, like a reply. */
  dropAttributes(ino: number): boolean {
    return this.#c.channel.reply([encodeInvalInode({ ino: ino as Ino, data: false })]) === 'delivered';
  }

  dropPages(ino: number): Promise<void> {
    const waiting = this.#pending.get(ino);
    if (waiting !== undefined) return waiting.promise;
    const sent = deferred();
    this.#pending.set(ino, sent);
    this.#last = sent.promise;
    if (!this.#isRunning) void this.#run();
    return sent.promise;
  }

  /**
   * Calls `drop` for all inodes, between the requests. It replaces an earlier sweep. Attributes
   * would expire by themselves, but the kernel may keep their access lists.
   */
  sweep(inos: Iterator<Ino>, drop: (ino: Ino) => void): void {
    this.#unswept = inos;
    this.#sweeping ??= Promise.resolve().then(() => this.#sweep(drop));
  }

  /** Resolves once all notices queued before are sent. Later ones may never stop coming. */
  async idle(): Promise<void> {
    await Promise.all([this.#last, this.#sweeping]);
  }

  async #sweep(drop: (ino: Ino) => void): Promise<void> {
    for (let count = 1; !this.#c.channel.ended; count++) {
      const { done, value: ino } = this.#unswept.next();
      if (done === true) break;
      drop(ino);
      if (count % INVALIDATIONS_PER_PAUSE === 0) await this.#c.timers.sleep(0);
    }
    this.#sweeping = undefined;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // One iterator, which also finds later entries. Each new one would pass all deleted ones.
    for (const [ino, sent] of this.#pending) {
      this.#pending.delete(ino);
      const dropped = this.#c.onDropping?.(ino);
      await this.#c.channel.notify(encodeInvalInode({ ino: ino as Ino, data: true }));
      dropped?.();
      sent.resolve();
    }
    this.#isRunning = false;
  }
}
