import { access, constants } from 'node:fs/promises';
import { hostname } from 'node:os';
import type {
  BackupFailure,
  BackupJobReply,
  BackupJobRequest,
  BackupSchedule,
} from '../../gen/ringfs/v1/backup_schedules.ts';
import type { TimerHandle, Timers } from '../../ports/clock.ts';
import { BACKUP_CHECK_MS_MAX, BACKUP_UNASKED_MS_MAX } from '../limits.ts';
import { type BackupCommand, createCommand, verifyCommand } from './backup-commands.ts';

export interface CommandOutcome {
  readonly hasMade: boolean;
  readonly failure?: Omit<BackupFailure, 'server'> | undefined;
}

export interface BackupRunnerComponents {
  readonly timers: Timers;
  /** Ends all runs. */
  readonly signal: AbortSignal;
  /** Never rejects. `signal` stops the command. */
  readonly run: (command: BackupCommand, signal: AbortSignal) => Promise<CommandOutcome>;
}

interface Job {
  beganMs: number;
  readonly stop: AbortController;
  unasked?: TimerHandle;
  outcome?: CommandOutcome;
}

/** A server's part of the scheduled backups. It runs the commands, one job for each place. */
export class BackupRunner {
  readonly #c: BackupRunnerComponents;
  readonly #server: { readonly id: string; readonly advertise: string };
  readonly #jobs = new Map<string, Job>();

  constructor(
    components: BackupRunnerComponents,
    server: { readonly id: string; readonly advertise: string },
  ) {
    this.#c = components;
    this.#server = server;
    components.signal.addEventListener('abort', () => {
      for (const place of [...this.#jobs.keys()]) this.#forget(place);
    });
  }

  /** Throws if the server is stopping, so that the leader gives it time to come back. */
  async answer({ schedule, beganMs }: BackupJobRequest): Promise<BackupJobReply> {
    this.#c.signal.throwIfAborted();
    const outcome = beganMs === 0 ? await this.#check(schedule!) : this.#jobFor(schedule!, beganMs).outcome;
    return {
      hasEnded: outcome !== undefined,
      hasMade: outcome?.hasMade === true,
      failure: outcome?.failure && { ...outcome.failure, server: this.#server.id },
      ...{ host: hostname(), uid: process.getuid!(), gid: process.getgid!() },
    };
  }

  async #check(schedule: BackupSchedule): Promise<CommandOutcome> {
    const stop = new AbortController();
    const limit = this.#c.timers.after(BACKUP_CHECK_MS_MAX, () => stop.abort());
    const outcome = await this.#create(schedule, true, stop.signal);
    limit.cancel();
    const late = { reason: 'its check has not ended in time', advice: '' };
    return stop.signal.aborted ? { hasMade: false, failure: late } : outcome;
  }

  #jobFor(schedule: BackupSchedule, beganMs: number): Job {
    const { place } = schedule.plan!;
    let job = this.#jobs.get(place);
    // A job that still runs serves the later attempt too.
    if (job === undefined || (job.outcome !== undefined && job.beganMs !== beganMs)) {
      this.#forget(place);
      job = { beganMs, stop: new AbortController() };
      void this.#work(schedule, job);
    }
    job.beganMs = beganMs;
    this.#jobs.set(place, job);
    job.unasked?.cancel();
    job.unasked = this.#c.timers.after(BACKUP_UNASKED_MS_MAX, () => this.#forget(place));
    return job;
  }

  #forget(place: string): void {
    const job = this.#jobs.get(place);
    job?.unasked?.cancel();
    job?.stop.abort();
    this.#jobs.delete(place);
  }

  async #work(schedule: BackupSchedule, job: Job): Promise<void> {
    const { signal } = job.stop;
    const created = await this.#create(schedule, false, signal);
    const verify = created.failure === undefined ? verifyCommand(schedule, job.beganMs) : undefined;
    const { failure } = verify === undefined ? created : await this.#c.run(verify, signal);
    const hasMade = created.failure === undefined || created.hasMade;
    const reason = `${hasMade ? 'the backup was made, but ' : ''}${failure?.reason}`;
    job.outcome = { hasMade, failure: failure && { ...failure, reason } };
  }

  async #create(schedule: BackupSchedule, isCheck: boolean, signal: AbortSignal): Promise<CommandOutcome> {
    const failure = schedule.bucket === undefined ? await whyNotWritable(schedule.plan!.place) : undefined;
    if (failure !== undefined) return { hasMade: false, failure };
    return await this.#c.run(createCommand(schedule, this.#server.advertise, isCheck), signal);
  }
}

/** Most servers lack the directory of a place. They start no process for it. */
async function whyNotWritable(folder: string): Promise<CommandOutcome['failure']> {
  try {
    await access(folder, constants.R_OK | constants.W_OK | constants.X_OK);
    return undefined;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return { reason: 'the directory is not there', advice: 'mount its disk' };
    return {
      reason: `the server cannot write there (${code})`,
      advice: `it runs as the user ${process.getuid!()}, and under systemd it sees neither /home nor /tmp`,
    };
  }
}
