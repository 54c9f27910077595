import { deferred, raceAbort } from '../../../base/async.ts';
import { Backoff } from '../../../base/backoff.ts';
import { FsError } from '../../../base/errno.ts';
import type { Random } from '../../../base/random.ts';
import type { RaftAdmission } from '../../../gen/ringfs/v1/raft.ts';
import type { Timers } from '../../../ports/clock.ts';
import { KvDamagedError } from '../../../ports/kv-store.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { StoreLoss, StoreRenewal } from '../../../ports/meta-storage.ts';
import type { OwnDisk } from '../../../ports/own-disk.ts';
import {
  DataDirectoryError,
  ReplicaStoppedError,
  StateDivergedError,
  StoreDamagedError,
} from '../raft/errors.ts';
import type { RaftReplica } from '../raft/raft-replica.ts';
import type { Readmission } from './readmission.ts';
import { RepairReport } from './repair-report.ts';

/** Pauses between two rounds of questions, and between two attempts to open a store. */
const RETRY_PAUSE = { minMs: 250, maxMs: 2_000 };
/** A machine that spoils each new store must not keep the leader sending snapshots. */
const RENEWAL_PAUSE = { minMs: 250, maxMs: 600_000 };
/** After a replica has run for so long, its earlier faults are forgotten. */
const SOUND_AFTER_MS = 1_800_000;
/** A store that fails so often while its disk works counts as damaged, as with a bad sector. */
const DISK_ERRORS_MAX = 2;
/** An election and the leader's wait for silence take less. Advice is logged only after them. */
const PATIENCE_MS = 3_000;
const FETCH_POLL_MS = 100;

/** One run of a replica, with all that depends on it. */
export interface ReplicaRun {
  readonly replica: RaftReplica;
  start(): Promise<void>;
  /** Afterwards the replica sends nothing, and its stores are closed. */
  close(): Promise<void>;
}

export interface SupervisorComponents<Run extends ReplicaRun> {
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly readmission: Pick<Readmission, 'round' | 'knowsOthers' | 'learn'>;
  readonly renewal: Pick<StoreRenewal, 'pending'>;
  /** `onFailed` is for the component of RaftReplica with that name. */
  open(onFailed: (reason: string, cause: unknown) => void): Promise<Run>;
  renew(loss: StoreLoss, admission: RaftAdmission): Promise<void>;
  /** What an error of the stores says about them. Undefined if its cause lies elsewhere. */
  storeFaultOf(error: unknown): 'damaged' | 'disk' | undefined;
  readonly disk: Pick<OwnDisk, 'check' | 'untilWorking'>;
  /** Called after an error that neither a repair nor waiting can end. */
  onFatal(error: Error): void;
}

/** The end of a run. `disk`: the store may be sound, and is opened again. */
interface Fault {
  readonly kind: StoreLoss | 'disk' | 'full';
  readonly text: string;
}

/**
 * Keeps a replica running. It opens the stores again after an error of their disk, and replaces
 * damaged or lost stores once the leader has readmitted this member (docs/internals/repair.md).
 *
 * Invariant: no replica runs between a question for readmission and the use of its answer. Nothing
 * on the disk changes before that answer, which proves that a majority is sound.
 */
export class ReplicaSupervisor<Run extends ReplicaRun> {
  readonly report: RepairReport;
  readonly #c: SupervisorComponents<Run>;
  readonly #stopping = new AbortController();
  readonly #started = deferred();
  readonly #retries: Backoff;
  readonly #renewals: Backoff;
  #hasStarted = false;
  #run: Run | undefined;
  #loop: Promise<void> | undefined;
  #diskErrors = 0;
  #diskProblem: string | undefined;

  constructor(components: SupervisorComponents<Run>) {
    this.#c = components;
    this.report = new RepairReport(components.timers);
    this.#retries = new Backoff(RETRY_PAUSE, components.random);
    this.#renewals = new Backoff(RENEWAL_PAUSE, components.random);
  }

  /** Undefined while there is no sound replica. */
  get run(): Run | undefined {
    return this.#run;
  }

  /** Why the server is degraded. Undefined if it is not. */
  problem(): string | undefined {
    return this.#diskProblem ?? this.report.problem();
  }

  /**
   * Resolves when the replica runs, or waits for its repair. Rejects if nothing can repair it, as
   * with the directory of another server, or the damage of the only server.
   */
  start(): Promise<void> {
    this.#loop = this.#supervise().catch((error: unknown) => {
      if (!this.#hasStarted) this.#started.reject(error);
      else if (!this.#stopping.signal.aborted) this.#c.onFatal(error as Error);
      else if (!(error instanceof ReplicaStoppedError)) throw error;
    });
    return this.#started.promise;
  }

  /** Rejects if the replica has not stopped cleanly. */
  async stop(): Promise<void> {
    this.#stopping.abort(new ReplicaStoppedError());
    await this.#loop;
  }

  async #supervise(): Promise<never> {
    const { signal } = this.#stopping;
    for (let fault: Fault | undefined; ; ) {
      signal.throwIfAborted();
      // The disk can also fail during a renewal. The next run finds what is left of that.
      const step = fault === undefined ? this.#runOnce() : this.#mend(fault).then(() => undefined);
      fault = await step.catch((error: unknown) => this.#faultOf(error));
    }
  }

  #begin(): void {
    this.#hasStarted = true;
    this.#started.resolve();
  }

  /** Rejects with the error that ends the run. */
  async #runOnce(): Promise<Fault> {
    const { renewal, timers, logger, readmission } = this.#c;
    const loss = await renewal.pending();
    if (loss === 'lost') return { kind: loss, text: 'its disk is new' };
    if (loss === 'damaged') return { kind: loss, text: this.report.cause ?? 'its metadata was damaged' };
    const failed = deferred<never>();
    failed.promise.catch(() => undefined);
    const run = await this.#c.open((_reason, cause) => failed.reject(cause));
    const ended = new AbortController();
    const startMs = timers.nowMs();
    try {
      await run.start();
      // A state that was found wrong before has failed already.
      await Promise.race([failed.promise, Promise.resolve()]);
      this.#run = run;
      this.#diskProblem = undefined;
      this.#begin();
      void this.#watchFetch(run.replica, ended.signal).catch(() => undefined);
      return await raceAbort(failed.promise, this.#stopping.signal);
    } catch (error) {
      this.#run = undefined;
      ended.abort();
      if (timers.nowMs() - startMs >= SOUND_AFTER_MS) this.#forgetFaults();
      for (const { id, address } of run.replica.members()) readmission.learn(id, address);
      if (error instanceof ReplicaStoppedError) await run.close();
      else {
        await run
          .close()
          .catch((err: unknown) => logger.debug({ err }, 'the failed stores did not close cleanly'));
      }
      throw error;
    }
  }

  #forgetFaults(): void {
    this.#diskErrors = 0;
    this.#renewals.reset();
  }

  async #watchFetch(replica: RaftReplica, signal: AbortSignal): Promise<void> {
    const { timers, logger } = this.#c;
    if (!replica.isFetching && this.report.state !== 'fetching') return;
    if (this.report.state !== 'fetching') this.report.enter('fetching');
    while (replica.isFetching) await timers.sleep(FETCH_POLL_MS, signal);
    this.report.enter('done');
    logger.warn(
      { cause: this.report.cause },
      'this server has fetched the metadata from the leader, and is repaired',
    );
  }

  /** Throws `error` if it is no fault of the stores. */
  #faultOf(error: unknown): Fault {
    const { message: text } = error as Error;
    if (error instanceof StoreDamagedError) return { kind: 'damaged', text };
    if (error instanceof StateDivergedError) {
      return { kind: 'damaged', text: `its metadata is wrong: ${text}` };
    }
    if (error instanceof FsError && error.code === 'ENOSPC' && this.#hasStarted) {
      return { kind: 'full', text };
    }
    const kind = error instanceof KvDamagedError ? 'damaged' : this.#c.storeFaultOf(error);
    if (kind === undefined) throw error;
    return {
      kind,
      text: `its metadata ${kind === 'disk' ? 'cannot be read or written' : 'is damaged'}: ${text}`,
    };
  }

  async #mend({ kind, text }: Fault): Promise<void> {
    const { timers, disk, readmission } = this.#c;
    const { signal } = this.#stopping;
    if (!(await raceAbort(disk.check(), signal))) {
      // The errors say nothing about the store.
      this.#diskErrors = 0;
      this.#awaitDisk(text);
      return await disk.untilWorking(signal);
    }
    if (kind === 'damaged' || kind === 'lost') return await this.#repair(kind, text);
    const isHopeless = kind === 'disk' && ++this.#diskErrors >= DISK_ERRORS_MAX;
    const isAlone = !this.#hasStarted && !readmission.knowsOthers;
    if (isAlone) return isHopeless ? await this.#repair('damaged', text) : undefined;
    this.#awaitDisk(text);
    await timers.sleep(this.#retries.nextMs(), signal);
    if (!isHopeless) return;
    // All servers may have this error, as with a shared array. So each round is followed by another
    // try.
    const result = await readmission.round(false, signal);
    if ('admission' in result) await this.#renew('damaged', text, result.admission);
    else this.#diskProblem = `${text}; ${result.advice}`;
  }

  #awaitDisk(cause: string): void {
    this.#begin();
    if (this.#diskProblem !== undefined) return;
    this.#diskProblem = `${cause}; it starts again when its disk works`;
    this.#c.logger.error({ cause }, 'the metadata replica has stopped; it starts again when its disk works');
  }

  async #repair(loss: StoreLoss, cause: string): Promise<void> {
    const { timers, logger, readmission } = this.#c;
    const { signal } = this.#stopping;
    this.#diskProblem = undefined;
    this.report.enter('waiting', cause);
    if (readmission.knowsOthers) {
      logger.error({ cause }, 'this server takes no part in the metadata cluster until it is readmitted');
      this.#begin();
    }
    this.#retries.reset();
    const sinceMs = timers.nowMs();
    await timers.sleep(this.#renewals.nextMs(), signal);
    for (let told: string | undefined; ; await timers.sleep(this.#retries.nextMs(), signal)) {
      const result = await readmission.round(loss === 'lost', signal);
      if ('admission' in result) return await this.#renew(loss, cause, result.admission);
      if (timers.nowMs() - sinceMs < PATIENCE_MS || result.advice === told) continue;
      told = result.advice;
      this.report.advise(told);
      // No leader has called meanwhile, so this server is alone.
      if (!this.#hasStarted && !readmission.knowsOthers) throw new DataDirectoryError(`${cause}; ${told}`);
      this.#begin();
      logger.error({ cause }, `this server cannot repair its metadata yet: ${told}`);
    }
  }

  async #renew(loss: StoreLoss, cause: string, admission: RaftAdmission): Promise<void> {
    this.#begin();
    this.#diskProblem = undefined;
    this.#diskErrors = 0;
    this.report.enter('fetching', cause);
    await this.#c.renew(loss, admission);
    this.#c.logger.warn(
      { cause, ...admission },
      'the leader has readmitted this server, which begins with an empty store',
    );
  }
}
