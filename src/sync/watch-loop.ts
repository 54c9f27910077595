import { ChangeSignal } from '../client/files/change-signal.ts';
import type { Timers } from '../ports/clock.ts';
import type { SyncResult } from './sync.ts';

/** Delay of a new try after a failure, and of a look at what cannot be watched. */
const RETRY_MS = 10_000;
/** A watcher may miss changes, as on network disks. This finds them. */
const LOOK_AGAIN_MS = 3_600_000;
/** Changes often come in groups. The sync begins when there was none for this long. */
const QUIET_MS = 300;
/** A log that is written all the time delays the other files by this much at most. */
const BUSY_MS_MAX = 2_000;

/** A pair of folder and directory. `complete` is false if changes may go unnoticed. */
export interface Watched<R> {
  sync(): Promise<R>;
  remoteChanges(signal: AbortSignal): AsyncIterable<{ readonly complete: boolean }>;
  /** Called after each sync, which may have changed what must be watched. */
  watchLocal(onChange: () => void): Promise<{ readonly complete: boolean }>;
}

export interface WatchListener<R> {
  /** `resumed`: the sync before this one has failed. */
  readonly onResult: (result: R, resumed: boolean) => void;
  /** Not called again while each new try fails in the same way. */
  readonly onFailure: (error: Error) => void;
  readonly onWarning: (message: string) => void;
}

/** Decides when a watched folder is synced. */
export class WatchLoop<R extends Pick<SyncResult, 'problems'>> {
  readonly #watched: Watched<R>;
  readonly #timers: Timers;
  readonly #listener: WatchListener<R>;
  readonly #changes = new ChangeSignal();
  #failure: string | undefined;

  constructor(watched: Watched<R>, timers: Timers, listener: WatchListener<R>) {
    this.#watched = watched;
    this.#timers = timers;
    this.#listener = listener;
  }

  /** Something may have changed on either side. */
  changed(): void {
    this.#changes.tell();
  }

  /** Ends when `signal` is aborted. A sync that fails is tried again, since its cause may pass. */
  async run(signal: AbortSignal): Promise<void> {
    const stop = new AbortController();
    const remote = this.#watchRemote(AbortSignal.any([signal, stop.signal]));
    try {
      while (!signal.aborted) {
        const seen = this.#changes.count;
        const clean = await this.#sync();
        const { complete } = await this.#watched.watchLocal(() => this.changed());
        if (this.#changes.count === seen) {
          await this.#changeWithin(clean && complete ? LOOK_AGAIN_MS : RETRY_MS, signal);
        }
        const endMs = this.#timers.nowMs() + BUSY_MS_MAX;
        while (this.#timers.nowMs() < endMs && (await this.#changeWithin(QUIET_MS, signal)));
      }
    } finally {
      stop.abort();
      await remote;
    }
  }

  /** Whether both sides are equal now. */
  async #sync(): Promise<boolean> {
    try {
      const result = await this.#watched.sync();
      this.#listener.onResult(result, this.#failure !== undefined);
      this.#failure = undefined;
      return result.problems.length === 0;
    } catch (thrown) {
      const error = thrown as Error;
      if (error.message !== this.#failure) this.#listener.onFailure(error);
      this.#failure = error.message;
      return false;
    }
  }

  async #watchRemote(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        for await (const { complete } of this.#watched.remoteChanges(signal)) {
          this.changed();
          if (!complete) await this.#timers.sleep(RETRY_MS, signal);
        }
      } catch {
        // The directory does not exist yet, or no server answers. The sync itself reports that.
        await this.#timers.sleep(RETRY_MS, signal).catch(() => undefined);
      }
    }
  }

  async #changeWithin(ms: number, signal: AbortSignal): Promise<boolean> {
    if (signal.aborted) return false;
    const stop = new AbortController();
    const abort = (): void => stop.abort();
    signal.addEventListener('abort', abort);
    const late = this.#timers.sleep(ms, stop.signal).then(
      () => false,
      () => false,
    );
    const changed = await Promise.race([this.#changes.next.then(() => true), late]);
    signal.removeEventListener('abort', abort);
    stop.abort();
    return changed;
  }
}
