import { type ChildProcess, spawn } from 'node:child_process';
import { readlinkSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { standardLog } from '../../src/io/log/log-file.ts';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import type { ControlRequest, StoreReport } from '../control-socket.ts';
import { type ProcessId, type Program, processId } from './kept-mount.ts';
import {
  type Assignment,
  type KeeperMessage,
  type PROGRESS,
  WORKER_VARIABLE,
  type WorkerMessage,
} from './messages.ts';
import { untilHarmless } from './worker-death.ts';

/** An exit status, or the signal that has killed the process. */
export type Exit = number | NodeJS.Signals;

export type Message<Type> = Extract<WorkerMessage, { type: Type }>;

/** A message for the parent of the keeper: a ChildMessage of children/child.ts. */
export interface ParentMessage {
  readonly type?: undefined;
  readonly error?: string;
  readonly released?: boolean;
}

/** Time for the last messages and the exit event of a dead worker. One that cannot end has none. */
const LAST_WORDS_MS = 50;
/** The same after the end of the mount, when no program waits. */
const EXIT_STATUS_MS = 5_000;

/** Writes to standard error, which is the log of a mount in the background. */
export function complain(text: string): void {
  ifReadable(() => writeSync(standardLog()?.follow() ?? 2, `ringfs: ${text}\n`));
}

export function tellParent(message: ParentMessage): Promise<void> {
  return new Promise((resolve) => {
    if (process.send === undefined || !process.connected) resolve();
    else process.send(message, undefined, undefined, () => resolve());
  });
}

/** A child of the keeper. It has the same process group, so one signal can kill both. */
export class WorkerProcess {
  readonly id: ProcessId;
  /** Resolves once a successor may start. Never rejects. */
  readonly ended: Promise<Exit>;
  /** Undefined if no process could be made. */
  readonly #child: ChildProcess | undefined;
  /** By the type of the awaited message, or the number of a question. */
  readonly #waiters = new Map<string | number, (message: never) => void>();
  #nextQuestion = 0;

  readonly checked = this.#next<Message<'checked'>>('checked');
  readonly serving = this.#next<Message<'serving'>>('serving');
  /** A signal has ended the worker's own mount point, and it stays for others. */
  readonly released = this.#next<ParentMessage>('released');
  /** The number of its reports of progress. */
  progress = 0;
  exit: Exit | undefined;
  failure: ParentMessage | undefined;
  /** By performance.now(). */
  servesSinceMs: number | undefined;
  /** The fate of the data, if the worker has ended the mount. */
  lastReport: StoreReport | undefined;

  constructor({ node, flags, entry }: Program, assignment: Assignment) {
    const settings = assignment.role === 'first' ? undefined : assignment.settings;
    // The arguments of a later worker only name it, for ps(1) and `ringfs down`.
    const args = settings
      ? ['mount', settings.source, settings.mountPoint, '--foreground']
      : process.argv.slice(2);
    try {
      this.#child = spawn(node, [...flags, entry, ...args], {
        argv0: node.startsWith('/proc/') ? 'node' : node,
        stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
        env: { ...process.env, ...settings?.environment, [WORKER_VARIABLE]: JSON.stringify(assignment) },
        ...(readlinkSync('/proc/self/cwd').endsWith(' (deleted)') && { cwd: '/' }),
      });
    } catch (error) {
      // Node.js throws some errors of fork(2), such as ENOMEM, and emits the others.
      this.kill((error as Error).message);
    }
    this.id = processId(this.#child?.pid ?? Number.NaN);
    this.#child?.on('message', (message: WorkerMessage) => this.#receive(message));
    this.#child?.on('error', (error) => (this.failure ??= { error: error.message }));
    const closed = new Promise<void>((resolve) => this.#child?.once('close', () => resolve()));
    const harmless = untilHarmless(this.id).then(() =>
      sleep(this.lastReport === undefined ? LAST_WORDS_MS : EXIT_STATUS_MS),
    );
    this.ended = Promise.race([closed, harmless]).then(() => this.#end());
  }

  /** How the worker has ended, as a clause without a subject. */
  get fate(): string {
    if (this.failure !== undefined) return `failed: ${this.failure.error}`;
    return typeof this.exit === 'number' ? `ended with status ${this.exit}` : `was killed by ${this.exit}`;
  }

  send(message: KeeperMessage): void {
    // `ended` follows an error.
    if (this.#child?.connected) this.#child.send(message, () => {});
  }

  signal(signal: NodeJS.Signals): void {
    if (this.#child?.pid !== undefined) this.#child.kill(signal);
  }

  kill(error: string): void {
    this.failure ??= { error };
    this.signal('SIGKILL');
  }

  /** Undefined if the worker dies without an answer. */
  async ask(request: ControlRequest): Promise<StoreReport | undefined> {
    if (this.exit !== undefined) return this.lastReport;
    const id = this.#nextQuestion++;
    this.send({ type: 'ask', id, request });
    return (await this.#next<Message<'answer'>>(id))?.report ?? this.lastReport;
  }

  /** Resolves with undefined if the worker ends before. */
  #next<T>(key: string | number): Promise<T | undefined> {
    return new Promise((resolve) => this.#waiters.set(key, resolve));
  }

  #receive(message: WorkerMessage | ParentMessage | typeof PROGRESS): void {
    if (message.type === undefined) {
      if (message.released === true) this.#waiters.get('released')?.(message as never);
      // The parent learns of an error only if the keeper ends with it.
      if (message.error === undefined) void tellParent(message);
      else this.failure = message;
      return;
    }
    if (message.type === 'progress') this.progress++;
    if (message.type === 'ending') this.lastReport = message.report;
    if (message.type === 'serving') this.servesSinceMs = performance.now();
    const key = message.type === 'answer' ? message.id : message.type;
    this.#waiters.get(key)?.(message as never);
    this.#waiters.delete(key);
  }

  #end(): Exit {
    this.exit = this.#child?.exitCode ?? this.#child?.signalCode ?? 'SIGKILL';
    for (const resolve of this.#waiters.values()) resolve(undefined as never);
    return this.exit;
  }
}
