import { isDeepStrictEqual } from 'node:util';
import { type Account, type Grant, isSameGrant, withAccount } from '../core/access/grant.ts';
import type { ClientRights } from '../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../ports/clock.ts';
import type { Logger } from '../ports/logger.ts';
import { GROUPS_INTERVAL_MS, GROUPS_PEOPLE_PER_ROUND_MAX } from './limits.ts';

interface GroupKeeperComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  /** The user database of this machine. Rejects if it does not answer in time. */
  readonly accountsOf: (names: readonly string[]) => Promise<ReadonlyMap<string, Account>>;
  readonly clients: () => Promise<readonly ClientRights[]>;
  /** Rejects if the rights of the client are no longer those of `seen`. */
  readonly store: (seen: ClientRights, wanted: Grant) => Promise<unknown>;
}

/** What this machine knew of a person in the last round that found her account. */
interface Look {
  readonly account: Account;
  /** The account has changed here, and the cluster has not stored that yet. */
  readonly isNews: boolean;
}

/**
 * Keeps the stored groups of people equal to the user database, because the leader checks their
 * keys against the stored groups.
 *
 * Machines can have different databases. So each person has one source, which alone reports a
 * difference. Another machine becomes the source only when her account changes in its own
 * database. Every change of the source thus needs a change of a database, and nothing flaps.
 */
export class GroupKeeper {
  readonly #c: GroupKeeperComponents;
  readonly #id: string;
  /** By the name of the client. */
  #looks = new Map<string, Look>();
  /** The position of the first person of the next round. */
  #next = 0;

  /** `id` names this server or gateway. */
  constructor(components: GroupKeeperComponents, id: string) {
    this.#c = components;
    this.#id = id;
  }

  /** Runs until `signal` aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { timers, logger } = this.#c;
    for (;;) {
      await timers.sleep(GROUPS_INTERVAL_MS, signal).catch(() => undefined);
      if (signal.aborted) return;
      await this.round().catch((error: unknown) =>
        logger.debug({ err: error }, 'the groups of people were not compared with their accounts'),
      );
    }
  }

  /** Rejects if the cluster or the user database does not answer. */
  async round(): Promise<void> {
    const people = (await this.#c.clients()).filter(({ account }) => account !== undefined);
    // The next round goes on behind these people, also if this one fails.
    const first = this.#next < people.length ? this.#next : 0;
    this.#next = first + GROUPS_PEOPLE_PER_ROUND_MAX;
    const due = people.slice(first, this.#next);
    const accounts = await this.#c.accountsOf(due.flatMap(({ account }) => account ?? []));
    const names = new Set(people.map(({ name }) => name));
    this.#looks = new Map([...this.#looks].filter(([name]) => names.has(name)));
    for (const person of due) {
      const account = accounts.get(person.account!);
      if (account !== undefined) await this.#follow(person, account);
    }
  }

  async #follow(stored: ClientRights, account: Account): Promise<void> {
    const live = withAccount(stored, account);
    if (live === undefined) return;
    const { name, groupsSource } = stored;
    const last = this.#looks.get(name);
    const differs = !isSameGrant(stored, live);
    const hasChanged = last?.account.uid === account.uid && !isDeepStrictEqual(last.account, account);
    const isNews = differs && (hasChanged || last?.isNews === true);
    this.#looks.set(name, { account, isNews });
    // The first source should agree with the administrator's machine, so the others wait a round.
    const isDue =
      groupsSource === undefined
        ? !differs || last !== undefined
        : isNews || (differs && groupsSource === this.#id);
    if (!isDue) return;
    await this.#c.store(stored, { ...live, groupsSource: this.#id });
    this.#looks.set(name, { account, isNews: false });
  }
}
