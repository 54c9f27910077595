import type { ControlRequest, StoreReport } from '../../mount/control-socket.ts';
import { deferred } from '../base/async.ts';
import { asFsError, type FsError } from '../base/errno.ts';
import type { Timers } from '../ports/clock.ts';
import type { Vfs } from '../vfs/vfs.ts';

/** Time that a mount still has to store its data after it was told to give up. */
export const GIVE_UP_AFTER_MS = 5_000;

/** Stores the data of a mount before an unmount, and says truthfully what became of it. */
export class DataKeeper {
  readonly #vfs: Pick<Vfs, 'storeAll' | 'lossCounts'>;
  readonly #timers: Pick<Timers, 'after'>;
  readonly #over = new AbortController();
  readonly #givenUp = deferred();
  /** The attempt that began when the user gave up. There is none after it. */
  #lastAttempt: Promise<StoreReport> | undefined;
  /**
   * The count of dropped files when the present series of attempts began. Programs got errors for
   * earlier ones. Undefined after a success.
   */
  #filesBefore: number | undefined;
  #hasDropped = false;
  #conclusion: StoreReport | undefined;

  constructor(vfs: Pick<Vfs, 'storeAll' | 'lossCounts'>, timers: Pick<Timers, 'after'>) {
    this.#vfs = vfs;
    this.#timers = timers;
  }

  /** Resolves once the user has given the data up. The process then has to end. */
  get givenUp(): Promise<void> {
    return this.#givenUp.promise;
  }

  get isGivenUp(): boolean {
    return this.#lastAttempt !== undefined;
  }

  /** The clients are closed next. `report` then answers in place of a failed attempt. */
  conclude(report: StoreReport): void {
    this.#conclusion = report;
  }

  /** Never rejects. */
  ask(request: ControlRequest): Promise<StoreReport> {
    if (request === 'give-up' && this.#lastAttempt === undefined) {
      this.#lastAttempt = this.#attempt();
      this.#timers.after(GIVE_UP_AFTER_MS, () => this.#over.abort());
      this.#givenUp.resolve();
    }
    return this.#lastAttempt ?? this.#attempt();
  }

  async #attempt(): Promise<StoreReport> {
    this.#filesBefore ??= this.#vfs.lossCounts.files;
    const filesBefore = this.#filesBefore;
    try {
      await this.#vfs.storeAll(this.#over.signal);
    } catch (thrown) {
      if (this.#conclusion !== undefined) return this.#conclusion;
      const state = this.isGivenUp ? 'lost' : 'pending';
      return { state, reason: reasonOf(asFsError(thrown)), pid: process.pid };
    }
    const { changes, files } = this.#vfs.lossCounts;
    this.#filesBefore = undefined;
    this.#hasDropped ||= files > filesBefore;
    if (changes === 0 && !this.#hasDropped) return { state: 'stored' };
    return { state: 'lost', reason: 'some changes could not be stored; the log of the mount has them' };
  }
}

function reasonOf(error: FsError): string {
  if (error.code === 'ETIMEDOUT' || error.code === 'EINTR') return 'the servers do not answer';
  return error.code === 'ENOSPC' ? 'the cluster is full' : error.message;
}
