import { IntentLog } from '../../../src/client/state/intent-log.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import { HeapMemory } from './heap-memory.ts';

const SIZES = { segmentBytes: 128 * 1024, segmentsMax: 32 };

/** The shared memory of one worker, with its log. */
export class WorkerMemory {
  readonly shared: HeapMemory;
  readonly intents: IntentLog;
  readonly timers: Timers;

  constructor(timers: Timers, inherited?: HeapMemory) {
    this.timers = timers;
    this.shared = inherited ?? new HeapMemory();
    this.intents = IntentLog[inherited ? 'open' : 'create']({ memory: this.shared, timers, sizes: SIZES });
  }

  /** What a successor finds after a kill at this moment. Later stores do not reach it. */
  afterKill(): WorkerMemory {
    return new WorkerMemory(this.timers, this.shared.copy());
  }
}
