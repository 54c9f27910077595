import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Access } from '../bench/interfaces/row.ts';
import { checkLinearizable } from '../support/oracles/linearizability.ts';
import { historyOf, nameModel } from './name-model.ts';
import type { Rig } from './rig.ts';
import type { Acknowledged, NameOperation, ToRead, WorkerEvent } from './workers/protocol.ts';

/** Every mount has one worker of each kind. */
const KINDS = ['writer', 'reader', 'appender', 'names', 'committer', 'banker', 'counter'] as const;
const CALM_KINDS = ['calm-writer', 'reader', 'calm-appender'] as const;
/**
 * Kinds of work with one operation on one file. The others are programs that make many operations.
 */
const SINGLE_OPERATIONS: readonly string[] = ['write', 'read', 'append', 'names'];
const ERRORS_TOLD_MAX = 20;

/** Totals for one kind of work. */
export interface WorkTally {
  done: number;
  failed: number;
  /** The longest operation in milliseconds, including failed ones. */
  longestMs: number;
}

/**
 * The outcome of the workload. Acknowledged data must not be lost, and reads must not be wrong,
 * whatever fails.
 */
export interface Verdict {
  readonly operations: number;
  readonly failed: number;
  /** The longest wait of `SINGLE_OPERATIONS`. */
  readonly longestStallMs: number;
  readonly acknowledged: number;
  /** Descriptions of lost or wrong data. */
  readonly wrong: readonly string[];
  readonly errors: readonly string[];
  readonly work: Readonly<Record<string, WorkTally>>;
  /** The check of all recorded operations on names. */
  readonly linearizability: {
    readonly operations: number;
    readonly unknown: number;
    readonly violations: readonly string[];
    /** All operations on the directories with violations. */
    readonly evidence: readonly (readonly NameOperation[])[];
  };
}

/** The operations that ended in one second. */
export interface Second {
  done: number;
  failed: number;
  /** The longest of `SINGLE_OPERATIONS`, in milliseconds. */
  longestMs: number;
}

interface Worker {
  readonly mount: string;
  readonly kind: string;
  readonly process: ChildProcess;
  readonly ended: Promise<unknown>;
  /** The operation on names in progress. */
  underWay: NameOperation | undefined;
  done: boolean;
}

/** Programs that work on all mounts of a rig and check themselves, from `start` to `finish`. */
export class Workload {
  readonly #rig: Rig;
  readonly #kinds: readonly string[];
  readonly #workers: Worker[] = [];
  readonly #tallies: Record<string, WorkTally> = {};
  readonly #changes = new Map<string, number>();
  readonly #increments = new Map<string, number>();
  readonly #wrong: string[] = [];
  readonly #errors: string[] = [];
  readonly #history: NameOperation[] = [];
  readonly #files = new Map<string, string>();
  readonly #records: string[] = [];
  readonly #commits: [string, string][] = [];
  readonly #transfers: string[] = [];
  readonly seconds: Second[] = [];
  readonly #startMs = performance.now();
  /** Meanwhile, a program without its lock may set the counter back. */
  mayLoseLocks = false;
  #counted = 0;
  #maybeCounted = 0;
  #written = 0;
  #begun = 0;
  #finishing = false;

  private constructor(rig: Rig, kinds: readonly string[]) {
    this.#kinds = kinds;
    this.#rig = rig;
  }

  static async start(rig: Rig, isCalm: boolean): Promise<Workload> {
    const workload = new Workload(rig, isCalm ? CALM_KINDS : KINDS);
    await workload.#runToEnd(rig.mounts[0]!, 'prepare', '');
    for (const mount of rig.mounts) for (const kind of workload.#kinds) workload.#begin(mount, kind);
    return workload;
  }

  /** Adds a writer that uses the other interfaces. The readers of all mounts check its files. */
  useInterfaces(access: Access): void {
    const worker = this.#follow(
      'operator',
      'interface-writer',
      this.#rig.interfaceWorker('interfaces', access),
    );
    worker.process.once('close', (code) => {
      if (code !== 0) this.#wrong.push('the writer through all interfaces has failed');
    });
  }

  /** How often the programs of `mount` have incremented the counter. */
  incrementsOn(mount: string): number {
    return this.#increments.get(mount) ?? 0;
  }

  /** Number of completed operations. Scenarios use it to wait for progress. */
  get operations(): number {
    return Object.values(this.#tallies).reduce((sum, { done }) => sum + done, 0);
  }

  /**
   * Number of completed operations of `mount`, except reads. It does not grow while the mount can
   * make no changes.
   */
  changesOn(mount: string): number {
    return this.#changes.get(mount) ?? 0;
  }

  get elapsedMs(): number {
    return Math.round(performance.now() - this.#startMs);
  }

  /** Restarts the workers that died with their machine. */
  revive(mount: string): void {
    for (const kind of this.#kinds) {
      const works = this.#workers.some((w) => w.mount === mount && w.kind === kind && !w.done);
      if (!works) this.#begin(mount, kind);
    }
  }

  /**
   * Reads all files and records that are acknowledged by now, while the work goes on. Throws if one
   * is lost or wrong.
   */
  async recheck(mount: string): Promise<void> {
    const before = this.#wrong.length;
    await this.#runToEnd(mount, 'recheck', JSON.stringify(this.#acknowledged()));
    const found = this.#wrong.slice(before);
    if (found.length > 0) throw new Error(`${found.length} wrong answers, such as ${found[0]}`);
  }

  /** Ends the work, checks on every mount for all acknowledged data, and returns the verdict. */
  async finish(): Promise<Verdict> {
    this.#finishing = true;
    for (const { process: child } of this.#workers) child.stdin?.end();
    await Promise.all(this.#workers.map(({ ended }) => ended));
    for (const mount of this.#rig.mounts) {
      await this.#runToEnd(mount, 'check', JSON.stringify(this.#acknowledged()));
    }
    return this.#verdict();
  }

  /** Ends everything without a verdict. */
  abandon(): void {
    this.#finishing = true;
    for (const { process: child } of this.#workers) child.kill('SIGKILL');
  }

  #begin(mount: string, kind: string): Worker {
    // Each worker needs a new name, because it begins to count at 0.
    return this.#follow(mount, kind, this.#rig.worker(mount, [kind, `${kind}-${mount}-${this.#begun++}`]));
  }

  #follow(mount: string, kind: string, child: ChildProcess): Worker {
    const ended = once(child, 'close');
    const worker: Worker = { mount, kind, process: child, ended, underWay: undefined, done: false };
    child.once('close', () => this.#onEnd(worker));
    // A worker that is killed with its machine closes its input.
    child.stdin?.on('error', () => undefined);
    const lines = createInterface({ input: child.stdout! });
    lines.on('line', (line) => this.#onEvent(worker, JSON.parse(line) as WorkerEvent));
    this.#workers.push(worker);
    return worker;
  }

  async #runToEnd(mount: string, kind: string, input: string): Promise<void> {
    const worker = this.#begin(mount, kind);
    worker.process.stdin?.end(input);
    const [code] = (await worker.ended) as [number | null];
    if (code !== 0) this.#wrong.push(`${kind} on ${mount} failed`);
  }

  /** Records the operation in progress. It may have taken effect. */
  #onEnd(worker: Worker): void {
    worker.done = true;
    if (worker.underWay !== undefined) this.#history.push(worker.underWay);
    if (worker.kind === 'counter' && !this.#finishing) this.#maybeCounted++;
  }

  #onEvent(worker: Worker, event: WorkerEvent): void {
    const { mount, kind } = worker;
    switch (event.kind) {
      case 'done':
      case 'failed':
        this.#tally(mount, event);
        break;
      case 'wrong':
        // The writer may have removed the file during a recheck.
        if (event.missing !== undefined && !this.#files.has(event.missing)) break;
        this.#wrong.push(`${mount}: ${event.what}: ${event.detail}`);
        break;
      case 'acknowledged':
        this.#onAcknowledged(mount, kind, event.key, event.value);
        break;
      case 'forgotten':
        this.#onForgotten(mount, event.key);
        break;
      case 'begun':
        worker.underWay = event.operation;
        break;
      case 'history':
        worker.underWay = undefined;
        this.#history.push(event.operation);
        break;
    }
  }

  #tally(mount: string, event: Extract<WorkerEvent, { kind: 'done' | 'failed' }>): void {
    this.#tallies[event.what] ??= { done: 0, failed: 0, longestMs: 0 };
    const tally = this.#tallies[event.what]!;
    tally.longestMs = Math.max(tally.longestMs, event.ms);
    this.#count(event);
    if (event.kind === 'done') {
      tally.done++;
      if (event.what !== 'read') this.#changes.set(mount, this.changesOn(mount) + 1);
      return;
    }
    tally.failed++;
    if (event.what === 'lock') this.#maybeCounted++;
    if (this.#errors.length < ERRORS_TOLD_MAX) this.#errors.push(`${mount}: ${event.what}: ${event.error}`);
    // Data that cannot be checked counts as lost.
    if (event.what.startsWith('check')) this.#wrong.push(`${mount}: ${event.what} failed: ${event.error}`);
  }

  #count({ what, ms, kind }: Extract<WorkerEvent, { kind: 'done' | 'failed' }>): void {
    if (this.#finishing) return;
    const at = Math.floor(this.elapsedMs / 1000);
    while (this.seconds.length <= at) this.seconds.push({ done: 0, failed: 0, longestMs: 0 });
    const second = this.seconds[at]!;
    second[kind]++;
    if (SINGLE_OPERATIONS.includes(what)) second.longestMs = Math.max(second.longestMs, ms);
  }

  #tellReaders(mount: string, line: ToRead): void {
    for (const reader of this.#workers) {
      if (reader.kind !== 'reader' || reader.mount === mount || reader.process.stdin?.writable !== true) {
        continue;
      }
      reader.process.stdin.write(`${JSON.stringify(line)}\n`);
    }
  }

  #onForgotten(mount: string, key: string): void {
    this.#files.delete(key);
    this.#tellReaders(mount, { path: key, sha256: null });
  }

  #onAcknowledged(mount: string, kind: string, key: string, value: string): void {
    if (kind.endsWith('writer')) {
      this.#files.set(key, value);
      this.#written++;
      this.#tellReaders(mount, { path: key, sha256: value });
    } else if (kind.endsWith('appender')) this.#records.push(key);
    else if (kind === 'committer') this.#commits.push([key, value]);
    else if (kind === 'banker') this.#transfers.push(key);
    else this.#onCounted(mount);
  }

  #onCounted(mount: string): void {
    this.#increments.set(mount, this.incrementsOn(mount) + 1);
    if (this.mayLoseLocks) this.#maybeCounted++;
    else this.#counted++;
  }

  #acknowledged(): Acknowledged {
    return {
      files: [...this.#files],
      records: this.#records,
      commits: this.#commits,
      transfers: this.#transfers,
      counted: this.#counted,
      maybeCounted: this.#maybeCounted,
    };
  }

  #verdict(): Verdict {
    const tallies = Object.values(this.#tallies);
    const linearizability = this.#linearizability();
    return {
      operations: this.operations,
      failed: tallies.reduce((sum, { failed }) => sum + failed, 0),
      longestStallMs: Math.max(0, ...SINGLE_OPERATIONS.map((what) => this.#tallies[what]?.longestMs ?? 0)),
      acknowledged:
        this.#written + this.#records.length + this.#commits.length + this.#transfers.length + this.#counted,
      wrong: [...this.#wrong, ...linearizability.violations],
      errors: this.#errors,
      work: this.#tallies,
      linearizability,
    };
  }

  /** Checks the history of each directory separately. */
  #linearizability(): Verdict['linearizability'] {
    const byDirectory = new Map<string, NameOperation[]>();
    for (const operation of this.#history) {
      const operations = byDirectory.get(operation.directory) ?? [];
      operations.push(operation);
      byDirectory.set(operation.directory, operations);
    }
    let unknown = 0;
    const violations: string[] = [];
    const evidence: NameOperation[][] = [];
    for (const [directory, operations] of byDirectory) {
      const { verdict, stuck } = checkLinearizable(nameModel, historyOf(operations));
      if (verdict === 'unknown') unknown++;
      if (verdict === 'violation') {
        violations.push(`${directory} has no linearizable order for ${JSON.stringify(stuck.slice(0, 5))}`);
        evidence.push(operations);
      }
    }
    return { operations: this.#history.length, unknown, violations, evidence };
  }
}
