import {
  type Assignment,
  type KeeperMessage,
  PROGRESS,
  RETIRE_SIGNAL,
  type Succession,
  WORKER_VARIABLE,
  type WorkerMessage,
} from '../../../mount/keeper/messages.ts';
import { deferred } from '../../base/async.ts';
import type { MountLink } from './mount-link.ts';

const PROGRESS_MS = 1_000;

/** The channel from a worker to its keeper. */
export class KeeperLink {
  readonly assignment: Assignment;
  readonly pid: number = process.ppid;
  readonly #go = deferred<Succession | undefined>();
  readonly #kept = deferred<string | undefined>();
  readonly #letGo = deferred();
  readonly #gone = deferred();
  /** Undefined if the keeper has ended before. */
  readonly go: Promise<Succession | undefined> = this.#go.promise;
  /** For the first worker: why the keeper cannot keep the mount, or undefined. */
  readonly kept: Promise<string | undefined> = this.#kept.promise;
  readonly letGo: Promise<void> = this.#letGo.promise;
  readonly gone: Promise<void> = this.#gone.promise;
  /** Answers the commands that reach the keeper. Set it before `serving` is sent. */
  ask: MountLink['ask'] | undefined;

  /** Undefined unless a keeper has started this process. */
  static open(): KeeperLink | undefined {
    const text = process.env[WORKER_VARIABLE];
    delete process.env[WORKER_VARIABLE];
    return text === undefined || process.send === undefined
      ? undefined
      : new KeeperLink(JSON.parse(text) as Assignment);
  }

  private constructor(assignment: Assignment) {
    this.assignment = assignment;
    // The event loop calls this, so the kill never falls into a read of the device on this thread.
    process.on(RETIRE_SIGNAL, () => process.kill(process.pid, 'SIGKILL'));
    process.on('message', (message: KeeperMessage) => this.#receive(message));
    const ended = (): void => {
      this.#go.resolve(undefined);
      this.#kept.resolve(undefined);
      this.#gone.resolve();
    };
    if (this.isAlive) process.once('disconnect', ended);
    else ended();
  }

  get isAlive(): boolean {
    return process.connected;
  }

  /** Never rejects: a worker goes on without its keeper. */
  send(message: WorkerMessage | typeof PROGRESS): Promise<void> {
    return new Promise((resolve) => process.send?.(message, undefined, undefined, () => resolve()));
  }

  /** Waits for `work`. Each new height of `steps` renews the keeper's time limit. */
  async reportProgress(work: Promise<void>, steps: () => number | undefined): Promise<void> {
    let highest = Number.NEGATIVE_INFINITY;
    const timer = setInterval(() => {
      const now = steps() ?? highest;
      if (now > highest) void this.send(PROGRESS);
      highest = Math.max(highest, now);
    }, PROGRESS_MS);
    await work.finally(() => clearInterval(timer));
  }

  #receive(message: KeeperMessage): void {
    if (message.type === 'go') this.#go.resolve(message);
    else if (message.type === 'kept') this.#kept.resolve(message.problem);
    else if (message.type === 'let-go') this.#letGo.resolve();
    else if (message.type === 'ask') {
      void this.ask?.(message.request).then((report) =>
        this.send({ type: 'answer', id: message.id, report }),
      );
    }
  }
}
