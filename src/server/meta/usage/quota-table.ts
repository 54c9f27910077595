import type { ApplyOutcome } from '../../../core/namespace/types.ts';
import { groupId, userId } from '../../../core/namespace/usage/charge.ts';
import { hasLimits } from '../../../core/namespace/usage/quotas.ts';
import { listQuotas } from '../../../core/namespace/usage/read.ts';
import { type Quota, type QuotaId, QuotaKind } from '../../../gen/ringfs/v1/usage.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { DirectoryParents } from '../leader/directory-parents.ts';
import type { Replica } from '../replica.ts';
import { Account } from './account.ts';
import type { UsageCounter } from './usage-counter.ts';

export interface QuotaTableComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly lead: { readonly parents: DirectoryParents; readonly usage: UsageCounter };
}

/** The quotas of the cluster as accounts, for one term of the leader. */
export class QuotaTable {
  readonly #c: QuotaTableComponents;
  readonly #directories = new Map<number, Account>();
  /** By `userId` and `groupId`. */
  readonly #owners = new Map<number, Account>();
  #numbers = 0;
  #loading: Promise<void> | undefined;
  /** Changes that were applied while the rows are read. Undefined once that is done. */
  #early: Quota[] | undefined = [];

  constructor(components: QuotaTableComponents) {
    this.#c = components;
  }

  get size(): number {
    return this.#directories.size + this.#owners.size;
  }

  /** Resolves when the rows are read. Undefined: they are. After a failure they are read again. */
  ready(): Promise<void> | undefined {
    if (this.#early === undefined) return undefined;
    this.#loading ??= this.#load().finally(() => {
      this.#loading = undefined;
    });
    return this.#loading;
  }

  async #load(): Promise<void> {
    const quotas = await listQuotas(this.#c.replica.state);
    for (const quota of [...quotas, ...(this.#early ?? [])]) this.#set(quota);
    this.#early = undefined;
  }

  applied({ quotas, changes }: ApplyOutcome): void {
    if (quotas !== undefined && this.#early !== undefined) this.#early.push(...quotas);
    else if (quotas !== undefined) for (const quota of quotas) this.#set(quota);
    if (this.#owners.size === 0) return;
    for (const { attr, removed, previousVersion } of changes?.inodes ?? []) {
      if (!removed || previousVersion === 0) continue;
      for (const account of [...this.ofOwner(userId(attr.uid)), ...this.ofOwner(groupId(attr.gid))]) {
        account.orphanedMs = this.#c.timers.nowMs();
      }
    }
  }

  #set(quota: Quota): void {
    const [accounts, key] = this.#placeOf(quota);
    const account = accounts.get(key);
    if (!hasLimits(quota)) accounts.delete(key);
    else if (account === undefined) accounts.set(key, new Account(++this.#numbers, quota));
    else account.quota = quota;
  }

  #placeOf({ kind, id }: QuotaId): [Map<number, Account>, number] {
    if (kind === QuotaKind.DIRECTORY) return [this.#directories, id];
    return [this.#owners, kind === QuotaKind.USER ? userId(id) : groupId(id)];
  }

  get(id: QuotaId): Account | undefined {
    const [accounts, key] = this.#placeOf(id);
    return accounts.get(key);
  }

  /** One account or none. `id` is a `userId` or a `groupId`. */
  ofOwner(id: number): Account[] {
    const account = this.#owners.get(id);
    return account === undefined ? [] : [account];
  }

  /**
   * The quotas of a directory and of those above it, up to `top`, nearest first. `parents` replace
   * those of the rows.
   */
  async over(directory: number, parents?: ReadonlyMap<number, number>, top = 0): Promise<Account[]> {
    const accounts: Account[] = [];
    if (this.#directories.size === 0) return accounts;
    // The root is its own parent. Moves during the walk could also lead it in a circle.
    const passed = new Set([0]);
    for (let at = directory; !passed.has(at); ) {
      passed.add(at);
      const account = this.#directories.get(at);
      if (account !== undefined) accounts.push(account);
      if (at !== top) at = parents?.get(at) ?? (await this.#c.lead.parents.parentOf(at));
    }
    return accounts;
  }

  /** Reads the usage of the accounts, with all changes that were applied before the call. */
  async read(accounts: readonly Account[]): Promise<void> {
    const nowMs = this.#c.timers.nowMs();
    const readings = accounts.map((account) => account.beginReading(nowMs));
    const usages = await this.#c.lead.usage.usagesOf(accounts.map(({ quota }) => quota));
    for (const [i, finish] of readings.entries()) finish(usages[i]!);
  }
}
