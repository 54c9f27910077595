import { deferred } from '../../../base/async.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory } from '../../../base/posix.ts';
import { isCreated } from '../../../core/namespace/change-set.ts';
import { BUSY_DIRECTORIES_MAX, type Exceptions, isExcepted } from '../../../core/namespace/lending.ts';
import type { Granted, Look, Looked, Reclaim, Reclaimed } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr, InoRange } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { ChangeLog } from './change-log.ts';
import type { HeldDelegations } from './held-delegations.ts';
import { LentFiles } from './lent-files.ts';
import type { LocalCommit } from './local-commit.ts';
import { pausesIn } from './pause-watch.ts';
import { Sparing } from './sparing.ts';

/** A directory is busy for this long after a change. A pause between two files is shorter. */
export const BUSY_MS = 4;

/** A change that finds its directories lent again this often goes to the cluster. */
export const RECLAIMS_PER_CHANGE_MAX = 3;

/** A look and the reclaim after it take as long as so many commits. */
const HAND_OVER_COMMITS = 4;

export interface LendingComponents {
  readonly timers: Timers;
  readonly log: Pick<ChangeLog, 'giveBack' | 'answerMs'>;
  readonly delegations: Pick<HeldDelegations, 'grants' | 'unitOf' | 'directories' | 'delegationOf'>;
}

export interface LendingHooks {
  /** Resolves with false if the request has failed. */
  reclaim(request: Reclaim): Promise<boolean>;
  /** Tells the leader that this client does not need the rest of its turn. */
  paused(): void;
  /** Whether a request or a commit of this client is under way. */
  isWaiting(): boolean;
}

/** What a change needs for itself. */
export interface Wanted {
  readonly units: readonly number[];
  readonly files: readonly number[];
}

/** The changed inodes that are no directories and not new, as they were before. */
function existingFilesOf({ changes, footprint }: LocalCommit): Attr[] {
  return changes.inodes
    .filter((inode) => !isCreated(inode) && !isDirectory(inode.attr))
    .map(({ attr }) => footprint.attrs.find(({ ino }) => ino === attr.ino) ?? attr);
}

/**
 * Lets other clients read the directories that are delegated to this one. The leader gives them
 * leases there, so this client must reclaim such a directory before it answers a change in it.
 * Loans end with the connection. A file with a delegation of its own counts as a directory here.
 * `server/meta/leader/loans.ts` is the other side.
 */
export class Lending {
  readonly #c: LendingComponents;
  readonly #hooks: LendingHooks;
  readonly sparing: Sparing;
  /** Time of the last change, for the directories that were changed last. */
  readonly #changedMs = new LruMap<number, number>(BUSY_DIRECTORIES_MAX);
  /** Set from a look until the next reclaim. The leader may lend all other directories. */
  #except: Exceptions | undefined;
  /** Still lent at the last reclaim. To build a set would cost more than hundreds of searches. */
  #lent: readonly number[] = [];
  readonly #files = new LentFiles();
  /** The directories of the reclaim that is under way. */
  #reclaiming: readonly number[] | undefined;
  /** Resolved when the changes that wait for it shall try again. */
  #retry = deferred();
  /** Counts the admitted changes. */
  #admitted = 0;
  /** Replaced by each answer to a reclaim. */
  #turn: { readonly endMs: number } | undefined;

  constructor(components: LendingComponents, hooks: LendingHooks) {
    this.#c = components;
    this.#hooks = hooks;
    this.sparing = new Sparing(components);
  }

  /** The directories and held files that cover the changed inodes, before and after the change. */
  #unitsOf({ changes, footprint }: LocalCommit): number[] {
    const units: number[] = [];
    const add = (attr: Attr): void => {
      const unit = this.#c.delegations.unitOf(attr);
      if (unit !== 0 && !units.includes(unit)) units.push(unit);
    };
    for (const { attr } of changes.inodes) {
      add(attr);
      for (const before of footprint.attrs) if (before.ino === attr.ino) add(before);
    }
    return units;
  }

  /** Whether other clients may have a lease on the inode. */
  isShared(attr: Attr): boolean {
    const unit = this.#c.delegations.unitOf(attr);
    return this.#isLent(unit) || this.#files.has(attr.ino, unit);
  }

  /** Whether other clients may have and get leases in the directory. */
  #isLent(directory: number): boolean {
    return (
      this.#lent.includes(directory) || (this.#except !== undefined && !isExcepted(this.#except, directory))
    );
  }

  /**
   * Returns the directories and files of a change if one is lent. The others may be lent before the
   * reclaim arrives. Undefined: the caller must answer the change, and its directories are busy.
   * 'cluster': the caller should commit the change, and leave the directories lent.
   */
  admit(change: LocalCommit, isSynced: boolean): Wanted | 'cluster' | undefined {
    const units = this.#unitsOf(change);
    const lent = units.find((unit) => this.#isLent(unit));
    const maySpare = lent !== undefined && this.#reclaiming === undefined;
    if (maySpare && this.sparing.spares(change.changes, lent, isSynced)) return 'cluster';
    if (lent !== undefined || !this.#files.isEmpty) {
      const files = existingFilesOf(change);
      if (lent !== undefined || files.some((attr) => this.isShared(attr))) {
        return { units, files: files.map(({ ino }) => ino) };
      }
      for (const { attr } of change.changes.inodes) this.#files.own(attr.ino);
    }
    this.#admitted++;
    const now = this.#c.timers.nowMs();
    for (const unit of units) {
      this.#changedMs.set(unit, now);
      this.sparing.changed(change.changes, unit);
    }
    return undefined;
  }

  /**
   * Lends the directories of the look, and all that are not busy. Resolves when the cluster has all
   * changes that were answered before. Never rejects.
   */
  async look({ id, inos }: Look): Promise<Looked> {
    const { timers, log } = this.#c;
    const startMs = timers.nowMs();
    const changedSince = (ms: number) => (ino: number) => (this.#changedMs.peek(ino) ?? ms) >= ms;
    // The leader relies on the answer to an earlier look. So the exceptions can only shrink.
    let busy = [...this.#changedMs.keys()]
      .filter(changedSince(startMs - BUSY_MS))
      .filter((ino) => !inos.includes(ino) && !this.#isLent(ino));
    const except = { busy: new Set(busy), unused: this.#unused() };
    this.#except = except;
    await log.giveBack([]);
    if (this.#except === except) {
      // The writer may have ended just before the look. A second look would cost the reader more.
      busy = busy.filter(changedSince(Math.min(startMs, timers.nowMs() - BUSY_MS)));
      // So may a writer that waits for a reclaim. It gets all directories of its change back.
      busy = busy.filter((ino) => !this.#reclaiming?.includes(ino) || changedSince(startMs)(ino));
      except.busy = new Set(busy);
    }
    return { id, inos: busy, unused: except.unused };
  }

  /** The numbers of the next new inodes. A second look may name no other range than the first. */
  #unused(): InoRange | undefined {
    const range = this.#c.delegations.grants.inos.find(({ next, end }) => next < end);
    return this.#except === undefined || this.#except.unused?.end === range?.end ? range : undefined;
  }

  /**
   * Asks for lent directories. Resolves with the next answer, which may be that to an earlier
   * request, or with the recall of one of them. Never rejects.
   */
  async reclaim({ units, files }: Wanted): Promise<void> {
    const { timers, delegations } = this.#c;
    const startMs = timers.nowMs();
    const isFirst = this.#reclaiming === undefined;
    const asked = this.#reclaiming ?? this.#ask(units, files);
    const isHeld = (ino: number): boolean => delegations.delegationOf(ino) !== undefined;
    do await this.#retry.promise;
    while (this.#reclaiming === asked && units.every(isHeld));
    if (isFirst) this.sparing.waited(startMs);
  }

  #ask(directories: readonly number[], files: readonly number[]): readonly number[] {
    const asked = directories.slice(0, BUSY_DIRECTORIES_MAX);
    this.#reclaiming = asked;
    const request = { inos: asked, files: { inos: files.slice(0, BUSY_DIRECTORIES_MAX) } };
    void this.#hooks.reclaim(request).then((isAccepted) => {
      if (!isAccepted && this.#reclaiming === asked) this.#endReclaim();
    });
    return asked;
  }

  /** Delegations have ended. A change there goes to the cluster, and need not wait for readers. */
  retry(): void {
    this.#retry.resolve();
    this.#retry = deferred();
  }

  granted({ delegations, filesLentIn }: Granted): void {
    this.#files.told(filesLentIn, (directory) => delegations.some(({ ino }) => ino === directory));
  }

  /** The leader tells all that is still lent. */
  reclaimed({ inos, turnMs, filesLentIn, files }: Reclaimed): void {
    this.#files.told(filesLentIn, (directory) => this.#isLent(directory) && !inos.includes(directory));
    for (const file of files?.inos ?? []) this.#files.own(file);
    this.#except = undefined;
    this.#lent = inos;
    this.#endReclaim();
    this.#turn = undefined;
    if (turnMs !== undefined) void this.#reportPause(turnMs);
  }

  /** Readers wait for the end of the turn, unless they learn of a pause. Never rejects. */
  async #reportPause(lengthMs: number): Promise<void> {
    const { timers, log } = this.#c;
    const turn = { endMs: timers.nowMs() + lengthMs };
    this.#turn = turn;
    const pauses = await pausesIn({
      lengthMs,
      handOverMs: HAND_OVER_COMMITS * log.answerMs,
      leftMs: () => (this.#turn === turn ? turn.endMs - timers.nowMs() : 0),
      uses: () => this.#admitted,
      isWaiting: () => this.#reclaiming !== undefined || this.#hooks.isWaiting(),
      sleep: (ms) => timers.sleep(ms),
    });
    if (pauses && this.#turn === turn) this.#hooks.paused();
  }

  /** This client uses none of its delegations any more. A new grant recalls the leases. */
  disconnected(): void {
    this.reclaimed({ inos: [] });
  }

  #endReclaim(): void {
    this.#reclaiming = undefined;
    this.retry();
  }
}
