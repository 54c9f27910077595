import { forEachLimited } from '../base/async.ts';
import { asFsError } from '../base/errno.ts';
import type { SkippedName } from '../ports/local-folder.ts';
import { Executor, type ExecutorOptions, type SyncComponents } from './executor.ts';
import { ignoredBy } from './ignore-file.ts';
import { DELETIONS_REFUSED_MIN, ROUNDS_MAX, TRANSFERS_MAX } from './limits.ts';
import { type Plan, plan, type Step } from './plan.ts';
import { isOvertaken, type Scan, scan } from './scan.ts';

export interface SyncOptions extends Pick<ExecutorOptions, 'root' | 'host'> {
  /** Accept that most files are deleted on one side. */
  readonly deleteMany?: boolean;
  readonly onProgress?: (done: number, total: number, what: string) => void;
  readonly signal?: AbortSignal;
  /** Called after each comparison. If it throws, the steps are not taken. */
  readonly beforeSteps?: () => void;
}

export interface SyncResult {
  readonly steps: readonly Step[];
  readonly conflicts: readonly { readonly path: string; readonly copy: string }[];
  /** What is different on the two sides still, and why. */
  readonly problems: readonly SkippedName[];
  /** Bytes of files that the cluster did not have. */
  readonly sentBytes: number;
}

/** Most files are gone on one side. They may be on a disk that is not mounted. */
export class TooManyDeletions extends Error {
  override readonly name = 'TooManyDeletions';
  readonly side: 'local' | 'remote';
  readonly count: number;
  readonly total: number;
  constructor(side: 'local' | 'remote', count: number, total: number) {
    super(
      `${count} of ${total} files would be deleted ${side === 'local' ? 'in this folder' : 'in the cluster'}`,
    );
    this.side = side;
    this.count = count;
    this.total = total;
  }
}

/** Keeps a local folder and a directory of the cluster in step. */
export class FolderSync {
  readonly #c: SyncComponents;
  readonly #options: SyncOptions;

  constructor(components: SyncComponents, options: SyncOptions) {
    this.#c = components;
    this.#options = options;
  }

  /** What `run` would do now. */
  async compare(): Promise<{ readonly scan: Scan; readonly plan: Plan }> {
    const { files, local, index } = this.#c;
    const ignored = await ignoredBy(local);
    const trees = await scan(local, { files, root: this.#options.root }, index.entries, ignored);
    return { scan: trees, plan: plan(trees) };
  }

  /**
   * Brings both sides together. Changes that are made meanwhile are included, or left for the next
   * call. Throws TooManyDeletions, and FsError if the cluster does not answer.
   */
  async run(): Promise<SyncResult> {
    const steps: Step[] = [];
    const conflicts: { path: string; copy: string }[] = [];
    let problems: SkippedName[] = [];
    let sentBytes = 0;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const { scan: trees, plan: next } = await this.compare();
      this.#options.beforeSteps?.();
      if (this.#options.deleteMany !== true) refuseManyDeletions(trees, next);
      const executor = new Executor(this.#c, {
        ...this.#options,
        onConflict: (path, copy) => conflicts.push({ path, copy }),
        onBytes: () => undefined,
      });
      const outcome = await this.#execute(executor, next);
      sentBytes += executor.sentBytes;
      steps.push(...outcome.done);
      problems = [...trees.skipped, ...outcome.failed, ...outcome.overtaken];
      const again = next.again || outcome.overtaken.length > 0;
      if (!again || outcome.done.length === 0 || this.#options.signal?.aborted === true) break;
    }
    await this.#c.index.flush();
    return { steps, conflicts, problems, sentBytes };
  }

  async #execute(
    executor: Executor,
    { groups }: Plan,
  ): Promise<{ done: Step[]; failed: SkippedName[]; overtaken: SkippedName[] }> {
    const done: Step[] = [];
    const failed: SkippedName[] = [];
    const overtaken: SkippedName[] = [];
    const total = groups.reduce((sum, group) => sum + group.length, 0);
    const { onProgress, signal } = this.#options;
    for (const group of groups) {
      await forEachLimited(group, TRANSFERS_MAX, async (step) => {
        if (signal?.aborted === true) return;
        onProgress?.(done.length, total, step.path);
        try {
          await executor.run(step);
          done.push(step);
        } catch (thrown) {
          const problem = { path: step.path, reason: (thrown as Error).message };
          if (isOvertaken(thrown)) overtaken.push(problem);
          else if (isLocalTo(thrown)) failed.push(problem);
          else throw thrown;
        }
      });
    }
    return { done, failed, overtaken };
  }
}

/** Errors that concern one file. The others of the folder can still be synced. */
const OF_ONE_FILE: ReadonlySet<string> = new Set([
  'EACCES',
  'EPERM',
  'ENAMETOOLONG',
  'EILSEQ',
  'EINVAL',
  'EFBIG',
  'ELOOP',
  'EBUSY',
  'ETXTBSY',
  'EMLINK',
]);

const isLocalTo = (thrown: unknown): boolean =>
  OF_ONE_FILE.has((thrown as { code?: string }).code ?? asFsError(thrown).code);

function refuseManyDeletions({ synced }: Scan, { groups }: Plan): void {
  let total = 0;
  for (const { type } of synced.values()) if (type !== 'directory') total++;
  const count = { local: 0, remote: 0 };
  for (const step of groups.flat()) {
    if (step.action === 'remove-local' && step.local.type !== 'directory') count.local++;
    if (step.action === 'remove-remote' && step.remote.type !== 'directory') count.remote++;
  }
  for (const side of ['local', 'remote'] as const) {
    const most = count[side] >= DELETIONS_REFUSED_MIN && count[side] > total / 2;
    const all = count[side] > 1 && count[side] === total;
    if (most || all) throw new TooManyDeletions(side, count[side], total);
  }
}
