import { settlesWithin } from '../../../src/base/async.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import { nextRequestsRead } from '../channel.ts';
import { type NoticeComponents, type PagedFile, PageNotices } from './page-notices.ts';
import { allDone, type ReplyUpdate, type Update, updateBy } from './updates.ts';

/** A path walk asks twice for attributes: by a LOOKUP, and by a GETATTR. */
const REQUESTS_PER_WALK = 2;
/** Longest wait of a due notice for such a request. The servers may be gone. */
const REQUEST_MS_MAX = 250;
/**
 * Longest wait for rivals. A due notice is sent within this time. If it takes longer, it waits for
 * a page, and overtakes nothing any more.
 */
const RIVALS_MS_MAX = (REQUESTS_PER_WALK + 2) * REQUEST_MS_MAX;
/** A longer list is probed, because threads that have ended never ask again. */
const UNPROBED_MAX = 32;
/** Threads that are remembered for one inode. */
const THREADS_MAX = 256;

function joined(updates: readonly Update[], ...more: readonly Update[]): Update[] {
  const probes = updates.length >= UNPROBED_MAX;
  return [...updates.filter((update) => !(probes ? update.probe() : update.isDone)), ...more];
}

const NONE: readonly never[] = [];

/**
 * The way of an inode from the end of its lease until the kernel may keep its attributes again.
 *
 * - `dropped`: the kernel has the last values that it was told, and asks before it uses them.
 * - `changing`: it was told other values, and may have discarded each reply with them.
 */
export class Revalidation {
  state: 'dropped' | 'changing' = 'dropped';
  /** A notice was withheld. The kernel may have an old access list, or apply an old reply. */
  owesNotice = false;
  readonly pages: PageNotices;
  /** The kernel has certainly applied values from after this number of granted locks. */
  locks: number;
  /** The mode, owner or group is among the changing values. */
  changesRights = false;
  /** A change of this mount may have overtaken the replies with the changing values. */
  isContended = false;
  /** The data version whose size the kernel has got by a notice. */
  storedVersion: number | undefined;
  readonly #timers: Timers;
  /** A LOOKUP was admitted since the last direct write. */
  #hasWalks = false;
  /** Updates that make the kernel discard a reply, and do not bring the last values. */
  #rivals: readonly Update[] = NONE;
  /** A rival that waits for the walks, and overtakes nothing before its `addRival`. */
  #heldWrite: Update | undefined;
  /** Replies with the last values. */
  #replies: readonly Update[] = NONE;
  /** Lookups that have waited for the rivals. */
  #lookups: readonly Update[] = NONE;
  /** Requests for attributes that `#walksPassed` has not waited for. */
  #requests: readonly Update[] = NONE;
  /** Threads that got a reply after the last rival had ended. Nothing overtakes their next one. */
  #unrivalled: readonly number[] = NONE;
  /** Such a next reply. */
  #proof: { readonly reply: ReplyUpdate; readonly locks: number } | undefined;

  constructor(components: NoticeComponents, file: PagedFile, locks: number) {
    this.locks = locks;
    this.#timers = components.timers;
    this.pages = new PageNotices(components, file, this);
  }

  get rivals(): readonly Update[] {
    if (this.#rivals.length > 0) this.#rivals = this.#rivals.filter((update) => !update.probe());
    return this.#rivals;
  }

  /** All updates that may still reach the inode. */
  get updates(): readonly Update[] {
    return [...this.rivals, ...this.#replies.filter((update) => !update.probe())];
  }

  get isIdle(): boolean {
    return !this.pages.isWithheld && this.updates.length === 0;
  }

  addRequest(request: Update): void {
    this.#requests = joined(this.#requests, request);
  }

  /** Resolves when the present rivals of a LOOKUP have ended. Undefined: it has none. */
  admit(lookup: ReplyUpdate): Promise<unknown> | undefined {
    this.#hasWalks = true;
    const { rivals } = this;
    if (rivals.length === 0) return undefined;
    this.#lookups = joined(this.#lookups, lookup);
    return this.drained(rivals);
  }

  /** Resolves when the updates have ended, or overtake nothing any more. */
  drained(updates: readonly Update[]): Promise<unknown> {
    return settlesWithin(allDone(updates), RIVALS_MS_MAX, this.#timers);
  }

  /** Runs `send` after the path walks that are under way. New walks wait for it in their LOOKUP. */
  betweenWalks(send: () => Promise<unknown>): Update {
    const sent = updateBy(this.#walksPassed().then(send));
    this.addRival(sent);
    return sent;
  }

  /** Resolves when the path walks that are under way have their attributes. */
  async #walksPassed(): Promise<void> {
    const earlier = [...this.rivals, ...this.#lookups];
    if (earlier.length > 0) await settlesWithin(allDone(earlier), REQUEST_MS_MAX, this.#timers);
    for (let round = 0; round < REQUESTS_PER_WALK && this.#requests.length > 0; round++) {
      const requests = this.#requests;
      this.#requests = NONE;
      await settlesWithin(allDone(requests), REQUEST_MS_MAX, this.#timers);
      await nextRequestsRead(this.#timers);
    }
  }

  /** `#walksPassed` for a write, which does not wait for calls on open descriptors alone. */
  beforeWrite(write: Update): Promise<void> | undefined {
    const waits = this.state === 'changing' && this.#hasWalks;
    this.#hasWalks = false;
    if (!waits) return undefined;
    const passed = this.#walksPassed();
    this.#rivals = joined(this.#rivals, write);
    this.#heldWrite = write;
    return passed;
  }

  /** `thread` applies the update itself, so that its own next request is not concerned. */
  addRival(update: Update, thread?: number): void {
    if (update === this.#heldWrite) this.#heldWrite = undefined;
    else this.#rivals = joined(this.#rivals, update);
    this.#unrivalled = this.#unrivalled.filter((each) => each === thread);
    this.#proof = undefined;
  }

  /** The values change, so the earlier replies become rivals. */
  change(): void {
    this.state = 'changing';
    this.#proof = undefined;
    for (const reply of this.#replies) this.addRival(reply);
    this.#replies = NONE;
  }

  addReply(reply: ReplyUpdate, locks: number): void {
    this.#replies = joined(this.#replies, reply);
    this.addRequest(reply);
    if (this.state !== 'changing' || this.rivals.some((rival) => rival !== this.#heldWrite)) return;
    if (!this.#unrivalled.includes(reply.thread)) {
      this.#unrivalled = [...this.#unrivalled.slice(1 - THREADS_MAX), reply.thread];
      return;
    }
    this.#proof ??= { reply, locks };
  }

  /** A change by `thread` arrives. The kernel may have discarded replies since it began. */
  doubtProof(thread: number): void {
    if (this.#proof?.reply.thread !== thread && this.#heldWrite === undefined) this.#proof = undefined;
  }

  /** Goes back to `dropped` if the kernel has certainly applied the last values. */
  settle(): void {
    if (this.#proof?.reply.probe() !== true) return;
    this.locks = this.#proof.locks;
    this.state = 'dropped';
    this.changesRights = false;
    this.isContended = false;
    this.#unrivalled = NONE;
    this.#proof = undefined;
  }
}
