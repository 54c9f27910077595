import { getOrInsert } from '../base/get-or-insert.ts';
import type { Clock } from './clock.ts';

const WINDOW_MS = 1_000;
/** Clients keep 0.7 of their speed if their requests take at most this many times as long. */
const LONGER_FACTOR = 1.4;
/** Less delay than this in all requests of a window is noise. */
const DELAY_MS_MIN = 50;
/** The usual times are measured again after this time, in a window in which all jobs rest. */
const USUAL_AGE_MS_MAX = 20_000;
const SHARE_MIN = 1 / 16;
/** The share rises slower than it falls, so that clients are delayed in few windows. */
const SHARE_RISE = 1.25;
/** After this time without a request, jobs get their full rate back at once. */
const IDLE_MS = 5_000;
const SAMPLE_PAUSE_MS = 100;

interface Tally {
  count: number;
  sumMs: number;
}

/**
 * Tells the long jobs of a node whether they delay its clients. It compares the times of requests
 * beside jobs with their usual times, which are those of windows without jobs. So clients that
 * merely exist, or that overload the node by themselves, slow no job down.
 */
export class ClientWaits {
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** By the kind and the size of a request. There are fewer than 30 such classes. */
  readonly #usualMs = new Map<string, number>();
  readonly #window = new Map<string, Tally>();
  #windowEndMs = Number.NEGATIVE_INFINITY;
  #usualAtMs = Number.NEGATIVE_INFINITY;
  #jobAtMs = Number.NEGATIVE_INFINITY;
  #servedAtMs = Number.NEGATIVE_INFINITY;
  #sampleAtMs = Number.NEGATIVE_INFINITY;
  #rests = false;
  #share = 1;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  /** The part of their full rate that jobs may use, above 0 and up to 1. */
  get share(): number {
    this.#advance();
    return this.#share;
  }

  /** The time for which jobs must rest now, so that the usual times can be measured. */
  get restMs(): number {
    const nowMs = this.#advance();
    return this.#rests ? this.#windowEndMs - nowMs : 0;
  }

  /** A job begins a piece of work. */
  jobWorks(): void {
    this.#jobAtMs = this.#advance();
  }

  /** Call it when a request of a client begins, and call the result when it has succeeded. */
  begin(kind: 'get' | 'put' | 'sample'): (bytes: number) => void {
    const startMs = this.#clock.nowMs();
    return (bytes) => {
      const nowMs = this.#advance();
      this.#servedAtMs = nowMs;
      // The sizes in one class differ at most by a factor of two, or are below 64 KiB.
      const key = `${kind}${Math.clz32(bytes >>> 16)}`;
      const tally = getOrInsert(this.#window, key, () => ({ count: 0, sumMs: 0 }));
      tally.count++;
      tally.sumMs += nowMs - startMs;
    };
  }

  /** True if the caller should time a read, in place of a client that reads the disk by itself. */
  takeSample(): boolean {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#jobAtMs > IDLE_MS || nowMs - this.#sampleAtMs < SAMPLE_PAUSE_MS) return false;
    this.#sampleAtMs = nowMs;
    return true;
  }

  /** Judges the window if it has ended, and returns the time. */
  #advance(): number {
    const nowMs = this.#clock.nowMs();
    if (nowMs < this.#windowEndMs) return nowMs;
    const hadJobs = this.#jobAtMs >= this.#windowEndMs - WINDOW_MS;
    const isDelayed = hadJobs && this.#areLonger();
    if (!hadJobs) this.#learn();
    const isIdle = nowMs - this.#servedAtMs >= IDLE_MS;
    const waitedMs = [...this.#window.values()].reduce((sum, { sumMs }) => sum + sumMs, 0);
    const isOld = nowMs - this.#usualAtMs > USUAL_AGE_MS_MAX;
    this.#rests = hadJobs && isOld && !isIdle && waitedMs > DELAY_MS_MIN;
    const share = isDelayed ? this.#share / 2 : this.#share * SHARE_RISE;
    this.#share = isIdle ? 1 : Math.max(SHARE_MIN, Math.min(1, share));
    this.#window.clear();
    this.#windowEndMs = nowMs + WINDOW_MS;
    return nowMs;
  }

  #areLonger(): boolean {
    let [usualMs, tookMs] = [0, 0];
    for (const [key, { count, sumMs }] of this.#window) {
      const usual = this.#usualMs.get(key);
      if (usual === undefined) continue;
      usualMs += count * usual;
      tookMs += sumMs;
    }
    return tookMs > LONGER_FACTOR * usualMs && tookMs - usualMs > DELAY_MS_MIN;
  }

  #learn(): void {
    for (const [key, { count, sumMs }] of this.#window) {
      const meanMs = sumMs / count;
      // The figures from before a rest are old, and the load may have changed since.
      const formerMs = this.#rests ? meanMs : (this.#usualMs.get(key) ?? meanMs);
      this.#usualMs.set(key, (meanMs + formerMs) / 2);
    }
    // A rest counts even if no request has ended in it. Otherwise jobs could rest half of the time.
    if (this.#window.size > 0 || this.#rests) this.#usualAtMs = this.#windowEndMs;
  }
}
