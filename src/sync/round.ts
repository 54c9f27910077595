import { Semaphore, TaskGroup } from '../base/async.ts';
import { inoOfVersion } from '../client/files/file-info.ts';
import type { ListedFile } from '../client/files/listed-reads.ts';
import type { SkippedName } from '../ports/local-folder.ts';
import { childOf } from './entries.ts';
import { Executor, type ExecutorComponents } from './executor.ts';
import { isOvertaken, reasonOfOne } from './failures.ts';
import { isGitObject, repositoryOf } from './git.ts';
import { STEPS_MAX, STREAM_BYTES, TRANSFER_BYTES_MAX } from './limits.ts';
import { inOrder } from './order.ts';
import { keepPackedRefs } from './packed-refs.ts';
import { PendingRows } from './pending-rows.ts';
import type { Step } from './plan.ts';
import type { Scan } from './scan-types.ts';

export interface Conflict {
  readonly path: string;
  readonly copy: string;
}

export interface RoundOptions {
  /** Name of this machine, for conflict names. */
  readonly host: string;
  readonly onProgress?: (done: number, total: number, what: string) => void;
  readonly signal?: AbortSignal;
}

/** The steps of one comparison. A step that fails does not stop the others. */
export class Round {
  readonly done: Step[] = [];
  readonly conflicts: Conflict[] = [];
  readonly problems: SkippedName[] = [];
  /** A step has found another state than the comparison. */
  overtaken = false;
  readonly #c: ExecutorComponents;
  readonly #scan: Scan;
  readonly #options: RoundOptions;
  readonly #rows: PendingRows;
  readonly #executor: Executor;
  /** Repositories that lack an object. Their refs stay, and none of their files is removed. */
  readonly #incomplete = new Set<string>();

  constructor(components: ExecutorComponents, scan: Scan, options: RoundOptions) {
    this.#c = components;
    this.#scan = scan;
    this.#options = options;
    this.#rows = new PendingRows(components);
    this.#executor = new Executor(
      { ...components, index: this.#rows },
      {
        host: options.host,
        repositories: scan.repositories,
        onConflict: (path, copy) => this.conflicts.push({ path, copy }),
      },
    );
  }

  /** Bytes of files that the cluster did not have. */
  get sentBytes(): number {
    return this.#executor.sentBytes;
  }

  /** Throws if the cluster does not answer, or if the index cannot be written. */
  async run(steps: readonly Step[]): Promise<void> {
    try {
      await this.#keepRefs(steps);
      for (const group of inOrder(steps, this.#scan.repositories)) await this.#runGroup(group, steps.length);
    } finally {
      await this.#rows.commit();
    }
    this.problems.push(...this.#rows.problems);
  }

  async #keepRefs(steps: readonly Step[]): Promise<void> {
    const byPath = new Map(steps.map((step) => [step.path, step]));
    for (const repository of this.#scan.repositories) {
      try {
        this.conflicts.push(...(await keepPackedRefs(this.#c, repository, this.#scan, byPath)));
      } catch (thrown) {
        this.#failed(childOf(repository, 'packed-refs'), thrown);
        this.#incomplete.add(repository);
      }
    }
  }

  /** Steps that have begun end before an error is thrown, so none outlives the connection. */
  async #runGroup(group: readonly Step[], total: number): Promise<void> {
    const { onProgress, signal } = this.#options;
    const waiting = new Set(this.#incomplete);
    const memory = new Semaphore(TRANSFER_BYTES_MAX);
    const tasks = new TaskGroup(STEPS_MAX);
    const entries = group.map((step) => ({ step, ...this.#fetchedBy(step) }));
    for await (const { step } of this.#c.files.prefetching(entries)) {
      const repository = repositoryOf(step.path, this.#scan.repositories);
      if (repository !== undefined && waiting.has(repository)) continue;
      const bytes = heldBytes(step);
      await memory.acquire(bytes);
      if (signal?.aborted === true) break;
      await tasks.start(() => {
        onProgress?.(this.done.length, total, step.path);
        return this.#runStep(step, repository).finally(() => memory.release(bytes));
      });
    }
    await tasks.finish();
  }

  /** The file of the cluster that a step reads from its start. A large one may be mostly here. */
  #fetchedBy(step: Step): ListedFile {
    if (!receives(step) || this.#scan.synced.get(step.path)?.blocks !== undefined) return NO_FILE;
    const { type, size, version } = step.remote;
    return { type, size, ino: inoOfVersion(version) };
  }

  async #runStep(step: Step, repository: string | undefined): Promise<void> {
    try {
      await this.#executor.run(step);
      this.done.push(step);
    } catch (thrown) {
      this.#failed(step.path, thrown);
      if (repository !== undefined && isGitObject(step.path, this.#scan.repositories)) {
        this.#incomplete.add(repository);
      }
    }
    await this.#rows.commitIfDue();
  }

  #failed(path: string, thrown: unknown): void {
    this.problems.push({ path, reason: reasonOfOne(thrown) });
    this.overtaken ||= isOvertaken(thrown);
  }
}

const NO_FILE: ListedFile = { type: 'file', size: 0, ino: 0 };

const receives = (step: Step): step is Extract<Step, { action: 'download' | 'reconcile' }> =>
  step.action === 'download' || step.action === 'reconcile';

function heldBytes(step: Step): number {
  if (step.action === 'upload') return Math.min(step.local.size, STREAM_BYTES);
  return receives(step) ? Math.min(step.remote.size, STREAM_BYTES) : 0;
}
