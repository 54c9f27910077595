import type { ControlRequest, StoreReport } from '../../../mount/control-socket.ts';
import { deferred } from '../../base/async.ts';
import { asFsError, type FsError } from '../../base/errno.ts';
import type { Vfs } from '../../client/vfs/vfs.ts';
import type { TimerHandle, Timers } from '../../ports/clock.ts';
import type { LocalKeeping } from './unsent-changes.ts';

/** Time that a mount still has to store its data after it was told to give up. */
export const GIVE_UP_AFTER_MS = 5_000;

/** Time for the unmount after `leave`. */
export const LEAVE_MS = 10_000;

type KeeperVfs = Pick<Vfs, 'storeAll' | 'lossCounts' | 'hasDirtyFiles' | 'syncWaits'>;

/** Stores the data of a mount before an unmount, and says truthfully what became of it. */
export class DataKeeper {
  readonly #vfs: KeeperVfs;
  readonly #local: LocalKeeping;
  readonly #timers: Pick<Timers, 'after'>;
  readonly #over = new AbortController();
  #leaving: TimerHandle | undefined;
  #isUnmounted = false;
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
  /** The last report, once the local disk has the pending changes. */
  #kept: StoreReport | undefined;

  constructor(vfs: KeeperVfs, local: LocalKeeping, timers: Pick<Timers, 'after'>) {
    this.#vfs = vfs;
    this.#local = local;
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

  /**
   * To be called after a failed attempt. Returns whether the local disk can keep all data. Then an
   * unmount that follows at once does not wait for the servers again.
   */
  leave(): boolean {
    if (this.#vfs.hasDirtyFiles || !this.#local.isPossible()) return false;
    this.#vfs.syncWaits = false;
    this.#leaving?.cancel();
    this.#leaving = this.#timers.after(LEAVE_MS, () => {
      this.#vfs.syncWaits = true;
    });
    return true;
  }

  /** No program can use the file system any more. */
  unmounted(): void {
    this.#isUnmounted = true;
    if (this.#vfs.syncWaits || this.isGivenUp) return;
    this.#leaving?.cancel();
    this.#keep('the servers do not answer');
  }

  /** Never rejects. */
  async ask(request: ControlRequest): Promise<StoreReport> {
    if (request === 'give-up' && this.#lastAttempt === undefined) {
      this.#lastAttempt = this.#attempt();
      this.#timers.after(GIVE_UP_AFTER_MS, () => this.#over.abort());
      this.#givenUp.resolve();
    }
    const report = await (this.#lastAttempt ?? this.#attempt());
    const leaves = request === 'leave' && report.state === 'pending' && this.leave();
    return leaves ? { ...report, leaves } : report;
  }

  async #attempt(): Promise<StoreReport> {
    if (this.#kept !== undefined) return this.#kept;
    this.#filesBefore ??= this.#vfs.lossCounts.files;
    const filesBefore = this.#filesBefore;
    try {
      await this.#vfs.storeAll(this.#over.signal);
    } catch (thrown) {
      const reason = reasonOf(asFsError(thrown));
      const state = this.isGivenUp ? 'lost' : 'pending';
      return this.#conclusion ?? this.#keep(reason) ?? { state, reason, pid: process.pid };
    }
    if (this.#kept !== undefined) return this.#kept;
    const { changes, files } = this.#vfs.lossCounts;
    this.#filesBefore = undefined;
    this.#hasDropped ||= files > filesBefore;
    if (changes === 0 && !this.#hasDropped) return { state: 'stored' };
    return { state: 'lost', reason: 'some changes could not be stored; the log of the mount has them' };
  }

  /** The client sends nothing afterwards. So dirty files prevent it, unless they are given up. */
  #keep(reason: string): StoreReport | undefined {
    if (this.#kept !== undefined) return this.#kept;
    const { hasDirtyFiles, lossCounts } = this.#vfs;
    if (!this.isGivenUp && (!this.#isUnmounted || hasDirtyFiles)) return undefined;
    const file = this.#local.keep();
    if (file === undefined) return undefined;
    const hasDropped = this.#hasDropped || lossCounts.files > (this.#filesBefore ?? lossCounts.files);
    const isWhole = !hasDirtyFiles && !hasDropped && lossCounts.changes === 0;
    this.#kept = { state: isWhole ? 'kept' : 'lost', reason, file };
    this.#over.abort();
    return this.#kept;
  }
}

function reasonOf(error: FsError): string {
  if (error.code === 'ETIMEDOUT' || error.code === 'EINTR') return 'the servers do not answer';
  return error.code === 'ENOSPC' ? 'the cluster is full' : error.message;
}
