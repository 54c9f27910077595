import type { Patience } from '../../base/patience.ts';
import type { TimerHandle, Timers } from '../../ports/clock.ts';
import { NODE_SILENCE_MS } from './limits.ts';

export interface SilenceHooks {
  /** Whether the node answers on a new connection. Never rejects. */
  readonly probe: () => Promise<boolean>;
  /** The node has answered nothing for NODE_SILENCE_MS or longer, and the probe failed. */
  readonly onSilent: () => void;
}

/**
 * Detects a stalled process or a vanished machine while calls wait for it. A node that is only
 * slow, for example with a large block on a slow disk, answers the probe. Then its calls go on.
 */
export class SilenceWatch {
  readonly #timers: Timers;
  readonly #patience: Patience;
  readonly #hooks: SilenceHooks;
  #waiting = 0;
  #heardMs = 0;
  #timer: TimerHandle | undefined;
  #probing = false;
  #closed = false;

  constructor(timers: Timers, patience: Patience, hooks: SilenceHooks) {
    this.#timers = timers;
    this.#patience = patience;
    this.#hooks = hooks;
  }

  callBegins(): void {
    if (this.#waiting === 0) this.#heardMs = this.#timers.nowMs();
    this.#waiting++;
    this.#arm();
  }

  callEnds(): void {
    this.#waiting--;
  }

  /** A call has made progress, or was answered. */
  heard(): void {
    this.#heardMs = this.#timers.nowMs();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  get #limitMs(): number {
    return this.#patience.limitMs(NODE_SILENCE_MS);
  }

  /** The timer is not cancelled when the last call ends, because most calls are much shorter. */
  #arm(): void {
    if (this.#closed || this.#probing || this.#timer !== undefined) return;
    const silentMs = this.#timers.nowMs() - this.#heardMs;
    this.#timer = this.#timers.after(Math.max(1, this.#limitMs - silentMs), () => {
      this.#timer = undefined;
      if (this.#waiting === 0) return;
      if (this.#timers.nowMs() - this.#heardMs < this.#limitMs) this.#arm();
      else void this.#probeNode();
    });
  }

  async #probeNode(): Promise<void> {
    const heardBeforeMs = this.#heardMs;
    this.#probing = true;
    const alive = await this.#hooks.probe();
    this.#probing = false;
    if (this.#closed || this.#waiting === 0) return;
    if (alive) this.#heardMs = this.#timers.nowMs();
    else if (this.#heardMs === heardBeforeMs) this.#hooks.onSilent();
    if (this.#waiting > 0) this.#arm();
  }
}
