import type { InoRange } from '../../gen/ringfs/v1/namespace.ts';

/**
 * The answer of a holder of delegations to a look. Until its next reclaim, the holder changes
 * nothing ahead of the cluster, except in these directories.
 */
export interface Exceptions {
  /** Directories that it has just changed. */
  readonly busy: ReadonlySet<number>;
  /** Numbers of the directories that it makes next. */
  readonly unused: InoRange | undefined;
}

/** Directories that a holder may name as busy, or ask back at once. A change has far fewer. */
export const BUSY_DIRECTORIES_MAX = 64;

export function isExcepted({ busy, unused }: Exceptions, directory: number): boolean {
  return busy.has(directory) || (unused !== undefined && unused.next <= directory && directory < unused.end);
}
