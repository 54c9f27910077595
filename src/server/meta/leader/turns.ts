import { deferred } from '../../../base/async.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { Timers } from '../../../ports/clock.ts';
import { DELEGATION_MEMORY_MAX } from '../limits.ts';
import type { DelegationTable } from './delegation-table.ts';
import type { Sharing } from './sharing.ts';

/** The turns of all other members together, for which one member waits. */
export const ROUND_MS = 50;
/** A shorter turn would spend most of its time on the hand-over. */
const TURN_MS_MIN = 15;
/** No member works during a hand-over. So a turn lasts so many times as long as the last one. */
const TURN_HAND_OVERS = 4;
/** That makes a turn at most this many times as long. */
export const TURN_STRETCH_MAX = 3;

export interface TurnsComponents {
  readonly timers: Timers;
  readonly sharing: Sharing;
  /** The directory whose delegation covers a file, if that is known. */
  readonly directoryOf: (file: number) => number | undefined;
  readonly delegations: Pick<
    DelegationTable,
    'accepts' | 'heldByOthers' | 'holderOf' | 'isFree' | 'propose' | 'recall'
  >;
}

/** A session waits for its turn, or is about to be told of it. */
interface Request {
  readonly session: number;
  readonly units: number[];
  /** Resolves when the grant is proposed. A commit that is proposed next falls into the turn. */
  readonly begun: Promise<void>;
  /** The turn before it is over, although its holder may still have some of the units. */
  isDue: boolean;
  hasBegun: boolean;
  /** Resolves when the session was told. The next request may recall the units. */
  readonly told: Promise<void>;
}

interface LastTurn {
  readonly toldMs: number;
  /** From the end of the turn before it until `toldMs`. */
  readonly handOverMs: number;
}

/**
 * Hands the delegation of a unit from one member to the next, in the order of their requests. A
 * unit is a directory or a file. Sharing chooses the members.
 *
 * A turn is an ordinary delegation, so DelegationTable keeps it safe. But its recall starts no
 * pause, and lets a busy holder go on for a few milliseconds. A request waits only for earlier
 * requests and for recalls, so each wait ends.
 */
export class Turns {
  readonly #c: TurnsComponents;
  /** By unit, in the order of service. A session has one request for a unit at most. */
  readonly #queues = new Map<number, Request[]>();
  readonly #lastTurns = new LruMap<number, LastTurn>(DELEGATION_MEMORY_MAX);

  constructor(components: TurnsComponents) {
    this.#c = components;
  }

  /** Whether a session waits for its turn in the unit. No other session should get it then. */
  isAwaited(unit: number): boolean {
    return this.#queues.has(unit);
  }

  /**
   * A commit of the session will use these units. Resolves when it should be proposed. Undefined:
   * now.
   *
   * `lockers` have or await locks in the file that the commit will lock, in the order of service.
   * A client decides about locks only where no other client has any. So the lockers go first, and
   * end their turns without locks.
   */
  beforeCommit(
    session: number,
    units: readonly number[],
    lockers: readonly number[],
  ): Promise<void> | undefined {
    const { sharing, delegations } = this.#c;
    for (const unit of units) sharing.asked(session, unit);
    if (lockers.includes(session)) return undefined;
    const earlier = lockers.filter((locker) => units.some((unit) => sharing.wantsTurn(locker, unit)));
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
   * should be tried again. Undefined: the session gets no turn there. Never rejects.
   */
  take(session: number, units: readonly number[]): Promise<void> | undefined {
    const request = this.#requestFor(session, units);
    return request?.hasBegun === true ? request.told : request?.begun;
  }

  /**
   * `take` for a read. Its answer comes after the grant. So the change that follows the read is
   * answered ahead, and no late commit of the last holder recalls the answer.
   */
  takeForRead(session: number, units: readonly number[]): Promise<void> | undefined {
    return this.#requestFor(session, units)?.told;
  }

  #requestFor(session: number, units: readonly number[], mayGoFirst = true): Request | undefined {
    const { sharing, delegations } = this.#c;
    // A read meets a delegation once for each directory that it covers.
    const wanted = [...new Set(units)].filter((unit) => sharing.wantsTurn(session, unit));
    if (wanted.length === 0 || !delegations.accepts(session)) return undefined;
    if (this.#unqueued(session, wanted).length === 0) return this.#queued(session, wanted[0]!);
    const goesFirst = mayGoFirst && this.#isAwaitedHolder(session);
    const all = goesFirst ? wanted : sharing.unitsOfTurn(session, wanted);
    return this.#enqueue(session, this.#unqueued(session, all), goesFirst);
  }

  #queued(session: number, unit: number): Request | undefined {
    return this.#queues.get(unit)?.find((request) => request.session === session);
  }

  #unqueued(session: number, units: readonly number[]): number[] {
    return units.filter((unit) => this.#queued(session, unit) === undefined);
  }

  /** Whether others wait for a unit of the session. It must not wait for them then. */
  #isAwaitedHolder(session: number): boolean {
    const isWaiting = (request: Request): boolean => request.session !== session && !request.isDue;
    return [...this.#queues].some(
      ([unit, requests]) => this.#c.delegations.holderOf(unit) === session && requests.some(isWaiting),
    );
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
      const endMs = goesFirst ? undefined : await this.#waitForTurns(request);
      request.isDue = true;
      if (!goesFirst) this.#widen(request);
      await this.#recall(request, 0);
      const granting = this.#grant(request);
      request.hasBegun = true;
      begun.resolve();
      await granting;
      this.#dequeue(request, endMs);
      told.resolve();
    });
    return request;
  }

  /**
   * Adds the units that have got turns during the wait, or were in an earlier request. Otherwise
   * these would go round by themselves, and a member might never have both ends of a rename.
   */
  #widen(request: Request): void {
    const { session } = request;
    this.#insert(request, this.#unqueued(session, this.#c.sharing.wantedUnits(session)), true);
  }

  #insert(request: Request, units: readonly number[], goesFirst: boolean): void {
    for (const unit of units) {
      const others = this.#queues.get(unit) ?? [];
      request.units.push(unit);
      this.#queues.set(unit, goesFirst ? [request, ...others] : [...others, request]);
    }
  }

  #dequeue(request: Request, endMs: number | undefined): void {
    const toldMs = this.#c.timers.nowMs();
    for (const unit of request.units) {
      if (endMs !== undefined) this.#lastTurns.set(unit, { toldMs, handOverMs: toldMs - endMs });
      const others = this.#queues.get(unit)!.filter((each) => each !== request);
      if (others.length === 0) this.#queues.delete(unit);
      else this.#queues.set(unit, others);
    }
  }

  /** Resolves with the time at which the last turn has probably ended. */
  async #waitForTurns(request: Request): Promise<number> {
    const { sharing, timers } = this.#c;
    const { units } = request;
    const others = Math.max(1, ...units.map((unit) => sharing.members(unit).length - 1));
    const shareMs = Math.max(TURN_MS_MIN, ROUND_MS / others);
    const askedMs = timers.nowMs();
    const { toldMs, handOverMs } = this.#lastTurns.peek(units[0]!) ?? { toldMs: askedMs, handOverMs: 0 };
    const wantedMs = Math.max(shareMs, TURN_HAND_OVERS * handOverMs);
    const holdMs = Math.floor(Math.min(wantedMs, TURN_STRETCH_MAX * shareMs));
    await this.#recall(request, holdMs);
    return Math.min(Math.max(askedMs, toldMs + holdMs), timers.nowMs());
  }

  /** A file is not delegated while another session has its directory. So that is recalled too. */
  #recall({ session, units }: Request, holdMs: number): Promise<void> {
    const { delegations, directoryOf } = this.#c;
    const needed = new Set([...units, ...units.flatMap((unit) => directoryOf(unit) ?? [])]);
    return delegations.recall(delegations.heldByOthers(session, [...needed]), holdMs);
  }

  /** The turns may have ended during the wait. Never rejects. */
  async #grant({ session, units }: Request): Promise<void> {
    const { sharing, delegations } = this.#c;
    const inos = units.filter((ino) => delegations.isFree(ino) && sharing.members(ino).includes(session));
    if (inos.length === 0 || !delegations.accepts(session)) return;
    sharing.turned(session, inos);
    await delegations.propose(session, inos);
  }
}
