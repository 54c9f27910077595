import { FsError } from '../../src/base/errno.ts';
import type { Timers } from '../../src/ports/clock.ts';
import { type CallerSignals, signalsOf } from '../caller-signals.ts';

/** A request without a reply yet. */
export interface PendingRequest {
  /** Id of the waiting thread; 0 if it is in another process namespace. */
  readonly pid: number;
  readonly controller: AbortController;
  /** The request may wait forever, and its caller expects EINTR: it waits for a lock. */
  readonly untilSignal: boolean;
}

/** Reaction to an INTERRUPT: the caller of a request got a signal. */
export interface InterruptPolicy {
  interrupt(request: PendingRequest, isPending: () => boolean): void;
  /** Called for each read, write and close that has to wait. */
  watch?(request: PendingRequest, isPending: () => boolean, isClose: boolean): void;
}

/** Time for which a request continues although its caller may want to end. */
const GRACE_MS = 5_000;
const LOOK_INTERVAL_MS = 100;
const WATCH_INTERVAL_MS = 500;
/** Longest wait after an unknown signal. It outlasts an election and a dead mount's delegations. */
const UNKNOWN_SIGNAL_MS_MAX = 30_000;

/** Ends the request at once. */
export const immediateInterrupts: InterruptPolicy = {
  interrupt: ({ controller }) => controller.abort(new FsError('EINTR')),
};

export interface InterruptComponents {
  readonly timers: Timers;
  /** Whether a leader of the cluster answers now. Default: always. */
  readonly hasLeader?: (() => boolean) | undefined;
  readonly signalsOf?: (thread: number) => CallerSignals;
  /** Of a hard mount. `stored` counts the blocks that the mount has stored. */
  readonly exitLimit?: { readonly timeoutMs: number; readonly stored: () => number } | undefined;
}

/**
 * Ends an interrupted request only if its caller is to end.
 *
 * The kernel reports every signal, even SIGCHLD or a timer that the program handles. On a local
 * disk, these never end a file operation. A shell takes EINTR from stat(2) for a missing file.
 * The kernel reports only the first signal of a request, so later ones are polled.
 *
 * The signal of a hidden caller may be of either kind. Such a request continues while the cluster
 * has a leader, because its answer is then near.
 */
export class GracefulInterrupts implements InterruptPolicy {
  readonly #timers: Timers;
  readonly #hasLeader: () => boolean;
  readonly #signalsOf: (thread: number) => CallerSignals;
  readonly #exitLimit: InterruptComponents['exitLimit'];

  constructor(components: InterruptComponents) {
    this.#exitLimit = components.exitLimit;
    this.#timers = components.timers;
    this.#hasLeader = components.hasLeader ?? (() => true);
    this.#signalsOf = components.signalsOf ?? signalsOf;
  }

  interrupt(request: PendingRequest, isPending: () => boolean): void {
    if (request.untilSignal) {
      request.controller.abort(new FsError('EINTR'));
      return;
    }
    const startMs = this.#timers.nowMs();
    let graceFromMs = startMs;
    const look = (): void => {
      if (!isPending()) return;
      const nowMs = this.#timers.nowMs();
      const signals = this.#signalsOf(request.pid);
      if (signals === 'unknown' ? this.#hasLeader() : signals !== 'asked-to-end') graceFromMs = nowMs;
      const isOverdue = signals === 'unknown' && nowMs - startMs >= UNKNOWN_SIGNAL_MS_MAX;
      if (signals === 'fatal' || isOverdue || nowMs - graceFromMs >= GRACE_MS) {
        request.controller.abort(new FsError('EINTR'));
      } else this.#timers.after(LOOK_INTERVAL_MS, look);
    };
    look();
  }

  /**
   * Ends the waits of a hard mount for which the kernel sends no interrupt. Direct I/O is one. The
   * closes of a process that exits are another: no signal reaches it, and it sees no result. Unless
   * it was killed, they wait for the timeout. The mount keeps the data.
   */
  watch({ pid, controller }: PendingRequest, isPending: () => boolean, isClose: boolean): void {
    const exitLimit = this.#exitLimit;
    if (exitLimit === undefined) return;
    let last = { stored: -1, atMs: 0 };
    const isOverdue = (): boolean => {
      const now = { stored: exitLimit.stored(), atMs: this.#timers.nowMs() };
      if (now.stored !== last.stored) last = now;
      return now.atMs - last.atMs >= exitLimit.timeoutMs;
    };
    const look = (): void => {
      if (!isPending()) return;
      const signals = this.#signalsOf(pid);
      const ends = signals === 'fatal' || (isClose && signals === 'exiting' && isOverdue());
      if (ends) controller.abort(new FsError('EINTR'));
      else this.#timers.after(WATCH_INTERVAL_MS, look);
    };
    this.#timers.after(WATCH_INTERVAL_MS, look);
  }
}
