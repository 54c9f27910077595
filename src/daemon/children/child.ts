import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, fchmodSync, mkdirSync, openSync } from 'node:fs';
import path from 'node:path';
import { deferred, settlesWithin } from '../../base/async.ts';
import { LOG_MODE } from '../../io/log/log-file.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import type { Timers } from '../../ports/clock.ts';

export interface ChildMessage {
  readonly ready?: Record<string, unknown>;
  /** Why a mount with `bg` is not ready. It keeps trying. */
  readonly waiting?: string;
  readonly error?: string;
  readonly hint?: string;
  /** The child stays for other mounts, and its parent need not wait for its end. */
  readonly released?: boolean;
  /** From the node of a `--disk`, which keeps running. Empty: the disk works. */
  readonly diskProblem?: string;
}

export interface Command {
  readonly program: string;
  readonly args: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
  /** The child gets a session of its own, so that signals of the terminal do not reach it. */
  readonly detached: boolean;
  /** The child appends its output to this file. Default: the output of this process. */
  readonly logFile?: string;
  /** The caller reads the output, from `process`. */
  readonly pipes?: boolean;
}

/** One run of a ringfs process, which reports to its parent over IPC. */
export class Child {
  readonly process: ChildProcess;
  /** Resolves after the last message, with the signal or with `status N`. */
  readonly ended: Promise<string>;
  /** The first message with `ready` or `error`. Undefined if the child ends without one. */
  readonly outcome: Promise<ChildMessage | undefined>;
  /** The last message with `error`. */
  failure: ChildMessage | undefined;
  readonly #detached: boolean;

  constructor({ program, args, env, detached, logFile, pipes = false }: Command) {
    const output = logFile === undefined ? (pipes ? 'pipe' : 'inherit') : openLog(logFile);
    try {
      this.process = spawn(program, args, { stdio: ['ignore', output, output, 'ipc'], detached, env });
    } finally {
      if (typeof output === 'number') closeSync(output);
    }
    this.#detached = detached;
    const [ended, outcome] = [deferred<string>(), deferred<ChildMessage | undefined>()];
    [this.ended, this.outcome] = [ended.promise, outcome.promise];
    this.onMessage((message) => {
      if (message.error !== undefined) this.failure = message;
      if ((message.ready ?? message.error) !== undefined) outcome.resolve(message);
    });
    const end = (how: string): void => {
      outcome.resolve(this.failure);
      ended.resolve(how);
    };
    this.process.on('error', ({ message }) => {
      if (this.process.pid !== undefined) return;
      this.failure = { error: `cannot be started: ${message}` };
      end(message);
    });
    this.process.once('close', (code, signal) => end(signal ?? `status ${code}`));
  }

  get isRunning(): boolean {
    const { pid, exitCode, signalCode } = this.process;
    return pid !== undefined && exitCode === null && signalCode === null;
  }

  onMessage(listener: (message: ChildMessage) => void): void {
    this.process.on('message', listener);
  }

  /**
   * Sends `signal`, and kills the child after `graceMs`. Returns false if it did so. It does not
   * wait for that end, because a process that waits for a dead disk may never end.
   */
  async stop(signal: NodeJS.Signals, graceMs: number, timers: Timers): Promise<boolean> {
    const released = deferred();
    this.onMessage((message) => message.released === true && released.resolve());
    this.process.kill(signal);
    const isGone = await settlesWithin(Promise.race([this.ended, released.promise]), graceMs, timers);
    if (!isGone) this.kill();
    return isGone;
  }

  /** The process group of a detached child includes the worker of a mount. */
  kill(): void {
    const pid = this.process.pid!;
    if (this.isRunning) ifReadable(() => process.kill(this.#detached ? -pid : pid, 'SIGKILL'));
  }
}

function openLog(file: string): number {
  mkdirSync(path.dirname(file), { recursive: true });
  const log = openSync(file, 'a', LOG_MODE);
  // An earlier version made logs that every user can read.
  fchmodSync(log, LOG_MODE);
  return log;
}
