/** Room that a change needs in the quotas of a directory and of an owner. */
export interface Growth {
  /** 0: the inode counts in none. */
  readonly directory: number;
  readonly uid: number;
  readonly gid: number;
  readonly bytes: number;
  readonly files: number;
}

/**
 * Room in quotas that the leader has set aside for this client. A change that has spent credit is
 * not refused later. See docs/internals/usage.md.
 */
export interface CreditService {
  /** False while the cluster has no quotas. */
  readonly isNeeded: boolean;
  /**
   * Returns false if there is not enough credit, and spends none. After true, the change must be
   * where `flush` finds it before any timer fires.
   */
  trySpend(growth: Growth): boolean;
  /** Resolves when `trySpend` would succeed. Throws FsError EDQUOT. */
  obtain(growth: Growth, signal?: AbortSignal): Promise<void>;
  /** `flush` commits all written data, and resolves with false if some is left. Never rejects. */
  onRecall(flush: () => Promise<boolean>): void;
}
