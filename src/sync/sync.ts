import { unless } from '../base/errno.ts';
import type { Files } from '../client/files/files.ts';
import type { Clock } from '../ports/clock.ts';
import type { LocalFolder, SkippedName } from '../ports/local-folder.ts';
import type { PersistentMap } from '../ports/persistent-map.ts';
import type { SyncedEntry, SyncedTree } from './entries.ts';
import { SyncRefused } from './failures.ts';
import { isGitObject, repositoryOf } from './git.ts';
import { DELETIONS_REFUSED_MIN, ROUNDS_MAX } from './limits.ts';
import { inOrder } from './order.ts';
import { type Plan, plan, type Step } from './plan.ts';
import type { RemoteTree } from './remote-tree.ts';
import { type Conflict, Round, type RoundOptions } from './round.ts';
import { scan } from './scan.ts';
import type { Scan, ScanSources } from './scan-types.ts';

/** The history of the cluster that the index describes. A restore begins another one. */
export interface SyncHistory {
  /** Whether the cluster, as it last answered, has all that the index says both sides had. */
  continues(): boolean;
  /** Notes that the index describes the cluster as it last answered. */
  record(): void;
}

export interface SyncComponents {
  readonly files: Files;
  readonly local: LocalFolder;
  readonly index: PersistentMap<SyncedEntry>;
  readonly history: SyncHistory;
  /** The listings of earlier scans. Without them, each scan walks the cluster. */
  readonly kept?: RemoteTree | undefined;
  readonly clock: Pick<Clock, 'wallTime'>;
}

export interface SyncOptions extends RoundOptions {
  /** Directory of the cluster. */
  readonly root: string;
  /** Accept that most files are deleted on one side. */
  readonly deleteMany?: boolean;
  /** Accept that inner disks are gone. Their directories are merged as in a first sync. */
  readonly forgetDisks?: boolean;
  /** The cluster was restored, so this sync deletes and replaces nothing. */
  readonly onRecovery?: () => void;
  /** Called with each scan. If it throws, the steps are not taken. */
  readonly onScan?: (scan: Scan) => void;
}

export interface SyncResult {
  readonly steps: readonly Step[];
  readonly conflicts: readonly Conflict[];
  /** What is different on the two sides still, and why. */
  readonly problems: readonly SkippedName[];
  /** Bytes of files that the cluster did not have. */
  readonly sentBytes: number;
}

/** Most files are gone on one side. That may be a mistake. */
export class TooManyDeletions extends SyncRefused {
  override readonly name = 'TooManyDeletions';
  constructor(side: 'local' | 'remote', count: number, total: number) {
    super(
      `${count} of ${total} files would be deleted ${side === 'local' ? 'in this folder' : 'in the cluster'}`,
    );
  }
}

type Remote = NonNullable<ScanSources['remote']>;

const UNFINISHED: SkippedName = { path: '.', reason: 'files keep changing; sync again' };

/** Keeps a local folder and a directory of the cluster in step. */
export class FolderSync {
  readonly #c: SyncComponents;
  readonly #options: SyncOptions;

  constructor(components: SyncComponents, options: SyncOptions) {
    this.#c = components;
    this.#options = options;
  }

  /** What the first round of `run` would do now. Changes nothing. */
  async compare(): Promise<Pick<SyncResult, 'steps' | 'problems'>> {
    const remote = await this.#remote().catch(unless('ENOENT'));
    const trees = await this.#scan(remote, this.#c.history.continues() ? this.#c.index.entries : new Map());
    const { steps, problems } = plan(trees);
    return { steps: inOrder(steps, trees.repositories).flat(), problems: [...trees.skipped, ...problems] };
  }

  async #remote(): Promise<Remote> {
    const followingLinks = await this.#c.files.below(this.#options.root);
    return { followingLinks, strict: await followingLinks.below('/', { followLinks: false }) };
  }

  async #scan(remote: ScanSources['remote'], synced: SyncedTree): Promise<Scan> {
    const { local, kept } = this.#c;
    if (remote !== undefined) await kept?.refresh(remote.strict, synced);
    return await scan({ local, remote, kept, synced, forgetDisks: this.#options.forgetDisks === true });
  }

  /**
   * Brings both sides together. Changes that are made meanwhile are included, or left for the next
   * call. Throws SyncRefused, and FsError if the cluster does not answer.
   */
  async run(): Promise<SyncResult> {
    const rounds: Round[] = [];
    let problems: SkippedName[] = [];
    let tree: Files | undefined;
    let again = true;
    let idle = 0;
    for (let count = 0; again && count < ROUNDS_MAX && this.#options.signal?.aborted !== true; count++) {
      const remote = await this.#remote();
      tree = remote.strict;
      const prepared = await this.#prepare(remote);
      if (prepared === undefined) continue;
      const { trees, next, round } = prepared;
      // A listing that is older than a row would look like a deletion.
      for (const { path } of next.steps.filter(changesCluster)) this.#c.kept?.doubt(path);
      await round.run(next.steps);
      for (const { path } of round.problems) this.#c.kept?.doubt(path);
      rounds.push(round);
      problems = [...trees.skipped, ...next.problems, ...round.problems];
      const overtaken = trees.overtaken || round.overtaken;
      // A file that changes all the time gets one more try, and then waits for the next run.
      if (round.done.length === 0) again = overtaken && ++idle === 1;
      else again = overtaken || next.again || trees.patternsDiffer || round.conflicts.length > 0;
    }
    const { index, kept } = this.#c;
    await index.flush();
    const steps = rounds.flatMap(({ done }) => done);
    if (tree !== undefined && this.#options.signal?.aborted !== true) {
      await kept?.save(tree, index.entries, steps.filter(changesCluster).length);
    }
    return {
      steps,
      conflicts: rounds.flatMap(({ conflicts }) => conflicts),
      problems: again && problems.length === 0 ? [UNFINISHED] : problems,
      sentBytes: rounds.reduce((sum, { sentBytes }) => sum + sentBytes, 0),
    };
  }

  /** Undefined if the cluster was restored during the scan. */
  async #prepare(remote: Remote): Promise<{ trees: Scan; next: Plan; round: Round } | undefined> {
    const { index, history, kept } = this.#c;
    if (!history.continues()) {
      // Without an index, a sync keeps both sides. After a crash here, the restore is found again.
      await index.clear();
      kept?.forget();
      history.record();
      this.#options.onRecovery?.();
    }
    const trees = await this.#scan(remote, index.entries);
    this.#options.onScan?.(trees);
    if (!history.continues()) return undefined;
    // These rows go before the steps replace the patterns that show them to be void.
    for (const path of trees.voidRows) index.delete(path);
    if (trees.voidRows.length > 0) await index.flush();
    const next = plan(trees);
    if (this.#options.deleteMany !== true) refuseManyDeletions(trees, next);
    return { trees, next, round: new Round({ ...this.#c, files: remote.strict }, trees, this.#options) };
  }
}

const changesCluster = ({ action }: Step): boolean =>
  action === 'upload' || action === 'remove-remote' || action === 'move-remote';

/** `git gc` replaces many objects by one pack. Such objects are not counted. */
function refuseManyDeletions({ synced, repositories }: Scan, { steps }: Plan): void {
  const packs = new Set<string | undefined>();
  for (const { action, path } of steps) {
    const arrives = action === 'upload' || action === 'download';
    if (arrives && path.endsWith('.pack')) packs.add(repositoryOf(path, repositories));
  }
  const counts = (path: string): boolean =>
    !isGitObject(path, repositories) || !packs.has(repositoryOf(path, repositories));
  let total = 0;
  for (const [path, { type }] of synced) if (type !== 'directory' && counts(path)) total++;
  const count = { local: 0, remote: 0 };
  for (const step of steps.filter(({ path }) => counts(path))) {
    if (step.action === 'remove-local' && step.local.type !== 'directory') count.local++;
    if (step.action === 'remove-remote' && step.remote.type !== 'directory') count.remote++;
  }
  for (const side of ['local', 'remote'] as const) {
    const most = count[side] >= DELETIONS_REFUSED_MIN && count[side] > total / 2;
    const all = count[side] > 1 && count[side] === total;
    if (most || all) throw new TooManyDeletions(side, count[side], total);
  }
}
