import { assert } from '../../../../base/assert.ts';
import { Backoff } from '../../../../base/backoff.ts';
import { LruMap } from '../../../../base/lru-map.ts';
import { F_UNLCK, F_WRLCK } from '../../../../base/posix.ts';
import { executeOps } from '../../../../core/namespace/commit.ts';
import { CommitContext } from '../../../../core/namespace/context.ts';
import { lockKey } from '../../../../core/namespace/keys.ts';
import { entryOf, lockOf } from '../../../../core/namespace/locks/inode-locks.ts';
import {
  conflicts,
  type Lock,
  rangeOf,
  withLock,
  withoutRange,
} from '../../../../core/namespace/locks/ranges.ts';
import { lockBucket } from '../../../../core/namespace/locks/session-locks.ts';
import { hasSubject, nodeMadeBy } from '../../../../core/namespace/operations.ts';
import {
  conflictingLock,
  lockRequestOf,
  lockWanted,
  requestOf,
} from '../../../../core/namespace/ops/lock.ts';
import { LOCK } from '../../../../core/namespace/rows.ts';
import { type ChangeSet, RowNotLoaded } from '../../../../core/namespace/types.ts';
import { inodesOf } from '../../../../core/rules/subtree.ts';
import type { GetLockReply } from '../../../../gen/ringfs/v1/meta.ts';
import {
  type Attr,
  type CommitOk,
  type Delegation,
  LockOutcome,
  type Op,
  type SetLock,
  type Time,
} from '../../../../gen/ringfs/v1/namespace.ts';
import type { TimerHandle, Timers } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import type { DisplacedLocks } from '../../../../ports/meta-service.ts';
import {
  DELEGATED_LOCK_FILES_MAX,
  DELEGATED_LOCKS_MAX,
  LOCK_REPORT_MS,
  LOCKS_SHARED_PAUSE,
} from '../../../limits.ts';
import { DurableMap } from '../../../state/durable.ts';
import type { IntentLog } from '../../../state/intent-log.ts';
import { CachedRows } from '../cached-rows.ts';
import type { ChangeLog } from '../log/change-log.ts';
import type { HeldDelegations } from '../rights/held-delegations.ts';
import type { ClientTimeSlices } from '../rights/time-slices.ts';
import { escalationFor, isWithin } from './lock-escalation.ts';
import { isSecured, isUnreported, type LockedFile, LockReports } from './lock-reports.ts';

interface SharedFile {
  readonly untilMs: number;
  readonly backoff: Backoff;
  readonly epoch: number;
}

export interface DelegatedLocksComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly delegations: HeldDelegations;
  readonly log: ChangeLog;
  readonly intents?: IntentLog | undefined;
  readonly slices: Pick<ClientTimeSlices, 'isContended'>;
  /** The current attributes of a delegated inode. Undefined: not known. */
  readonly ownAttr: (ino: number) => Attr | undefined;
}

export interface DelegatedLocksHooks {
  now(): Time;
  readLocks(wanted: SetLock): Promise<GetLockReply>;
  /** Programs had locks in this inode, which are lost. */
  onLocksLost(ino: number): void;
}

/** Whether an operation is about locks, or may take a file out of its delegation. */
const isLeaving = (op: Op): boolean =>
  hasSubject(op.body, 'locks') || (hasSubject(op.body, 'names') && nodeMadeBy(op) === undefined);

/**
 * Decides about locks in files that are delegated to this client, with the rules of the cluster. No
 * other client can lock such a file before the delegation is recalled. The cluster gets the locks
 * with the last changes before that, and every LOCK_REPORT_MS. A rival would take a lock as soon as
 * the delegation is revoked. So where one is likely, locks are escalated (`lock-escalation.ts`).
 *
 * The cluster decides about a request that has to wait. So it sees all waits of all clients, and
 * finds deadlocks.
 */
export class DelegatedLocks {
  readonly reports: LockReports;
  readonly #c: DelegatedLocksComponents;
  readonly #hooks: DelegatedLocksHooks;
  /** The files with locks that no change reports yet. */
  readonly #records: DurableMap<'DELEGATED_LOCKS'> | undefined;
  readonly #files = new Map<number, LockedFile>();
  /** Calls of `readLocks` under way, by inode. The answer to a removed one is not used. */
  readonly #reads = new Map<number, Promise<void>>();
  /** Number of requests by inode that the cluster has to decide, and has not answered. */
  readonly #asked = new Map<number, number>();
  /** Inodes in which other clients had locks. A pause or a new grant precedes the next read. */
  readonly #shared = new LruMap<number, SharedFile>(DELEGATED_LOCK_FILES_MAX);
  /** Escalations under way, by inode. */
  readonly #escalating = new Map<number, Promise<void>>();
  #timer: TimerHandle | undefined;
  /** Number of requests that were decided locally. */
  decided = 0;

  constructor(components: DelegatedLocksComponents, hooks: DelegatedLocksHooks) {
    this.#c = components;
    this.#hooks = hooks;
    this.#records = components.intents && new DurableMap(components.intents, 'DELEGATED_LOCKS', 'ino');
    this.reports = new LockReports(components, {
      now: () => hooks.now(),
      decides: (file) => this.#files.get(file.ino) === file,
      onReported: (file) => this.#record(file),
      onLost: (ino) => {
        this.#files.delete(ino);
        hooks.onLocksLost(ino);
        this.#records?.delete(ino);
      },
    });
  }

  // Requests --------------------------------------------------------------------------------------

  /**
   * Must be called, and awaited, before `decide`. Data that was written under an exclusive lock is
   * durable before the lock is released. Never rejects.
   */
  prepare(wanted: SetLock): Promise<void> | undefined {
    const { ino, type } = wanted;
    const file = this.#files.get(ino);
    if (file === undefined) {
      // In a time slice, a lock from the cluster is kept as the escalation for the next ones.
      const isWorthReading = type !== F_UNLCK || this.#isContended(this.#delegationOf(ino)?.ino);
      const reading = this.#reads.get(ino) ?? (isWorthReading ? this.#read(wanted) : undefined);
      return reading?.then(() => (this.#files.has(ino) ? this.prepare(wanted) : undefined));
    }
    const { log } = this.#c;
    return (
      this.#escalate(file, wanted) ?? (log.touches(ino) && weakens(file, wanted) ? log.flush() : undefined)
    );
  }

  /** Takes an escalation if the request needs one. That flushes the log. Never rejects. */
  #escalate(file: LockedFile, wanted: SetLock): Promise<void> | undefined {
    const { ino } = file;
    const lock = this.#unescalated(file, wanted);
    if (lock === undefined) return undefined;
    const earlier = this.#escalating.get(ino);
    if (earlier !== undefined) return earlier.then(() => this.prepare(wanted));
    const escalation = escalationFor(file.held, lock);
    if (escalation === undefined) return undefined;
    this.#makeRoom(file);
    const escalating = this.reports.escalate(file, escalation).finally(() => this.#escalating.delete(ino));
    this.#escalating.set(ino, escalating);
    this.#arm();
    return escalating;
  }

  /** The lock that the request would get, if it lacks a necessary escalation. Never throws. */
  #unescalated(file: LockedFile, wanted: SetLock): Lock | undefined {
    if (wanted.type >= F_UNLCK) return undefined;
    const hasRival = this.#c.timers.nowMs() < file.rivalUntilMs || this.#isContended(this.rootOf(file.ino));
    if (!hasRival || rangeOf(wanted.range) === undefined) return undefined;
    const lock = lockWanted(wanted, 0);
    return isWithin(file.secured, lock) || file.held.some((other) => conflicts(other, lock))
      ? undefined
      : lock;
  }

  #isContended(root: number | undefined): boolean {
    return root !== undefined && this.#c.slices.isContended(root);
  }

  /** Undefined: the cluster has to decide. `settled` must be called then. Throws FsError. */
  decide(wanted: SetLock): CommitOk | undefined {
    const { ino } = wanted;
    const ok = this.#decide(wanted);
    if (ok === undefined) {
      this.#asked.set(ino, (this.#asked.get(ino) ?? 0) + 1);
      // A read under way may lack the lock that the cluster is about to grant.
      this.#reads.delete(ino);
    } else this.decided++;
    return ok;
  }

  #decide(wanted: SetLock): CommitOk | undefined {
    const file = this.#files.get(wanted.ino);
    if (file === undefined || this.#unescalated(file, wanted) !== undefined) return undefined;
    if (file.held.length >= DELEGATED_LOCKS_MAX && mayAddRange(file, wanted)) return undefined;
    const ok = this.#grantPlain(file, wanted) ?? this.#runStateMachine(file, wanted);
    this.#record(file);
    if (isUnreported(file)) this.#arm();
    return ok;
  }

  /** A database calls fcntl(2) several times in each transaction, and rarely meets a conflict. */
  #grantPlain(file: LockedFile, wanted: SetLock): CommitOk | undefined {
    const { ino, flock, type } = wanted;
    if (flock || file.held.length >= DELEGATED_LOCKS_MAX) return undefined;
    const lock = lockWanted(wanted, 0);
    if (type === F_UNLCK) file.held = withoutRange(file.held, lock);
    else {
      const isFree = !file.held.some((other) => conflicts(other, lock));
      if (!isFree || this.#c.ownAttr(ino) === undefined) return undefined;
      file.held = withLock(file.held, lock);
    }
    return { results: [{ ino, offset: 0, lock: LockOutcome.GRANTED }], touched: [] };
  }

  #runStateMachine(file: LockedFile, wanted: SetLock): CommitOk | undefined {
    const rows = new CachedRows({
      attr: this.#c.ownAttr,
      locks: () => ({ held: file.held.map(entryOf), waiting: [], version: 0 }),
    });
    try {
      const op: Op = { body: { $case: 'setLock', value: wanted } };
      const { ok } = executeOps(new CommitContext(rows, 0, this.#hooks.now(), 0), [op]);
      const row = rows.read(lockKey(wanted.ino), LOCK);
      assert((row?.waiting.length ?? 0) === 0, 'only the cluster lets a request wait');
      file.held = row?.held.map(lockOf) ?? [];
      return ok;
    } catch (error) {
      if (error instanceof RowNotLoaded) return undefined;
      throw error;
    }
  }

  /**
   * A request that `decide` has left to the cluster was answered, or will never be sent. A sent
   * request without an answer may take effect at any time. So the cluster decides about its inode
   * until the session ends.
   */
  settled({ ino }: SetLock): void {
    const left = (this.#asked.get(ino) ?? 0) - 1;
    if (left > 0) this.#asked.set(ino, left);
    else this.#asked.delete(ino);
  }

  /**
   * A lock that conflicts with `wanted`. Null: there is none. Undefined: the cluster knows. Throws
   * EINVAL.
   */
  conflicting(wanted: SetLock): SetLock | null | undefined {
    const file = this.#files.get(wanted.ino);
    if (file === undefined) return undefined;
    const lock = conflictingLock(file.held.map(entryOf), 0, wanted);
    return lock === undefined ? null : requestOf(wanted.ino, lock);
  }

  /** The delegation under which this client decides about the locks of a file. */
  rootOf(ino: number): number | undefined {
    const file = this.#files.get(ino);
    return file && this.#c.delegations.delegationOf(file.unit)?.ino;
  }

  /** Whether a program has a lock under one of these delegations. */
  holdsAny(roots: readonly number[]): boolean {
    for (const { ino, held } of this.#files.values()) {
      if (held.length > 0 && roots.includes(this.rootOf(ino) ?? 0)) return true;
    }
    return false;
  }

  /** Number of files whose latest locks the cluster does not have yet. */
  get unreported(): number {
    return [...this.#files.values()].filter(isUnreported).length;
  }

  // What the cluster knows ------------------------------------------------------------------------

  /** Reads the locks of a file, if this client may then decide about them. Never rejects. */
  #read(wanted: SetLock): Promise<void> | undefined {
    const { ino } = wanted;
    const { timers, logger } = this.#c;
    const before = this.#delegationOf(ino);
    const shared = this.#shared.peek(ino);
    const isShared =
      shared !== undefined && shared.epoch === before?.epoch && timers.nowMs() < shared.untilMs;
    if (before === undefined || isShared || this.#asked.has(ino)) return undefined;
    const read = async (): Promise<void> => {
      try {
        await this.reports.done(ino);
        const { alone, rivalMs = 0 } = await this.#hooks.readLocks(wanted);
        if (this.#reads.get(ino) !== reading) return;
        const locks = alone?.locks;
        const attr = this.#c.ownAttr(ino);
        const after = this.#delegationOf(ino);
        if (locks === undefined || locks.length >= DELEGATED_LOCKS_MAX) {
          const backoff = shared?.epoch === before.epoch ? shared.backoff : new Backoff(LOCKS_SHARED_PAUSE);
          this.#shared.set(ino, { untilMs: timers.nowMs() + backoff.nextMs(), backoff, epoch: before.epoch });
        } else if (attr !== undefined && after?.ino === before.ino && after.epoch === before.epoch) {
          const held = locks.map((lock) => ({ ...lockWanted(lock, 0), ticket: 0 }));
          this.#shared.delete(ino);
          this.#add(attr, held, timers.nowMs() + rivalMs);
        }
      } catch (error) {
        logger.debug({ err: error, ino }, 'the locks of a file could not be read');
      } finally {
        if (this.#reads.get(ino) === reading) this.#reads.delete(ino);
      }
    };
    const reading = read();
    this.#reads.set(ino, reading);
    return reading;
  }

  #delegationOf(ino: number): Delegation | undefined {
    const attr = this.#c.ownAttr(ino);
    return attr && this.#c.delegations.delegationOf(this.#c.delegations.unitOf(attr));
  }

  #add(attr: Attr, held: readonly Lock[], rivalUntilMs: number): void {
    const { ino } = attr;
    const unit = this.#c.delegations.unitOf(attr);
    this.#files.set(ino, { ino, unit, rivalUntilMs, held, reported: held, secured: held });
    if (this.#files.size <= DELEGATED_LOCK_FILES_MAX) return;
    const [oldest] = this.#files.keys();
    this.#leave(oldest!);
  }

  /** The cluster decides from now on about these files, and those below these directories. */
  giveBack(directories: readonly number[]): void {
    const { delegations } = this.#c;
    for (const [ino, { unit }] of this.#files) {
      const delegation = delegations.delegationOf(unit);
      if (delegation === undefined || directories.includes(delegation.ino)) this.#leave(ino);
    }
    this.recordDelegations();
  }

  /**
   * A file may have come under another delegation. A successor must report its locks under that
   * one.
   */
  recordDelegations(): void {
    for (const { ino, reliesOn } of this.#records?.values() ?? []) {
      const file = this.#files.get(ino);
      if (file !== undefined && this.#c.delegations.delegationOf(file.unit) !== reliesOn[0]) {
        this.#record(file);
      }
    }
  }

  #record(file: LockedFile): void {
    const { ino, unit, held, reported } = file;
    if (this.#records === undefined || this.#files.get(ino) !== file) return;
    const delegation = this.#c.delegations.delegationOf(unit);
    if (!isUnreported(file)) this.#records.delete(ino);
    else {
      this.#records.set(ino, {
        reliesOn: delegation === undefined ? [] : [delegation],
        held: held.map((lock) => lockRequestOf(ino, lock)),
        reported: reported.map((lock) => lockRequestOf(ino, lock)),
        isSecured: isSecured(file),
      });
    }
  }

  /** Reports the locks of an earlier worker, under its delegations. */
  takeOver(): void {
    for (const saved of this.#records?.values() ?? []) {
      const { ino } = saved;
      const held = saved.held.map((lock) => lockWanted(lock, 0));
      const reported = saved.reported.map((lock) => lockWanted(lock, 0));
      const secured = saved.isSecured ? held : [];
      this.reports.report({ ino, unit: ino, rivalUntilMs: 0, held, reported, secured }, saved.reliesOn);
      this.#records?.delete(ino);
    }
  }

  /** Must be called before a change of these attributes is added to the log. */
  moving({ inodes }: ChangeSet): void {
    if (this.#files.size === 0) return;
    for (const { attr } of inodes) {
      const file = this.#files.get(attr.ino);
      if (file !== undefined && this.#c.delegations.unitOf(attr) !== file.unit) this.#leave(attr.ino);
    }
  }

  /** Must be called before the cluster is asked to apply `ops`. */
  asking(ops: readonly Op[]): void {
    if (this.#files.size === 0) return;
    const named = inodesOf(ops.filter(isLeaving));
    if (named.size === 0) return;
    for (const [ino, { unit }] of this.#files) {
      // A file with names in several directories may be meant through any of them.
      const hasOtherNames = unit !== ino && this.#c.ownAttr(ino)?.parent !== unit;
      if (named.has(ino) || named.has(unit) || hasOtherNames) this.#leave(ino);
    }
  }

  /**
   * Brings the locks on which a commit relies to the cluster. Otherwise they would end with the
   * delegation, and the commit could arrive after that. Never rejects.
   */
  secure(ops: readonly Op[]): Promise<void> {
    const inos = [...inodesOf(ops)];
    for (const file of inos.flatMap((ino) => this.#files.get(ino) ?? [])) {
      if (!isSecured(file)) this.#report(file);
    }
    return this.reports.sent(inos);
  }

  /** Forgets a file. Returns the owners whose releases the cluster may lack. */
  displaced(ino: number): DisplacedLocks['owners'] {
    const reported = this.#files.get(ino)?.reported ?? [];
    this.#files.delete(ino);
    this.#records?.delete(ino);
    return [...reported, ...this.reports.displaced(ino)];
  }

  /** The session has ended, and with it all its locks. */
  sessionLost(): void {
    for (const ino of this.#files.keys()) this.#records?.delete(ino);
    this.#files.clear();
    this.#asked.clear();
    this.reports.sessionLost();
  }

  /** From now on, the cluster decides about the locks of this file. */
  #leave(ino: number): void {
    const file = this.#files.get(ino);
    if (file === undefined) return;
    this.#report(file);
    this.#files.delete(ino);
  }

  #report(file: LockedFile): void {
    if (file.held.length > 0) this.#makeRoom(file);
    this.reports.report(file);
  }

  /**
   * The cluster limits the locked inodes in each bucket. So before it gets the first lock of a
   * file, it gets the releases that free other inodes of that bucket.
   */
  #makeRoom({ ino, reported }: LockedFile): void {
    if (reported.length > 0) return;
    for (const other of this.#files.values()) {
      if (other.held.length === 0 && lockBucket(other.ino) === lockBucket(ino)) this.reports.report(other);
    }
  }

  #arm(): void {
    this.#timer ??= this.#c.timers.after(LOCK_REPORT_MS, () => {
      this.#timer = undefined;
      for (const file of this.#files.values()) this.#report(file);
    });
  }
}

/** A release adds a range if it splits a lock. Throws EINVAL. */
function mayAddRange({ held }: LockedFile, wanted: SetLock): boolean {
  return wanted.type !== F_UNLCK || withoutRange(held, lockWanted(wanted, 0)).length > held.length;
}

/** Whether the owner may give up an exclusive lock. flock(2) always gives up the old lock first. */
function weakens({ held }: LockedFile, { owner, flock, type }: SetLock): boolean {
  if (type === F_WRLCK && !flock) return false;
  return held.some((lock) => lock.exclusive && lock.owner === owner && lock.flock === flock);
}
