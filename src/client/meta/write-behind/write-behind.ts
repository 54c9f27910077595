import { assert, defined } from '../../../base/assert.ts';
import { unless } from '../../../base/errno.ts';
import { isDirectory } from '../../../base/posix.ts';
import { type BlockTarget, keptBlocks } from '../../../content/block-upload.ts';
import { isUsable } from '../../../core/coherence/holder.ts';
import type { AnsweredChangeSet } from '../../../core/namespace/change-set.ts';
import { delegatesTrees } from '../../../core/namespace/level.ts';
import { lockRequestedBy } from '../../../core/namespace/operations.ts';
import type { Granted, RecallDelegations } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr, CommitOk, CommitResult, Op, SetLock } from '../../../gen/ringfs/v1/namespace.ts';
import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import type { Growth } from '../../../ports/credit.ts';
import type { Logger } from '../../../ports/logger.ts';
import { type CommitOptions, type MetaService, PreconditionFailed } from '../../../ports/meta-service.ts';
import type { Deadline } from '../../deadline.ts';
import { HOLDER_IDLE_MS } from '../../limits.ts';
import type { BatchRecords } from '../../state/batches.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { InheritedWrites } from '../../state/writes.ts';
import type { MetaCache } from '../cache/meta-cache.ts';
import type { Credit } from '../quota/credit.ts';
import { obtainAhead, payAhead } from '../quota/pay-ahead.ts';
import { notePlaces } from '../replay/footprints.ts';
import {
  commitLocally,
  type DelegatedTree,
  type LocalCommit,
  missingFile,
  missingRows,
} from './local-commit.ts';
import { DelegatedLocks, type DelegatedLocksHooks } from './locks/delegated-locks.ts';
import { ChangeLog, type ChangeLogHooks } from './log/change-log.ts';
import { restored } from './log/pending-change.ts';
import { DefaultHolderPolicy } from './policy/default-policy.ts';
import type { HolderFacts, HolderPolicy, ReturnOccasion } from './policy/policy.ts';
import { ClientDowngrades, type DowngradesHooks, type UpgradeNeeded } from './rights/downgrades.ts';
import { ExplicitDelegations } from './rights/explicit-delegations.ts';
import { HeldDelegations } from './rights/held-delegations.ts';
import { Moves, type MovesHooks } from './rights/moves.ts';
import { ClientSharedFiles } from './rights/shared-files.ts';
import { ClientTimeSlices } from './rights/time-slices.ts';

const PARTS = { ChangeLog, ClientDowngrades, ExplicitDelegations, HeldDelegations, Moves, ClientSharedFiles };

/** Replacements for the policy, and for the classes from which `WriteBehind` builds itself. */
export type WriteBehindParts = Partial<typeof PARTS & { policy(facts: HolderFacts): HolderPolicy }>;

interface WriteBehindComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly cache: MetaCache;
  readonly credit: Credit;
  readonly intents?: IntentLog | undefined;
  readonly keptBytesMax?: number | undefined;
}

export interface WriteBehindHooks extends DelegatedLocksHooks, ChangeLogHooks, DowngradesHooks, MovesHooks {
  seenIndex(): number;
  /** The cluster has at least this level. */
  level(): number;
  /** The next change of these inodes by another client may come without a recall. */
  onForgotten(inos: readonly number[]): void;
  /** These directories were granted together, and their recall is likely. */
  onTimeSlice(directories: readonly number[]): void;
}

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

/** One call of `commit`. */
interface Call {
  readonly ops: readonly Op[];
  readonly options: CommitOptions;
  readonly route: CommitRoute;
  /** The lock request, if that is the only operation. */
  readonly lock: SetLock | undefined;
  /** Throws EIO if a lock on which the commit relies was lost since the call began. */
  readonly checkLocks: (() => void) | undefined;
}

/** The result of one attempt to decide a commit locally. */
type Outcome =
  | { readonly kind: 'acknowledged'; readonly ok: CommitOk }
  | { readonly kind: 'cluster' }
  | { readonly kind: 'quota'; readonly growth: Growth }
  | UpgradeNeeded;

const CLUSTER: Outcome = { kind: 'cluster' };
/** Number of upgrades and quota grants for which a change waits before it goes to the cluster. */
export const WAITS_PER_CHANGE_MAX = 3;
/** Interval at which idle delegations are returned. */
const FILE_IDLE_MS = 1_000;

/** Without the blocks in memory, a change whose blocks are missing would be lost. */
const lacksBlocks = ({ uploadedAt, blocks }: CommitOptions): boolean =>
  uploadedAt !== undefined && blocks === undefined;

/** Acknowledges changes before the cluster has them, in delegated directories and files. */
export class WriteBehind {
  readonly delegations: HeldDelegations;
  readonly log: ChangeLog;
  readonly locks: DelegatedLocks;
  readonly downgrades: ClientDowngrades;
  readonly slices: ClientTimeSlices;
  readonly #c: WriteBehindComponents;
  readonly #tree: DelegatedTree;
  readonly #moves: Moves;
  readonly #policy: HolderPolicy;
  readonly #hooks: WriteBehindHooks;
  /** Further directories to return with recalled ones. */
  yieldedWith: (recalled: readonly number[]) => readonly number[] = () => [];
  recalls = 0;
  /** Number of commits that the cluster decides while a program waits. */
  awaitedCommits = 0;
  /** The session has had an earlier connection. */
  #wasConnected = false;
  /** Number of batches in flight that return all delegations. They may also end a new grant. */
  #returnsOfAll = 0;
  #idleTimer: TimerHandle | undefined;
  /** Time since the last commit or grant, in whole intervals of that timer. */
  #idleMs = 0;

  constructor(components: WriteBehindComponents, hooks: WriteBehindHooks, replaced: WriteBehindParts = {}) {
    const { timers, cache } = components;
    const parts = { ...PARTS, policy: (facts: HolderFacts) => new DefaultHolderPolicy(facts), ...replaced };
    this.#c = components;
    this.#hooks = hooks;
    this.delegations = new parts.HeldDelegations(new parts.ExplicitDelegations());
    this.slices = new ClientTimeSlices(timers, hooks);
    this.log = new parts.ChangeLog(components, hooks);
    const { delegations, log, slices } = this;
    const ownAttr = (ino: number): Attr | undefined => {
      const attr = cache.attr(ino);
      return attr !== undefined && delegations.includes(attr) ? attr : undefined;
    };
    this.#policy = parts.policy({ timers, log, explicit: delegations.explicit });
    this.#tree = { cache, delegations, ownAttr, level: () => hooks.level() };
    this.#moves = new parts.Moves(this.#tree, this.#policy, hooks);
    const common = { ...components, delegations, log, policy: this.#policy };
    this.downgrades = new parts.ClientDowngrades(
      { ...common, sharedFiles: new parts.ClientSharedFiles() },
      hooks,
    );
    this.locks = new DelegatedLocks({ ...common, slices, ownAttr }, hooks);
  }

  /**
   * Acknowledges a commit locally if the delegations allow it. Otherwise the cluster decides, after
   * all changes that were acknowledged before. Throws FsError.
   */
  async commit(ops: readonly Op[], options: CommitOptions, route: CommitRoute): Promise<CommitResult> {
    this.#idleMs = 0;
    for (const { body } of options.preconditions ?? []) {
      if (body?.$case !== 'chunk') continue;
      const isConfirmed = await route.deadline().race(this.log.confirmsVersion(body.value.ino));
      if (!isConfirmed) throw new PreconditionFailed([]);
    }
    const lock = ops.length === 1 ? lockRequestedBy(ops[0]!) : undefined;
    // A request for a lock relies on no other lock, but the next session would not count it.
    const checkLocks = options.sameSession === true ? this.locks.reports.fence(lock ? [] : ops) : undefined;
    const call = { ops, options, route, lock, checkLocks };
    for (const preparation of this.#preparations(call)) await preparation;
    for (let waits = 0; ; waits++) {
      checkLocks?.();
      const outcome = lock === undefined ? this.#tryChange(ops, options) : this.#tryLock(lock);
      if (outcome.kind === 'acknowledged') {
        return { index: this.#hooks.seenIndex(), body: { $case: 'ok', value: outcome.ok } };
      }
      if (outcome.kind === 'cluster' || waits === WAITS_PER_CHANGE_MAX) break;
      const deadline = route.deadline();
      if (outcome.kind === 'upgrade') await deadline.race(this.downgrades.upgrade(outcome));
      else if (!(await deadline.race(obtainAhead(this.#c.credit, outcome.growth, options.signal)))) break;
    }
    return await this.#commitInCluster(call);
  }

  /** Yields each wait before the first attempt. Most changes have none, and stay synchronous. */
  *#preparations({ ops, options, route, lock }: Call): Generator<Promise<unknown>, void> {
    const { signal, preconditions } = options;
    const first = preconditions?.length ? undefined : ops[0];
    if (first !== undefined && !lacksBlocks(options)) {
      const file = missingFile(this.#tree, first);
      if (file !== undefined) yield route.reads.getattr(file, signal);
      const missing = missingRows(this.#tree, first);
      if (missing?.chunk !== undefined) {
        // A squashed key may be allowed to write a file, and not to read it.
        yield route.reads.getChunks(missing.ino, missing.chunk, 1, signal).catch(unless('EACCES'));
      }
      if (missing?.xattrs === true) yield route.reads.listxattr(missing.ino, signal);
    }
    const wanting = first && this.#moves.want(first);
    if (wanting !== undefined) yield route.deadline().race(wanting);
    while (this.log.full) yield route.deadline().race(this.log.progress());
    const refusal = this.log.replays.takeRefusal(ops, options.uid);
    if (refusal !== undefined) throw refusal;
    const preparing = lock && this.locks.prepare(lock);
    if (preparing !== undefined) yield route.deadline().race(preparing);
  }

  #tryLock(lock: SetLock): Outcome {
    const ok = this.locks.decide(lock);
    if (ok === undefined) return CLUSTER;
    this.slices.locked(this.locks.rootOf(lock.ino));
    return { kind: 'acknowledged', ok };
  }

  #tryChange(ops: readonly Op[], options: CommitOptions): Outcome {
    if (options.mayBeRefused?.() === true) return CLUSTER;
    const { credit } = this.#c;
    const { directories, files } = this.delegations.explicit;
    if (ops.length === 0 || options.preconditions?.length) return CLUSTER;
    const doubt = options.guard?.refusal();
    if (doubt !== undefined) throw doubt;
    if (directories.size + files.size === 0) return CLUSTER;
    if (lacksBlocks(options) || this.log.full || this.log.replaying) return CLUSTER;
    if (this.#moves.prepare(ops).length > 0 || ops.some((op) => this.#moves.isStaged(op))) return CLUSTER;
    const local = commitLocally(this.#tree, ops, this.#hooks.now(), options);
    if (local === undefined) return CLUSTER;
    const unpaid = options.credited === true || !credit.isNeeded ? 'paid' : payAhead(credit, local.changes);
    if (unpaid !== 'paid') return unpaid === 'cluster' ? CLUSTER : { kind: 'quota', growth: unpaid };
    // A write-through under a lock would have to report that lock first.
    const admission = this.downgrades.admit(local, options.synced === true && options.sameSession !== true);
    return admission.kind === 'admitted' ? this.#acknowledge(local, options) : admission;
  }

  /** Applies an admitted change to the cache, and appends it to the log. */
  #acknowledge({ pending, changes, reliesOn }: LocalCommit, options: CommitOptions): Outcome {
    const { delegations } = this;
    assert(this.#returnsOfAll === 0, 'no change is acknowledged while all delegations are returned');
    for (const { ino } of reliesOn) {
      assert(isUsable(delegations.explicit.stateOf(ino)), 'a change relies only on usable delegations');
      this.slices.used(ino);
    }
    this.#moves.acknowledged(changes, pending.attrs);
    this.#c.cache.apply(changes, 'delegated');
    this.locks.moving(changes);
    delegations.explicit.named(changes.edits.entries);
    delegations.numbered(pending.ops);
    if (reliesOn.some(({ ino }) => this.slices.isContended(ino))) this.log.gather();
    this.log.append(pending, reliesOn, options.purpose);
    const crowded = delegations.crowded();
    if (crowded.length > 0) void this.#giveBack(crowded);
    return { kind: 'acknowledged', ok: pending.ok };
  }

  async #commitInCluster({ ops, options, route, lock, checkLocks }: Call): Promise<CommitResult> {
    const { locks } = this;
    const unstored = options.blocks?.unstored;
    if (unstored !== undefined) await unstored.store().finally(() => unstored.release());
    try {
      await route.deadline().race(this.#release(ops));
      const reporting = lock === undefined ? checkLocks && locks.secure(ops) : locks.reports.done(lock.ino);
      if (reporting !== undefined) await route.deadline().race(reporting);
    } catch (error) {
      if (lock !== undefined) locks.settled(lock);
      throw error;
    }
    checkLocks?.();
    void this.#giveBack(this.#moves.queuing(ops));
    this.#returnSurplus('commit');
    // The commit must follow every acknowledged change, so nothing is awaited in between.
    this.log.seal();
    const startMs = this.#c.timers.nowMs();
    this.awaitedCommits++;
    const result = await route.submit().finally(() => this.awaitedCommits--);
    this.#policy.waited(startMs);
    if (lock !== undefined) locks.settled(lock);
    return result;
  }

  /** Gives up the delegations and the local lock decisions that `ops` may invalidate. */
  async #release(ops: readonly Op[]): Promise<void> {
    const directories = this.#moves.prepare(ops);
    if (directories.length > 0) await this.#giveBack(directories);
    this.locks.asking(ops);
  }

  /** Must be called before the cache is dropped. Reintegration needs the names of changed files. */
  keepNames(): void {
    if (this.log.pending === 0) return;
    this.#keepFileNames();
    notePlaces(this.#c.cache, this.log.inos, this.log.replays.places);
    this.log.replays.save();
  }

  /** Returns whether a name is new. */
  #keepFileNames(): boolean {
    const { places } = this.log.replays;
    let hasChanged = false;
    for (const [ino, { place }] of this.delegations.explicit.files) {
      if (place === undefined || place === places.get(ino) || !this.log.touches(ino)) continue;
      places.set(ino, place);
      hasChanged = true;
    }
    return hasChanged;
  }

  /** Must be called for each commit that the cluster has applied. */
  applied(ops: readonly Op[], changes: AnsweredChangeSet): void {
    this.delegations.explicit.named(changes.edits?.entries ?? []);
    this.#moves.applied(ops, changes);
  }

  /** Whether other clients need a recall to change the inode. They may be able to read it. */
  owns(attr: Attr): boolean {
    return this.delegations.includes(attr);
  }

  /** Whether the inode is delegated to this client, and no other client can have a lease on it. */
  isExclusive(ino: number): boolean {
    const attr = this.#tree.ownAttr(ino);
    return attr !== undefined && !this.downgrades.isShared(attr);
  }

  /**
   * Whether the cluster's answer may lack changes of this client that are not in the cache. For
   * entries, pending changes of attributes do not matter, because those are in the cache.
   */
  isAheadOf(ino: number, question: Subject): boolean {
    const { log } = this;
    if (log.pending === 0) return false;
    if (log.replaying) return true;
    const cached = this.#c.cache.newestAttr(ino);
    // A file has no entries, but the cluster must know it to say so.
    if (question === 'inode' || (cached !== undefined && !isDirectory(cached))) return log.touches(ino);
    if (question === 'entries' && log.touchesEntriesOf(ino)) return true;
    for (const changed of log.inos) if (this.#c.cache.attr(changed) === undefined) return true;
    return false;
  }

  granted(grant: Granted): void {
    const { delegations, files, inos, lastInos, sharedMs } = grant;
    const { explicit } = this.delegations;
    const named = [...delegations, ...files].map(({ ino }) => ino);
    const unusable = named.filter((ino) => explicit.stateOf(ino) === 'Returning');
    this.downgrades.granted(grant);
    this.delegations.reserved(lastInos ?? inos);
    // A reintegration changes the local numbers of files.
    if (this.#returnsOfAll === 0 && !this.log.replaying) explicit.granted('files', files);
    else unusable.push(...files.map(({ ino }) => ino));
    if (this.#returnsOfAll === 0) explicit.granted('directories', delegations);
    this.locks.recordDelegations();
    this.#idleMs = 0;
    this.#watchIdle();
    if (sharedMs !== undefined) {
      for (const ino of named) if (isUsable(explicit.stateOf(ino))) this.slices.granted(ino, sharedMs);
      const directories = named.filter((ino) => explicit.directories.has(ino));
      if (directories.length > 1) this.#hooks.onTimeSlice(directories);
    }
    void this.#giveBack(unusable);
    this.#returnSurplus('grant');
  }

  holds(directory: number): boolean {
    return this.delegations.delegationOf(directory) !== undefined;
  }

  /** Requests the directories that a program will probably change after `ino`. */
  wantTree(ino: number, inos: number[]): void {
    if (!delegatesTrees(this.#hooks.level()) || !this.#policy.requests(ino, 'tree')) return;
    void this.#hooks.want({ ino, changesEntries: false, inos });
  }

  /** Whether the directory is delegated, and no other client is likely to need it. */
  mayKeepNames(directory: number): boolean {
    const root = this.delegations.delegationOf(directory)?.ino;
    if (root !== undefined) this.slices.used(root);
    return root !== undefined && !this.slices.isContended(root);
  }

  /** Never rejects. */
  async recalled({ inos, holdMs }: RecallDelegations): Promise<void> {
    this.recalls++;
    for (const ino of inos) this.delegations.explicit.step(ino, 'recall');
    if (holdMs !== undefined) {
      const pauseMs = this.#policy.pauseMs('writer', holdMs);
      await this.slices.hold(inos, holdMs, pauseMs, () => this.locks.holdsAny(inos));
    }
    // A time slice ends as the leader has planned it.
    void this.#giveBack(holdMs ? inos : [...inos, ...this.yieldedWith(inos)]);
    this.downgrades.wake();
  }

  #watchIdle(): void {
    const { directories, files } = this.delegations.explicit;
    if (directories.size + files.size === 0) return;
    this.#idleTimer ??= this.#c.timers.after(FILE_IDLE_MS, () => {
      this.#idleTimer = undefined;
      this.#returnSurplus(this.#idleMs < HOLDER_IDLE_MS ? 'timer' : 'idle');
      this.#idleMs += FILE_IDLE_MS;
      this.#watchIdle();
    });
  }

  #returnSurplus(occasion: ReturnOccasion): void {
    const { explicit } = this.delegations;
    void this.#giveBack(this.#policy.surplus(occasion).filter((ino) => isUsable(explicit.stateOf(ino))));
  }

  /** The client closes. Its delegations end with its session. */
  close(): void {
    this.#idleTimer?.cancel();
    this.log.seal();
  }

  /** The stream to the leader has ended. The delegations may now end without a message. */
  disconnected(): void {
    // A new grant recalls the leases of all readers, so it begins as Exclusive.
    this.downgrades.upgraded({ inos: [] });
    this.#loseAll();
  }

  /**
   * After a reconnect, all delegations of the session are returned, including grants that never
   * arrived here. The pending changes rely on the delegations, so they are sent first.
   */
  connected(): void {
    if (this.#wasConnected) {
      this.#returnsOfAll++;
      void this.log.giveBack('all').then(() => this.#returnsOfAll--);
    }
    this.#wasConnected = true;
  }

  /** Goes on with a batch of an earlier worker. Its blocks are built from `writes` again. */
  inherit(batch: BatchRecords, writes: InheritedWrites, target: BlockTarget): void {
    const changes = batch.changes.map(({ value }) => {
      const change = defined(value.change, 'the change of a record');
      if (change.ok === undefined) return this.locks.reports.inherit(change.time!, change.ops);
      // Earlier sessions may have had higher numbers, before a restore of the cluster.
      if (batch.inherited === undefined) this.delegations.numbered(change.ops);
      const contents = (): Uint8Array[] => writes.blocksOf(change.ops, value.slices);
      const hasBlocks = value.slices.length > 0 && change.ops.length > 0;
      return restored(change, hasBlocks ? keptBlocks(target, 0, contents) : undefined);
    });
    this.log.inherit(batch, changes);
  }

  /** The log has the changes of an earlier worker. Its locks follow, and then its delegations. */
  takeOver(): void {
    this.locks.takeOver();
    this.log.seal();
    this.#wasConnected = true;
  }

  sessionLost(): void {
    this.locks.sessionLost();
    this.#loseAll();
    this.delegations.sessionLost();
    this.#wasConnected = false;
  }

  /**
   * The session has ended, and the cluster has a new incarnation. Inode numbers and versions of the
   * pending changes prove nothing there. Their files are kept as copies.
   */
  epochEnded(): void {
    if (this.log.pending > 0) this.log.replays.epochEnded();
  }

  #loseAll(): void {
    const { directories, files } = this.delegations.explicit;
    this.keepNames();
    this.#end([...directories.keys(), ...files.keys()], 'lose');
    this.log.seal();
  }

  /** From now on, the cluster decides all changes in these directories and files. */
  #end(inos: readonly number[], event: 'return' | 'lose'): void {
    this.locks.giveBack(this.delegations.withJoined(inos));
    this.delegations.end(inos, event);
    this.slices.ended(inos);
    const dropped = this.#c.cache.dropOutlived();
    if (dropped.size > 0) this.#hooks.onForgotten([...dropped]);
  }

  /** Returns delegations with the open batch, after all changes so far. Never rejects. */
  async #giveBack(listed: readonly number[]): Promise<void> {
    if (listed.length === 0) return;
    const inos = [...new Set(listed)];
    if (this.#keepFileNames()) this.log.replays.save();
    this.#end(inos, 'return');
    await this.log.giveBack(inos);
    for (const ino of inos) this.delegations.explicit.step(ino, 'settle');
  }
}
