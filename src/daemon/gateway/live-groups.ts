import { FsError } from '../../base/errno.ts';
import { type Account, type Grant, withAccount } from '../../core/access/grant.ts';
import type { Timers } from '../../ports/clock.ts';
import { ACCOUNT_AGE_MS } from '../limits.ts';

export interface LiveGroupsComponents {
  readonly timers: Timers;
  /** The user database of this machine. Rejects if it does not answer in time. */
  readonly accountsOf: (names: readonly string[]) => Promise<ReadonlyMap<string, Account>>;
}

interface Look {
  readonly outcome: 'found' | 'unknown' | 'failed';
  /** Of the last look that has found the account. */
  readonly last: Account | undefined;
  /** Why the look has failed. */
  readonly cause?: unknown;
}

interface Entry {
  readonly look: Promise<Look>;
  /** Infinity while the look is in progress. */
  endedMs: number;
}

/** The groups of people as the user database of this machine has them, cached for a short time. */
export class LiveGroups {
  readonly #c: LiveGroupsComponents;
  /** By account. Only an administrator can add a name, which limits the size. */
  readonly #entries = new Map<string, Entry>();

  constructor(components: LiveGroupsComponents) {
    this.#c = components;
  }

  /** Throws FsError EAGAIN if the database has failed, and only it could confirm a group. */
  async of<Rights extends Grant>(stored: Rights): Promise<Rights> {
    if (stored.account === undefined) return stored;
    const { outcome, last, cause } = await this.#look(stored.account);
    const live = withAccount(stored, last);
    if (outcome === 'found') return live ?? stored;
    if (outcome === 'unknown' && live === undefined) return stored;
    // A directory service that is down can also make an account seem unknown. Either list may have
    // a group that the person has lost, so she keeps only what both have.
    const all = live?.groups?.all.filter((gid) => stored.groups?.all.includes(gid)) ?? [];
    const rights = { ...(live ?? stored), groups: { all } };
    const isInDoubt = (gid: number): boolean => gid !== rights.squash?.gid && !all.includes(gid);
    // With fewer groups, her requests would be refused as if she had lost a right.
    if (outcome === 'failed' && [stored, live].some((each) => each?.groups?.all.some(isInDoubt))) {
      throw new FsError(
        'EAGAIN',
        'the user database of the gateway does not answer, so the groups of this person are unknown',
        { cause },
      );
    }
    return rights;
  }

  #look(name: string): Promise<Look> {
    const { timers } = this.#c;
    const earlier = this.#entries.get(name);
    if (earlier !== undefined && timers.nowMs() - earlier.endedMs <= ACCOUNT_AGE_MS) return earlier.look;
    const entry: Entry = {
      endedMs: Number.POSITIVE_INFINITY,
      look: this.#ask(name, earlier).finally(() => {
        entry.endedMs = timers.nowMs();
      }),
    };
    this.#entries.set(name, entry);
    return entry.look;
  }

  async #ask(name: string, earlier: Entry | undefined): Promise<Look> {
    const last = (await earlier?.look)?.last;
    try {
      const account = (await this.#c.accountsOf([name])).get(name);
      return account === undefined ? { outcome: 'unknown', last } : { outcome: 'found', last: account };
    } catch (cause) {
      return { outcome: 'failed', last, cause };
    }
  }
}
