import { isDirectory } from '../../../base/posix.ts';
import type { AnsweredChangeSet } from '../../../core/namespace/change-set.ts';
import { LEVEL } from '../../../core/namespace/level.ts';
import { lockRequestedBy } from '../../../core/namespace/operations.ts';
import type { Granted, Look, Looked, RecallDelegations } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr, CommitOk, CommitResult, Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { type CommitOptions, type MetaService, PreconditionFailed } from '../../../ports/meta-service.ts';
import type { Deadline } from '../../deadline.ts';
import { DELEGATIONS_GIVEN_BACK, DELEGATIONS_HELD_MAX } from '../../limits.ts';
import type { MetaCache } from '../cache/meta-cache.ts';
import type { Credit } from '../quota/credit.ts';
import { obtainAhead, payAhead } from '../quota/pay-ahead.ts';
import { notePlaces } from '../replay/footprints.ts';
import { ChangeLog, type ChangeLogHooks } from './change-log.ts';
import { DelegatedLocks, type DelegatedLocksHooks } from './delegated-locks.ts';
import { HeldDelegations } from './held-delegations.ts';
import { Lending, type LendingHooks, RECLAIMS_PER_CHANGE_MAX } from './lending.ts';
import { commitLocally, type DelegatedTree, editedDirectories } from './local-commit.ts';
import { missingFile, missingRows } from './missing-rows.ts';
import { Moves, type MovesHooks } from './moves.ts';
import { NewFiles } from './new-files.ts';
import { TurnKeeper, type TurnKeeperHooks } from './turn-keeper.ts';

export interface WriteBehindHooks
  extends DelegatedLocksHooks,
    ChangeLogHooks,
    TurnKeeperHooks,
    LendingHooks,
    MovesHooks {
  seenIndex(): number;
  /** The cluster has at least this level. */
  level(): number;
  /** The next change of these inodes by another client may come without a recall. */
  onForgotten(inos: readonly number[]): void;
  /** These directories were granted together, and their recall is likely. */
  onTurn(directories: readonly number[]): void;
}

/** Resolves with false if the cluster has to decide the change. */
type Preparation = () => Promise<boolean>;

/**
 * What a read is about: an inode itself, or the entries of a directory. `unknown entries` only fill
 * the cache, which lays its pending edits over them.
 */
export type Subject = 'inode' | 'entries' | 'unknown entries';

/** How one commit reaches the cluster. */
export interface CommitRoute {
  readonly reads: Pick<MetaService, 'getattr' | 'getChunks' | 'listxattr'>;
  /** A new deadline, for one wait. */
  deadline(): Deadline;
  /** Queues the commit before it returns. */
  submit(): Promise<CommitResult>;
}

/**
 * A file that is not used for this long is given back, after twice this time at the latest. Then no
 * reader needs a recall, and none waits for a client that has died.
 */
const FILE_IDLE_MS = 1_000;

/** Without the blocks in memory, a change whose blocks are missing would be lost. */
const lacksBlocks = ({ uploadedAt, blocks }: CommitOptions): boolean =>
  uploadedAt !== undefined && blocks === undefined;

/** Answers changes before the cluster has them, in delegated directories and files. */
export class WriteBehind {
  readonly delegations = new HeldDelegations();
  readonly log: ChangeLog;
  readonly locks: DelegatedLocks;
  readonly lending: Lending;
  readonly turns: TurnKeeper;
  readonly #cache: MetaCache;
  readonly #credit: Credit;
  readonly #tree: DelegatedTree;
  readonly #timers: Timers;
  readonly #moves: Moves;
  readonly #newFiles = new NewFiles();
  readonly #hooks: WriteBehindHooks;
  /** Further directories to give back with recalled ones. */
  yieldedWith: (recalled: readonly number[]) => readonly number[] = () => [];
  recalls = 0;
  /** Commits that the cluster decides while a program waits. */
  awaitedCommits = 0;
  /** The session has had an earlier connection. */
  #wasConnected = false;
  /**
   * Batches in flight that end all delegations. A grant that arrives now may end with them, so it
   * is not used.
   */
  #givingAllBack = 0;
  /** Runs while files are held. */
  #idleFiles: TimerHandle | undefined;

  constructor(
    components: {
      readonly timers: Timers;
      readonly logger: Logger;
      readonly cache: MetaCache;
      readonly credit: Credit;
    },
    hooks: WriteBehindHooks,
  ) {
    this.#cache = components.cache;
    this.#credit = components.credit;
    this.#timers = components.timers;
    this.#hooks = hooks;
    this.turns = new TurnKeeper(components.timers, hooks);
    this.log = new ChangeLog(components, hooks);
    const { delegations, log, turns } = this;
    const ownAttr = (ino: number): Attr | undefined => {
      const attr = components.cache.attr(ino);
      return attr !== undefined && delegations.covers(attr) ? attr : undefined;
    };
    this.#tree = { cache: components.cache, delegations, ownAttr, level: () => hooks.level() };
    this.#moves = new Moves({ tree: this.#tree, timers: components.timers }, hooks);
    this.lending = new Lending({ ...components, delegations, log }, hooks);
    this.locks = new DelegatedLocks({ ...components, delegations, log, turns, ownAttr }, hooks);
  }

  /**
   * Answers a commit here if the delegations allow it. Otherwise the cluster decides, after all
   * changes that were answered before. Throws FsError.
   */
  async commit(ops: readonly Op[], options: CommitOptions, route: CommitRoute): Promise<CommitResult> {
    const { log, locks } = this;
    const { reads } = route;
    const race = (work: Promise<void>): Promise<void> => route.deadline().race(work);
    const { preconditions = [] } = options;
    for (const { body } of preconditions) {
      if (body?.$case !== 'chunk') continue;
      if (!(await route.deadline().race(log.confirmsVersion(body.value.ino)))) {
        throw new PreconditionFailed([]);
      }
    }
    const [first] = ops;
    const lock = ops.length === 1 ? lockRequestedBy(first!) : undefined;
    // A request for a lock relies on no other lock, but the next session would not count it.
    const checkLocks = options.sameSession === true ? locks.reports.fence(lock ? [] : ops) : undefined;
    const answer = (): CommitOk | Preparation | undefined => {
      checkLocks?.();
      const doubt = options.guard?.refusal();
      if (doubt !== undefined) throw doubt;
      return this.#answer(ops, options);
    };
    const isLocal = first !== undefined && preconditions.length === 0;
    const mayAnswer = isLocal && !lacksBlocks(options);
    const file = mayAnswer ? missingFile(this.#tree, first) : undefined;
    if (file !== undefined) await reads.getattr(file, options.signal);
    const missing = mayAnswer ? missingRows(this.#tree, first) : undefined;
    if (missing?.chunk !== undefined) await reads.getChunks(missing.ino, missing.chunk, 1, options.signal);
    if (missing?.xattrs === true) await reads.listxattr(missing.ino, options.signal);
    const wanting = isLocal ? this.#moves.want(first) : undefined;
    if (wanting !== undefined) await race(wanting);
    while (log.full) await race(log.progress());
    const refusal = log.replays.takeRefusal(ops);
    if (refusal !== undefined) throw refusal;
    const preparing = lock && locks.prepare(lock);
    if (preparing !== undefined) await race(preparing);
    checkLocks?.();
    let ok = lock === undefined ? isLocal && answer() : locks.decide(lock);
    for (let tries = 0; typeof ok === 'function'; tries++) {
      ok = tries < RECLAIMS_PER_CHANGE_MAX && (await route.deadline().race(ok())) && answer();
    }
    if (ok && lock !== undefined) this.turns.locked(locks.rootOf(lock.ino));
    if (ok) return { index: this.#hooks.seenIndex(), body: { $case: 'ok', value: ok } };
    const unstored = options.blocks?.unstored;
    if (unstored !== undefined) await unstored.store().finally(() => unstored.release());
    try {
      await race(this.#prepare(ops));
      if (checkLocks !== undefined && lock === undefined) await race(locks.secure(ops));
      const reporting = lock && locks.reports.done(lock.ino);
      if (reporting !== undefined) await race(reporting);
    } catch (error) {
      if (lock !== undefined) locks.settled(lock);
      throw error;
    }
    checkLocks?.();
    void this.#giveBack(this.#moves.queuing(ops));
    // A batch is sent now anyway, so giving files back costs no further one.
    const finished = this.#returnable(this.#newFiles.takeForCommit());
    void this.#giveBack([...this.delegations.files.surplus(), ...finished]);
    // The commit must come after every change that was answered, so nothing is awaited in between.
    log.seal();
    const startMs = this.#timers.nowMs();
    this.awaitedCommits++;
    const result = await route.submit().finally(() => this.awaitedCommits--);
    this.lending.sparing.waited(startMs);
    if (lock !== undefined) locks.settled(lock);
    return result;
  }

  /**
   * Applies `ops` here and adds them to the change log. Undefined if the cluster has to decide.
   * Returns a step that must come first: reclaiming lent directories, or obtaining credit.
   */
  #answer(ops: readonly Op[], options: CommitOptions): CommitOk | Preparation | undefined {
    const { delegations, log } = this;
    if (delegations.size + delegations.files.size === 0) return undefined;
    if (lacksBlocks(options) || log.full || log.replaying) return undefined;
    if (this.#moves.prepare(ops).length > 0 || ops.some((op) => this.#moves.isStaged(op))) return undefined;
    const time = this.#hooks.now();
    const local = commitLocally(this.#tree, ops, time, options);
    if (local === undefined) return undefined;
    const isPaid = options.credited === true || !this.#credit.isNeeded;
    const unpaid = isPaid ? 'paid' : payAhead(this.#credit, local.changes);
    if (unpaid === 'cluster') return undefined;
    if (unpaid !== 'paid') return () => obtainAhead(this.#credit, unpaid, options.signal);
    // A commit under a lock would have to report that lock first.
    const lent = this.lending.admit(local, options.synced === true && options.sameSession !== true);
    if (lent === 'cluster') return undefined;
    if (lent !== undefined) return () => this.lending.reclaim(lent).then(() => true);
    const { changes, reliesOn, footprint } = local;
    this.#moves.answered(changes, footprint.attrs);
    for (const { ino } of reliesOn) this.turns.used(ino);
    this.#cache.apply(changes, 'delegated');
    this.locks.moving(changes);
    delegations.files.named(changes.edits.entries);
    const { uploadedAt, blocks } = options;
    const uid = this.#hooks.level() >= LEVEL.history ? options.uid : undefined;
    const inos = changes.inodes.map(({ attr }) => attr.ino);
    const directories = editedDirectories(changes);
    log.append({ time, ops: local.ops, uploadedAt, uid, blocks, inos, directories, footprint }, reliesOn);
    const crowded = delegations.crowded();
    if (crowded.length > 0) void this.#giveBack(crowded);
    const finished = this.#newFiles.answered(changes, options.synced === true);
    if (finished !== undefined) void this.#giveBack(this.#returnable([finished]));
    return footprint.ok;
  }

  /** To be called before the cache is dropped. A replay may need the names of changed files. */
  keepNames(): void {
    const { log } = this;
    if (log.pending === 0) return;
    this.#keepFileNames();
    notePlaces(this.#cache, log.inos, log.replays.places);
  }

  #keepFileNames(): void {
    const { log, delegations } = this;
    delegations.files.notePlaces((ino) => log.touches(ino), log.replays.places);
  }

  /** Must be called for each commit that the cluster has applied. */
  applied(ops: readonly Op[], changes: AnsweredChangeSet): void {
    this.delegations.files.named(changes.edits?.entries ?? []);
    this.#moves.applied(ops, changes);
    this.#newFiles.applied(changes);
  }

  /**
   * Whether no other client can read this inode before a delegation is recalled from this client.
   */
  owns(attr: Attr): boolean {
    return this.delegations.covers(attr);
  }

  /** Whether the inode is delegated to this client, and is not lent. */
  isExclusive(ino: number): boolean {
    const attr = this.#tree.ownAttr(ino);
    return attr !== undefined && !this.lending.isShared(attr);
  }

  /**
   * Whether the cluster's answer may lack changes of this client that are not in the cache. For
   * entries, pending changes of attributes do not matter, because those are in the cache.
   */
  isAheadOf(ino: number, question: Subject): boolean {
    const { log } = this;
    if (log.pending === 0) return false;
    if (log.replaying) return true;
    const cached = this.#cache.newestAttr(ino);
    // A file has no entries, but the cluster must know it to say so.
    if (question === 'inode' || (cached !== undefined && !isDirectory(cached))) return log.touches(ino);
    if (question === 'entries' && log.touchesEntriesOf(ino)) return true;
    for (const changed of log.inos) if (this.#cache.attr(changed) === undefined) return true;
    return false;
  }

  /**
   * Prepares for a commit that the cluster has to decide. If a rename may move a directory out of
   * the delegation that covers it, the delegation is given back first.
   */
  async #prepare(ops: readonly Op[]): Promise<void> {
    const directories = this.#moves.prepare(ops);
    if (directories.length > 0) await this.#giveBack(directories);
    this.locks.asking(ops);
  }

  granted(grant: Granted): void {
    const { delegations, files, inos, lastInos, sharedMs } = grant;
    this.lending.granted(grant);
    // A replay changes the local numbers of files.
    const isRefused = this.#givingAllBack > 0 || this.log.replaying;
    const unusable = isRefused ? files.map(({ ino }) => ino) : this.delegations.files.granted(files);
    void this.#giveBack(unusable);
    this.#watchIdleFiles();
    // A batch under way that gives a directory back may end its new delegation too.
    const doubtful = delegations
      .map(({ ino }) => ino)
      .filter((ino) => this.delegations.files.isReturning(ino));
    const usable = this.#givingAllBack > 0 ? [] : delegations.filter(({ ino }) => !doubtful.includes(ino));
    this.delegations.granted(usable, lastInos ?? inos);
    if (sharedMs !== undefined) {
      for (const { ino } of [...usable, ...files]) if (this.holds(ino)) this.turns.granted(ino, sharedMs);
      if (usable.length > 1) this.#hooks.onTurn(usable.map(({ ino }) => ino));
    }
    void this.#giveBack(doubtful);
    if (this.delegations.size >= DELEGATIONS_HELD_MAX) {
      void this.#giveBack(this.delegations.leastUsed(DELEGATIONS_GIVEN_BACK));
    }
  }

  holds(directory: number): boolean {
    return this.delegations.delegationOf(directory) !== undefined;
  }

  /** Asks for the directories that a program will probably change after `ino`. */
  wantTree(ino: number, inos: number[]): void {
    if (this.#hooks.level() >= LEVEL.epochs) void this.#hooks.want({ ino, changesEntries: false, inos });
  }

  /** Whether the directory is delegated, and no other client is likely to need it. */
  mayKeepNames(directory: number): boolean {
    const root = this.delegations.delegationOf(directory)?.ino;
    if (root !== undefined) this.turns.used(root);
    return root !== undefined && !this.turns.isShared(root);
  }

  /** See `Lending.look`. */
  look(look: Look): Promise<Looked> {
    this.#newFiles.wanted(look.inos);
    return this.lending.look(look);
  }

  #returnable(files: readonly number[]): number[] {
    return files.filter((ino) => this.delegations.files.has(ino) && !this.locks.holdsAny([ino]));
  }

  /** Never rejects. */
  async recalled({ inos, holdMs }: RecallDelegations): Promise<void> {
    this.recalls++;
    const isLocked = (): boolean => this.locks.holdsAny(inos);
    if (holdMs !== undefined) await this.turns.hold(inos, { holdMs, commitMs: this.log.answerMs, isLocked });
    // A turn ends as the leader has planned it.
    const yielded = holdMs ? [] : this.yieldedWith(inos);
    const candidates = this.#newFiles.wanted(inos) ? this.delegations.files.inos : [];
    const finished = this.#returnable(candidates.filter((ino) => this.#newFiles.isFinished(ino)));
    const returned = this.#giveBack([...inos, ...yielded, ...finished]);
    this.lending.retry();
    await returned;
  }

  #watchIdleFiles(): void {
    const { files } = this.delegations;
    if (files.size === 0) return;
    this.#idleFiles ??= this.#timers.after(FILE_IDLE_MS, () => {
      this.#idleFiles = undefined;
      void this.#giveBack(files.idle());
      this.#watchIdleFiles();
    });
  }

  /** The client closes. Its delegations end with its session. */
  close(): void {
    this.#idleFiles?.cancel();
    this.log.seal();
  }

  /**
   * The connection to the leader is lost. The delegations may end without this client hearing of
   * it.
   */
  disconnected(): void {
    this.lending.disconnected();
    this.keepNames();
    this.#end([...this.delegations.directories, ...this.delegations.files.inos]);
    this.log.seal();
  }

  /**
   * After a reconnect, all delegations of the session are given back, including grants that never
   * arrived here. The pending changes rely on the delegations, so they are sent first.
   */
  connected(): void {
    if (this.#wasConnected) {
      this.#givingAllBack++;
      void this.log.giveBack('all').then(() => this.#givingAllBack--);
    }
    this.#wasConnected = true;
  }

  sessionLost(): void {
    this.keepNames();
    this.log.seal();
    this.locks.sessionLost();
    this.turns.ended([...this.delegations.directories, ...this.delegations.files.inos]);
    this.delegations.clear();
    this.#dropOutlived();
    this.#wasConnected = false;
  }

  /**
   * The session has ended, and the cluster is in another epoch now. Inode numbers and versions of
   * the pending changes prove nothing there. Their files are kept as copies.
   */
  epochEnded(): void {
    if (this.log.pending > 0) this.log.replays.epochEnded();
  }

  /** From now on, the cluster decides all changes in these directories and files. */
  #end(inos: readonly number[]): void {
    this.locks.giveBack(this.delegations.withJoined(inos));
    this.delegations.giveBack(inos);
    this.turns.ended(inos);
    this.#dropOutlived();
  }

  #dropOutlived(): void {
    const dropped = this.#cache.dropOutlived();
    if (dropped.size > 0) this.#hooks.onForgotten([...dropped]);
  }

  /** Gives delegations back with the open batch, after all changes so far. Never rejects. */
  async #giveBack(listed: readonly number[]): Promise<void> {
    if (listed.length === 0) return;
    const inos = [...new Set(listed)];
    this.#keepFileNames();
    this.#end(inos);
    await this.delegations.files.returning(inos, () => this.log.giveBack(inos));
  }
}
