import { getOrInsert } from '../../../../../base/get-or-insert.ts';
import { LruMap } from '../../../../../base/lru-map.ts';
import { isDirectory, isRegular } from '../../../../../base/posix.ts';
import { hasNewData, isCreated } from '../../../../../core/namespace/change-set.ts';
import { coveringDirectory } from '../../../../../core/namespace/delegations.ts';
import type { ChangeSet } from '../../../../../core/namespace/types.ts';
import type { Attr } from '../../../../../gen/ringfs/v1/namespace.ts';
import { DELEGATION_MEMORY_MAX, DELEGATION_PAUSE_MS_MIN } from '../../../limits.ts';
import { endedPause, LOSS_PAUSE_MS_MIN, nextPause, type Pause } from './pause.ts';
import type { GrantOccasion, LeaderView, PolicyEvent } from './policy.ts';

/** Consecutive uses of its files or attributes after which a directory is delegated. */
const DIRECTORY_USES_MIN = 2;
/** Consecutive uses that end a pause. They have cost more than a grant and its recall. */
const USES_IN_PAUSE_MAX = 8;
/** Consecutive uses after which a file is delegated. A grant and its recall cost three commits. */
const FILE_USES_MIN = 3;
const USES_AFTER_RECALL_MIN = 16;
/** A longer gap ends a sequence of uses of a file. The mount would give the file back meanwhile. */
const FILE_USE_GAP_MS_MAX = 1_000;
/**
 * The recall of a file costs a refused commit and a batch. The grant of a new file saves a commit.
 */
const COMMITS_PER_FILE_RECALL = 2;
/** The highest balance. With more, a consumer that starts late would recall files for long. */
const SAVED_COMMITS_MAX = 32;
/** Number of leased files whose recall is always worth a grant. */
export const FREE_FILES = 4096;
/** Number of files whose recall takes about as long as a commit. */
export const FILES_PER_COMMIT = 512;
/** A writer with longer gaps gains little from write-behind. */
export const BURST_GAP_MS_MAX = 400;

/** Consecutive uses of an inode by one session. */
interface Sequence {
  readonly session: number;
  readonly uses: number;
  readonly lastMs: number;
}

/** Consecutive commits in a directory whose grant would recall many files. */
interface Burst {
  /** Number of files that the commits have paid for. */
  paid: number;
  /** Lower bound of the files to recall. Counting visits each file, so it is seldom repeated. */
  counted: number;
  /** The burst stays paid while a rename pays for its other directory. */
  isPaid: boolean;
  lastMs: number;
}

/** What the delegations of a session's new files have saved. */
interface NewFiles {
  /** Number of commits saved, less the cost of recalls. Below 0, these grants pause. */
  savedCommits: number;
  pause?: Pause;
}

/** The changes of a batch's files, beyond the write and the rename that most new files get. */
const furtherChanges = ({ inodes }: ChangeSet): number =>
  inodes
    .filter((inode) => isRegular(inode.attr) && !isCreated(inode))
    .reduce((sum, { attr, previousVersion }) => sum + Math.max(0, attr.version - previousVersion - 2), 0);

/** Predicts which directories and files a session changes next. */
export class GrantChoice {
  readonly #view: LeaderView;
  readonly #hasSlices: (file: number) => boolean;
  readonly #slicesPause: (directory: number) => boolean;
  readonly #pauses = new LruMap<number, Pause>(DELEGATION_MEMORY_MAX);
  readonly #recalledFiles = new LruMap<number, true>(DELEGATION_MEMORY_MAX);
  readonly #sequences = new LruMap<number, Sequence>(2 * DELEGATION_MEMORY_MAX);
  readonly #bursts = new LruMap<number, Burst>(DELEGATION_MEMORY_MAX);
  readonly #newFiles = new LruMap<number, NewFiles>(DELEGATION_MEMORY_MAX);

  constructor(
    view: LeaderView,
    hasSlices: (file: number) => boolean,
    slicesPause: (directory: number) => boolean = () => false,
  ) {
    this.#view = view;
    this.#hasSlices = hasSlices;
    this.#slicesPause = slicesPause;
  }

  observe(event: PolicyEvent): void {
    // A commit of the traversal may have joined the recall, and so have started a pause.
    if (event.kind === 'handedOver') this.#endPause(event.directory);
    if (event.kind === 'applied' && event.isBatch) this.#saved(event.session, furtherChanges(event.changes));
    if (event.kind !== 'recalled') return;
    const { ino, isFile } = event;
    this.#sequences.delete(ino);
    if (isFile) this.#fileRecalled(ino);
    else this.#pauses.set(ino, nextPause(this.#pauses.peek(ino), this.#view.timers.nowMs()));
  }

  choose(session: number, occasion: GrantOccasion): number[] {
    if (occasion.kind === 'commit') return this.#afterCommit(session, occasion.changes);
    if (occasion.kind === 'lock') {
      const directory = this.#view.takesDelegations(session)
        ? this.#useDirectory(session, occasion.file)
        : [];
      return [...this.#useFile(session, occasion.file), ...directory];
    }
    const chosen = occasion.directories.filter((ino) => {
      // A traversal has probably caused a single recall itself. That is no contention.
      const isFirstPause = this.#pauses.peek(ino)?.lengthMs === DELEGATION_PAUSE_MS_MIN;
      return this.#isWorthGranting(session, ino, isFirstPause && occasion.kind === 'traversal');
    });
    for (const ino of chosen) this.#endPause(ino);
    return chosen;
  }

  delegatesNewFiles(session: number): boolean {
    return this.#view.timers.nowMs() >= (this.#newFiles.peek(session)?.pause?.untilMs ?? 0);
  }

  isContended(directory: number): boolean {
    return this.pauseLeftMs(directory) > 0 || this.#view.isAwaited(directory) || this.#slicesPause(directory);
  }

  pauseLeftMs(directory: number): number {
    return Math.max(0, (this.#pauses.peek(directory)?.untilMs ?? 0) - this.#view.timers.nowMs());
  }

  /** The consumers of a queue recall each file of a producer. Its new files then stay free. */
  #fileRecalled(file: number): void {
    this.#recalledFiles.set(file, true);
    const holder = this.#view.holderOf(file);
    if (holder === undefined || !this.delegatesNewFiles(holder)) return;
    const files = this.#newFiles.peek(holder);
    if (files === undefined) return;
    files.savedCommits -= COMMITS_PER_FILE_RECALL;
    if (files.savedCommits >= 0) return;
    files.savedCommits = 0;
    files.pause = nextPause(files.pause, this.#view.timers.nowMs(), LOSS_PAUSE_MS_MIN);
  }

  #saved(session: number, commits: number): void {
    if (commits === 0 || !this.delegatesNewFiles(session)) return;
    const files = getOrInsert(this.#newFiles, session, () => ({ savedCommits: 0 }));
    files.savedCommits = Math.min(files.savedCommits + commits, SAVED_COMMITS_MAX);
  }

  /** One change of entries predicts more. Other changes, as of `chmod -R`, need a sequence. */
  #afterCommit(session: number, { inodes, edits }: ChangeSet): number[] {
    if (inodes.some((inode) => isCreated(inode) && isRegular(inode.attr))) this.#saved(session, 1);
    const edited = inodes
      .filter((inode) => isDirectory(inode.attr) && !inode.removed && hasNewData(inode))
      .map(({ attr }) => attr.ino);
    for (const ino of edited) if (this.#sequences.peek(ino)?.session !== session) this.#sequences.delete(ino);
    const chosen = edited.filter((ino) => this.#isWorthGranting(session, ino));
    for (const { attr } of inodes) {
      if (edits.entries.length === 0) chosen.push(...this.#useFile(session, attr));
      // A hard link also needs the primary parent of its file.
      const isElsewhere = !isDirectory(attr) && !edited.includes(coveringDirectory(attr));
      if (edited.length === 0 || isElsewhere) chosen.push(...this.#useDirectory(session, attr));
    }
    return chosen;
  }

  /** Counts a use of the directory whose delegation would include `attr`. Returns the grant. */
  #useDirectory(session: number, attr: Attr): number[] {
    const directory = coveringDirectory(attr);
    // Time slices in a file do not need its directory.
    if (directory === 0 || (!isDirectory(attr) && this.#hasSlices(attr.ino))) return [];
    const uses = this.#countUse(session, directory, Number.POSITIVE_INFINITY);
    if (uses >= USES_IN_PAUSE_MAX) this.#endPause(directory);
    return uses >= DIRECTORY_USES_MIN && this.#isWorthGranting(session, directory) ? [directory] : [];
  }

  #useFile(session: number, attr: Attr): number[] {
    if (!isRegular(attr) || attr.nlink === 0) return [];
    const usesMin = this.#recalledFiles.has(attr.ino) ? USES_AFTER_RECALL_MIN : FILE_USES_MIN;
    if (this.#countUse(session, attr.ino, FILE_USE_GAP_MS_MAX) < usesMin) return [];
    this.#sequences.delete(attr.ino);
    return [attr.ino];
  }

  #countUse(session: number, ino: number, gapMsMax: number): number {
    const lastMs = this.#view.timers.nowMs();
    const before = this.#sequences.peek(ino);
    const uses = before?.session === session && lastMs - before.lastMs < gapMsMax ? before.uses + 1 : 1;
    this.#sequences.set(ino, { session, uses, lastMs });
    return uses;
  }

  #endPause(directory: number): void {
    if (this.pauseLeftMs(directory) === 0) return;
    this.#pauses.set(directory, endedPause(this.#pauses.peek(directory)!, this.#view.timers.nowMs()));
  }

  #isWorthGranting(session: number, directory: number, ignoresPause = false): boolean {
    const { takesDelegations, isAwaited, isFree } = this.#view;
    if (ignoresPause ? isAwaited(directory) : this.isContended(directory)) return false;
    return takesDelegations(session) && isFree(directory) && this.#payForRecall(session, directory);
  }

  /**
   * A grant can end all leases on the files of a large directory. So the writer commits until its
   * commits have cost as much as that recall. Each call pays one commit. True: the recall is paid.
   */
  #payForRecall(session: number, directory: number): boolean {
    const nowMs = this.#view.timers.nowMs();
    const known = this.#bursts.peek(directory);
    const goesOn = known !== undefined && nowMs - known.lastMs <= BURST_GAP_MS_MAX;
    const burst = goesOn ? known : { paid: FREE_FILES, counted: 0, isPaid: false, lastMs: nowMs };
    burst.lastMs = nowMs;
    if (burst.isPaid) return true;
    if (burst.counted <= burst.paid) {
      burst.counted = this.#view.sharedFiles(directory, session, 2 * burst.paid);
    }
    burst.isPaid = burst.counted <= burst.paid;
    burst.paid += FILES_PER_COMMIT;
    if (!burst.isPaid) this.#bursts.set(directory, burst);
    return burst.isPaid;
  }
}
