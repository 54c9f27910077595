import { deferred } from '../../../base/async.ts';
import { SetMap } from '../../../base/set-map.ts';
import { LEVEL, levelOf } from '../../../core/namespace/level.ts';
import type { Looked } from '../../../gen/ringfs/v1/meta.ts';
import type { ClusterRow } from '../../../gen/ringfs/v1/rows.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { DelegationTable } from './delegation-table.ts';
import type { FileLoans } from './file-loans.ts';
import { Lender, LOOK_DIRECTORIES_MAX, type Need } from './lender.ts';
import type { RecallPrices } from './recall-prices.ts';
import type { Returns } from './returns.ts';
import type { SessionTable } from './sessions.ts';

export interface LoansComponents {
  readonly timers: Timers;
  readonly fileLoans: FileLoans;
  readonly prices: RecallPrices;
  readonly returns: Returns;
  readonly sessions: Pick<SessionTable, 'get'>;
  readonly delegations: Pick<DelegationTable, 'recall' | 'holderOf'>;
}

export interface Obstacle extends Need {
  readonly holder: number;
  /** A loan is not enough. */
  readonly needsRecall?: boolean;
}

/** At level 1, a leader may follow that lets a commit pass the cover of a lent directory. */
export const allowsLooks = (cluster: ClusterRow | undefined): boolean => levelOf(cluster) >= LEVEL.epochs;

/**
 * Lets sessions read and cache what is delegated to others, while the delegations stay. A holder
 * that gets a look sends its pending changes, and lends its directories. It reclaims a directory
 * before its next change there, which recalls the leases of the readers.
 *
 * Invariant: no session has a lease on an inode that another one may change ahead of the cluster.
 */
export class Loans {
  readonly #c: LoansComponents;
  readonly #lenders = new Map<number, Lender>();
  readonly #idleMs: number | undefined;
  #tick = 0;

  constructor(components: LoansComponents, idleMs?: number) {
    this.#c = components;
    this.#idleMs = idleMs;
  }

  /** Number of answered looks. A read takes it before its barrier, and passes it to `lend`. */
  get tick(): number {
    return this.#tick;
  }

  /**
   * Whether rows that were read after `tick` have all changes of the holder in the directory. If
   * so, they may be leased in this turn of the event loop.
   */
  lend(obstacle: Obstacle, tick: number): boolean {
    return this.#lenders.get(obstacle.holder)?.lend(obstacle, tick) === true;
  }

  /** Whether `lend` would agree for rows that are read now. */
  canLend({ holder, directory }: Omit<Obstacle, 'root'>): boolean {
    return this.#lenders.get(holder)?.canLend(directory, this.#tick) === true;
  }

  /** Whether a read of the inode by `session` probably needs a look. Only a hint. */
  isBusy(session: number, ino: number): boolean {
    const holder = this.#c.delegations.holderOf(ino) ?? session;
    if (holder !== session) return !this.canLend({ holder, directory: ino });
    for (const [other, lender] of this.#lenders) if (other !== session && lender.keeps(ino)) return true;
    return false;
  }

  /**
   * Resolves when the directories are lent, or their delegations have ended. Holders that cannot
   * lend, or do not answer, are recalled. The caller must call all that is added to `releases`.
   */
  async borrow(obstacles: readonly Obstacle[], releases: (() => void)[]): Promise<void> {
    const byHolder = new SetMap<number, Obstacle>();
    for (const obstacle of obstacles) byHolder.add(obstacle.holder, obstacle);
    const ask = async (holder: number, own: readonly Obstacle[]): Promise<void> => {
      const endsAll = (inos: readonly number[]): boolean => own.every(({ root }) => inos.includes(root));
      const returning = this.#c.returns.underway(holder, endsAll);
      if (returning !== undefined) return await returning;
      const needs = own.slice(0, LOOK_DIRECTORIES_MAX);
      const mayLend = !own.some(({ needsRecall }) => needsRecall);
      if (mayLend && (await this.#lenderOf(holder)?.look(needs, releases))) return;
      await this.#c.delegations.recall(own.map(({ root }) => root));
    };
    await Promise.all([...byHolder].map(([holder, [...own]]) => ask(holder, own)));
  }

  /** Resolves when the cluster has all changes that the holders of `roots` have answered so far. */
  async catchUp(roots: readonly number[]): Promise<void> {
    const { delegations } = this.#c;
    const ask = async (holder: number | undefined): Promise<void> => {
      if (holder === undefined || (await this.#lenderOf(holder)?.look([], []))) return;
      await delegations.recall(roots.filter((root) => delegations.holderOf(root) === holder));
    };
    await Promise.all([...new Set(roots.map((root) => delegations.holderOf(root)))].map(ask));
  }

  /**
   * Like `catchUp` for one holder, but it recalls nothing from a holder that is silent. Resolves
   * with false if the holder has not sent its changes within `patienceMs`, or is not connected.
   * Without `mayLook`, it recalls the delegations, because each look lends directories.
   */
  async flush(
    holder: number,
    roots: readonly number[],
    patienceMs: number,
    mayLook: boolean,
  ): Promise<boolean> {
    const { sessions, delegations, timers } = this.#c;
    if (sessions.get(holder)?.link === undefined) return false;
    const lender = mayLook ? this.#lenderOf(holder) : undefined;
    const sent = deferred<boolean>();
    const timer = timers.after(patienceMs, () => sent.resolve(false));
    void (lender?.look([], [], patienceMs) ?? delegations.recall(roots).then(() => true)).then(sent.resolve);
    return await sent.promise.finally(() => timer.cancel());
  }

  looked(holder: number, looked: Looked): void {
    this.#lenders.get(holder)?.looked(looked);
  }

  granted(holder: number, inos: readonly number[]): void {
    this.#lenders.get(holder)?.granted(inos);
  }

  used(holder: number, root: number): void {
    this.#lenders.get(holder)?.used(root);
  }

  ended(holder: number, root: number): void {
    this.#lenders.get(holder)?.ended(root);
    this.#c.fileLoans.ended(holder, root);
  }

  paused(holder: number): void {
    this.#lenders.get(holder)?.paused();
  }

  /** Resolves with false if the session cannot lend. */
  async reclaim(holder: number, directories: readonly number[], files?: readonly number[]): Promise<boolean> {
    const lender = this.#lenderOf(holder);
    await lender?.reclaim(directories, files);
    return lender !== undefined;
  }

  /**
   * The stream of the session has ended. Its client keeps its word until it notices that, and then
   * uses none of its delegations. So the loans stay, and their readers wait for no dead client.
   */
  detached(session: number): void {
    this.#lenders.get(session)?.close();
  }

  /** The session has a new stream, or has ended. Readers keep their leases until a new grant. */
  forget(session: number): void {
    this.detached(session);
    this.#lenders.delete(session);
  }

  close(): void {
    for (const session of [...this.#lenders.keys()]) this.forget(session);
  }

  #lenderOf(session: number): Lender | undefined {
    const { link, lends } = this.#c.sessions.get(session) ?? {};
    if (link === undefined || lends !== true) return undefined;
    const known = this.#lenders.get(session);
    if (known !== undefined) return known;
    const { timers, fileLoans, prices, delegations } = this.#c;
    const lender = new Lender(
      {
        timers,
        link,
        holds: (root) => delegations.holderOf(root) === session,
        // No session waits for this recall. So a holder that does not answer has nothing revoked.
        onIdle: (inos) => link.recallDelegations({ inos }),
        tick: () => ++this.#tick,
        priceOf: (directory, most) => prices.of(directory, session, most),
        session,
        fileLoans,
      },
      this.#idleMs,
    );
    this.#lenders.set(session, lender);
    return lender;
  }
}
