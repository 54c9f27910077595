import type { TimerHandle, Timers } from '../../ports/clock.ts';
import type { DiskProbe } from '../../ports/disk-probe.ts';
import { WAIT_STEP_MS } from './limits.ts';

export interface ProbeWaitComponents {
  readonly probe: Pick<DiskProbe, 'deviceWrites'>;
  readonly timers: Timers;
}

/**
 * Measures how long one probe waits. It leaves out the time in which this process did not run,
 * because the result may be there already.
 */
export class ProbeWait {
  readonly #c: ProbeWaitComponents;
  readonly #onStep: () => void;
  #timer: TimerHandle;
  #stepAtMs: number;
  #countedMs = 0;
  /** The value of `waitedMs` when another write last ended. */
  #progressMs = 0;
  #deviceWrites: number | undefined;

  constructor(components: ProbeWaitComponents, onStep: () => void) {
    this.#c = components;
    this.#onStep = onStep;
    this.#stepAtMs = components.timers.nowMs();
    this.#timer = components.timers.after(WAIT_STEP_MS, () => this.#step());
  }

  get waitedMs(): number {
    return this.#countedMs + Math.min(this.#c.timers.nowMs() - this.#stepAtMs, 2 * WAIT_STEP_MS);
  }

  /** The part of the wait in which the disk has finished no write at all. */
  get silentMs(): number {
    return this.waitedMs - this.#progressMs;
  }

  progress(): void {
    this.#progressMs = this.waitedMs;
  }

  end(): void {
    this.#timer.cancel();
  }

  #step(): void {
    const { probe, timers } = this.#c;
    this.#countedMs = this.waitedMs;
    this.#stepAtMs = timers.nowMs();
    const writes = probe.deviceWrites();
    if (writes !== (this.#deviceWrites ?? writes)) this.progress();
    this.#deviceWrites = writes;
    this.#timer = timers.after(WAIT_STEP_MS, () => this.#step());
    this.#onStep();
  }
}
