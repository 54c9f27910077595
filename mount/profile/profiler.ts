import type { Clock } from '../../src/ports/clock.ts';
import { Callers, type FindProcess, processOfThread } from './callers.ts';
import {
  type Outcome,
  type ProfileFilter,
  type ProfileWindow,
  passes,
  Tally,
  type TimedOperation,
} from './tally.ts';

/** A request of the kernel, as far as the driver knows it. */
export interface ProfiledRequest {
  readonly operation: string;
  readonly ino?: number;
  /** Absent if the kernel itself has sent the request. */
  readonly thread?: number | undefined;
  /** Default: the user of the thread. */
  readonly uid?: number | undefined;
}

/** One look at a mount. Several can go on at the same time. */
export interface Watch {
  /** What has happened since the last call. */
  take(): ProfileWindow;
  close(): void;
}

type Started = Omit<TimedOperation, 'ms'>;

const WAITING_TOLD_MAX = 100;

/**
 * Times the requests of a mount while a command watches. A front end tests `watched` for each
 * request, and does nothing else while it is false.
 */
export class Profiler {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #callers: Callers;
  readonly #watchers = new Set<{ readonly filter: ProfileFilter; tally: Tally }>();
  /** Start times, oldest first. */
  readonly #waiting = new Map<Started, number>();
  /** Called at the start of each watch. The front end then begins the requests that wait. */
  onWatch: () => void = () => {};

  constructor(clock: Pick<Clock, 'nowMs'>, findProcess: FindProcess = processOfThread) {
    this.#clock = clock;
    this.#callers = new Callers(findProcess);
  }

  get watched(): boolean {
    return this.#watchers.size > 0;
  }

  /** Call it while the sender waits: it may be gone later. Returns the call for the end. */
  begin({ operation, ino, thread, uid }: ProfiledRequest): (outcome: Outcome) => void {
    const process = thread === undefined ? undefined : this.#callers.of(thread, this.#clock.nowMs());
    const started: Started = {
      operation,
      ino: ino ?? null,
      pid: process?.pid ?? thread ?? null,
      program: process?.program ?? null,
      uid: uid ?? process?.uid ?? null,
    };
    const startMs = this.#clock.nowMs();
    this.#waiting.set(started, startMs);
    return (outcome) => {
      this.#waiting.delete(started);
      const done = { ...started, ms: this.#clock.nowMs() - startMs };
      for (const { filter, tally } of this.#watchers) if (passes(done, filter)) tally.add(done, outcome);
    };
  }

  watch(filter: ProfileFilter = {}): Watch {
    const watcher = { filter, tally: new Tally() };
    let sinceMs = this.#clock.nowMs();
    this.#watchers.add(watcher);
    this.onWatch();
    return {
      take: () => {
        const nowMs = this.#clock.nowMs();
        const { rows, slowest } = watcher.tally;
        const ms = nowMs - sinceMs;
        watcher.tally = new Tally();
        sinceMs = nowMs;
        const waiting = [...this.#waiting]
          .filter(([started]) => passes(started, filter))
          .slice(0, WAITING_TOLD_MAX)
          .map(([started, startMs]) => ({ ...started, ms: nowMs - startMs }));
        return { ms, rows, slowest, waiting };
      },
      close: () => void this.#watchers.delete(watcher),
    };
  }
}
