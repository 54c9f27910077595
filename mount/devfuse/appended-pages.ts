import { Semaphore, settlesWithin } from '../../src/base/async.ts';
import { LruMap } from '../../src/base/lru-map.ts';
import type { Timers } from '../../src/ports/clock.ts';
import type { Channel } from './channel.ts';
import { PAGE_BYTES } from './protocol/constants.ts';
import { encodeInvalPages } from './protocol/notices.ts';

/** Files whose reads are remembered. */
const FILES_MAX = 16_384;
/** A notice blocks a thread of the pool while a page is being read. That read may need another. */
const NOTICES_MAX = 2;
/** A write holds a buffer of the channel, which the READ of a locked page may need. */
const DIRECT_WAIT_MS_MAX = 30_000;
/** A write through the page cache locks a page without content. The notice then waits in vain. */
const CACHED_WAIT_MS_MAX = 20;

/**
 * How a write passes the page cache. `direct`: the kernel has dropped the pages before it.
 * `unnoticed`: the kernel leaves them as they are, as Linux before 6.6 does.
 */
export type WriteRoute = 'cached' | 'direct' | 'unnoticed';

/**
 * Drops the kernel's last page of a file before an append is answered.
 *
 * The answer moves the end of the file, and readers then see more of that page. It has zeros there,
 * or bytes that the appends of other mounts may still move. Only an unread page is left alone.
 */
export class AppendedPages {
  readonly #channel: Pick<Channel, 'notify'>;
  readonly #timers: Pick<Timers, 'after'>;
  readonly #notices = new Semaphore(NOTICES_MAX);
  /** By inode: the highest offset that the kernel may have read since the last notice. */
  readonly #readTo = new LruMap<number, number>(FILES_MAX);

  constructor(components: { channel: Pick<Channel, 'notify'>; timers: Pick<Timers, 'after'> }) {
    this.#channel = components.channel;
    this.#timers = components.timers;
  }

  /** The kernel fills pages up to `end`. */
  reading(ino: number, end: number): void {
    this.#readTo.set(ino, Math.max(end, this.#readTo.peek(ino) ?? Number.POSITIVE_INFINITY));
  }

  /** Call it when the file system has the bytes. Undefined: the append may be answered at once. */
  appended(ino: number, offset: number, length: number, route: WriteRoute): Promise<unknown> | undefined {
    const readTo = this.#readTo.peek(ino);
    const wholeEnd = offset + length - ((offset + length) % PAGE_BYTES);
    const fillsPage = route === 'cached' && wholeEnd - offset >= PAGE_BYTES;
    const isNeeded = readTo === undefined ? route === 'unnoticed' : readTo > offset || fillsPage;
    if (!isNeeded) return undefined;
    this.#readTo.set(ino, 0);
    if (route !== 'cached') return this.drop(ino, offset, length);
    // The write holds the lock of a page that it has only begun (fuse_fill_write_pages).
    return this.drop(ino, offset, Math.max(1, wholeEnd - offset), CACHED_WAIT_MS_MAX);
  }

  /** Drops the pages of a range. The kernel first writes back those that a map has changed. */
  drop(
    ino: number,
    offset: number,
    length: number,
    waitMsMax: number = DIRECT_WAIT_MS_MAX,
  ): Promise<unknown> {
    const sent = this.#notices.run(() => this.#channel.notify(encodeInvalPages(ino, offset, length)));
    return settlesWithin(sent, waitMsMax, this.#timers);
  }
}
