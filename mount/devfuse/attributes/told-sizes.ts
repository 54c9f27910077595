import { LruMap } from '../../../src/base/lru-map.ts';
import { isRegular } from '../../../src/base/posix.ts';
import { SetMap } from '../../../src/base/set-map.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { hasRunSince } from '../../thread-progress.ts';
import { type Observer, POLL_MS, type ReplyUpdate, UNKNOWN_THREAD_MS } from './updates.ts';

/** Files whose replies are remembered. */
const FILES_MAX = 16_384;
/** A longer list is probed, because threads that have ended never ask again. */
const UNPROBED_MAX = 32;
/** Longest wait for a thread that gets no processor, or that ever new READs may delay. */
const THREAD_MS_MAX = 1_000;

/** A reply with a size, until its thread has left the pages of the file. */
interface SizeReply {
  readonly update: ReplyUpdate;
  size: number;
  /** When the thread was last runnable, or may have waited for a READ. */
  activeMs: number;
  /** The time of the first probe, the progress of the thread then, and the end of the wait. */
  wait?: { readonly sinceMs: number; readonly progress: number | undefined; untilMs: number };
}

/** A READ that is not answered yet. Its pages are locked. A direct one may serve a map. */
export interface PendingRead {
  readonly end: number;
  readonly isDirect: boolean;
  readonly sinceMs: number;
  /** The last size that the kernel was told since the data was asked for. */
  toldSize: number;
}

/** Nothing tells that a hidden thread has gone on. So only the READs of its last page count. */
const mayDelay = (read: PendingRead, { update, size }: SizeReply): boolean =>
  update.thread !== 0 || (!read.isDirect && read.end > size);

/**
 * Lets the kernel apply one size of a growing file at a time.
 *
 * A thread that applies a new size later zeroes the cached page from there on, in place
 * (truncate_pagecache). It may first sleep until a READ has filled that page. If a second reply has
 * raised the size meanwhile, readers get these zeros. So a larger size waits for that thread.
 */
export class ToldSizes {
  readonly #observer: Observer;
  readonly #replies = new LruMap<number, readonly SizeReply[]>(FILES_MAX);
  readonly #reads = new SetMap<number, PendingRead>();
  readonly #polls = new Map<number, Promise<void>>();

  constructor(observer: Observer) {
    this.#observer = observer;
  }

  /** A reply that may change the kernel's size is sent in this turn of the event loop. */
  told(attr: Attr, update: ReplyUpdate): void {
    if (!isRegular(attr)) return;
    const { ino, size } = attr;
    const earlier = this.#replies.peek(ino) ?? [];
    const probes = earlier.length >= UNPROBED_MAX;
    const kept = earlier.filter((each) => !(probes ? this.#hasEnded(ino, each) : each.update.isFollowed));
    this.#replies.set(ino, [...kept, { update, size, activeMs: this.#observer.timers.nowMs() }]);
    for (const read of this.#reads.get(ino) ?? []) read.toldSize = size;
  }

  /** A program here lengthens the file, so a reply with a size up to `end` has nothing to add. */
  lengthened(ino: number, end: number): void {
    for (const reply of this.#replies.peek(ino) ?? []) reply.size = Math.max(reply.size, end);
  }

  /** Whether the kernel may be told the size of `attr` in this turn of the event loop. */
  admits({ ino, size }: Attr): boolean {
    const replies = this.#replies.peek(ino);
    if (replies === undefined || replies.every((each) => each.size >= size)) return true;
    const kept = replies.filter((each) => each.size >= size || !this.#hasEnded(ino, each));
    if (kept.length === 0) this.#replies.delete(ino);
    else this.#replies.set(ino, kept);
    return kept.every((each) => each.size >= size);
  }

  /** Resolves when the present replies with smaller sizes have ended. Undefined: there are none. */
  before(attr: Attr): Promise<void> | undefined {
    if (this.admits(attr)) return undefined;
    const { ino, size } = attr;
    const smaller = new Set(this.#replies.peek(ino)?.filter((each) => each.size < size));
    return (async () => {
      while (this.#replies.peek(ino)?.some((each) => smaller.has(each)) === true) await this.#poll(ino);
    })();
  }

  /** `answered` must follow. */
  reading(ino: number, end: number, isDirect: boolean): PendingRead {
    const read = { end, isDirect, sinceMs: this.#observer.timers.nowMs(), toldSize: 0 };
    this.#reads.add(ino, read);
    return read;
  }

  answered(ino: number, read: PendingRead): void {
    this.#reads.remove(ino, read);
    for (const reply of this.#replies.peek(ino) ?? []) {
      if (mayDelay(read, reply)) reply.activeMs = this.#observer.timers.nowMs();
    }
  }

  /** All requests that wait for a file share one look at /proc. */
  #poll(ino: number): Promise<void> {
    const poll =
      this.#polls.get(ino) ??
      this.#observer.timers.sleep(POLL_MS).then(() => {
        this.#polls.delete(ino);
        this.#replies.set(ino, this.#replies.peek(ino)?.filter((each) => !this.#hasEnded(ino, each)) ?? []);
      });
    this.#polls.set(ino, poll);
    return poll;
  }

  /** A thread that stays blocked without a READ waits for something else, such as a held reply. */
  #hasEnded(ino: number, reply: SizeReply): boolean {
    const { thread, isFollowed, isSent } = reply.update;
    if (isFollowed || !isSent) return isFollowed;
    const { timers, progress } = this.#observer;
    const nowMs = timers.nowMs();
    const progressed = thread === 0 ? undefined : progress(thread, 'blocked');
    if (thread !== 0 && hasRunSince(reply.wait?.progress, progressed)) return true;
    reply.wait ??= { sinceMs: nowMs, progress: progressed, untilMs: nowMs + THREAD_MS_MAX };
    const { wait } = reply;
    const reads = [...(this.#reads.get(ino) ?? [])].filter((read) => mayDelay(read, reply));
    // The thread that applies the next size would wait for such a READ too.
    if (reads.some((read) => read.sinceMs <= wait.sinceMs)) wait.untilMs = nowMs + THREAD_MS_MAX;
    if (reads.length > 0 || (thread !== 0 && progress(thread) !== undefined)) reply.activeMs = nowMs;
    return nowMs >= Math.min(reply.activeMs + UNKNOWN_THREAD_MS, wait.untilMs);
  }
}
