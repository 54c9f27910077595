import { FsError } from '../../src/base/errno.ts';
import { MOUNT_PATIENCE_MS } from '../../src/base/limits.ts';
import type { Timers } from '../../src/ports/clock.ts';
import { type CallerSignals, isUmountCommand, signalsOf } from '../caller-status.ts';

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
  /** Called for each stat(2) that has to wait. */
  watchStat?(request: PendingRequest, isPending: () => boolean): void;
}

/** Time for which a request continues although its caller may want to end. */
const GRACE_MS = 5_000;
const LOOK_INTERVAL_MS = 100;
const WATCH_INTERVAL_MS = 500;
/** The stat(2) of umount(8) waits for one or two of these intervals. */
const STAT_INTERVAL_MS = 1_000;
/** Longest wait after an unknown signal. It outlasts an election and a dead mount's delegations. */
const UNKNOWN_SIGNAL_MS_MAX = MOUNT_PATIENCE_MS + 30_000;

/** Ends the request at once. */
export const immediateInterrupts: InterruptPolicy = {
  interrupt: ({ controller }) => controller.abort(new FsError('EINTR')),
};

export interface InterruptComponents {
  readonly timers: Timers;
  /** Whether a leader of the cluster answers now. Default: always. */
  readonly hasLeader?: (() => boolean) | undefined;
  readonly signalsOf?: (thread: number) => CallerSignals;
  readonly isUmountCommand?: (thread: number) => boolean;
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
  readonly #isUmountCommand: (thread: number) => boolean;
  /** The calls of `watchStat` in this interval. They share one timer. */
  readonly #stats: (readonly [PendingRequest, () => boolean])[] = [];

  constructor(components: InterruptComponents) {
    this.#exitLimit = components.exitLimit;
    this.#timers = components.timers;
    this.#hasLeader = components.hasLeader ?? (() => true);
    this.#signalsOf = components.signalsOf ?? signalsOf;
    this.#isUmountCommand = components.isUmountCommand ?? isUmountCommand;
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

  /**
   * umount(8) first calls stat(2) on its target. In an outage, it would never get to the unmount
   * or to its helper. After an error, it reads the mount table instead.
   */
  watchStat(request: PendingRequest, isPending: () => boolean): void {
    if (this.#stats.push([request, isPending]) > 1) return;
    this.#timers.after(STAT_INTERVAL_MS, () => {
      for (const [{ pid, controller }, isWaiting] of this.#stats.splice(0)) {
        if (!isWaiting() || !this.#isUmountCommand(pid)) continue;
        this.#timers.after(STAT_INTERVAL_MS, () => {
          if (isWaiting()) controller.abort(new FsError('EINTR'));
        });
      }
    });
  }
}
