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
  readonly delegations: Pick<DelegationTable, 'accepts' | 'heldByOthers' | 'isFree' | 'propose' | 'recall'>;
}

/** A session waits for its turn, or is about to be told of it. */
interface Request {
  readonly session: number;
  readonly directories: readonly number[];
  /** Resolves when the grant is proposed. A commit that is proposed next falls into the turn. */
  readonly begun: Promise<void>;
  hasBegun: boolean;
  /** Resolves when the session was told. The next request may recall the directories. */
  readonly told: Promise<void>;
}

interface LastTurn {
  readonly toldMs: number;
  /** From the end of the turn before it until `toldMs`. */
  readonly handOverMs: number;
}

/**
 * Hands the delegation of a directory from one member to the next, in the order of their requests.
 * Sharing chooses the members.
 *
 * A turn is an ordinary delegation, so DelegationTable keeps it safe. But its recall starts no
 * pause, and lets a busy holder go on for a few milliseconds. A request waits only for earlier
 * requests and for recalls, so each wait ends.
 */
export class Turns {
  readonly #c: TurnsComponents;
  /** By directory, oldest first. A session has one request for a directory at most. */
  readonly #queues = new Map<number, Request[]>();
  readonly #lastTurns = new LruMap<number, LastTurn>(DELEGATION_MEMORY_MAX);

  constructor(components: TurnsComponents) {
    this.#c = components;
  }

  /** Whether a session waits for its turn in the directory. No other session should get it then. */
  isAwaited(directory: number): boolean {
    return this.#queues.has(directory);
  }

  /**
   * A commit of the session will change the entries of `directories`. Resolves when it should be
   * proposed. Undefined: now.
   */
  beforeCommit(session: number, directories: readonly number[]): Promise<void> | undefined {
    const { sharing, delegations } = this.#c;
    for (const directory of directories) sharing.asked(session, directory);
    const foreign = delegations.heldByOthers(session, directories);
    const lacking = directories.filter((ino) => foreign.includes(ino) || delegations.isFree(ino));
    return this.#requestFor(session, lacking)?.begun;
  }

  /** That commit is about to be answered. */
  afterCommit(session: number, directories: readonly number[]): void {
    for (const directory of directories) this.#c.sharing.answered(session, directory);
  }

  /**
   * Delegations of others are in the way of a commit of the session. Resolves when the commit
   * should be tried again. Undefined: the session gets no turn there. Never rejects.
   */
  take(session: number, directories: readonly number[]): Promise<void> | undefined {
    const request = this.#requestFor(session, directories);
    return request?.hasBegun === true ? request.told : request?.begun;
  }

  /**
   * `take` for a read. Its answer comes after the grant. So the change that follows the read is
   * answered ahead, and no late commit of the last holder recalls the answer.
   */
  takeForRead(session: number, directories: readonly number[]): Promise<void> | undefined {
    return this.#requestFor(session, directories)?.told;
  }

  #requestFor(session: number, directories: readonly number[]): Request | undefined {
    const { sharing, delegations } = this.#c;
    const wanted = directories.filter((directory) => sharing.wantsTurn(session, directory));
    if (wanted.length === 0 || !delegations.accepts(session)) return undefined;
    const queued = (directory: number): Request | undefined =>
      this.#queues.get(directory)?.find((request) => request.session === session);
    if (wanted.every(queued)) return queued(wanted[0]!);
    return this.#enqueue(
      session,
      sharing.directoriesOfTurn(session, wanted).filter((directory) => queued(directory) === undefined),
    );
  }

  #enqueue(session: number, directories: readonly number[]): Request {
    const [begun, told] = [deferred(), deferred()];
    const request = { session, directories, begun: begun.promise, hasBegun: false, told: told.promise };
    const earlier = directories.flatMap((directory) => this.#queues.get(directory)?.at(-1)?.told ?? []);
    for (const ino of directories) this.#queues.set(ino, [...(this.#queues.get(ino) ?? []), request]);
    void Promise.all(earlier).then(async () => {
      const endMs = await this.#recallFor(request);
      const granting = this.#grant(request);
      request.hasBegun = true;
      begun.resolve();
      await granting;
      const toldMs = this.#c.timers.nowMs();
      for (const ino of directories) {
        this.#lastTurns.set(ino, { toldMs, handOverMs: toldMs - endMs });
        this.#queues.get(ino)!.shift();
        if (this.#queues.get(ino)!.length === 0) this.#queues.delete(ino);
      }
      told.resolve();
    });
    return request;
  }

  /** Resolves with the time at which the last turn has probably ended. */
  async #recallFor({ session, directories }: Request): Promise<number> {
    const { sharing, delegations, timers } = this.#c;
    const others = Math.max(1, ...directories.map((ino) => sharing.members(ino).length - 1));
    const shareMs = Math.max(TURN_MS_MIN, ROUND_MS / others);
    const askedMs = timers.nowMs();
    const { toldMs, handOverMs } = this.#lastTurns.peek(directories[0]!) ?? {
      toldMs: askedMs,
      handOverMs: 0,
    };
    const wantedMs = Math.max(shareMs, TURN_HAND_OVERS * handOverMs);
    const holdMs = Math.floor(Math.min(wantedMs, TURN_STRETCH_MAX * shareMs));
    await delegations.recall(delegations.heldByOthers(session, directories), holdMs);
    return Math.min(Math.max(askedMs, toldMs + holdMs), timers.nowMs());
  }

  /** The turns may have ended during the wait. Never rejects. */
  async #grant({ session, directories }: Request): Promise<void> {
    const { sharing, delegations } = this.#c;
    const inos = directories.filter(
      (ino) => delegations.isFree(ino) && sharing.members(ino).includes(session),
    );
    if (inos.length === 0 || !delegations.accepts(session)) return;
    for (const ino of inos) sharing.turned(session, ino);
    await delegations.propose(session, inos);
  }
}
