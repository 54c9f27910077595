import { FsError } from '../../../../base/errno.ts';
import { F_UNLCK } from '../../../../base/posix.ts';
import { type Lock, withLock, withoutRange } from '../../../../core/namespace/locks/ranges.ts';
import { releasesOf } from '../../../../core/namespace/locks/releases.ts';
import { lockRequestedBy } from '../../../../core/namespace/operations.ts';
import { lockRequestOf } from '../../../../core/namespace/ops/lock.ts';
import { inodesOf } from '../../../../core/rules/subtree.ts';
import type { Delegation, Op, SetLock, Time } from '../../../../gen/ringfs/v1/namespace.ts';
import { DELEGATED_LOCKS_MAX } from '../../../limits.ts';
import type { ChangeLog } from '../log/change-log.ts';
import { NO_CHANGE, type PendingChange } from '../log/pending-change.ts';
import type { HeldDelegations } from '../rights/held-delegations.ts';
import { isWithin } from './lock-escalation.ts';

/** Number of failures after which a release is given up. Its lock then ends with the session. */
const RELEASE_TRIES_MAX = 8;

/** A file in which no other client has locks. */
export interface LockedFile {
  readonly ino: number;
  /** The directory with all names of the file, or the file if it is delegated by itself. */
  readonly unit: number;
  /** Until then, another client is likely to ask for a lock. */
  readonly rivalUntilMs: number;
  held: readonly Lock[];
  /** The locks that the cluster has, or gets with the pending changes. */
  reported: readonly Lock[];
  /** The locks that the cluster has at least, even if it refuses the pending changes. */
  secured: readonly Lock[];
}

/** A link in the chain of losses. Only fences keep earlier links, so the chain needs no limit. */
interface Loss {
  /** Absent: the locks in all inodes. */
  readonly ino?: number;
  next?: Loss;
}

export interface LockReportsHooks {
  now(): Time;
  /** Whether this client still decides about the locks of the file. */
  decides(file: LockedFile): boolean;
  /** The log has a change with the `reported` locks of the file. */
  onReported(file: LockedFile): void;
  /** Programs may have had locks in this inode, which are lost. */
  onLost(ino: number): void;
}

/** An unchanged lock stays the same object. */
export function isUnreported({ held, reported }: LockedFile): boolean {
  return held.length !== reported.length || held.some((lock) => !reported.includes(lock));
}

export const isSecured = ({ held, secured }: LockedFile): boolean =>
  held.every((lock) => isWithin(secured, lock));

/**
 * Brings the locks that this client has decided into its log of changes. The cluster refuses those
 * changes if the delegation has ended. The locks are lost then, unless they are escalated.
 */
export class LockReports {
  readonly #log: ChangeLog;
  readonly #delegations: HeldDelegations;
  readonly #hooks: LockReportsHooks;
  /** The number of the last report, for each inode whose locks are among the pending changes. */
  readonly #reporting = new Map<number, number>();
  #lastLoss: Loss = {};
  #reports = 0;
  #sessionsLost = 0;

  constructor(
    components: { readonly log: ChangeLog; readonly delegations: HeldDelegations },
    hooks: LockReportsHooks,
  ) {
    this.#log = components.log;
    this.#delegations = components.delegations;
    this.#hooks = hooks;
  }

  /** Whether the cluster may have other locks of this client in the inode than programs have. */
  #isReporting(ino: number): boolean {
    if (this.#log.pending === 0) this.#reporting.clear();
    return this.#reporting.has(ino);
  }

  /**
   * Resolves when the reports about the inode are done. A refused report is followed by another
   * one, which would undo a request that did not wait for it. Undefined: now. Never rejects.
   */
  done(ino: number): Promise<void> | undefined {
    if (!this.#isReporting(ino)) return undefined;
    const last = this.#reporting.get(ino);
    return this.#log.flush().then(() => {
      if (this.#reporting.get(ino) === last) this.#reporting.delete(ino);
      return this.done(ino);
    });
  }

  /** Waits until the cluster has taken or refused the reports about these inodes. */
  async sent(inos: readonly number[]): Promise<void> {
    if (inos.some((ino) => this.#isReporting(ino))) await this.#log.flush();
  }

  /** Returns a check that throws EIO once the session, or a lock in a file of `ops`, is lost. */
  fence(ops: readonly Op[]): () => void {
    const before = this.#lastLoss;
    return () => {
      for (let loss = before.next; loss !== undefined; loss = loss.next) {
        if (loss.ino !== undefined && !inodesOf(ops).has(loss.ino)) continue;
        throw new FsError('EIO', 'a lock was lost before the data that it protected was stored');
      }
    };
  }

  #noteLoss(loss: Loss): void {
    this.#lastLoss.next = loss;
    this.#lastLoss = loss;
  }

  /** The locks in the inode are lost. Returns the requests of its pending reports. */
  displaced(ino: number): SetLock[] {
    this.#noteLoss({ ino });
    if (!this.#isReporting(ino)) return [];
    return this.#log.all
      .flatMap(({ ops }) => ops.flatMap((op) => lockRequestedBy(op) ?? []))
      .filter((lock) => lock.ino === ino);
  }

  /** The session has ended, and with it all its locks. */
  sessionLost(): void {
    this.#noteLoss({});
    this.#sessionsLost++;
    this.#reporting.clear();
  }

  /** `inherited`: the delegations of an earlier worker, which has granted the locks. */
  report(file: LockedFile, inherited?: readonly Delegation[]): void {
    if (!isUnreported(file)) return;
    const reliesOn = inherited ?? this.#over(file);
    const { ino, held, reported } = file;
    const releases = releasesOf(ino, [...reported, ...held]);
    const lost = (): void => this.#lost(ino, releases);
    const isEscalated = isSecured(file);
    file.reported = held;
    file.secured = isEscalated ? held : [];
    if (isEscalated) this.#narrow(file, reported, reliesOn, lost);
    else this.#append(ino, [...releases, ...held.map((lock) => lockOp(ino, lock))], reliesOn, lost);
    this.#hooks.onReported(file);
  }

  /**
   * A pending report of an earlier worker. If it is refused, all locks in its inode count as lost.
   */
  inherit(time: Time, ops: Op[]): PendingChange {
    const locks = ops.flatMap((op) => lockRequestedBy(op) ?? []);
    const inos = locks.slice(0, 1).map(({ ino }) => ino);
    for (const ino of inos) this.#reporting.set(ino, ++this.#reports);
    const onLost = (): void => {
      for (const ino of inos) this.#lost(ino, releasesOf(ino, locks));
    };
    return { ...NO_CHANGE, time, ops, inos, directories: [], onLost };
  }

  /** Takes an escalation. On success, it is among the `secured` locks. Never rejects. */
  async escalate(file: LockedFile, escalation: Lock): Promise<void> {
    const areShared = [...file.reported, escalation].every((lock) => !lock.exclusive);
    if (!areShared || !isSecured(file) || file.reported.length >= DELEGATED_LOCKS_MAX) this.report(file);
    const reported = withLock(file.reported, escalation);
    file.reported = reported;
    let isRefused = false;
    this.#append(file.ino, [lockOp(file.ino, escalation)], this.#over(file), () => {
      isRefused = true;
    });
    this.#hooks.onReported(file);
    await this.#log.flush();
    if (!isRefused && file.reported === reported) file.secured = reported;
  }

  /**
   * Cuts escalations down to the held locks. It frees no held byte in between, because a waiter
   * would get that byte.
   *
   * If the delegation has ended, only the releases are sent again. The cluster takes those even in
   * another client's delegation. A shared lock in an exclusive escalation then stays exclusive.
   */
  #narrow(
    file: LockedFile,
    escalations: readonly Lock[],
    reliesOn: readonly Delegation[],
    lost: () => void,
  ): void {
    const { ino } = file;
    const sessionsLost = this.#sessionsLost;
    const unused = (): Op[] => file.held.reduce(withoutRange, escalations).map((lock) => unlockOp(ino, lock));
    this.#append(ino, [...unused(), ...file.held.map((lock) => lockOp(ino, lock))], reliesOn, () => {
      const releases = unused();
      if (sessionsLost !== this.#sessionsLost || this.#hooks.decides(file) || !isSecured(file)) lost();
      else if (releases.length > 0) this.#append(ino, releases, [], lost);
    });
  }

  /**
   * The delegation had ended before the cluster got the locks, so other clients may have them. The
   * cluster may still have earlier locks of the same owners, which are released.
   */
  #lost(ino: number, releases: readonly Op[]): void {
    this.#noteLoss({ ino });
    this.#release(ino, releases, RELEASE_TRIES_MAX);
    this.#hooks.onLost(ino);
  }

  /** The releases need no delegation, but their batch can still be rejected. */
  #release(ino: number, releases: readonly Op[], tries: number): void {
    const sessionsLost = this.#sessionsLost;
    this.#append(ino, releases, [], () => {
      if (tries > 1 && sessionsLost === this.#sessionsLost) this.#release(ino, releases, tries - 1);
    });
  }

  #over({ unit }: LockedFile): Delegation[] {
    const delegation = this.#delegations.delegationOf(unit);
    return delegation === undefined ? [] : [delegation];
  }

  #append(ino: number, ops: readonly Op[], reliesOn: readonly Delegation[], onLost?: () => void): void {
    this.#reporting.set(ino, ++this.#reports);
    const change = {
      ...NO_CHANGE,
      time: this.#hooks.now(),
      ops: [...ops],
      inos: [ino],
      directories: [],
      onLost,
    };
    this.#log.append(change, reliesOn);
  }
}

const lockOp = (ino: number, lock: Lock): Op => ({
  body: { $case: 'setLock', value: lockRequestOf(ino, lock) },
});

const unlockOp = (ino: number, lock: Lock): Op => ({
  body: { $case: 'setLock', value: { ...lockRequestOf(ino, lock), type: F_UNLCK, pid: 0 } },
});
