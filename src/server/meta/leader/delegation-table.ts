import { assert } from '../../../base/assert.ts';
import { type Deferred, deferred } from '../../../base/async.ts';
import { count } from '../../../base/counts.ts';
import { DELEGATIONS_PER_SESSION_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { SetMap } from '../../../base/set-map.ts';
import { RESERVED_INOS_MIN } from '../../../core/namespace/limits.ts';
import type { SessionGrants } from '../../../core/namespace/read.ts';
import type { Granted } from '../../../core/namespace/types.ts';
import type { Delegation } from '../../../gen/ringfs/v1/namespace.ts';
import type { TimerHandle, Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import {
  DELEGATION_CHECK_MS,
  DELEGATION_MEMORY_MAX,
  DELEGATION_PATIENCE_MS,
  DELEGATION_RECALL_MS_MAX,
  LEASE_MARGIN_MS,
  LEASE_TTL_MS,
} from '../limits.ts';
import { proposeCommand } from '../propose.ts';
import { isTransient, type Replica } from '../replica.ts';
import type { FileLoans } from './file-loans.ts';
import type { GracePeriod } from './grace-period.ts';
import type { LeaseTable } from './leases.ts';
import { ReservedInos } from './reserved-inos.ts';
import type { SessionTable } from './sessions.ts';

export interface DelegationComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly leases: LeaseTable;
  readonly fileLoans: Pick<FileLoans, 'directoriesOf' | 'recallGranted'>;
  readonly sessions: SessionTable;
  readonly gracePeriod: Pick<GracePeriod, 'wait'>;
  /** Whether the disks have room for changes that mounts answer ahead. */
  readonly hasRoom: () => boolean;
  /** Whether only clients that take credit may work ahead. */
  readonly hasQuotas: () => boolean;
  readonly listGrants: () => Promise<readonly SessionGrants[]>;
  /** The session was told that it may use these directories and files. */
  readonly onAnnounced: (session: number, inos: readonly number[]) => void;
  /** The recall of a directory or of a file begins, other than for a hand-over. */
  readonly onRecall: (ino: number, isFile: boolean) => void;
  readonly onEnded: (session: number, ino: number) => void;
  /** For how long a recall of the directory is likely. */
  readonly sharedMs: (directory: number) => number;
}

interface PendingRecall {
  readonly session: number;
  readonly sinceMs: number;
  readonly done: Deferred<void>;
  timer: TimerHandle | undefined;
  revoking: boolean;
  /** Only a turn, or a run through a tree, waits for it. */
  isHandOver: boolean;
}

/**
 * The delegations of all sessions, and their recalls. The rows are in the state machine, so a new
 * leader reads the grants of former leaders and can recall them. `core/namespace/delegations.ts`
 * defines what a delegation covers. GrantPolicy chooses the directories, and FileGrants the
 * files. Where nothing else is said, a delegated file is treated as a directory is.
 *
 * Two rules keep other sessions from seeing an old state:
 *
 * - A read waits until what it needs is lent (Loans), or the delegations have ended. It is repeated
 *   if one of them ended while the rows were read.
 * - The state machine refuses a commit if a delegation of another session covers what it needs.
 */
export class DelegationTable {
  readonly #c: DelegationComponents;
  /** Session by delegated directory. */
  readonly #holders = new Map<number, number>();
  /** The same without the inodes that are known to be files. Former leaders' grants are not. */
  readonly #directories = new Map<number, number>();
  /** Number of delegated directories by session. */
  readonly #held = new Map<number, number>();
  readonly #reserved = new ReservedInos();
  /** The holder's next inode number at each grant. Unknown for the grants of former leaders. */
  readonly #firstInos = new Map<number, number>();
  /** The least of those numbers for each holder. Undefined after a change of the delegations. */
  #oldestInos: Map<number, number> | undefined;
  /** Recalls under way, by directory. */
  readonly #recalls = new Map<number, PendingRecall>();
  /** The value of `ends` when the last delegation of a directory ended. */
  readonly #endedAt = new LruMap<number, number>();
  /** `#endedAt` may lack values up to this one. */
  #endsForgotten = 0;
  #ends = 0;
  /** Directories whose grant is proposed and not applied yet. */
  readonly #grantsProposed = new Set<number>();
  /** Resolves when the session was told of its last grant. Absent if it was. */
  readonly #announcing = new Map<number, Promise<void>>();
  readonly #loaded: Deferred<void> = deferred();
  #isLoaded = false;
  #closed = false;

  constructor(components: DelegationComponents) {
    this.#c = components;
  }

  get size(): number {
    return this.#holders.size;
  }

  get recallsPending(): number {
    return this.#recalls.size;
  }

  /** Reads the delegations that former leaders granted. All reads wait for it. */
  async load(): Promise<void> {
    const before = this.#ends;
    const grants = await this.#c.listGrants();
    if (this.#endsForgotten > before) throw new Error('too many delegations have ended during the read');
    for (const { session, delegated, inos } of grants) {
      for (const range of inos) this.#reserved.add(session, range);
      for (const directory of delegated) {
        // Skips a delegation that ended, or was granted again, while the rows were read.
        if ((this.#endedAt.peek(directory) ?? 0) > before || this.#holders.has(directory)) continue;
        this.#hold(directory, session);
      }
    }
    this.#isLoaded = true;
    this.#loaded.resolve();
  }

  /** Resolves when `load` is done. Undefined: it is done. */
  ready(): Promise<void> | undefined {
    return this.#isLoaded ? undefined : this.#loaded.promise;
  }

  /** Number of delegations that have ended in this term. */
  get ends(): number {
    return this.#ends;
  }

  /**
   * Whether another session holds a delegation, or any delegation has ended since `ends` was
   * `mark`.
   */
  mayAffect(session: number, mark: number): boolean {
    if (this.#ends !== mark) return true;
    for (const holder of this.#held.keys()) if (holder !== session) return true;
    return false;
  }

  holderOf(directory: number): number | undefined {
    return this.#holders.get(directory);
  }

  /** The delegated directories and files of each session. */
  bySession(): SetMap<number, number> {
    const held = new SetMap<number, number>();
    for (const [ino, session] of this.#holders) held.add(session, ino);
    return held;
  }

  /** The elements of `directories` that are delegated to another session. */
  heldByOthers(session: number, directories: readonly number[]): number[] {
    return directories.filter((directory) => (this.#holders.get(directory) ?? session) !== session);
  }

  /**
   * Directories in which another session may have created the inode `ino` without the cluster
   * knowing it yet. A client can know the number of such an inode from a file handle.
   */
  possibleParents(session: number, ino: number): number[] {
    const out: number[] = [];
    for (const [directory, holder] of this.#directories) {
      if (holder !== session && this.#reserved.includes(holder, ino)) out.push(directory);
    }
    return out;
  }

  /** Whether there are `possibleParents`, without a pass through all delegations. */
  mayBeUnsent(session: number, ino: number): boolean {
    this.#oldestInos ??= this.#findOldestInos();
    for (const holder of this.#oldestInos.keys()) {
      if (holder !== session && this.#reserved.includes(holder, ino)) return true;
    }
    return false;
  }

  /**
   * Delegations of other sessions under which `directory` may have been made, as far as its number
   * tells. Such a delegation covers it too.
   */
  possibleCovers(session: number, directory: number): number[] {
    return [...this.#directories.keys()].filter((root) => this.mayCover(session, root, directory));
  }

  /** Whether `root` is among the `possibleCovers`. */
  mayCover(session: number, root: number, directory: number): boolean {
    const holder = this.#directories.get(root) ?? session;
    return holder !== session && this.#mayHaveMade(holder, this.#firstInos.get(root) ?? 0, directory);
  }

  /** Whether there are `possibleCovers`. Each read asks that, and a holder can have a thousand. */
  mayBeCovered(session: number, directory: number): boolean {
    this.#oldestInos ??= this.#findOldestInos();
    for (const [holder, firstIno] of this.#oldestInos) {
      if (holder !== session && this.#mayHaveMade(holder, firstIno, directory)) return true;
    }
    return false;
  }

  #findOldestInos(): Map<number, number> {
    const oldest = new Map<number, number>();
    for (const [root, holder] of this.#directories) {
      const firstIno = this.#firstInos.get(root) ?? 0;
      oldest.set(holder, Math.min(firstIno, oldest.get(holder) ?? firstIno));
    }
    return oldest;
  }

  #mayHaveMade(holder: number, firstIno: number, directory: number): boolean {
    return directory >= firstIno && this.#reserved.mayHaveIncluded(holder, directory);
  }

  /** Whether a delegation of one of `directories` may have ended since `ends` was `mark`. */
  endedSince(mark: number, directories: Iterable<number>): boolean {
    if (this.#ends === mark) return false;
    if (mark < this.#endsForgotten) return true;
    for (const directory of directories) if ((this.#endedAt.peek(directory) ?? 0) > mark) return true;
    return false;
  }

  /**
   * Resolves when the present delegations of `directories` have ended. The rows have all accepted
   * changes of their holders then. With `holdMs`, as in RecallDelegations, it is a hand-over and
   * starts no pause. After `close` it resolves at once.
   */
  async recall(directories: readonly number[], holdMs?: number): Promise<void> {
    if (this.#closed) return;
    const { sessions } = this.#c;
    const bySession = new SetMap<number, number>();
    const waits: Promise<void>[] = [];
    for (const directory of directories) {
      const session = this.#holders.get(directory);
      if (session === undefined) continue;
      if (!this.#recalls.has(directory)) bySession.add(session, directory);
      const pending = this.#recalls.get(directory) ?? this.#begin(directory, session);
      assert(pending.session === session, 'a recall ends with its delegation');
      if (holdMs === undefined && pending.isHandOver) {
        pending.isHandOver = false;
        this.#c.onRecall(directory, !this.#directories.has(directory));
      }
      waits.push(pending.done.promise);
    }
    for (const [session, [...inos]] of bySession) {
      sessions.get(session)?.link?.recallDelegations({ inos, holdMs });
    }
    await Promise.all(waits);
  }

  /** Begins to recall all delegations. */
  recallAll(): void {
    if (this.#holders.size > this.#recalls.size) void this.recall([...this.#holders.keys()]);
  }

  /** Whether the session may get a further delegation now. */
  accepts(session: number): boolean {
    const { worksAhead, takesCredit } = this.#c.sessions.get(session) ?? {};
    if (this.#closed || !this.#isLoaded || worksAhead !== true) return false;
    if (takesCredit !== true && this.#c.hasQuotas()) return false;
    return (this.#held.get(session) ?? 0) < DELEGATIONS_PER_SESSION_MAX && this.#c.hasRoom();
  }

  /** Whether the directory is not delegated, and no grant of it is under way. */
  isFree(directory: number): boolean {
    return !this.#holders.has(directory) && !this.#grantsProposed.has(directory);
  }

  /** A batch of the session has made the inode `ino`. Reserves more numbers if few are left. */
  made(session: number, ino: number): void {
    this.#reserved.used(session, ino);
    const last = this.#reserved.last(session);
    if (last !== undefined && last.end - ino <= RESERVED_INOS_MIN) void this.propose(session, []);
  }

  /**
   * The session has moved a directory. A directory that it has made under one of its delegations
   * may now be below another one, which was granted later.
   */
  movedDirectory(session: number): void {
    const roots = [...this.#firstInos.keys()].filter((root) => this.#holders.get(root) === session);
    const isKnown = roots.length === this.#held.get(session);
    const first = isKnown ? Math.min(...roots.map((root) => this.#firstInos.get(root)!)) : 0;
    for (const root of roots) this.#firstInos.set(root, first);
    this.#oldestInos = undefined;
  }

  /**
   * The state machine passes over directories that are delegated by then. Resolves when the session
   * was told. Never rejects.
   */
  async propose(session: number, inos: number[]): Promise<void> {
    try {
      for (const ino of inos) this.#grantsProposed.add(ino);
      await proposeCommand(this.#c.replica, { $case: 'delegate', value: { session, inos } });
    } catch (error) {
      if (!isTransient(error)) {
        this.#c.logger.error({ err: error, directories: inos }, 'delegations were not granted');
      }
    } finally {
      for (const ino of inos) this.#grantsProposed.delete(ino);
    }
    await this.#announcing.get(session);
  }

  /**
   * A grant was applied. Its session is told once no other session caches what it may
   * change. Leases of a former leader cannot be recalled, so it also waits for the grace period.
   */
  granted({ session, delegations, files, inos }: Granted): void {
    if (inos !== undefined) this.#reserved.add(session, inos);
    // Before `load` is done, the session may have lower numbers than the known ones.
    const firstReserved = this.#isLoaded ? this.#reserved.first(session)?.next : undefined;
    const firstIno = this.#reserved.nextAfterUse(session) ?? firstReserved ?? 0;
    for (const { ino } of delegations) {
      assert((this.#holders.get(ino) ?? session) === session, 'a directory is delegated to one session');
      this.#hold(ino, session);
      this.#firstInos.set(ino, firstIno);
    }
    for (const { ino } of files) {
      assert((this.#holders.get(ino) ?? session) === session, 'a file is delegated to one session');
      this.#hold(ino, session);
      this.#directories.delete(ino);
    }
    const mark = this.#ends;
    const inodes = [...delegations, ...files].map(({ ino }) => ino);
    const announce = (): void => {
      if (this.#closed) return;
      // A recall may have begun meanwhile. The session then gives back a delegation that it never
      // used, and must not begin to use it.
      const isHeld = (ino: number): boolean => !this.#recalls.has(ino) && !this.endedSince(mark, [ino]);
      const held = (all: readonly Delegation[]): Delegation[] => all.filter(({ ino }) => isHeld(ino));
      const lastInos = this.#reserved.last(session);
      const sharedMs = Math.max(0, ...inodes.map((ino) => this.#c.sharedMs(ino))) || undefined;
      this.#c.sessions.get(session)?.link?.granted({
        delegations: held(delegations),
        files: held(files),
        inos,
        lastInos,
        sharedMs,
        filesLentIn: this.#c.fileLoans.directoriesOf(session),
      });
      this.#c.onAnnounced(session, inodes.filter(isHeld));
    };
    const settled = this.#c.fileLoans.recallGranted(session, inodes, this.#holders.keys());
    const grace = this.#c.gracePeriod.wait();
    const unused = grace === undefined ? settled : Promise.all([settled, grace]);
    if (unused === undefined) announce();
    else this.#noteAnnouncing(session, unused.then(announce));
  }

  #noteAnnouncing(session: number, announced: Promise<void>): void {
    const all = Promise.all([this.#announcing.get(session), announced]).then(() => {
      if (this.#announcing.get(session) === all) this.#announcing.delete(session);
    });
    this.#announcing.set(session, all);
  }

  /** The session has ended, and its delegations with it. */
  expired(session: number): void {
    this.#reserved.forget(session);
  }

  /** A command ended these delegations. */
  ended(directories: readonly number[]): void {
    for (const directory of directories) {
      const holder = this.#holders.get(directory);
      if (holder !== undefined) this.#c.onEnded(holder, directory);
      if (!this.#release(directory) && this.#isLoaded) continue;
      this.#endedAt.set(directory, ++this.#ends);
      if (this.#endedAt.size > DELEGATION_MEMORY_MAX) this.#endsForgotten = this.#endedAt.takeOldest()!;
      const pending = this.#recalls.get(directory);
      this.#recalls.delete(directory);
      pending?.timer?.cancel();
      pending?.done.resolve();
    }
    this.recallUncovered(directories);
    assert(this.#recalls.size <= this.#holders.size, 'only a delegated directory is being recalled');
    assert(this.#firstInos.size <= this.#holders.size, 'only a delegated directory has a first number');
    assert(this.#held.size <= this.#holders.size, 'only a session with a delegation has a count');
  }

  /**
   * A file whose own delegation has ended is covered by that of its directory. Its former holder
   * must lose its lease, because the holder of the directory changes the file without a recall.
   */
  recallUncovered(files: readonly number[]): void {
    const { leases } = this.#c;
    const byHolder = new SetMap<number | undefined, number>();
    for (const file of files) {
      const directory = leases.directoryOf(file);
      const holder = directory === undefined ? undefined : this.#holders.get(directory);
      // Before `load` is done, the holder of the directory is not known.
      const isUnknown = directory !== undefined && !this.#isLoaded;
      if (holder !== undefined || isUnknown) byHolder.add(holder, file);
    }
    for (const [holder, [...uncovered]] of byHolder) leases.recallUnchanged(uncovered, holder);
  }

  /**
   * Ends all waits, because leadership is over. After a wait, callers must check that this server
   * still leads.
   */
  close(): void {
    this.#closed = true;
    this.#loaded.resolve();
    for (const { timer, done } of this.#recalls.values()) {
      timer?.cancel();
      done.resolve();
    }
    this.#recalls.clear();
  }

  #hold(directory: number, session: number): void {
    this.#release(directory);
    this.#holders.set(directory, session);
    this.#directories.set(directory, session);
    this.#oldestInos = undefined;
    count(this.#held, session, 1);
  }

  /** Returns false if the directory was not delegated. */
  #release(directory: number): boolean {
    const session = this.#holders.get(directory);
    if (session === undefined) return false;
    this.#holders.delete(directory);
    this.#directories.delete(directory);
    this.#firstInos.delete(directory);
    this.#oldestInos = undefined;
    count(this.#held, session, -1);
    return true;
  }

  #begin(directory: number, session: number): PendingRecall {
    const pending: PendingRecall = {
      session,
      sinceMs: this.#c.timers.nowMs(),
      done: deferred(),
      timer: undefined,
      revoking: false,
      isHandOver: true,
    };
    this.#recalls.set(directory, pending);
    this.#watch(directory, pending);
    return pending;
  }

  /**
   * Revokes the delegations of a holder that is silent for DELEGATION_PATIENCE_MS, or does not give
   * back within DELEGATION_RECALL_MS_MAX.
   */
  #watch(directory: number, pending: PendingRecall): void {
    const { timers, logger, sessions } = this.#c;
    pending.timer = timers.after(DELEGATION_CHECK_MS, () => {
      const now = timers.nowMs();
      const contactMs = sessions.get(pending.session)?.lastContactMs ?? pending.sinceMs;
      const silent = now - contactMs >= DELEGATION_PATIENCE_MS;
      this.#watch(directory, pending);
      if (pending.revoking || (!silent && now - pending.sinceMs < DELEGATION_RECALL_MS_MAX)) return;
      pending.revoking = true;
      const client = sessions.get(pending.session)?.name;
      logger.warn(
        { session: pending.session, client, directory, silent },
        'revoking the delegations of a session',
      );
      // The client gets no more lease time without its stream. Once the lease time is over, it does
      // not answer from its cache.
      sessions.get(pending.session)?.link?.close();
      timers.after(LEASE_TTL_MS + LEASE_MARGIN_MS, () => this.#revoke(directory, pending));
    });
  }

  #revoke(directory: number, pending: PendingRecall): void {
    const { logger, replica } = this.#c;
    // The recall has ended if the client has given the directory back meanwhile.
    if (this.#closed || this.#recalls.get(directory) !== pending) return;
    assert(this.#holders.get(directory) === pending.session, 'only the holder loses its delegations');
    const value = { session: pending.session };
    proposeCommand(replica, { $case: 'revokeDelegations', value }).catch((error: unknown) => {
      pending.revoking = false;
      if (!isTransient(error)) logger.error({ err: error }, 'delegations were not revoked');
    });
  }
}
