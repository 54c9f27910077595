import { constants, getPriority, setPriority } from 'node:os';
import { assert, defined } from '../../src/base/assert.ts';
import { deferred, settlesWithin } from '../../src/base/async.ts';
import { step } from '../../src/core/coherence/table.ts';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import type { TimerHandle } from '../../src/ports/clock.ts';
import {
  type ControlRequest,
  ControlServer,
  type Conversation,
  type StoreReport,
} from '../control-socket.ts';
import { DeathCount } from './death-count.ts';
import type { Holder } from './holder.ts';
import { placeOf } from './keeper-socket.ts';
import {
  ifUnlocked,
  type KeptMount,
  type KeptSettings,
  type KeptState,
  type Program,
  readKept,
  removeKept,
  writeKept,
} from './kept-mount.ts';
import { KeptProgram } from './kept-program.ts';
import type { KeeperAnswer, KeeperRequest } from './messages.ts';
import { killIfIdle, problemOfCheck, problemOfTakeover } from './silence.ts';
import {
  isOver,
  isServing,
  KEEPER,
  type KeeperEffect,
  type KeeperEvent,
  type KeeperState,
} from './states.ts';
import { retire } from './worker-death.ts';
import { complain, type Exit, WorkerProcess } from './worker-process.ts';

/** How long a command or a signal waits for a takeover: the default time limit of an operation. */
const TAKEOVER_WAIT_MS = 30_000;
/** The same for `umount --force`. */
const GIVE_UP_WAIT_MS = 5_000;
/** Time to write the intent log to the local disk. If that fails, the next mount does it. */
const LEAVE_MS_MAX = 30_000;
const POLL_MS = 20;

const timers = new SystemTimers();

interface Outcome {
  readonly exit: Exit;
  readonly report: StoreReport;
}

/** What an event brings for its effects. */
interface Occasion {
  readonly candidate?: WorkerProcess;
  /** Why the keeper gives up. */
  readonly reason?: string;
  readonly outcome?: Outcome;
}

/** Holds the connection of a mount, and runs the table of states.ts. */
export class Keeper {
  readonly #holder: Holder;
  readonly #control = new ControlServer(
    timers,
    (request) => this.#ask(request),
    () => this.#converse(),
  );
  readonly #outcome = deferred<Outcome>();
  #state: KeeperState = 'Starting';
  #deaths = new DeathCount();
  #kept: KeptMount;
  #program: KeptProgram;
  /** The last worker that was allowed to take over. */
  #worker: WorkerProcess;
  #retry: TimerHandle | undefined;
  #signals = 0;

  constructor({ folder, state }: KeptMount, holder: Holder, worker: WorkerProcess) {
    const { environment = {} } = state.settings;
    Object.assign(process.env, environment);
    if (environment['PWD'] !== undefined) process.chdir(environment['PWD']);
    this.#kept = { folder, state: { ...state, keepsPackages: true } };
    this.#holder = holder;
    this.#worker = worker;
    this.#program = new KeptProgram(state.program);
  }

  /** Rejects with the errors of node:fs. */
  async listen(): Promise<void> {
    await this.#control.listen(placeOf(this.#kept), this.#kept.folder);
    writeKept(this.#kept);
  }

  /** Resolves when the mount has ended, or has another keeper. */
  async run(): Promise<Exit> {
    this.#watch(this.#worker);
    const { exit, report } = await this.#outcome.promise;
    this.#holder.release();
    this.#program.close();
    await this.#control.close(report);
    return exit;
  }

  /** Passes a signal on. Each successor gets it again, until a later signal replaces it. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    const number = ++this.#signals;
    while ((await this.#servesOrGivesUp(TAKEOVER_WAIT_MS, signal)) && number === this.#signals) {
      const { released, ended } = this.#worker;
      this.#fire('stop');
      this.#worker.signal(signal);
      // The directory may become a mount point of this file system again.
      if ((await released) !== undefined) return void this.#fire('released');
      await ended;
    }
  }

  /** Whether a worker serves within the time limit. */
  async untilServing(limitMs = TAKEOVER_WAIT_MS): Promise<boolean> {
    const endMs = timers.nowMs() + limitMs;
    while (!isServing(this.#state) && !isOver(this.#state) && timers.nowMs() < endMs) {
      await timers.sleep(POLL_MS);
    }
    return isServing(this.#state);
  }

  get #refusal(): KeeperAnswer {
    const isEnding = this.#state === 'Stopping' || isOver(this.#state) || this.#holder.hasEnded();
    return { problem: isEnding ? 'the mount is ending' : 'another replacement is under way' };
  }

  /** The only writer of the state. Returns whether that has changed. */
  #fire(event: KeeperEvent, occasion: Occasion = {}): boolean {
    const [next, ...effects] = step(KEEPER, this.#state, event);
    const hasChanged = next !== this.#state;
    if (hasChanged) this.#retry?.cancel();
    this.#state = next;
    for (const effect of effects) this.#effects[effect](occasion);
    return hasChanged;
  }

  readonly #effects: Readonly<Record<KeeperEffect, (occasion: Occasion) => void>> = {
    start: () => {
      const { folder, state } = this.#kept;
      const assignment = { role: 'successor', folder, settings: state.settings } as const;
      const successor = new WorkerProcess(this.#program.runnable(folder), assignment);
      killIfIdle(successor);
      this.#letTakeOver(successor, false);
    },
    promote: ({ candidate }) => this.#letTakeOver(defined(candidate, 'a candidate'), true),
    noteServing: () => this.#save({ isServing: true, trouble: undefined }),
    judge: () => {
      const { exit, servesSinceMs, fate } = this.#worker;
      const verdict = this.#deaths.add(defined(exit, 'the exit of a worker'), servesSinceMs, timers.nowMs());
      this.#save({ trouble: `its last worker ${fate}` });
      if (typeof verdict === 'number') this.#retry = timers.after(verdict, () => this.#fire('retry'));
      else this.#fire('giveUp', { reason: `${verdict}; the last one ${fate}` });
    },
    retire: (occasion) => {
      // After a failed adoption, keeper.json may name a worker of the other keeper.
      const recorded = (readKept(this.#kept.folder) ?? this.#kept).state.worker;
      const ends = [retire(recorded), retire(this.#worker.id), this.#worker.ended];
      void Promise.all(ends).then(() => this.#fire('retired', occasion));
    },
    abandon: ({ reason }) => void this.#abandon(defined(reason, 'the reason to give up')),
    removeFolder: () => removeKept(this.#kept.folder),
    finish: ({ outcome }) => this.#outcome.resolve(defined(outcome, 'the outcome of a mount')),
  };

  /**
   * Ends a mount that has no worker. The dead mount stays, and covers the bare directory. The abort
   * comes last, so that a new mount on that directory finds the unsent changes.
   */
  async #abandon(reason: string): Promise<void> {
    const { folder, state } = this.#kept;
    complain(`${state.settings.mountPoint} is no longer served: ${reason}`);
    const assignment = { role: 'leaver', folder, settings: state.settings, reason } as const;
    const leaver = new WorkerProcess(this.#program.runnable(folder), assignment);
    await settlesWithin(leaver.ended, LEAVE_MS_MAX, timers);
    leaver.signal('SIGKILL');
    // Closing is not enough while another process holds the connection.
    await this.#holder.abort(placeOf(this.#kept).device).catch((error: unknown) => complain(String(error)));
    this.#fire('left', { outcome: { exit: 1, report: leaver.lastReport ?? { state: 'lost', reason } } });
  }

  #letTakeOver(worker: WorkerProcess, isUpgrade: boolean): void {
    const [dead, { state }] = [this.#worker, this.#kept];
    assert(dead.exit !== undefined, 'a worker takes over only after the end of the last one');
    this.#worker = worker;
    // Programs wait for the start of this process. See serve-mount.ts.
    if (getPriority() === 0) ifReadable(() => setPriority(worker.id.pid, constants.priority.PRIORITY_HIGH));
    const restarts = state.restarts + Number(!isUpgrade);
    // An adopting keeper must find each worker that may serve, so the record precedes `go`.
    this.#save({ worker: worker.id, isServing: false, restarts });
    const reason = isUpgrade ? 'the program is replaced' : `worker ${dead.id.pid} ${dead.fate}`;
    worker.send({ type: 'go', restarts, upgrades: state.upgrades + Number(isUpgrade), reason });
    this.#watch(worker);
  }

  #watch(worker: WorkerProcess): void {
    void worker.serving.then((message) => message && this.#fire('serves'));
    void worker.ended.then((exit) => {
      assert(worker === this.#worker, 'the death of a worker is noted before it gets a successor');
      const report = worker.lastReport;
      this.#fire(report === undefined ? 'died' : 'unmounted', report && { outcome: { exit, report } });
    });
  }

  /** Answers the KeeperRequests of one connection. */
  #converse(): Conversation {
    let hasPaused = false;
    const closed = deferred();
    const end = (event: 'dismiss' | 'resume'): KeeperAnswer => {
      const report = { state: 'pending', reason: 'its keeper was replaced' } as const;
      if (hasPaused) this.#fire(event, { outcome: { exit: 0, report } });
      hasPaused = false;
      return {};
    };
    const answer = (line: string): KeeperAnswer | Promise<KeeperAnswer> | undefined => {
      const request = ifReadable(() => JSON.parse(line) as KeeperRequest | null);
      if (request?.type === 'replace') {
        return ifUnlocked(this.#kept.folder, () =>
          this.#replace(request.program, request.settings, closed.promise),
        ).then(
          (outcome) => outcome ?? this.#refusal,
          (error: unknown) => ({ problem: String(error) }),
        );
      }
      if (request?.type !== 'pause') return request?.type === 'dismiss' ? end('dismiss') : undefined;
      hasPaused ||= !this.#holder.hasEnded() && this.#fire('pause');
      return hasPaused ? {} : this.#refusal;
    };
    return { answer, close: () => closed.resolve(void end('resume')) };
  }

  async #replace(program: Program, settings: KeptSettings, closed: Promise<void>): Promise<KeeperAnswer> {
    let unused = new KeptProgram(program);
    const candidate = new WorkerProcess(program, { role: 'candidate', folder: this.#kept.folder, settings });
    try {
      const abandoned = closed.then(() => 'its command has ended');
      const failed = await Promise.race([problemOfCheck(candidate), abandoned]);
      if (failed !== undefined) return { problem: failed };
      if (this.#holder.hasEnded() || !this.#fire('replace', { candidate })) return this.#refusal;
      const problem = await problemOfTakeover(candidate);
      if (problem !== undefined) {
        // The command returns when the old program is back.
        return { problem: (await this.untilServing()) ? problem : `${problem}; no worker serves yet` };
      }
      if (!this.#fire('proven')) return this.#refusal;
      [this.#program, unused] = [unused, this.#program];
      this.#deaths = new DeathCount();
      this.#save({ program, settings, upgrades: this.#kept.state.upgrades + 1 });
      return {};
    } finally {
      if (candidate !== this.#worker) candidate.signal('SIGKILL');
      unused.close();
    }
  }

  /** If the folder is gone, the successor fails and says so. */
  #save(changes: Partial<KeptState>): void {
    assert(this.#state !== 'Paused', 'keeper.json has one writer');
    this.#kept = { ...this.#kept, state: { ...this.#kept.state, ...changes } };
    ifReadable(() => writeKept(this.#kept));
  }

  async #servesOrGivesUp(limitMs: number, cause: string): Promise<boolean> {
    while (!(await this.untilServing(limitMs)) && !isOver(this.#state)) {
      this.#fire('giveUp', { reason: `no worker had taken over ${limitMs / 1000} s after ${cause}` });
    }
    return isServing(this.#state);
  }

  /** Answers a command that has found no worker, or has lost it. */
  async #ask(request: ControlRequest): Promise<StoreReport> {
    const serves = await (request === 'give-up'
      ? this.#servesOrGivesUp(GIVE_UP_WAIT_MS, 'a forced unmount')
      : this.untilServing());
    if (serves) return (await this.#worker.ask(request)) ?? (await this.#ask(request));
    if (isOver(this.#state)) return (await this.#outcome.promise).report;
    const reason = `${this.#kept.state.trouble ?? 'its worker has died'}, and the next one has not taken over yet`;
    return { state: 'pending', reason, pid: process.pid };
  }
}
