import type { ApplyOutcome } from '../../../../core/namespace/types.ts';
import { groupId, userId } from '../../../../core/namespace/usage/charge.ts';
import { hasLimits, withDefault } from '../../../../core/namespace/usage/quotas.ts';
import { listQuotas } from '../../../../core/namespace/usage/read.ts';
import {
  type Quota,
  type QuotaId,
  QuotaKind,
  type QuotaStatus,
  type Usage,
} from '../../../../gen/ringfs/v1/usage.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { DirectoryParents } from '../../replica/directory-parents.ts';
import type { Replica } from '../../replica/replica.ts';
import { Account, usedOf } from './account.ts';
import type { UsageCounter } from './usage-counter.ts';

/** Accounts that only the default quota needs. Beyond this number, the idle ones are dropped. */
export const DEFAULT_ACCOUNTS_MAX = 65_536;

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
  /** The rows of users. Their accounts also have the limits of the default quota. */
  readonly #ofUsers = new Map<number, Quota>();
  /** The uids whose accounts only the default quota needs. They are made at their first use. */
  readonly #defaulted = new Set<number>();
  #defaultedMax = DEFAULT_ACCOUNTS_MAX;
  #default: Quota | undefined;
  #sweeps = 0;
  #numbers = 0;
  #loading: Promise<void> | undefined;
  /** Changes that were applied while the rows are read. Undefined once that is done. */
  #early: Quota[] | undefined = [];

  constructor(components: QuotaTableComponents) {
    this.#c = components;
  }

  get size(): number {
    return this.#directories.size + this.#owners.size + Number(this.#default !== undefined);
  }

  get defaultQuota(): Quota | undefined {
    return this.#default;
  }

  /** After it has changed, an account that was found earlier must not give room. */
  get sweeps(): number {
    return this.#sweeps;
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

  applied({ quotas, changes, result }: ApplyOutcome): void {
    if (quotas !== undefined && this.#early !== undefined) this.#early.push(...quotas);
    else if (quotas !== undefined) for (const quota of quotas) this.#set(quota);
    if (this.#owners.size === 0 && this.#default === undefined) return;
    for (const { attr, removed, previousVersion } of changes?.inodes ?? []) {
      // A commit makes an unnamed file for an upload. A batch may have made a file and removed it.
      if (!removed || (previousVersion === 0 && result.body?.$case !== 'batch')) continue;
      for (const account of [...this.ofOwner(userId(attr.uid)), ...this.ofOwner(groupId(attr.gid))]) {
        account.orphanedMs = this.#c.timers.nowMs();
      }
    }
  }

  #set(quota: Quota): void {
    if (quota.kind === QuotaKind.DEFAULT) {
      this.#default = hasLimits(quota) ? quota : undefined;
      for (const uid of [...this.#ofUsers.keys(), ...this.#defaulted]) this.#limitUser(uid);
    } else if (quota.kind === QuotaKind.USER) {
      if (hasLimits(quota)) this.#ofUsers.set(quota.id, quota);
      else this.#ofUsers.delete(quota.id);
      this.#limitUser(quota.id);
    } else this.#limit(quota);
  }

  #limitUser(uid: number): void {
    const quota = withDefault(this.rowOf({ kind: QuotaKind.USER, id: uid }), this.#default);
    if (hasLimits(quota) && !this.#ofUsers.has(uid)) this.#defaulted.add(uid);
    else this.#defaulted.delete(uid);
    this.#limit(quota);
  }

  /** An account that stays keeps its books, because clients may have its credit. */
  #limit(quota: Quota): void {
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

  /** The limits that were set for `target` itself. */
  rowOf({ kind, id }: QuotaId): Quota {
    if (kind === QuotaKind.DEFAULT) return this.#default ?? { kind, id };
    return (kind === QuotaKind.USER ? this.#ofUsers.get(id) : this.get({ kind, id })?.quota) ?? { kind, id };
  }

  /** The limits that hold for `target`, with its usage. */
  statusOf(target: QuotaId, usage: Usage): QuotaStatus {
    const own = this.rowOf(target);
    const quota = withDefault(own, this.#default);
    const { bytes, files } = usedOf(target.kind, usage);
    return {
      quota,
      usedBytes: bytes,
      usedFiles: files,
      ...(quota.bytes !== own.bytes && { hasDefaultBytes: true }),
      ...(quota.files !== own.files && { hasDefaultFiles: true }),
    };
  }

  /** One account or none. `id` is a `userId` or a `groupId`. */
  ofOwner(id: number): Account[] {
    const isUserButRoot = id % 2 === 0 && id !== userId(0);
    if (this.#default !== undefined && isUserButRoot && !this.#owners.has(id)) {
      if (this.#defaulted.size >= this.#defaultedMax) this.#sweep();
      this.#limitUser(id / 2);
    }
    const account = this.#owners.get(id);
    return account === undefined ? [] : [account];
  }

  /** Any client can name any uid. Accounts with credit stay until their holders return it. */
  #sweep(): void {
    this.#sweeps++;
    for (const uid of this.#defaulted) {
      if (!this.#owners.get(userId(uid))!.isIdle) continue;
      this.#owners.delete(userId(uid));
      this.#defaulted.delete(uid);
    }
    this.#defaultedMax = this.#defaulted.size + DEFAULT_ACCOUNTS_MAX;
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
