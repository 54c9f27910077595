import { deferred } from '../../../../base/async.ts';
import { SetMap } from '../../../../base/set-map.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { SessionTable } from '../sessions/sessions.ts';
import type { DelegationTable } from './delegation-table.ts';
import {
  CALLBACK_DIRECTORIES_MAX,
  type HolderAccess,
  type HolderAccessComponents,
  type Need,
} from './holder-access.ts';
import type { Returns } from './returns.ts';

export interface DowngradesComponents {
  readonly timers: Timers;
  readonly returns: Returns;
  readonly sessions: Pick<SessionTable, 'get'>;
  readonly delegations: Pick<DelegationTable, 'recall' | 'holderOf'>;
  readonly newAccess: (stream: Pick<HolderAccessComponents, 'session' | 'link' | 'flushes'>) => HolderAccess;
}

/** A delegation that is in the way of a read. */
export interface Obstacle extends Need {
  readonly holder: number;
  /** A downgrade is not enough. */
  readonly needsRecall?: boolean;
}

/**
 * Lets sessions read and cache what is delegated to others. It leads each read to the HolderAccess
 * of the holder, and recalls the delegations of a holder that cannot downgrade or does not answer.
 */
export class Downgrades {
  readonly #c: DowngradesComponents;
  readonly #holders = new Map<number, HolderAccess>();
  readonly #flushes = { count: 0 };

  constructor(components: DowngradesComponents) {
    this.#c = components;
  }

  /** Number of answered flush callbacks. A read takes it before its barrier, for `share`. */
  get flushes(): number {
    return this.#flushes.count;
  }

  /** Undefined: the last stream of the holder has had no downgrade and no upgrade. */
  of(holder: number): HolderAccess | undefined {
    return this.#holders.get(holder);
  }

  /** Like `of`, for a new exchange. Undefined: the holder has no stream, or cannot downgrade. */
  open(session: number): HolderAccess | undefined {
    const { link, lends } = this.#c.sessions.get(session) ?? {};
    if (link === undefined || lends !== true) return undefined;
    const access = this.of(session) ?? this.#c.newAccess({ session, link, flushes: this.#flushes });
    this.#holders.set(session, access);
    return access;
  }

  /**
   * Whether rows that were read after the mark have all changes of the holder in the directory. If
   * so, they may be leased in this turn of the event loop.
   */
  share(obstacle: Obstacle, mark: number): boolean {
    return this.of(obstacle.holder)?.share(obstacle, mark) === true;
  }

  /** Whether `share` would agree for rows that are read now. */
  canShare({ holder, directory }: Omit<Obstacle, 'root'>): boolean {
    return this.of(holder)?.canShare(directory) === true;
  }

  /** Whether a read of the inode by `session` probably needs a flush callback. It is a hint. */
  isBusy(session: number, ino: number): boolean {
    const holder = this.#c.delegations.holderOf(ino) ?? session;
    if (holder !== session) return !this.canShare({ holder, directory: ino });
    for (const [other, access] of this.#holders) if (other !== session && access.isBusy(ino)) return true;
    return false;
  }

  /**
   * Resolves when the directories were downgraded, or their delegations have ended. At its end, the
   * read must call the functions that are added to `releases`.
   */
  async clear(obstacles: readonly Obstacle[], releases: (() => void)[]): Promise<void> {
    const byHolder = new SetMap<number, Obstacle>();
    for (const obstacle of obstacles) byHolder.add(obstacle.holder, obstacle);
    const ask = async (holder: number, own: readonly Obstacle[]): Promise<void> => {
      const endsAll = (inos: readonly number[]): boolean => own.every(({ root }) => inos.includes(root));
      const returning = this.#c.returns.underway(holder, endsAll);
      if (returning !== undefined) return await returning;
      const access = own.some(({ needsRecall }) => needsRecall) ? undefined : this.open(holder);
      if (await access?.downgrade(own.slice(0, CALLBACK_DIRECTORIES_MAX), releases)) return;
      await this.#c.delegations.recall(own.map(({ root }) => root));
    };
    await Promise.all([...byHolder].map(([holder, [...own]]) => ask(holder, own)));
  }

  /** Resolves when the cluster has all changes that the holders of `roots` have acknowledged. */
  async catchUp(roots: readonly number[]): Promise<void> {
    const { delegations } = this.#c;
    const ask = async (holder: number | undefined): Promise<void> => {
      if (holder === undefined || (await this.open(holder)?.downgrade([], []))) return;
      await delegations.recall(roots.filter((root) => delegations.holderOf(root) === holder));
    };
    await Promise.all([...new Set(roots.map((root) => delegations.holderOf(root)))].map(ask));
  }

  /**
   * Like `catchUp` for one holder, but it recalls nothing from a holder that is silent. Resolves
   * with false if the holder has not sent its changes within `patienceMs`, or is not connected.
   */
  async flush(holder: number, roots: readonly number[], patienceMs: number): Promise<boolean> {
    const { sessions, delegations, timers } = this.#c;
    if (sessions.get(holder)?.link === undefined) return false;
    const access = this.open(holder);
    const sent = deferred<boolean>();
    const timer = timers.after(patienceMs, () => sent.resolve(false));
    const flushing = access?.downgrade([], [], patienceMs) ?? delegations.recall(roots).then(() => true);
    void flushing.then(sent.resolve);
    return await sent.promise.finally(() => timer.cancel());
  }

  /**
   * The session has a new stream, or has ended. Its client uses none of its delegations any more.
   * So readers keep their leases until a new grant.
   */
  forget(session: number): void {
    this.of(session)?.close();
    this.#holders.delete(session);
  }

  close(): void {
    for (const session of [...this.#holders.keys()]) this.forget(session);
  }
}
