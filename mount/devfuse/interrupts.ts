import { readFileSync } from 'node:fs';
import { FsError } from '../../src/base/errno.ts';
import type { Timers } from '../../src/ports/clock.ts';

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
}

/** Time for which a request continues although its caller has a signal to handle. */
const GRACE_MS = 5_000;
const LOOK_INTERVAL_MS = 100;
const SIGKILL_BIT = 1n << 8n;

/** Ends the request at once. */
export const immediateInterrupts: InterruptPolicy = {
  interrupt: ({ controller }) => controller.abort(new FsError('EINTR')),
};

/**
 * Ends an interrupted request at once only if its caller is being killed. Other requests end after
 * GRACE_MS.
 *
 * The kernel reports every signal, even SIGCHLD or a timer that the program handles. On a local
 * disk, these never end a file operation, and programs do not expect EINTR from open(2) or
 * rename(2). A fatal signal shows as a pending SIGKILL (complete_signal() in the kernel). The grace
 * time is for programs that handle ^C: it must work even if the servers are gone.
 */
export class GracefulInterrupts implements InterruptPolicy {
  readonly #timers: Timers;
  readonly #isBeingKilled: (pid: number) => boolean;

  constructor(components: { readonly timers: Timers; readonly isBeingKilled?: (pid: number) => boolean }) {
    this.#timers = components.timers;
    this.#isBeingKilled = components.isBeingKilled ?? hasFatalSignal;
  }

  interrupt(request: PendingRequest, isPending: () => boolean): void {
    if (request.untilSignal) {
      request.controller.abort(new FsError('EINTR'));
      return;
    }
    const endMs = this.#timers.nowMs() + GRACE_MS;
    const look = (): void => {
      if (!isPending()) return;
      if (this.#isBeingKilled(request.pid) || this.#timers.nowMs() >= endMs) {
        request.controller.abort(new FsError('EINTR'));
      } else this.#timers.after(LOOK_INTERVAL_MS, look);
    };
    look();
  }
}

/** True if the thread has SIGKILL pending or is gone, see proc_pid_status(5). */
export function hasFatalSignal(pid: number): boolean {
  if (pid === 0) return false;
  try {
    const status = readFileSync(`/proc/${pid}/status`, 'latin1');
    return [...status.matchAll(/^(?:SigPnd|ShdPnd):\s*([0-9a-f]+)$/gm)].some(
      ([, mask]) => (BigInt(`0x${mask}`) & SIGKILL_BIT) !== 0n,
    );
  } catch {
    return true;
  }
}
