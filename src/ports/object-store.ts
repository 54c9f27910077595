export interface ByteRange {
  readonly offset: number;
  /** At least 1. */
  readonly length: number;
}

export interface PutOptions {
  /** An object of that name stays, if the store knows conditions. Only a `get` tells. */
  readonly ifAbsent?: boolean;
}

/** The store did not do it, or did not answer. A put or a delete may still take effect later. */
export class ObjectStoreError extends Error {
  override readonly name = 'ObjectStoreError';
}

/** The disk has failed to read this object. It may still give others. */
export class UnreadableObjectError extends ObjectStoreError {}

/**
 * Named, immutable objects: a place in a bucket, or a folder. A name is a relative path. All
 * methods throw ObjectStoreError, with a message for people.
 */
export interface ObjectStore {
  /** Atomic, and durable when resolved. */
  put(name: string, bytes: Uint8Array, options?: PutOptions): Promise<void>;
  /** Undefined only if the store says that it has no such object. A range is cut at its end. */
  get(name: string, range?: ByteRange): Promise<Uint8Array | undefined>;
  /** Idempotent. */
  delete(names: readonly string[]): Promise<void>;
  /**
   * The names that begin with `prefix` and follow `after`, in order. It may miss recent changes.
   * It ends only where the store says that the listing ends, and throws if the listing breaks off.
   */
  list(prefix: string, after?: string): AsyncIterable<string>;
  /** Settings of the store that would keep, delete or hide objects, for people. */
  warnings?(): Promise<string[]>;
  close(): void;
}
