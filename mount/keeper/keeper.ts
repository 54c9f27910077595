import { constants, getPriority, setPriority } from 'node:os';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { type ControlRequest, ControlServer, type StoreReport } from '../control-socket.ts';
import { abandon } from './abandon.ts';
import { problemOfCheck, problemOfTakeover } from './candidate.ts';
import { DeathCount } from './death-count.ts';
import type { Holder } from './holder.ts';
import { type KeeperCommands, keeperConversation, placeOf } from './keeper-socket.ts';
import {
  type KeptMount,
  type KeptSettings,
  type KeptState,
  type Program,
  readKept,
  removeKept,
  writeKept,
} from './kept-mount.ts';
import { KeptProgram } from './kept-program.ts';
import { retire } from './worker-death.ts';
import { type Exit, WorkerProcess } from './worker-process.ts';

/** How long a command or a signal waits for a takeover: the default time limit of an operation. */
const TAKEOVER_WAIT_MS = 30_000;
/** The same for `umount --force`. */
const GIVE_UP_WAIT_MS = 5_000;
const POLL_MS = 20;
/** Pause after a worker that could not take over. Its cause may pass, such as a running dpkg. */
const RETRY_MS = 1_000;

const timers = new SystemTimers();

interface Outcome {
  readonly exit: Exit;
  readonly report: StoreReport;
}

/**
 * Holds the connection of a mount, and sees to it that exactly one worker serves it. Only `run`
 * lets a worker take over, and only after the previous one has ended.
 */
export class Keeper implements KeeperCommands {
  readonly #holder: Holder;
  readonly #control = new ControlServer(
    timers,
    (request) => this.#ask(request),
    () => keeperConversation(this),
  );
  #deaths = new DeathCount();
  #kept: KeptMount;
  #program: KeptProgram;
  #worker: WorkerProcess;
  /** From its start until its takeover has succeeded or failed. */
  #candidate: WorkerProcess | undefined;
  /** The candidate, once it may follow the worker. */
  #next: WorkerProcess | undefined;
  /** Set while another keeper adopts the mount. Resolves with its success. */
  #adoption: Promise<boolean> | undefined;
  #stopSignal: NodeJS.Signals | undefined;
  #reasonToGiveUp: string | undefined;
  #outcome: Outcome | undefined;

  constructor(kept: KeptMount, holder: Holder, worker: WorkerProcess) {
    this.#kept = kept;
    this.#holder = holder;
    this.#worker = worker;
    this.#program = new KeptProgram(kept.state.program);
  }

  /** Rejects with the errors of node:fs. */
  async listen(): Promise<void> {
    await this.#control.listen(placeOf(this.#kept), this.#kept.folder);
    writeKept(this.#kept);
  }

  /** Resolves when the mount has ended, or has another keeper. */
  async run(): Promise<Exit> {
    while (this.#outcome === undefined) this.#outcome = await this.#follow(await this.#worker.ended);
    this.#candidate?.signal('SIGKILL');
    this.#holder.release();
    this.#program.close();
    await this.#control.close(this.#outcome.report);
    return this.#outcome.exit;
  }

  /** Passes a signal on. A successor gets it again. */
  stop(signal: NodeJS.Signals): void {
    this.#stopSignal = signal;
    if (this.#isServing) this.#worker.signal(signal);
    else void this.#giveUpUnlessServing(TAKEOVER_WAIT_MS, signal);
  }

  async replace(installed: Program, settings: KeptSettings): Promise<string | undefined> {
    if (this.#obstacle !== undefined) return this.#obstacle;
    let unused = new KeptProgram(installed);
    try {
      const candidate = new WorkerProcess(installed, {
        role: 'candidate',
        folder: this.#kept.folder,
        settings,
      });
      this.#candidate = candidate;
      const problem = (await problemOfCheck(candidate)) ?? (await this.#handOver(candidate));
      if (problem !== undefined) return problem;
      [this.#program, unused] = [unused, this.#program];
      this.#deaths = new DeathCount();
      this.#save({ program: installed, settings, upgrades: this.#kept.state.upgrades + 1 });
      return undefined;
    } finally {
      this.#candidate = undefined;
      unused.close();
    }
  }

  pause(isDismissed: Promise<boolean>): string | undefined {
    if (this.#obstacle !== undefined) return this.#obstacle;
    this.#adoption = isDismissed.then(async (hasSucceeded) => {
      if (hasSucceeded) return true;
      const other = readKept(this.#kept.folder)?.state.worker;
      if (other !== undefined && other.pid !== this.#worker.id.pid) await retire(other);
      this.#adoption = undefined;
      this.#save({});
      return false;
    });
    return undefined;
  }

  /** Whether a worker serves within the time limit. */
  async untilServing(limitMs = TAKEOVER_WAIT_MS): Promise<boolean> {
    const endMs = timers.nowMs() + limitMs;
    while (!this.#isServing && this.#outcome === undefined && timers.nowMs() < endMs) {
      await timers.sleep(POLL_MS);
    }
    return this.#isServing;
  }

  get #isServing(): boolean {
    return this.#worker.servesSinceMs !== undefined && this.#worker.exit === undefined;
  }

  get #isEnding(): boolean {
    const signal = this.#worker.isReleased ? undefined : this.#stopSignal;
    return (signal ?? this.#reasonToGiveUp ?? this.#outcome) !== undefined || this.#holder.hasEnded();
  }

  get #obstacle(): string | undefined {
    if (this.#isEnding) return 'the mount is ending';
    return (this.#candidate ?? this.#adoption) === undefined ? undefined : 'another replacement is under way';
  }

  async #handOver(candidate: WorkerProcess): Promise<string | undefined> {
    if (this.#isEnding) {
      candidate.signal('SIGKILL');
      return this.#obstacle;
    }
    this.#next = candidate;
    void retire(this.#worker.id);
    const problem = await problemOfTakeover(candidate);
    // The command returns when the old program is back.
    if (problem !== undefined) await this.untilServing();
    return problem;
  }

  /** Starts the next worker, or ends the mount. */
  async #follow(exit: Exit): Promise<Outcome | undefined> {
    const dead = this.#worker;
    const { folder } = this.#kept;
    if (dead.lastReport !== undefined) {
      removeKept(folder);
      return { exit, report: dead.lastReport };
    }
    // The directory may be a mount point of this file system again.
    if (dead.isReleased) this.#stopSignal = undefined;
    if (dead !== this.#candidate && this.#next === undefined) await this.#count(dead, exit);
    while (this.#adoption !== undefined) {
      if (await this.#adoption) {
        return { exit: 0, report: { state: 'pending', reason: 'its keeper was replaced' } };
      }
    }
    if (this.#reasonToGiveUp !== undefined) {
      const parts = { holder: this.#holder, program: this.#program.runnable(folder) };
      return { exit: 1, report: await abandon(this.#kept, parts, this.#reasonToGiveUp) };
    }
    this.#succeed(dead);
    return undefined;
  }

  async #count({ servesSinceMs, fate }: WorkerProcess, exit: Exit): Promise<void> {
    const verdict = this.#deaths.add(exit, servesSinceMs && timers.nowMs() - servesSinceMs);
    if (verdict !== undefined) this.#reasonToGiveUp ??= `${verdict}; the last one ${fate}`;
    const hasFailedAtOnce = typeof exit === 'number' && servesSinceMs === undefined;
    if (hasFailedAtOnce && this.#reasonToGiveUp === undefined) await timers.sleep(RETRY_MS);
  }

  #succeed(dead: WorkerProcess): void {
    const { folder, state } = this.#kept;
    const isUpgrade = this.#next !== undefined;
    const worker =
      this.#next ??
      new WorkerProcess(this.#program.runnable(folder), {
        role: 'successor',
        folder,
        settings: state.settings,
      });
    this.#next = undefined;
    this.#worker = worker;
    // Programs wait for the start of this process. See mount-priority.ts.
    if (getPriority() === 0) ifReadable(() => setPriority(worker.id.pid, constants.priority.PRIORITY_HIGH));
    const restarts = state.restarts + Number(!isUpgrade);
    // An adopting keeper must find each worker that may serve, so the record precedes `go`.
    this.#save({ worker: worker.id, isServing: false, restarts });
    const reason = isUpgrade ? 'the program is replaced' : `worker ${dead.id.pid} ${dead.fate}`;
    worker.send({ type: 'go', restarts, upgrades: state.upgrades + Number(isUpgrade), reason });
    if (this.#stopSignal !== undefined) this.stop(this.#stopSignal);
    void worker.serving.then((message) => {
      if (message === undefined) return;
      this.#save({ isServing: true });
      if (this.#stopSignal !== undefined) worker.signal(this.#stopSignal);
    });
  }

  /** If the folder is gone, the successor fails and says so. */
  #save(changes: Partial<KeptState>): void {
    this.#kept = { ...this.#kept, state: { ...this.#kept.state, ...changes } };
    if (this.#adoption === undefined) ifReadable(() => writeKept(this.#kept));
  }

  async #giveUpUnlessServing(limitMs: number, cause: string): Promise<void> {
    if (await this.untilServing(limitMs)) return;
    this.#reasonToGiveUp ??= `no worker had taken over ${limitMs / 1000} s after ${cause}`;
    this.#worker.signal('SIGKILL');
  }

  /** Answers a command that has found no worker, or has lost it. */
  async #ask(request: ControlRequest): Promise<StoreReport> {
    while (this.#outcome === undefined) {
      if (request === 'give-up') await this.#giveUpUnlessServing(GIVE_UP_WAIT_MS, 'a forced unmount');
      if (await this.untilServing()) {
        const report = await this.#worker.ask(request);
        if (report !== undefined) return report;
      } else if ((this.#outcome ?? this.#reasonToGiveUp) === undefined) {
        const reason = 'its worker has died, and the next one has not taken over yet';
        return { state: 'pending', reason, pid: process.pid };
      }
    }
    return this.#outcome.report;
  }
}
