import { assert } from '../../../../base/assert.ts';
import { deferred } from '../../../../base/async.ts';
import { LruMap } from '../../../../base/lru-map.ts';
import type { Timers } from '../../../../ports/clock.ts';
import { DELEGATION_MEMORY_MAX } from '../../limits.ts';
import type { CoherenceCounters } from './counters.ts';
import type { DelegationTable } from './delegation-table.ts';
import type { GrantAdmission } from './grant-admission.ts';
import type { CoherencePolicy } from './policy/policy.ts';

export interface TimeSlicesComponents {
  readonly timers: Timers;
  readonly policy: CoherencePolicy;
  readonly counters: CoherenceCounters;
  /** Whether the client of the session knows `hold_ms`. */
  readonly takesSlices: (session: number) => boolean;
  /** The directory whose delegation includes a file, if that is known. */
  readonly directoryOf: (file: number) => number | undefined;
  readonly admission: Pick<GrantAdmission, 'accepts' | 'admitGrant'>;
  readonly delegations: Pick<
    DelegationTable,
    'announced' | 'heldByOthers' | 'holderOf' | 'isFree' | 'recall'
  >;
}

/** A session waits for its slice, or for the message that grants the slice. */
interface Request {
  readonly session: number;
  readonly units: number[];
  /** Resolves when the grant is proposed. A commit that is proposed next falls into the slice. */
  readonly begun: Promise<void>;
  /** The slice before it is over, although its holder may still have some of the units. */
  isDue: boolean;
  hasBegun: boolean;
  /** Resolves when the grant was sent to the session. The next request may recall the units. */
  readonly told: Promise<void>;
}

interface LastSlice {
  readonly toldMs: number;
  /** The time from the end of the previous slice until `toldMs`. */
  readonly handOverMs: number;
}

/**
 * Hands the delegation of a unit from one member to the next, in the order of their requests. A
 * unit is a directory or a file. The policy chooses the members and the length of each slice.
 *
 * A time slice is an ordinary delegation, with the same safety checks. But its recall starts no
 * pause, and lets a busy holder go on for a few milliseconds. A request waits only for earlier
 * requests and for recalls, so each wait ends.
 */
export class TimeSlices {
  readonly #c: TimeSlicesComponents;
  /** The requests for each unit, in the order of service. A session has at most one of them. */
  readonly #queues = new Map<number, Request[]>();
  readonly #lastSlices = new LruMap<number, LastSlice>(DELEGATION_MEMORY_MAX);

  constructor(components: TimeSlicesComponents) {
    this.#c = components;
  }

  /** Whether a session waits for its slice in the unit. No other session should get it then. */
  isAwaited(unit: number): boolean {
    return this.#queues.has(unit);
  }

  /**
   * A commit of the session will use these units. Resolves when it should be proposed. Undefined:
   * now.
   *
   * `lockers` have or await locks in the file that the commit will lock, in the order of service.
   * A client decides about locks only where no other client has any. So the lockers go first, and
   * end their slices without locks.
   */
  beforeCommit(
    session: number,
    units: readonly number[],
    lockers: readonly number[],
  ): Promise<void> | undefined {
    const { policy, delegations } = this.#c;
    policy.observe({ kind: 'requested', session, units });
    if (lockers.includes(session)) return undefined;
    const earlier = lockers.filter((locker) => units.some((unit) => policy.wantsSlice(locker, unit)));
    if (earlier.length === 0) return this.#requestFor(session, this.#lacking(session, units))?.begun;
    void delegations.recall(
      units.filter((unit) => delegations.holderOf(unit) === session),
      0,
    );
    for (const locker of earlier) this.#requestFor(locker, this.#lacking(locker, units), false);
    return this.#requestFor(session, units, false)?.begun;
  }

  #lacking(session: number, units: readonly number[]): number[] {
    return units.filter((unit) => this.#c.delegations.holderOf(unit) !== session);
  }

  /**
   * Delegations of others are in the way of a commit of the session. Resolves when the commit
   * should be tried again. Undefined: the session gets no slice there. Never rejects.
   */
  take(session: number, units: readonly number[]): Promise<void> | undefined {
    const request = this.#requestFor(session, units);
    return request?.hasBegun === true ? request.told : request?.begun;
  }

  /**
   * `take` for a read. Its answer comes after the grant. So the change that follows the read is
   * acknowledged locally, and no late commit of the last holder recalls the answer.
   */
  takeForRead(session: number, units: readonly number[]): Promise<void> | undefined {
    return this.#requestFor(session, units)?.told;
  }

  #requestFor(session: number, units: readonly number[], mayGoFirst = true): Request | undefined {
    const { policy, admission } = this.#c;
    const wanted = units.filter((unit) => policy.wantsSlice(session, unit));
    if (wanted.length === 0 || !admission.accepts(session) || !this.#c.takesSlices(session)) return undefined;
    if (this.#unqueued(session, wanted).length === 0) return this.#queued(session, wanted[0]!);
    const goesFirst = mayGoFirst && this.#isAwaitedHolder(session);
    const all = goesFirst ? wanted : [...wanted, ...policy.furtherUnits(session, wanted)];
    return this.#enqueue(session, this.#unqueued(session, all), goesFirst);
  }

  #queued(session: number, unit: number): Request | undefined {
    return this.#queues.get(unit)?.find((request) => request.session === session);
  }

  #unqueued(session: number, units: readonly number[]): number[] {
    // A read meets a delegation once for each directory below it, and the policy may repeat units.
    return [...new Set(units)].filter((unit) => this.#queued(session, unit) === undefined);
  }

  /**
   * Whether other sessions wait for the present slice of this session. It must not wait for them
   * then. Once a request is due, that slice is over. Going first would then split the units.
   */
  #isAwaitedHolder(session: number): boolean {
    const waiting = [...this.#queues]
      .flatMap(([unit, requests]) => (this.#c.delegations.holderOf(unit) === session ? requests : []))
      .filter((request) => request.session !== session);
    return waiting.length > 0 && !waiting.some(({ isDue }) => isDue);
  }

  #enqueue(session: number, units: readonly number[], goesFirst: boolean): Request {
    const [begun, told] = [deferred(), deferred()];
    const request: Request = {
      session,
      units: [],
      begun: begun.promise,
      isDue: false,
      hasBegun: false,
      told: told.promise,
    };
    const earlier = goesFirst ? [] : units.flatMap((unit) => this.#queues.get(unit)?.at(-1)?.told ?? []);
    this.#insert(request, units, goesFirst);
    void Promise.all(earlier).then(async () => {
      const endMs = goesFirst ? undefined : await this.#waitForSlices(request);
      request.isDue = true;
      if (!goesFirst) this.#widen(request);
      await this.#recall(request, 0);
      await this.#grant(request);
      request.hasBegun = true;
      begun.resolve();
      await this.#c.delegations.announced(session, request.units);
      this.#dequeue(request, endMs);
      told.resolve();
    });
    return request;
  }

  /**
   * Adds the units that have got slices during the wait, or were in an earlier request. Otherwise
   * these would go round by themselves, and a member might never have both ends of a rename.
   */
  #widen(request: Request): void {
    const { session } = request;
    this.#insert(request, this.#unqueued(session, this.#c.policy.furtherUnits(session)), true);
  }

  #insert(request: Request, units: readonly number[], goesFirst: boolean): void {
    for (const unit of units) {
      const others = this.#queues.get(unit) ?? [];
      assert(this.#queued(request.session, unit) === undefined, 'a session waits once for a unit');
      request.units.push(unit);
      this.#queues.set(unit, goesFirst ? [request, ...others] : [...others, request]);
    }
  }

  #dequeue(request: Request, endMs: number | undefined): void {
    assert(request.hasBegun, 'a request leaves its queues after its grant');
    const toldMs = this.#c.timers.nowMs();
    for (const unit of request.units) {
      if (endMs !== undefined) this.#lastSlices.set(unit, { toldMs, handOverMs: toldMs - endMs });
      const others = this.#queues.get(unit)!.filter((each) => each !== request);
      if (others.length === 0) this.#queues.delete(unit);
      else this.#queues.set(unit, others);
    }
  }

  /** Resolves with the time at which the last slice has probably ended. */
  async #waitForSlices(request: Request): Promise<number> {
    const { policy, timers } = this.#c;
    const { session, units } = request;
    const askedMs = timers.nowMs();
    const { toldMs, handOverMs } = this.#lastSlices.peek(units[0]!) ?? { toldMs: askedMs, handOverMs: 0 };
    const holdMs = policy.sliceMs(units, handOverMs);
    assert(Number.isInteger(holdMs) && holdMs >= 0, 'a time slice lasts whole milliseconds');
    // A holder that waits for its own next slice cannot use the rest of the last one.
    void this.#recall({ session, units: units.filter((unit) => this.#holderWaits(unit)) }, 0);
    await this.#recall(request, holdMs);
    return Math.min(Math.max(askedMs, toldMs + holdMs), timers.nowMs());
  }

  #holderWaits(unit: number): boolean {
    const holder = this.#c.delegations.holderOf(unit);
    return [...this.#queues.values()].some((requests) =>
      requests.some(({ session, isDue }) => session === holder && !isDue),
    );
  }

  /** A file is not delegated while another session has its directory. So that is recalled too. */
  #recall({ session, units }: Pick<Request, 'session' | 'units'>, holdMs: number): Promise<void> {
    const { delegations, directoryOf } = this.#c;
    const needed = new Set([...units, ...units.flatMap((unit) => directoryOf(unit) ?? [])]);
    return delegations.recall(delegations.heldByOthers(session, [...needed]), holdMs);
  }

  /** The slices may have ended during the wait. Never rejects. */
  async #grant({ session, units }: Request): Promise<void> {
    const { policy, delegations, admission } = this.#c;
    const inos = units.filter((ino) => delegations.isFree(ino) && policy.members(ino).includes(session));
    await admission.admitGrant(session, inos);
    const admitted = inos.filter((ino) => !delegations.isFree(ino));
    if (admitted.length === 0) return;
    policy.observe({ kind: 'sliceBegan', session, units: admitted });
    this.#c.counters.timeSlices++;
  }
}
