import type { HandedSetting, HandOver, QuotaRoom } from '../gen/ringfs/v1/paths.ts';

export type KeptDirectories = Pick<ReadonlySet<number>, 'has'>;

/**
 * The quotas, retentions, schedules and client keys of paths, for code that removes or replaces
 * directories. proto/ringfs/v1/paths.proto has the details. Every method throws FsError.
 */
export interface PathSettings {
  /** Whether a directory has a setting or a snapshot of its own. */
  has(directory: number, signal?: AbortSignal): Promise<boolean>;
  /** The quotas of a directory and of those above it, nearest first. */
  roomsOver(directory: number, signal?: AbortSignal): Promise<readonly QuotaRoom[]>;
  /** The directories that must stay when `copy` replaces `present`. Throws EDQUOT. */
  plan(present: number, copy: number, signal?: AbortSignal): Promise<KeptDirectories>;
  /** It takes no signal, because the restore has taken effect, or is about to. */
  handOver(restore: HandOver): Promise<readonly HandedSetting[]>;
}
