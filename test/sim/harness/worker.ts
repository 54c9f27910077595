import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { findProfile } from './profiles.ts';
import type { Counts, Options } from './simulator.ts';

/** One run with the options of the command line. */
export interface SimTask {
  readonly seed: number;
  readonly profile: string;
  readonly options: Options;
}

export interface SimReport {
  readonly seed: number;
  readonly digest: string;
  /** The name of the failed check; undefined if the run passed. */
  readonly check: string | undefined;
  readonly message: string;
  readonly counts: Counts;
}

/** Processor time that counts as progress. A run that waits forever does not use as much. */
const PROGRESS_CPU_MS = 100;
/** A run takes about a second of processor time. After this much it reports no more progress. */
const RUN_CPU_MS_MAX = 120_000;

const timers = new SystemTimers();

/** Tells the parent that a run on a busy machine goes on. Returns a function that ends this. */
function reportProgress(): () => void {
  const start = process.cpuUsage();
  let reportedMs = 0;
  const look = (): void => {
    const usedMs = process.cpuUsage(start).user / 1_000;
    if (usedMs > RUN_CPU_MS_MAX) return;
    if (usedMs >= reportedMs + PROGRESS_CPU_MS) {
      reportedMs = usedMs;
      process.send?.('progress');
    }
    timer = timers.after(10_000, look);
  };
  let timer = timers.after(10_000, look);
  return () => timer.cancel();
}

/** A rejected promise that no code awaits is a fault of the product. */
let unhandled: string | undefined;
process.on('unhandledRejection', (error) => {
  unhandled ??= error instanceof Error ? (error.stack ?? error.message) : String(error);
});

async function run({ seed, profile, options }: SimTask): Promise<SimReport> {
  unhandled = undefined;
  const stop = reportProgress();
  const { violation, counts, digest } = await findProfile(profile).simulator.run(seed, options, {});
  stop();
  const found =
    violation ?? (unhandled === undefined ? undefined : { check: 'unhandled-rejection', message: unhandled });
  return { seed, digest, check: found?.check, message: found?.message ?? '', counts };
}

// Ctrl-C reaches the whole process group. The run may finish, and the process ends when its parent
// disconnects.
process.on('SIGINT', () => {});
process.on('disconnect', () => process.exit());
process.on('message', (task: SimTask) => {
  run(task).then(
    (report) => process.send?.(report),
    (error: unknown) => {
      throw error;
    },
  );
});
