/** Lines of JSON between a worker and the rig. */

/** Messages of a worker. `ms` is the duration of the operation. */
export type WorkerEvent =
  | { readonly kind: 'done'; readonly what: string; readonly ms: number }
  /** The operation failed. It may have taken effect. */
  | { readonly kind: 'failed'; readonly what: string; readonly ms: number; readonly error: string }
  /** The worker found missing, wrong or unexpected data. `missing` names a file that is gone. */
  | { readonly kind: 'wrong'; readonly what: string; readonly detail: string; readonly missing?: string }
  /** The data was acknowledged. It must exist from now on. */
  | { readonly kind: 'acknowledged'; readonly key: string; readonly value: string }
  /** The data will be removed soon, and may be missing from now on. */
  | { readonly kind: 'forgotten'; readonly key: string }
  /**
   * An operation on names has begun. If the worker dies with its machine, the outcome is unknown.
   */
  | { readonly kind: 'begun'; readonly operation: NameOperation }
  | { readonly kind: 'history'; readonly operation: NameOperation };

/**
 * One operation on names. The times of call and return are from the machine's monotonic clock, in
 * nanoseconds.
 */
export interface NameOperation {
  readonly directory: string;
  readonly id: string;
  readonly call: number;
  readonly ret: number;
  readonly input: NameInput;
  /** Absent: the outcome is unknown. */
  readonly output?: NameOutput;
}

export type NameInput =
  | { readonly kind: 'create'; readonly name: string }
  | { readonly kind: 'unlink'; readonly name: string }
  | { readonly kind: 'rename'; readonly name: string; readonly to: string }
  | { readonly kind: 'lookup'; readonly name: string };

/** `error`: EEXIST or ENOENT. `ino`: the inode number, for create and lookup. */
export interface NameOutput {
  readonly error?: string;
  readonly ino?: string;
}

/**
 * Input of a reader: a file that another worker has acknowledged. At the end of the input the
 * worker finishes its operation and exits.
 */
export interface ToRead {
  readonly path: string;
  /** Null: the file will be removed and need not be read. */
  readonly sha256: string | null;
}

/** All acknowledged data, for the worker that checks it at the end. */
export interface Acknowledged {
  /** Paths and hashes. */
  readonly files: readonly (readonly [path: string, sha256: string])[];
  readonly records: readonly string[];
  /** Hashes and repositories. */
  readonly commits: readonly (readonly [hash: string, repository: string])[];
  readonly transfers: readonly string[];
  readonly counted: number;
  /** Increments that failed, but may have taken effect. */
  readonly maybeCounted: number;
}
