import type { Ino } from '../../src/base/ids.ts';
import type { CacheInvalidation } from '../../src/ports/file-system.ts';
import type { Channel } from './channel.ts';
import { INVALIDATIONS_PENDING_MAX, INVALIDATIONS_PER_PAUSE } from './limits.ts';
import { encodeInvalInode } from './protocol/notices.ts';

/**
 * Makes the kernel drop the attributes of an inode. Unlike other notices, this one takes no lock.
 * So it is written at once, like a reply. False: the kernel does not have the inode.
 */
export const dropAttributes = (channel: Pick<Channel, 'reply'>, ino: number): boolean =>
  channel.reply([encodeInvalInode({ ino: ino as Ino, data: false })]) === 'delivered';

/**
 * Sends invalidations one after another, so that at most one pool thread waits in the kernel for a
 * locked page. Merges waiting invalidations of the same inode.
 */
export class InvalidationQueue {
  readonly #channel: Pick<Channel, 'notify' | 'reply' | 'ended'>;
  readonly #pending = new Map<Ino, boolean>();
  /** Invalidations that have entered `#pending`, and those that are done. Both go in one order. */
  #queued = 0;
  #sent = 0;
  /** Callers of `idle`, oldest first, with the value of `#sent` for which they wait. */
  readonly #waiters: { readonly sent: number; readonly resolve: () => void }[] = [];
  #running: Promise<void> | undefined;
  #held: Promise<unknown> | undefined;
  /** The inodes that the last sweep has not reached. */
  #unswept: Iterator<Ino> = [].values();
  #sweeping: Promise<void> | undefined;

  constructor(components: { channel: Pick<Channel, 'notify' | 'reply' | 'ended'> }) {
    this.#channel = components.channel;
  }

  /**
   * Call it before `push`. Drops the attributes at once if their notices could wait for pages. An
   * open without a LOOKUP would otherwise read new data up to the old size.
   */
  dropAhead(invalidations: readonly CacheInvalidation[]): void {
    if (this.#channel.ended || this.#held !== undefined) return;
    if (this.#running === undefined && !invalidations.some(({ data }) => data)) return;
    for (const { ino } of invalidations) dropAttributes(this.#channel, ino);
  }

  push(invalidations: readonly CacheInvalidation[]): void {
    if (this.#channel.ended) return;
    for (const { ino, data } of invalidations) {
      const pending = this.#pending.get(ino);
      if (pending === undefined && !data && this.#pending.size >= INVALIDATIONS_PENDING_MAX) continue;
      if (pending === undefined) this.#queued++;
      this.#pending.set(ino, data || pending === true);
    }
    if (this.#pending.size > 0) this.#running ??= this.#run();
  }

  /**
   * Drops the attributes of all inodes, beside the other invalidations. It replaces an earlier
   * sweep. Attributes would expire by themselves, but the kernel may keep their access lists.
   */
  sweep(inos: Iterator<Ino>): void {
    this.#unswept = inos;
    this.#sweeping ??= this.#sweep();
  }

  async #sweep(): Promise<void> {
    await this.#held;
    for (let count = 1; !this.#channel.ended; count++) {
      const { done, value: ino } = this.#unswept.next();
      if (done === true) break;
      if (count % INVALIDATIONS_PER_PAUSE > 0) dropAttributes(this.#channel, ino);
      else await this.#channel.notify(encodeInvalInode({ ino, data: false }));
    }
    this.#sweeping = undefined;
  }

  /** Sends nothing from now until `work` has ended. It must not reject. */
  async holdDuring(work: () => Promise<unknown>): Promise<void> {
    this.#held = Promise.all([this.#running, this.#sweeping]).then(work);
    await this.#held;
    this.#held = undefined;
  }

  /** Resolves once all invalidations pushed before are sent. Later ones may never stop coming. */
  async idle(): Promise<void> {
    const sweeping = this.#sweeping;
    if (this.#sent < this.#queued) {
      await new Promise<void>((resolve) => this.#waiters.push({ sent: this.#queued, resolve }));
    }
    if (sweeping !== undefined) await sweeping;
  }

  async #run(): Promise<void> {
    // Also without a hold, because `push` must set `#running` first.
    await this.#held;
    // One iterator, which also finds later entries. Each new one would pass all deleted ones.
    for (const [ino, data] of this.#pending) {
      if (this.#channel.ended) break;
      this.#pending.delete(ino);
      const pauses = data || (this.#sent + 1) % INVALIDATIONS_PER_PAUSE === 0;
      if (pauses) await this.#channel.notify(encodeInvalInode({ ino, data }));
      else dropAttributes(this.#channel, ino);
      this.#advance(this.#sent + 1);
    }
    this.#pending.clear();
    this.#advance(this.#queued);
    this.#running = undefined;
  }

  #advance(sent: number): void {
    this.#sent = sent;
    while ((this.#waiters[0]?.sent ?? Number.POSITIVE_INFINITY) <= sent) this.#waiters.shift()?.resolve();
  }
}
