import { type Deferred, deferred } from '../../../../base/async.ts';
import type { ReturnCredit } from '../../../../gen/ringfs/v1/usage.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { SessionTable } from '../sessions/sessions.ts';
import { type Account, type Amount, NOTHING, sum } from './account.ts';

/** A recall waits this long. A client gives up a silent request after 5 s, and asks again. */
const RECALL_PATIENCE_MS = 3_000;
/** A client whose connection has broken is mostly back within this time. */
const RECONNECT_PATIENCE_MS = 1_500;
const RECONNECT_POLL_MS = 20;

interface Holder {
  /** Credit by the round of its grant. */
  readonly rounds: Map<number, Map<Account, Amount>>;
  /** The last round in which it has learned which quotas apply somewhere. */
  toldIn: number;
  recall: { readonly round: number; readonly done: Deferred<void> } | undefined;
}

/**
 * The credit that sessions hold, for one term. It stays taken until its holder has committed what
 * it has spent, or has long been silent. The end of a connection is not enough.
 */
export class CreditHolders {
  readonly #timers: Timers;
  readonly #sessions: SessionTable;
  readonly #holders = new Map<number, Holder>();
  #round = 0;

  constructor(timers: Timers, sessions: SessionTable) {
    this.#timers = timers;
    this.#sessions = sessions;
  }

  /** Sessions that have asked for credit since their last recall. */
  get sessions(): number[] {
    return [...this.#holders.keys()];
  }

  holding(accounts: readonly Account[]): number[] {
    const holds = ({ rounds }: Holder): boolean =>
      [...rounds.values()].some((credit) => accounts.some((account) => credit.has(account)));
    return [...this.#holders].filter(([, holder]) => holds(holder)).map(([session]) => session);
  }

  /** Takes `amount` from each account. Returns the round of the grant. */
  grant(session: number, accounts: readonly Account[], amount: Amount): number {
    const holder = this.#holder(session);
    holder.toldIn = this.#round;
    if (amount.bytes + amount.files === 0) return this.#round;
    const credit = holder.rounds.get(this.#round) ?? new Map<Account, Amount>();
    holder.rounds.set(this.#round, credit);
    for (const account of accounts) {
      account.take(amount);
      credit.set(account, sum(credit.get(account) ?? NOTHING, amount));
    }
    return this.#round;
  }

  /** Resolves when the sessions have answered, or after some seconds. Others keep their credit. */
  async recall(sessions: readonly number[]): Promise<void> {
    const round = ++this.#round;
    await Promise.all(sessions.map((session) => this.#recall(session, round)));
  }

  /**
   * Like `recall`, but asks a session again whose connection has just broken. It may have answered
   * growth that no credit covers, under the quotas that it knew. Throws the reason of `signal`.
   */
  async recallAcrossBreaks(sessions: readonly number[], signal: AbortSignal): Promise<void> {
    const endMs = this.#timers.nowMs() + RECONNECT_PATIENCE_MS;
    for (let left = sessions; ; ) {
      const links = left.map((session) => this.#sessions.get(session)?.link);
      await this.recall(left);
      left = left.filter((session, at) => {
        const { link, wasAttached } = this.#sessions.get(session) ?? {};
        return wasAttached === true && (link === undefined || link !== links[at]);
      });
      if (left.length === 0 || this.#timers.nowMs() >= endMs) return;
      await this.#timers.sleep(RECONNECT_POLL_MS, signal);
    }
  }

  async #recall(session: number, round: number): Promise<void> {
    const link = this.#sessions.get(session)?.link;
    if (link === undefined) return;
    const holder = this.#holder(session);
    if (holder.recall !== undefined && holder.recall.round > holder.toldIn) {
      return await holder.recall.done.promise;
    }
    const done = deferred();
    // The answer to this recall covers an earlier one.
    void done.promise.then(holder.recall?.done.resolve);
    holder.recall = { round, done };
    const timer = this.#timers.after(RECALL_PATIENCE_MS, () => done.resolve());
    link.recallCredit({ round });
    await done.promise;
    timer.cancel();
    if (holder.recall?.done === done) holder.recall = undefined;
  }

  returned(session: number, { round, committed }: ReturnCredit): void {
    const holder = this.#holders.get(session);
    if (holder === undefined) return;
    if (committed) settle(holder, round);
    if (holder.recall !== undefined && holder.recall.round > round) return;
    holder.recall?.done.resolve();
    if (holder.rounds.size === 0 && holder.toldIn < round) this.#holders.delete(session);
  }

  /** A recall may have got lost with the stream. */
  detached(session: number): void {
    this.#holders.get(session)?.recall?.done.resolve();
  }

  /** Gives the room of a silent client to others. What it has spent may still arrive. */
  revoke(session: number): void {
    const holder = this.#holders.get(session);
    if (holder !== undefined) settle(holder, Number.POSITIVE_INFINITY);
  }

  expired(session: number): void {
    this.detached(session);
    this.revoke(session);
    this.#holders.delete(session);
  }

  close(): void {
    for (const session of this.#holders.keys()) this.detached(session);
  }

  #holder(session: number): Holder {
    const holder = this.#holders.get(session) ?? { rounds: new Map(), toldIn: -1, recall: undefined };
    this.#holders.set(session, holder);
    return holder;
  }
}

function settle({ rounds }: Holder, belowRound: number): void {
  for (const [round, credit] of rounds) {
    if (round >= belowRound) continue;
    for (const [account, amount] of credit) account.settle(amount);
    rounds.delete(round);
  }
}
