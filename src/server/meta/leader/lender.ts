import { type Deferred, deferred } from '../../../base/async.ts';
import { SetMap } from '../../../base/set-map.ts';
import { type Exceptions, isExcepted } from '../../../core/namespace/lending.ts';
import type { Looked } from '../../../gen/ringfs/v1/meta.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { FileLoans } from './file-loans.ts';
import { IdleRoots } from './idle-roots.ts';
import { LoanPace } from './loan-pace.ts';
import { FILES_PER_COMMIT } from './recall-prices.ts';
import type { SessionLink } from './sessions.ts';

/** Lent directories of one holder. Each answer to a reclaim lists them. */
export const LOANS_MAX = 16_384;
/** Directories that one look names. The holder lends all that are not busy anyway. */
export const LOOK_DIRECTORIES_MAX = 1024;
/** A holder that does not answer a look within this time has its delegations recalled. */
export const LOOK_PATIENCE_MS = 2_000;
/** A holder that reclaims this often, while nothing more is lent, is walking through a tree. */
export const RECLAIMS_IN_A_ROW_MAX = 3;
/** For each of these reclaims, it gets so many more inodes on both sides of the named ones. */
const NEIGHBOUR_INODES_PER_RECLAIM = 16;

export interface LenderComponents {
  readonly timers: Timers;
  readonly session: number;
  readonly fileLoans: FileLoans;
  /** See RecallPrices. */
  readonly priceOf: (directory: number, most: number) => number;
  readonly link: Pick<SessionLink, 'look' | 'reclaimed'>;
  readonly holds: (root: number) => boolean;
  /** See IdleRoots. */
  readonly onIdle: (roots: number[]) => void;
  /** Counts the answers to looks, of all holders. */
  readonly tick: () => number;
}

/** A read needs `directory`, which the delegation of `root` covers, or may cover. */
export interface Need {
  readonly root: number;
  readonly directory: number;
}

const directoriesOf = (needs: readonly Need[]): number[] => [
  ...new Set(needs.map(({ directory }) => directory)),
];

interface Loan {
  /** The delegations under which the holder may have the directory. The loan ends with the last. */
  readonly roots: Set<number>;
  /** The tick since which the cluster has all changes of the directory. Infinite before. */
  since: number;
  /** The answer to this look, or to a later one, sets `since`. */
  readonly look: number;
  usedMs: number;
  /** Reads that have waited for a look, and have not got their leases yet. */
  readers: number;
}

interface PendingLook {
  readonly inos: readonly number[];
  /** The value of `#reclaims` when it was sent. */
  readonly reclaims: number;
  readonly answered: Deferred<boolean>;
}

/**
 * The directories that one holder of delegations has lent to readers, for one stream.
 *
 * Invariant: the holder answers no change in a directory of `#loans` whose `since` is finite, nor
 * outside of `#except`. Looks and answers to reclaims are pushes on one ordered stream. Each answer
 * to a reclaim lists `#loans`, and ends `#except` on both sides.
 */
export class Lender {
  readonly #c: LenderComponents;
  readonly #pace: LoanPace;
  readonly #idle: IdleRoots;
  readonly #loans = new Map<number, Loan>();
  /** The lent directories of each root. */
  readonly #byRoot = new SetMap<number, number>();
  /** The loans in the last answer to a reclaim. The holder does not know which have ended since. */
  #told: readonly number[] = [];
  /** Set if the holder has lent all directories but these. */
  #except: (Exceptions & { readonly since: number }) | undefined;
  readonly #looks = new Map<number, PendingLook>();
  #lastLook = 0;
  #reclaims = 0;
  #reclaimsInARow = 0;
  /** Set while leases are recalled for the holder. Nothing more is lent meanwhile. */
  #returning: Promise<void> | undefined;
  #closed = false;

  constructor(components: LenderComponents, idleMs?: number) {
    const { timers, onIdle } = components;
    this.#c = components;
    this.#pace = new LoanPace(timers);
    this.#idle = new IdleRoots({ timers, lentRoots: () => this.#byRoot.keys(), onIdle }, idleMs);
  }

  /** Whether the holder has said that it goes on in the directory. */
  keeps(directory: number): boolean {
    return this.#except !== undefined && isExcepted(this.#except, directory);
  }

  /** Whether the cluster has had all changes of the directory since `tick`, and will have them. */
  canLend(directory: number, tick: number): boolean {
    const loan = this.#loans.get(directory);
    if (loan !== undefined && loan.since <= tick) return true;
    if (this.#except === undefined || this.#except.since > tick || this.keeps(directory)) return false;
    return loan !== undefined || this.#loans.size < LOANS_MAX;
  }

  /** Like `canLend`. If so, the directory may be leased until the holder reclaims it. */
  lend(need: Need, tick: number): boolean {
    if (!this.canLend(need.directory, tick)) return false;
    const loan = this.#loanOf(need);
    if (loan.since > tick) loan.since = this.#except!.since;
    loan.usedMs = this.#c.timers.nowMs();
    return true;
  }

  /**
   * Has the holder lend these directories. Resolves with false if it does not answer. A reclaim
   * waits until the functions that are added to `releases` were called.
   */
  async look(
    wanted: readonly Need[],
    releases: (() => void)[],
    patienceMs = LOOK_PATIENCE_MS,
  ): Promise<boolean> {
    if (this.#loans.size + directoriesOf(wanted).length > LOANS_MAX) {
      await this.#takeBack([...this.#loans.keys()].slice(0, LOOK_DIRECTORIES_MAX));
    }
    await this.#returning;
    await this.#pace.holdersTurn();
    while (this.#returning !== undefined) await this.#returning;
    if (this.#closed) return false;
    // Nothing would end a loan whose delegation has ended during the wait.
    const needs = wanted.filter(({ root }) => this.#c.holds(root));
    for (const need of needs) {
      const loan = this.#loanOf(need);
      loan.readers++;
      releases.push(() => loan.readers--);
    }
    if (wanted.length > 0 && needs.every((need) => this.lend(need, Number.MAX_SAFE_INTEGER))) return true;
    return await this.#ask(directoriesOf(needs), patienceMs);
  }

  async #ask(inos: number[], patienceMs: number): Promise<boolean> {
    const pending = this.#pendingLookAt(inos);
    if (pending !== undefined) return await pending.answered.promise;
    const id = ++this.#lastLook;
    const answered = deferred<boolean>();
    this.#looks.set(id, { inos, reclaims: this.#reclaims, answered });
    const timer = this.#c.timers.after(patienceMs, () => answered.resolve(false));
    const sentMs = this.#c.timers.nowMs();
    this.#c.link.look({ id, inos });
    const isAnswered = await answered.promise;
    this.#pace.looked(sentMs);
    timer.cancel();
    this.#looks.delete(id);
    return isAnswered;
  }

  /** The look of another read, whose answer will begin these loans. */
  #pendingLookAt(inos: readonly number[]): PendingLook | undefined {
    const begins = ([id, look]: [number, PendingLook]): boolean =>
      inos.every((ino) => look.inos.includes(ino) && this.#loans.get(ino)!.look <= id);
    return inos.length === 0 ? undefined : [...this.#looks].find(begins)?.[1];
  }

  /** The cluster has all changes that the holder had answered when it got the look. */
  looked({ id, inos: busy, unused }: Looked): void {
    const look = this.#looks.get(id);
    if (look === undefined) return;
    const since = this.#c.tick();
    if (look.reclaims === this.#reclaims) this.#except = { busy: new Set(busy), unused, since };
    for (const ino of look.inos) {
      const loan = this.#loans.get(ino);
      if (loan !== undefined && loan.look <= id) loan.since = Math.min(loan.since, since);
    }
    look.answered.resolve(true);
  }

  /** The holder does not need the rest of its turn. */
  paused(): void {
    this.#pace.holderPaused();
  }

  /** The holder has a change of `files` in these directories. Resolves after the answer. */
  async reclaim(inos: readonly number[], files: readonly number[] = []): Promise<void> {
    const { fileLoans, session } = this.#c;
    const startMs = this.#c.timers.nowMs();
    await this.#pace.readersTurn(() =>
      this.#closed ? [] : inos.flatMap((ino) => this.#loans.get(ino) ?? []),
    );
    const staysThere = inos.some((ino) => !this.#loans.has(ino) && fileLoans.has(session, ino));
    const isWalking = !staysThere && ++this.#reclaimsInARow > RECLAIMS_IN_A_ROW_MAX;
    await this.#takeBack(isWalking ? [...inos, ...this.#neighboursOf(inos)] : inos, files, startMs);
  }

  /**
   * The loans that began just after and before those of `inos`. Readers and holders walk in similar
   * orders. Their recall costs at most about as much as one more reclaim.
   */
  #neighboursOf(inos: readonly number[]): number[] {
    const lent = [...this.#loans.keys()];
    const from = lent.findIndex((ino) => inos.includes(ino));
    const most = Math.min(this.#reclaimsInARow * NEIGHBOUR_INODES_PER_RECLAIM, FILES_PER_COMMIT);
    const neighbours: number[] = [];
    for (const step of [1, -1]) {
      for (let at = from + step, left = most; at >= 0 && at < lent.length; at += step) {
        left -= 1 + this.#c.priceOf(lent[at]!, left);
        if (left <= 0) break;
        neighbours.push(lent[at]!);
      }
    }
    return neighbours;
  }

  /** Takes newly granted inodes back before the holder asks, unless reads of them have begun. */
  granted(inos: readonly number[]): void {
    const isLent = (ino: number): boolean =>
      this.#told.includes(ino) || this.canLend(ino, Number.MAX_SAFE_INTEGER);
    const isRead = (ino: number): boolean => (this.#loans.get(ino)?.readers ?? 0) > 0;
    if (inos.some(isLent) && !inos.some(isRead)) void this.#takeBack(inos);
  }

  /** A batch of the holder relies on this delegation. */
  used(root: number): void {
    this.#idle.forget(root);
  }

  /** A delegation has ended. The leases of readers stay, because a new grant recalls them. */
  ended(root: number): void {
    for (const directory of this.#byRoot.get(root) ?? []) {
      const { roots } = this.#loans.get(directory)!;
      roots.delete(root);
      if (roots.size === 0) this.#loans.delete(directory);
    }
    this.#byRoot.delete(root);
    this.#idle.forget(root);
  }

  /** The stream has ended. What is lent stays so, because the holder cannot reclaim it. */
  close(): void {
    this.#closed = true;
    this.#idle.close();
    for (const { answered } of this.#looks.values()) answered.resolve(false);
  }

  #loanOf({ root, directory }: Need): Loan {
    let loan = this.#loans.get(directory);
    if (loan === undefined) {
      const usedMs = this.#c.timers.nowMs();
      const look = this.#lastLook + 1;
      loan = { roots: new Set(), since: Number.POSITIVE_INFINITY, look, usedMs, readers: 0 };
      this.#loans.set(directory, loan);
      this.#reclaimsInARow = 0;
    }
    loan.roots.add(root);
    this.#byRoot.add(root, directory);
    this.#idle.watch();
    return loan;
  }

  /** Returns the roots of the directories that were lent. */
  #endLoans(directories: readonly number[]): Map<number, Iterable<number>> {
    const ended = new Map<number, Iterable<number>>();
    for (const directory of directories) {
      const loan = this.#loans.get(directory);
      if (loan === undefined) continue;
      for (const root of loan.roots) this.#byRoot.remove(root, directory);
      this.#loans.delete(directory);
      ended.set(directory, loan.roots);
    }
    return ended;
  }

  /** Recalls the leases in these directories, and then tells the holder what is still lent. */
  async #takeBack(
    directories: readonly number[],
    files: readonly number[] = [],
    askedMs?: number,
  ): Promise<void> {
    while (this.#returning !== undefined) await this.#returning;
    const { link, fileLoans, session } = this.#c;
    const returning = deferred();
    this.#returning = returning.promise;
    this.#reclaims++;
    this.#except = undefined;
    await fileLoans.recallReclaimed(session, directories, files, this.#endLoans(directories));
    const turnMs = askedMs === undefined ? undefined : this.#pace.holderWaited(askedMs);
    this.#told = [...this.#loans.keys()];
    const filesLentIn = fileLoans.directoriesOf(session);
    const unshared = filesLentIn && { inos: fileLoans.unsharedAmong(session, files) };
    // The wait also ends with the leadership, without a confirmation. The stream is closed then.
    if (!this.#closed) link.reclaimed({ inos: [...this.#told], turnMs, filesLentIn, files: unshared });
    this.#returning = undefined;
    returning.resolve();
  }
}
