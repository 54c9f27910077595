/** The values of the one number that `CpuYielder` shares with its watchdog thread. */
export const WATCHED = {
  /** The watchdog sleeps until it is notified. */
  asleep: 0,
  /** The main thread may have SCHED_IDLE. */
  lowered: 1,
  /** It had SCHED_IDLE since the last look of the watchdog. */
  raised: 2,
  /** It has not had it since then. */
  unused: 3,
} as const;

/** The main thread keeps SCHED_IDLE no longer, plus the wait of the watchdog for a CPU. */
export const WATCHDOG_INTERVAL_MS = 4;
