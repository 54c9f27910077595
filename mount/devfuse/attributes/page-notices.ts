import { type Deferred, deferred } from '../../../src/base/async.ts';
import type { TimerHandle, Timers } from '../../../src/ports/clock.ts';
import { type Update, updateBy } from './updates.ts';

/** A withheld notice is due after this time. The reader of a map never asks for attributes. */
const DELAY_MS = 100;

export interface Notices {
  /** Takes effect at once. False: the kernel does not have the inode. */
  dropAttributes(ino: number): boolean;
  /** Drops the attributes too, at some time before it resolves. Never rejects. */
  dropPages(ino: number): Promise<unknown>;
}

export interface NoticeComponents {
  readonly timers: Timers;
  readonly notices: Notices;
}

export interface PagedFile {
  readonly ino: number;
  hasPages: boolean;
}

/** Each notice is a rival of the replies about its file. See Revalidation. */
interface Rivals {
  addRival(update: Update): void;
  betweenWalks(send: () => Promise<unknown>): Update;
}

/** The notices about the pages of one file. A notice is withheld, then due, and then sent. */
export class PageNotices {
  /** The last notice that is due or sent. */
  due: Update | undefined;
  /** The last notice that waits for no request any more. */
  sent: Update | undefined;
  readonly #c: NoticeComponents;
  readonly #file: PagedFile;
  readonly #rivals: Rivals;
  #timer: TimerHandle | undefined;
  #released: Deferred<void> | undefined;

  constructor(components: NoticeComponents, file: PagedFile, rivals: Rivals) {
    this.#c = components;
    this.#file = file;
    this.#rivals = rivals;
  }

  get isWithheld(): boolean {
    return this.#timer !== undefined;
  }

  withhold(): void {
    this.#timer ??= this.#c.timers.after(DELAY_MS, () => this.release());
  }

  /** Resolves when the withheld notice is due. Undefined: there is none. */
  released(): Promise<void> | undefined {
    if (this.isWithheld) this.#released ??= deferred();
    return this.#released?.promise;
  }

  /** Makes a withheld notice due. It is sent between the path walks. */
  release(): void {
    if (!this.isWithheld) return;
    this.#take();
    this.due = this.#rivals.betweenWalks(() => this.#send().done());
  }

  /** For a moment at which the kernel has the current values. */
  sendNow(): void {
    this.#take();
    this.due = this.#send();
    this.#rivals.addRival(this.due);
  }

  #take(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#file.hasPages = false;
    this.#released?.resolve();
    this.#released = undefined;
  }

  #send(): Update {
    this.sent = updateBy(this.#c.notices.dropPages(this.#file.ino));
    return this.sent;
  }
}
