/** Lets the main thread take turns on one CPU with a thread of another process. */
export interface CpuSharing {
  /** Resolves with false if this process may not yield its CPU. Rejects if a thread fails. */
  start(): Promise<boolean>;
  stop(): void;
  /** Moves to the CPU on which `thread` ran last. False if that is impossible. Never rejects. */
  join(thread: number): Promise<boolean>;
  /** Calls `wake`, and lets the thread that it wakes run first. `wake` must start no thread. */
  yieldTo<T>(wake: () => T): T;
}
