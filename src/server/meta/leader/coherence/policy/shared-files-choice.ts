import { LruMap } from '../../../../../base/lru-map.ts';
import { isCreated } from '../../../../../core/namespace/change-set.ts';
import type { ChangeSet } from '../../../../../core/namespace/types.ts';
import { DELEGATION_MEMORY_MAX } from '../../../limits.ts';
import type { LeaderView, SharedFilesCause } from './policy.ts';

/** Number of files whose recall costs about as much as one upgrade of single files. */
export const FILES_PER_UPGRADE = 256;
/** A directory that is upgraded twice within this time has a steady reader. */
export const STEADY_READER_MS = 2_000;
/** A steady reader fetches recalled files again, often one by one. This is the factor in cost. */
const STEADY_READER_COST = 16;
/** Without a steady reader, a recall that costs this part of an upgrade is made at once. */
const FREE_UPGRADES = 1 / 4;
/** After it has made an inode, a session counts as adding files for this number of log entries. */
const ADDING_ENTRIES = 3;

interface Account {
  /** Upgrades of single files since the directory was granted or upgraded. */
  fileUpgrades: number;
  upgradedMs: number;
  steadyUntilMs: number;
}

const NEVER = Number.NEGATIVE_INFINITY;

/** Keeps files shared until their single upgrades have cost as much as a recall of all of them. */
export class SharedFilesChoice {
  readonly #view: LeaderView;
  readonly #filesPerUpgrade: number;
  readonly #accounts = new LruMap<number, Account>(DELEGATION_MEMORY_MAX);
  /** The log entries of each session since the last one that has made an inode. */
  readonly #sinceAdding = new LruMap<number, number>(DELEGATION_MEMORY_MAX);

  constructor(view: LeaderView, filesPerUpgrade = FILES_PER_UPGRADE) {
    this.#view = view;
    this.#filesPerUpgrade = filesPerUpgrade;
  }

  applied(session: number, { inodes }: ChangeSet): void {
    const before = this.#sinceAdding.peek(session) ?? ADDING_ENTRIES;
    this.#sinceAdding.set(session, inodes.some(isCreated) ? 0 : before + 1);
  }

  keeps(holder: number, directory: number, cause: SharedFilesCause): boolean {
    const isAdding = (this.#sinceAdding.peek(holder) ?? ADDING_ENTRIES) < ADDING_ENTRIES;
    if (cause === 'grant' && !isAdding) return false;
    const nowMs = this.#view.timers.nowMs();
    const { fileUpgrades, steadyUntilMs } = this.#book(directory, cause, nowMs);
    // Counting visits each file, so it is repeated only when the upgrades have doubled.
    if (cause === 'file' && !Number.isInteger(Math.log2(fileUpgrades))) return true;
    const upgrades = nowMs < steadyUntilMs ? fileUpgrades / STEADY_READER_COST : FREE_UPGRADES + fileUpgrades;
    const paid = Math.floor(upgrades * this.#filesPerUpgrade);
    return this.#view.sharedFiles(directory, holder, paid + 1) > paid;
  }

  #book(directory: number, cause: SharedFilesCause, nowMs: number): Account {
    const account = this.#accounts.peek(directory) ?? {
      fileUpgrades: 0,
      upgradedMs: NEVER,
      steadyUntilMs: NEVER,
    };
    this.#accounts.set(directory, account);
    account.fileUpgrades = cause === 'file' ? account.fileUpgrades + 1 : 0;
    if (cause === 'grant') account.steadyUntilMs = NEVER;
    if (cause === 'upgrade') {
      account.steadyUntilMs = account.upgradedMs + STEADY_READER_MS;
      account.upgradedMs = nowMs;
    }
    return account;
  }
}
