import { deferred } from '../../../../base/async.ts';
import { FsError } from '../../../../base/errno.ts';
import { GIB } from '../../../../base/limits.ts';
import { LruMap } from '../../../../base/lru-map.ts';
import { groupId, userId } from '../../../../core/namespace/usage/charge.ts';
import { subjectOf } from '../../../../core/namespace/usage/quotas.ts';
import type { Commit } from '../../../../gen/ringfs/v1/namespace.ts';
import type { CreditReply, WantCredit } from '../../../../gen/ringfs/v1/usage.ts';
import { CREDIT_PATIENCE_MS, ORPHAN_ROUND_INTERVAL_MS } from '../../limits.ts';
import { type FlushComponents, flushHolders } from '../coherence/flush-holders.ts';
import type { GracePeriod } from '../coherence/leases/grace-period.ts';
import type { Session } from '../sessions/sessions.ts';
import type { Account, Amount, Needs } from './account.ts';
import { CreditHolders } from './credit-holders.ts';
import { Overlaps } from './overlaps.ts';
import { QuotaTable, type QuotaTableComponents } from './quota-table.ts';

/** A grant is this part of the free room, so that other clients seldom need a recall. */
const GRANTED_PART = 1 / 4;
const GRANT_MAX: Amount = { bytes: GIB, files: 16_384 };
/** A replay, or the removal of a hard link, adds usage without credit. A new reading sees it. */
const READING_MS_MAX = 1_000;
/** After so many tries the client gets EAGAIN, and asks again. */
const TRIES_MAX = 16;
/** Before a refusal, mounts have this long to send their removals. */
const REMOVALS_WAIT_MS = 500;
/** Before a refusal, the reaper has this long for the removed files of an owner. */
const REAPER_WAIT_MS = 4 * ORPHAN_ROUND_INTERVAL_MS;
const PAUSE_MS = 20;
/** Commits whose first try is remembered. The wait of an older one begins anew. */
const WAITING_COMMITS_MAX = 16_384;

export type QuotasComponents = QuotaTableComponents &
  FlushComponents & { readonly lead: { readonly gracePeriod: GracePeriod } };

/**
 * Gives out the room of quotas, for one term of the leader. Usage, credit and commits under way
 * together stay within each limit. See docs/internals/usage.md.
 */
export class Quotas {
  readonly table: QuotaTable;
  readonly holders: CreditHolders;
  readonly overlaps = new Overlaps();
  readonly #c: QuotasComponents;
  /** Set while the quotas of some place may change. */
  #frozen: Promise<void> | undefined;
  #freezes = 0;
  /** By session and sequence number. */
  readonly #firstTriesMs = new LruMap<string, number>(WAITING_COMMITS_MAX);
  /** Resolves when the credit of former leaders has come back. */
  #inherited: Promise<void> | undefined;

  constructor(components: QuotasComponents) {
    this.#c = components;
    this.table = new QuotaTable(components);
    this.holders = new CreditHolders(components.timers, components.lead.sessions);
    components.lead.signal.addEventListener('abort', () => this.holders.close());
  }

  /** Whether growth needs credit or a check. `table.ready` must have resolved. */
  get isEnforcing(): boolean {
    return this.table.size > 0 || this.#frozen !== undefined;
  }

  /** Throws FsError EDQUOT, and EAGAIN if the room may come back later. */
  grant(session: Session, want: WantCredit): Promise<CreditReply> {
    const { table, holders } = this;
    let scope: readonly [Account[], Account[], Account[]] = [[], [], []];
    const find = async (): Promise<Needs> => {
      scope = [await table.over(want.ino), table.ofOwner(userId(want.uid)), table.ofOwner(groupId(want.gid))];
      return new Map(want.bytes + want.files === 0 ? [] : scope.flat().map((account) => [account, want]));
    };
    return this.whenFits(find, () => {
      if (session.expired) throw new FsError('ESTALE', `session ${session.id} has expired`);
      const accounts = scope.flat();
      const share = (dimension: keyof Amount): number => {
        const parts = accounts.map((account) => Math.floor(account.free(dimension) * GRANTED_PART));
        return want[dimension] && Math.max(want[dimension], Math.min(GRANT_MAX[dimension], ...parts));
      };
      const amount = { bytes: share('bytes'), files: share('files') };
      const numbers = (part: number): number[] => scope[part]!.map(({ number }) => number);
      return {
        ...amount,
        round: holders.grant(session.id, accounts, amount),
        hasQuotas: this.isEnforcing,
        directoryQuotas: numbers(0),
        userQuotas: numbers(1),
        groupQuotas: numbers(2),
      };
    });
  }

  /**
   * Calls `take` in a turn of the event loop in which the last result of `find` can be given
   * out. `isFreezing`: the caller runs inside `freeze`. Throws FsError EDQUOT, EAGAIN.
   */
  async whenFits<T>(find: () => Promise<Needs>, take: (needs: Needs) => T, isFreezing = false): Promise<T> {
    const { timers, lead } = this.#c;
    await this.#recallInherited();
    let hasWaited = false;
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      while (!isFreezing && this.#frozen !== undefined) await this.#frozen;
      const [freezes, sweeps] = [this.#freezes, this.table.sweeps];
      const needs = await find();
      const short = (): Account[] => [...needs.keys()].filter((each) => each.shortOf(needs.get(each)!));
      const isOld = [...needs.keys()].some(({ readMs }) => timers.nowMs() - readMs > READING_MS_MAX);
      if (isOld || short().length > 0) await this.table.read([...needs.keys()]);
      lead.check();
      if (freezes !== this.#freezes || sweeps !== this.table.sweeps) continue;
      if (short().length === 0) return take(needs);
      const refusal = refusalOf(needs);
      if (refusal === undefined) await this.#makeRoom(short());
      else if (hasWaited) throw refusal;
      else {
        await this.#awaitRemovals(needs);
        hasWaited = true;
      }
    }
    throw new FsError('EAGAIN', 'the room of a quota is lent to other clients');
  }

  /** The time since the first try of a commit. Call it after each try that has ended in EAGAIN. */
  waitedMs({ session, sequence }: Commit, tryBeganMs: number): number {
    const key = `${session}/${sequence}`;
    const firstMs = Math.min(tryBeganMs, this.#firstTriesMs.get(key) ?? tryBeganMs);
    this.#firstTriesMs.set(key, firstMs);
    return this.#c.timers.nowMs() - firstMs;
  }

  async #makeRoom(accounts: readonly Account[]): Promise<void> {
    const { timers, lead } = this.#c;
    const isSilent = (id: number): boolean =>
      timers.nowMs() - (lead.sessions.get(id)?.lastContactMs ?? 0) >= CREDIT_PATIENCE_MS;
    // Its session would outlast the patience of the programs that wait.
    for (const id of this.holders.holding(accounts).filter(isSilent)) this.holders.revoke(id);
    const sessions = this.holders.holding(accounts);
    await this.holders.recall(sessions);
    // Commits under way have the room, or a client that cannot answer.
    const isKept = sessions.length === 0 || sessions.some((id) => lead.sessions.get(id)?.link === undefined);
    if (isKept) await timers.sleep(PAUSE_MS, lead.signal);
  }

  /** A program that has removed files expects their room at once. */
  async #awaitRemovals(needs: Needs): Promise<void> {
    const { timers, lead } = this.#c;
    await flushHolders(this.#c, REMOVALS_WAIT_MS);
    const full = (): Account[] => [...needs.keys()].filter((each) => each.exceededBy(needs.get(each)!));
    const endMs = Math.max(...full().map(({ orphanedMs }) => orphanedMs)) + REAPER_WAIT_MS;
    while (timers.nowMs() < endMs && full().length > 0) {
      await timers.sleep(PAUSE_MS, lead.signal);
      await this.table.read(full());
    }
  }

  /** Clients may have spent credit of a former leader, and not committed it yet. */
  #recallInherited(): Promise<void> {
    const recall = async (): Promise<void> => {
      await this.#c.lead.gracePeriod.wait();
      await this.recallAll();
    };
    this.#inherited ??= recall();
    return this.#inherited;
  }

  /** Also tells each client that there are quotas. */
  recallAll(): Promise<void> {
    const { sessions, signal } = this.#c.lead;
    return this.holders.recallAcrossBreaks(
      [...sessions.values()].map(({ id }) => id),
      signal,
    );
  }

  /** Runs `work` while no room is given out. What was admitted before is applied when it begins. */
  async freeze<T>(work: () => Promise<T>): Promise<T> {
    while (this.#frozen !== undefined) await this.#frozen;
    const thawed = deferred();
    this.#frozen = thawed.promise;
    this.#freezes++;
    try {
      await this.#c.lead.usage.rollUp([]);
      return await work();
    } finally {
      this.#frozen = undefined;
      thawed.resolve();
    }
  }
}

function refusalOf(needs: Needs): FsError | undefined {
  for (const [account, need] of needs) {
    const dimension = account.exceededBy(need);
    if (dimension === undefined) continue;
    return new FsError('EDQUOT', `the quota of ${dimension} of ${subjectOf(account.quota)} is used up`);
  }
  return undefined;
}
