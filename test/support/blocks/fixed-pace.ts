import { ClientWaits } from '../../../src/ports/client-waits.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import { JobPace } from '../../../src/ports/long-job.ts';

/** The pace of a job on a node without clients. */
export function fixedPace(timers: Timers, bytesPerSecond: number): JobPace {
  return new JobPace({ timers, waits: new ClientWaits(timers) }, () => ({
    least: bytesPerSecond,
    full: bytesPerSecond,
  }));
}
