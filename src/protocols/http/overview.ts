import type { StatFsReply } from '../../gen/ringfs/v1/meta.ts';
import type { QuotaId, QuotaPlace, QuotaStatus } from '../../gen/ringfs/v1/usage.ts';

/** A user, a group or a directory. `id` of a directory is its inode, and `path` is for people. */
export interface UsageRow {
  readonly id: number;
  readonly path: string | null;
}

/** The parts of the answer about usage that have paths. */
export interface UsageAnswer {
  readonly directories: { readonly entries: readonly UsageRow[] };
  readonly quotas: readonly UsageRow[];
  readonly [other: string]: unknown;
}

/**
 * What a gateway knows of the people who use its cluster. It asks with its own key, so each route
 * must leave out what its client may not see. Every method but `userNames` throws FsError.
 */
export interface Overview {
  /** A user without a name is absent. */
  userNames(uids: readonly number[]): Promise<ReadonlyMap<number, string>>;
  /** The target, even without limits. For a directory, then the quotas above it. */
  quotasOver(target: QuotaId, signal: AbortSignal): Promise<readonly QuotaStatus[]>;
  statfs(place: QuotaPlace, signal: AbortSignal): Promise<StatFsReply>;
  /** The answers for administrators, as docs/reference/gateway.md describes them. */
  clients(): Promise<object>;
  usage(directory: Uint8Array, signal: AbortSignal): Promise<UsageAnswer>;
  backups(): Promise<object>;
}
