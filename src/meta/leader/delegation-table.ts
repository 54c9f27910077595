import { DELEGATIONS_PER_SESSION_MAX, RESERVED_INO_RANGES_MAX } from '../../base/limits.ts';
import { LruMap } from '../../base/lru-map.ts';
import { RESERVED_INOS_MIN } from '../../core/namespace/limits.ts';
import type { SessionGrants } from '../../core/namespace/read.ts';
import type { Granted } from '../../core/namespace/types.ts';
import type { Attr, InoRange } from '../../gen/ringfs/v1/namespace.ts';
import type { TimerHandle, Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import {
  DELEGATION_CHECK_MS,
  DELEGATION_MEMORY_MAX,
  DELEGATION_PATIENCE_MS,
  DELEGATION_PAUSE_MS_MAX,
  DELEGATION_PAUSE_MS_MIN,
  DELEGATION_RECALL_MS_MAX,
  DELEGATION_STRIDE_MS,
  DELEGATION_WALK_MIN,
  DELEGATIONS_PER_WALK_MAX,
  LEASE_MARGIN_MS,
  LEASE_TTL_MS,
} from '../limits.ts';
import { proposeCommand } from '../propose.ts';
import { isTransient, type Replica } from '../replica.ts';
import { type Deferred, deferred } from './deferred.ts';
import type { LeaseTable } from './leases.ts';
import type { SessionTable } from './sessions.ts';

export interface DelegationComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;
  /** Whether the disks have room for changes that mounts answer ahead. */
  readonly hasRoom: () => boolean;
  readonly listGrants: () => Promise<readonly SessionGrants[]>;
  readonly listSubdirectories: (directory: number) => Promise<readonly number[]>;
  /** The directory whose delegation would cover the inode. */
  readonly readCovering: (ino: number) => Promise<Attr | undefined>;
}

/** A session changes the subdirectories of one directory, one after another. */
interface Walk {
  readonly session: number;
  readonly changed: number;
}

/** The directories that are delegated together with another one. */
interface Around {
  /** The parent, if the siblings are among them. */
  readonly siblingsOf: number | undefined;
  readonly withBelow: boolean;
}

/** A session changes one directory soon after another. */
interface Stride {
  readonly directories: number;
  readonly lastMs: number;
}

interface PendingRecall {
  readonly session: number;
  readonly sinceMs: number;
  readonly done: Deferred<void>;
  timer: TimerHandle | undefined;
  revoking: boolean;
}

interface Pause {
  readonly untilMs: number;
  readonly lengthMs: number;
}

const NO_STRIDE: Stride = { directories: 0, lastMs: 0 };

/**
 * Sets a value. If the map has more than DELEGATION_MEMORY_MAX entries then, the oldest one is
 * removed and its value returned.
 */
function remember<V>(map: LruMap<number, V>, key: number, value: V): V | undefined {
  map.set(key, value);
  return map.size > DELEGATION_MEMORY_MAX ? map.takeOldest() : undefined;
}

/**
 * The delegations of all sessions, and their recalls. The rows are in the state machine, so a new
 * leader reads the grants of former leaders and can recall them. `core/namespace/delegations.ts`
 * defines what a delegation covers.
 *
 * Two rules keep other sessions from seeing an old state:
 *
 * - A read waits until the delegations that cover it have ended. It is repeated if one of them
 *   ended while the rows were read.
 * - The state machine refuses a commit if a delegation of another session covers what it needs.
 */
export class DelegationTable {
  readonly #c: DelegationComponents;
  /** Session by delegated directory. */
  readonly #holders = new Map<number, number>();
  /** Number of delegated directories by session. */
  readonly #held = new Map<number, number>();
  /**
   * Reserved inode numbers by session. An inode that the cluster does not have yet may have one.
   */
  readonly #reserved = new LruMap<number, readonly InoRange[]>();
  /** The lowest number that the next new inode of each session can have. */
  readonly #nextInos = new LruMap<number, number>();
  /** That number at the grant of each delegation. Unknown for the grants of former leaders. */
  readonly #firstInos = new Map<number, number>();
  /** Recalls under way, by directory. */
  readonly #recalls = new Map<number, PendingRecall>();
  /** Directories that were recalled lately, and are not delegated again before a pause is over. */
  readonly #pauses = new LruMap<number, Pause>();
  /** The value of `ends` when the last delegation of a directory ended. */
  readonly #endedAt = new LruMap<number, number>();
  /** `#endedAt` may lack values up to this one. */
  #endsForgotten = 0;
  #ends = 0;
  /** The last walk below each directory. */
  readonly #walks = new LruMap<number, Walk>();
  readonly #strides = new LruMap<number, Stride>();
  /** The last session that used each file or directory, as `used` was told. */
  readonly #users = new LruMap<number, number>();
  /** Directories whose grant is proposed and not applied yet. */
  readonly #grantsProposed = new Set<number>();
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
    for (const { session, delegated, inos } of await this.#c.listGrants()) {
      for (const range of inos) this.#reserve(session, range);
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
    for (const holder of this.#holders.values()) if (holder !== session) return true;
    return false;
  }

  /** The elements of `directories` that are delegated to another session. */
  heldByOthers(session: number, directories: Iterable<number>): number[] {
    const out: number[] = [];
    for (const directory of directories) {
      const holder = this.#holders.get(directory);
      if (holder !== undefined && holder !== session) out.push(directory);
    }
    return out;
  }

  /**
   * Directories in which another session may have created the inode `ino` without the cluster
   * knowing it yet. A client can know the number of such an inode from a file handle.
   */
  possibleParents(session: number, ino: number): number[] {
    const out: number[] = [];
    for (const [directory, holder] of this.#holders) {
      const ranges = holder === session ? [] : (this.#reserved.peek(holder) ?? []);
      if (ranges.some(({ next, end }) => next <= ino && ino < end)) out.push(directory);
    }
    return out;
  }

  /**
   * Delegations of other sessions under which `directory` may have been made, as far as its number
   * tells. Such a delegation covers it too.
   */
  possibleCovers(session: number, directory: number): number[] {
    const out: number[] = [];
    for (const [root, holder] of this.#holders) {
      if (holder === session || directory < (this.#firstInos.get(root) ?? 0)) continue;
      const ranges = this.#reserved.peek(holder) ?? [];
      // Numbers before the first range may have been reserved too.
      if (ranges.some(({ next, end }, at) => (at === 0 || next <= directory) && directory < end)) {
        out.push(root);
      }
    }
    return out;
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
   * changes of their holders then.
   */
  async recall(directories: readonly number[]): Promise<void> {
    const bySession = new Map<number, number[]>();
    const waits: Promise<void>[] = [];
    for (const directory of directories) {
      const session = this.#holders.get(directory);
      if (session === undefined) continue;
      const pending = this.#recalls.get(directory);
      if (pending !== undefined) {
        waits.push(pending.done.promise);
        continue;
      }
      waits.push(this.#begin(directory, session).done.promise);
      const inos = bySession.get(session);
      if (inos === undefined) bySession.set(session, [directory]);
      else inos.push(directory);
    }
    for (const [session, inos] of bySession) this.#c.sessions.get(session)?.link?.recallDelegations({ inos });
    await Promise.all(waits);
  }

  /** Begins to recall all delegations. */
  recallAll(): void {
    if (!this.#closed && this.#holders.size > this.#recalls.size) void this.recall([...this.#holders.keys()]);
  }

  /**
   * Proposes to delegate a directory to a session that has changed its entries. More changes are
   * likely to follow.
   *
   * After DELEGATION_WALK_MIN subdirectories of one parent, the session probably changes the others
   * too, as `rm -r` and `tar` do. After as many directories anywhere, one soon after another, it
   * probably changes those below this one. They are delegated too, unless another
   * session uses them.
   */
  proposeGrant(session: number, { ino, parent }: Pick<Attr, 'ino' | 'parent'>): void {
    if (this.#closed || !this.#isLoaded || !this.#mayGrant(session, ino)) return;
    if (this.#c.sessions.get(session)?.worksAhead !== true || !this.#c.hasRoom()) return;
    this.#grantsProposed.add(ino);
    const before = this.#walks.peek(parent);
    const changed = before?.session === session ? before.changed + 1 : 1;
    remember(this.#walks, parent, { session, changed });
    const siblingsOf = changed > DELEGATION_WALK_MIN ? parent : undefined;
    const isWalking = this.#isWalking(session);
    const { directories, lastMs } = this.#strides.peek(session) ?? NO_STRIDE;
    const now = this.#c.timers.nowMs();
    const goesOn = now - lastMs < DELEGATION_STRIDE_MS;
    remember(this.#strides, session, { directories: goesOn ? directories + 1 : 1, lastMs: now });
    void this.#propose(session, ino, { siblingsOf, withBelow: isWalking });
  }

  /** A batch of the session has made the inode `ino`. Reserves more numbers if few are left. */
  made(session: number, ino: number): void {
    remember(this.#nextInos, session, ino + 1);
    const last = this.#reserved.peek(session)?.at(-1);
    if (last !== undefined && last.end - ino <= RESERVED_INOS_MIN) void this.#proposeAll(session, []);
  }

  /** Whether the session changes many directories, one soon after another. */
  #isWalking(session: number): boolean {
    const { directories, lastMs } = this.#strides.peek(session) ?? NO_STRIDE;
    return directories > DELEGATION_WALK_MIN && this.#c.timers.nowMs() - lastMs < DELEGATION_STRIDE_MS;
  }

  /**
   * A session has locked a file, or has changed something in a directory other than its entries. If
   * it is the second time in a row, or if the session walks through a tree, more requests are
   * likely to follow. The session can decide about them itself once it has the directory. Never
   * rejects.
   */
  async used(session: number, ino: number): Promise<void> {
    const again = this.#users.peek(ino) === session || this.#isWalking(session);
    remember(this.#users, ino, session);
    if (!again || this.#holders.has(ino) || this.#c.sessions.get(session)?.worksAhead !== true) return;
    try {
      const directory = await this.#c.readCovering(ino);
      if (directory !== undefined) this.proposeGrant(session, directory);
    } catch (error) {
      this.#c.logger.debug({ err: error, ino }, 'a directory could not be read, and is not delegated');
    }
  }

  #mayGrant(session: number, directory: number): boolean {
    if (this.#holders.has(directory) || this.#grantsProposed.has(directory)) return false;
    if ((this.#pauses.peek(directory)?.untilMs ?? 0) > this.#c.timers.nowMs()) return false;
    return (this.#held.get(session) ?? 0) < DELEGATIONS_PER_SESSION_MAX;
  }

  /** Never rejects. */
  async #propose(session: number, directory: number, around: Around): Promise<void> {
    // At once, because the next change is on its way.
    void this.#proposeAll(session, [directory]);
    const others = await this.#directoriesAround(session, directory, around);
    if (others.length > 0) await this.#proposeAll(session, others);
  }

  /** Never rejects. */
  async #proposeAll(session: number, inos: number[]): Promise<void> {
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
  }

  /**
   * Directories that the session probably changes after this one: those below it, the nearest
   * first, then its siblings and those below them. Never rejects.
   */
  async #directoriesAround(
    session: number,
    directory: number,
    { siblingsOf, withBelow }: Around,
  ): Promise<number[]> {
    const found = [directory];
    const add = async (parent: number): Promise<void> => {
      // The parent may have been removed. Then it has no subdirectories.
      const more = await this.#subdirectories(session, directory, parent).catch(() => []);
      found.push(...more.slice(0, DELEGATIONS_PER_WALK_MAX + 1 - found.length));
    };
    let next = 0;
    const descend = async (): Promise<void> => {
      while (next < found.length && found.length <= DELEGATIONS_PER_WALK_MAX) await add(found[next++]!);
    };
    if (withBelow) await descend();
    if (siblingsOf !== undefined) await add(siblingsOf);
    if (withBelow) await descend();
    return found.slice(1);
  }

  /** Subdirectories of `parent` that can be delegated, first those after `directory`. */
  async #subdirectories(session: number, directory: number, parent: number): Promise<readonly number[]> {
    const all = await this.#c.listSubdirectories(parent);
    const next = all.indexOf(directory) + 1;
    return [...all.slice(next), ...all.slice(0, next)].filter(
      (ino) => this.#mayGrant(session, ino) && !this.#c.leases.isUsedByOthers(ino, session),
    );
  }

  /**
   * A grant was applied. Its session is told once no other session caches what the delegations
   * cover.
   */
  granted({ session, delegations, inos }: Granted): void {
    if (inos !== undefined) this.#reserve(session, inos);
    // Before `load` is done, the session may have lower numbers than the known ones.
    const firstReserved = this.#isLoaded ? this.#reserved.peek(session)?.[0]?.next : undefined;
    const firstIno = this.#nextInos.peek(session) ?? firstReserved ?? 0;
    for (const { ino } of delegations) {
      this.#hold(ino, session);
      this.#firstInos.set(ino, firstIno);
    }
    const mark = this.#ends;
    const tell = (): void => {
      if (this.#closed) return;
      // A recall may have begun meanwhile. The session then gives back a delegation that it never
      // used, and must not begin to use it.
      const held = delegations.filter(({ ino }) => !this.#recalls.has(ino) && !this.endedSince(mark, [ino]));
      const lastInos = this.#reserved.peek(session)?.at(-1);
      this.#c.sessions.get(session)?.link?.granted({ delegations: held, inos, lastInos });
    };
    const settled = this.#c.leases.recallDirectories(
      delegations.map(({ ino }) => ino),
      session,
    );
    if (settled === undefined) tell();
    else void settled.then(tell);
  }

  /** A command ended these delegations. */
  ended(directories: readonly number[]): void {
    for (const directory of directories) {
      if (!this.#release(directory) && this.#isLoaded) continue;
      this.#endsForgotten = remember(this.#endedAt, directory, ++this.#ends) ?? this.#endsForgotten;
      const pending = this.#recalls.get(directory);
      this.#recalls.delete(directory);
      pending?.timer?.cancel();
      pending?.done.resolve();
    }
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
    this.#held.set(session, (this.#held.get(session) ?? 0) + 1);
  }

  /** Returns false if the directory was not delegated. */
  #release(directory: number): boolean {
    const session = this.#holders.get(directory);
    if (session === undefined) return false;
    this.#holders.delete(directory);
    this.#firstInos.delete(directory);
    const left = (this.#held.get(session) ?? 0) - 1;
    if (left > 0) this.#held.set(session, left);
    else this.#held.delete(session);
    return true;
  }

  #reserve(session: number, range: InoRange): void {
    const ranges = [...(this.#reserved.peek(session) ?? []), range].sort((a, b) => a.next - b.next);
    remember(this.#reserved, session, ranges.slice(-RESERVED_INO_RANGES_MAX));
  }

  #begin(directory: number, session: number): PendingRecall {
    const now = this.#c.timers.nowMs();
    const last = this.#pauses.peek(directory);
    const recent = last !== undefined && now < last.untilMs + DELEGATION_PAUSE_MS_MAX;
    const lengthMs = recent ? Math.min(last.lengthMs * 2, DELEGATION_PAUSE_MS_MAX) : DELEGATION_PAUSE_MS_MIN;
    remember(this.#pauses, directory, { untilMs: now + lengthMs, lengthMs });
    const pending: PendingRecall = {
      session,
      sinceMs: now,
      done: deferred(),
      timer: undefined,
      revoking: false,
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
    const value = { session: pending.session };
    proposeCommand(replica, { $case: 'revokeDelegations', value }).catch((error: unknown) => {
      pending.revoking = false;
      if (!isTransient(error)) logger.error({ err: error }, 'delegations were not revoked');
    });
  }
}
