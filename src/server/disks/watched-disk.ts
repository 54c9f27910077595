import { type Deferred, deferred, raceAbort } from '../../base/async.ts';
import { type DiskHealth, DiskState, type DiskUse } from '../../gen/ringfs/v1/health.ts';
import type { TimerHandle, Timers } from '../../ports/clock.ts';
import type { DiskFailure, DiskProbe, ProbeResult } from '../../ports/disk-probe.ts';
import type { Logger } from '../../ports/logger.ts';
import type { DiskCondition, OwnDisk } from '../../ports/own-disk.ts';
import {
  DISK_HUNG_MS,
  DISK_SILENT_MS,
  PROBE_FAILURES_MAX,
  PROBE_INTERVAL_MS,
  PROBE_RETRY_MS,
  PROBE_SAMPLES,
  STUCK_PROBES_MAX,
} from './limits.ts';
import { ProbeWait } from './probe-wait.ts';

export interface WatchedDiskComponents {
  readonly probe: DiskProbe;
  readonly timers: Timers;
  readonly logger: Logger;
}

/**
 * The state of one disk of this server, from a small synced write each second. A disk has failed if
 * the probes end with errors. It hangs if a probe waits, and no other write ends meanwhile. So a
 * busy disk only has a long delay.
 */
export class WatchedDisk implements OwnDisk {
  readonly path: string;
  readonly #c: WatchedDiskComponents;
  readonly #listeners = new Set<() => void>();
  #condition: DiskCondition = 'working';
  #failure: DiskFailure | undefined;
  #failures = 0;
  #mountId: string | undefined;
  #generation = 0;
  #delaysMs: number[] = [];
  /** Set while a probe waits for the disk. */
  #wait: ProbeWait | undefined;
  /** Set between two probes. */
  #timer: TimerHandle | undefined;
  /** Callers that wait for the result of the next probe that begins. */
  #asked: Deferred<boolean> | undefined;
  #lastProbeMs = Number.NEGATIVE_INFINITY;
  #writes = 0;
  /** Good probes since a write of a store last ended, while there was one under way. */
  #stuckProbes = 0;
  #isUnknown = false;
  #stopped = false;

  constructor(components: WatchedDiskComponents, path: string) {
    this.#c = components;
    this.path = path;
  }

  start(): void {
    void this.#probe();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#wait?.end();
    this.#c.probe.close();
  }

  get condition(): DiskCondition {
    return this.#condition;
  }

  get failure(): DiskFailure | undefined {
    return this.#failure;
  }

  get generation(): number {
    return this.#generation;
  }

  get problem(): string | undefined {
    if (this.#failure !== undefined) return `the disk of ${this.path} fails (${this.#failure.reason})`;
    return this.#condition === 'hung' ? `the disk of ${this.path} does not answer` : undefined;
  }

  health(use: DiskUse): DiskHealth {
    const states = {
      working: DiskState.WORKING,
      silent: DiskState.WORKING,
      hung: DiskState.HUNG,
      failed: DiskState.FAILED,
    };
    const sorted = this.#delaysMs.toSorted((a, b) => a - b);
    return {
      use,
      path: this.path,
      state: states[this.#condition],
      error: this.#failure?.reason ?? '',
      ...(this.#failure !== undefined && this.#failure.kind !== 'writes' && { unreadable: true }),
      delayMs: wholeMs(sorted[Math.floor((sorted.length - 1) / 2)] ?? 0),
      waitingMs: wholeMs(this.#wait?.waitedMs ?? 0),
    };
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  check(): Promise<boolean> {
    if (this.#asked === undefined) {
      this.#asked = deferred<boolean>();
      if (this.#timer !== undefined) this.#planProbe();
    }
    return this.#asked.promise;
  }

  async untilWorking(signal: AbortSignal): Promise<void> {
    while (!(await raceAbort(this.check(), signal))) await this.#c.timers.sleep(PROBE_INTERVAL_MS, signal);
  }

  async track<T>(change: Promise<T>, hasWritten: (result: T) => boolean): Promise<T> {
    this.#writes++;
    try {
      const result = await change;
      if (hasWritten(result)) {
        this.#wait?.progress();
        this.#stuckProbes = 0;
      }
      return result;
    } finally {
      if (--this.#writes === 0) this.#stuckProbes = 0;
    }
  }

  async #probe(): Promise<void> {
    const { probe, timers } = this.#c;
    const asked = this.#asked;
    this.#asked = undefined;
    this.#timer = undefined;
    const result = await probe.probe(() => {
      if (!this.#stopped) this.#wait = new ProbeWait(this.#c, () => this.#update(false));
    });
    this.#wait?.end();
    this.#wait = undefined;
    if (this.#stopped) return;
    this.#lastProbeMs = timers.nowMs();
    const hasChanged = this.#note(result);
    this.#planProbe();
    this.#update(hasChanged);
    asked?.resolve(this.#failures === 0);
  }

  #planProbe(): void {
    const { timers } = this.#c;
    const isUrgent = this.#asked !== undefined || (this.#failures > 0 && this.#failure === undefined);
    const dueMs = this.#lastProbeMs + (isUrgent ? PROBE_RETRY_MS : PROBE_INTERVAL_MS);
    this.#timer?.cancel();
    if (!this.#stopped) {
      this.#timer = timers.after(Math.max(0, dueMs - timers.nowMs()), () => void this.#probe());
    }
  }

  /** Returns whether the kind of the failure or the generation has changed. */
  #note(result: ProbeResult): boolean {
    const before = this.#failure;
    if (result.outcome === 'unknown' && !this.#isUnknown) {
      this.#c.logger.warn({ disk: this.path, reason: result.reason }, 'the disk cannot be probed');
    }
    this.#isUnknown = result.outcome === 'unknown';
    if (result.outcome === 'unknown') return false;
    if (result.outcome === 'fails') {
      // A store would make its next files among those of the other disk.
      if (++this.#failures >= PROBE_FAILURES_MAX || result.kind === 'replaced') this.#failure = result;
      return this.#failure?.kind !== before?.kind;
    }
    const isNew = before !== undefined || result.mountId !== (this.#mountId ?? result.mountId);
    this.#generation += Number(isNew);
    this.#mountId = result.mountId;
    this.#failures = 0;
    this.#failure = undefined;
    this.#delaysMs = [...this.#delaysMs, result.tookMs].slice(-PROBE_SAMPLES);
    if (this.#writes > 0) this.#stuckProbes++;
    return isNew;
  }

  #update(hasChanged: boolean): void {
    const [before, now] = [this.#condition, this.#judge()];
    if (now === before && !hasChanged) return;
    this.#condition = now;
    if (now !== before) this.#log(before, now);
    for (const listener of [...this.#listeners]) listener();
  }

  #judge(): DiskCondition {
    if (this.#failure !== undefined) return 'failed';
    const silentMs = this.#wait?.silentMs ?? 0;
    if (silentMs >= DISK_HUNG_MS || this.#stuckProbes >= STUCK_PROBES_MAX) return 'hung';
    return silentMs >= DISK_SILENT_MS ? 'silent' : 'working';
  }

  #log(before: DiskCondition, now: DiskCondition): void {
    const { logger } = this.#c;
    const disk = this.path;
    if (now === 'failed') {
      logger.error({ disk, reason: this.#failure?.reason }, 'a disk of this server fails');
    } else if (now === 'hung') logger.warn({ disk }, 'a disk of this server hangs: it finishes no write');
    else if (before === 'failed' || before === 'hung') {
      logger.info({ disk }, 'a disk of this server works again');
    }
  }
}

/** Reports have 32 bits for a time. */
const wholeMs = (ms: number): number => Math.min(Math.round(ms), 2 ** 32 - 1);
