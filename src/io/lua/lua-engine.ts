import { createHash } from 'node:crypto';
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import { deferred, Semaphore } from '../../base/async.ts';
import { toBinary } from '../../base/bytes.ts';
import type { Timers } from '../../ports/clock.ts';
import {
  type Script,
  type ScriptCall,
  type ScriptEngine,
  ScriptStopped,
  type ScriptValue,
} from '../../ports/script-engine.ts';
import type { Job, Report, WorkerData } from './lua-messages.ts';

/** Time that a script may compute. Redis calls a script busy after the same time. */
export const SCRIPT_TIME_MS_MAX = 5000;
/** The JavaScript heap of the thread, which holds replies. Lua has 64 MiB, fixed by its build. */
const HEAP_MIB_MAX = 256;

/** A worker, and its reports in their order. */
class LuaThread {
  readonly #worker: Worker;
  readonly #answers: MessagePort;
  readonly #answered = new Int32Array(new SharedArrayBuffer(4));
  #next = deferred<Report>();

  constructor() {
    const { port1, port2 } = new MessageChannel();
    const workerData: WorkerData = { answers: port2, answered: this.#answered };
    this.#answers = port1;
    this.#worker = new Worker(new URL('./lua-worker.js', import.meta.url), {
      workerData,
      transferList: [port2],
      env: {},
      resourceLimits: { maxOldGenerationSizeMb: HEAP_MIB_MAX },
    });
    this.#worker.on('message', (report: Report) => this.#next.resolve(report));
    this.#worker.on('error', (error) => this.#next.resolve({ type: 'broken', reason: String(error) }));
  }

  /** The worker sends one report for each message, and one at its start. Undefined: too late. */
  async report(timers: Timers, withinMs?: number): Promise<Report | undefined> {
    const late = deferred<undefined>();
    const timer = withinMs === undefined ? undefined : timers.after(withinMs, () => late.resolve(undefined));
    this.#worker.ref();
    const report = await Promise.race([this.#next.promise, late.promise]);
    this.#worker.unref();
    timer?.cancel();
    this.#next = deferred();
    return report;
  }

  start(job: Job): void {
    this.#worker.postMessage(job);
  }

  answer(value: ScriptValue): void {
    this.#answers.postMessage(value);
    Atomics.store(this.#answered, 0, 1);
    Atomics.notify(this.#answered, 0);
  }

  async end(): Promise<void> {
    await this.#worker.terminate();
  }
}

/**
 * Runs scripts in a thread, which starts with the first script. So a script never holds up the
 * event loop, on which Raft may run, and it can be ended at any instruction.
 */
export class LuaEngine implements ScriptEngine {
  readonly #timers: Timers;
  readonly #turn = new Semaphore(1);
  #thread: LuaThread | undefined;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  digest(source: Uint8Array): string {
    return createHash('sha1').update(source).digest('hex');
  }

  async check(source: Uint8Array): Promise<string | undefined> {
    const error = await this.#turn.run(() => this.#execute({ type: 'check', source }, async () => null));
    return error instanceof Uint8Array ? toBinary(error) : undefined;
  }

  async run(script: Script, { keys, args, command }: ScriptCall): Promise<ScriptValue> {
    return await this.#turn.run(() => this.#execute({ type: 'run', script, keys, args }, command));
  }

  /** Waits for the scripts that have begun. */
  async close(): Promise<void> {
    await this.#turn.run(() => this.#end());
  }

  async #execute(job: Job, command: ScriptCall['command']): Promise<ScriptValue> {
    const timers = this.#timers;
    const thread = this.#thread ?? (await this.#start());
    thread.start(job);
    // The time in which a command waits for the cluster does not count.
    for (let leftMs = SCRIPT_TIME_MS_MAX; ; ) {
      const sinceMs = timers.nowMs();
      const report = leftMs > 0 ? await thread.report(timers, leftMs) : undefined;
      leftMs -= timers.nowMs() - sinceMs;
      if (report?.type === 'done') return report.value;
      if (report?.type !== 'command') {
        await this.#end();
        throw new ScriptStopped(reasonOf(report));
      }
      thread.answer(await command(report.words));
    }
  }

  async #start(): Promise<LuaThread> {
    const thread = new LuaThread();
    const report = await thread.report(this.#timers);
    if (report?.type === 'broken') throw new ScriptStopped(`the Lua engine did not start: ${report.reason}`);
    this.#thread = thread;
    return thread;
  }

  async #end(): Promise<void> {
    const thread = this.#thread;
    this.#thread = undefined;
    await thread?.end();
  }
}

function reasonOf(report: Report | undefined): string {
  if (report?.type !== 'broken') return `it ran for more than ${SCRIPT_TIME_MS_MAX / 1000} seconds`;
  return /OOM|memory|call stack/.test(report.reason)
    ? 'it needs more memory than the 64 MiB that scripts have'
    : `the Lua engine failed: ${report.reason}`;
}
