/** The memory that `CpuYielder` shares with its watchdog thread. */
export interface Watched {
  /** One value of WATCHED. */
  readonly state: Int32Array;
  /** The CPUs of the main thread before its last move. */
  readonly allowed: Uint8Array;
}

export const WATCHED = {
  /** The watchdog sleeps until it is notified. */
  asleep: 0,
  /** The main thread may have SCHED_IDLE. */
  lowered: 1,
  /** It may be bound to one CPU. */
  bound: 2,
  /** It was lowered or bound since the last look of the watchdog. */
  restored: 3,
  /** It was neither since then. */
  unused: 4,
} as const;
