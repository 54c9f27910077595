/** What the layers of a mount tell each other about its intent log (`src/client/state`). */
import type { CommitOk } from '../gen/ringfs/v1/namespace.ts';

export interface IntentRecord {
  /** Later records have higher ones. */
  readonly id: number;
}

/**
 * A request of the kernel. If the worker dies before the reply, its successor runs the request
 * again. A step that must not take effect twice therefore records its result.
 */
export interface Call {
  readonly number: number;
  /** An earlier worker has passed the checks of the request, and may have changed something. */
  readonly isInherited: boolean;
  /** It is inherited, and had no reply. */
  readonly isRepeated: boolean;
  /** Undefined: the step has not taken effect. Throws EIO if that is unknown. */
  resultOf(step: string): CommitOk | undefined;
  /** Belongs into the transaction that records the effect. Without `ok`, the effect is unknown. */
  record(step: string, ok: CommitOk | undefined): void;
  afterReply(work: () => void): void;
  /** The front end calls this when the kernel has the reply. */
  answered(): void;
}

/** The records of one slice of unflushed data. */
export interface SliceRecords {
  /** The commit empties this list when it takes the records over. */
  readonly records: IntentRecord[];
  /** Index of the operation that stores the slice. Undefined: the commit cuts the slice off. */
  readonly op: number | undefined;
}

/** What a commit completes. The log is changed in the transaction that records its effect. */
export interface CommitPurpose {
  readonly call?: Call | undefined;
  readonly step?: string | undefined;
  /** The reply to the call has no attributes, so its result needs none. */
  readonly omitsAttr?: boolean;
  /** Oldest first. */
  readonly slices?: readonly SliceRecords[];
  /** Of the file with the slices. */
  readonly sizeBefore?: number;
  /** Set if the outcome stays unknown. The caller frees it when it has decided about the slices. */
  doubt?: IntentRecord;
}
